/**
 * The admitted request behind a write. A write may come long after its handler has returned, so the
 * ready store finds the request by what the write carries: a fence token, or a receipt.
 */

import type { JointAdmission } from "../fence/guard/admission.ts";
import type { RunningHandler } from "../request/running-handler.ts";
import type { KnownKeyspaces } from "./known-keyspaces.ts";
import type { RequestContext } from "../request/context.ts";
import type { SecretCheck } from "../fence/load/secret-keys.ts";

export interface Writer {
  readonly admission: Pick<JointAdmission, "assertStillHeld">;
  readonly contexts: readonly RequestContext[];
  readonly startMs: number;
  /** The records of the node that has admitted it. */
  readonly keyspaces: Pick<KnownKeyspaces, "get" | "refreshLater"> | undefined;
  readonly isSecret?: SecretCheck | undefined;
  /** Set when its handler starts. */
  readonly handler: RunningHandler | undefined;
  /** The store has taken one of its writes, so a later one cannot be refused as "not applied". */
  hasWritten: boolean;
}

/** Its constructor returns the given object, so a subclass adds its private field to that. */
const Given = function (object: object): object {
  return object;
} as unknown as new (object: object) => object;

class Marked extends Given {
  #writer: Writer | undefined;

  /** A context that a program has made itself may have no token. */
  static get(mark: object | null | undefined): Writer | undefined {
    return mark && #writer in mark ? mark.#writer : undefined;
  }

  static set(mark: object, writer: Writer): void {
    (#writer in mark ? mark : new Marked(mark)).#writer = writer;
  }
}

/**
 * By fence token and by receipt. The token survives when a program copies its context. A WeakMap
 * would do the same, but slows every garbage collection.
 */
export const WRITERS: {
  get(mark: object): Writer | undefined;
  set(mark: object, writer: Writer): void;
} = Marked;
