/**
 * What a storage node's handlers are given, what they may throw, and the options for running them.
 * request-path.ts does the running.
 */

import type { Bytes } from "../../common/base/bytes.ts";
import type { Result } from "../../common/base/result.ts";
import type { Span } from "../../common/base/span.ts";
import { localRefusal } from "../client/errors.ts";
import type { Destination } from "../client/routing/types.ts";
import type { Signal } from "../client/signals.ts";
import type { FenceToken } from "../fence/guard/admission.ts";
import type { Refusal } from "../../common/wire/api.ts";
import type { Reason } from "../../common/wire/errors.ts";
import type { CheckedClaim } from "./claim.ts";
import type { KeyState } from "./key-state.ts";

/** What a handler is told about an admitted request. */
export interface RequestContext {
  readonly keyspace: string;
  /** Data written under an epoch up to this one belongs to a deleted keyspace of the same name. */
  readonly epochFloor: number;
  /** The key as text. Keys that are not UTF-8 get distinct strings too; use `keyBytes` for them. */
  readonly key: string;
  readonly keyBytes: Bytes;
  /** What range spans are compared with: the key's hash, or in a range keyspace the key itself. */
  readonly position: Bytes;
  readonly rangeId: string;
  /** Pass it to the store behind this node, which must reject an epoch older than it has seen. */
  readonly fenceToken: FenceToken;
  /**
   * Aborts as soon as the lease on the range is lost. All requests of the range share it, so remove
   * the listeners that you add. A read from a replica has no lease, and its signal never aborts.
   */
  readonly signal: AbortSignal;
  /** The same in every attempt of this operation, at every owner. */
  readonly operationId: string;
  /** The method and URL, the gRPC path, or the `scope`. An operation id belongs to its route. */
  readonly route?: string | undefined;
  /** A digest of an HTTP request's credentials, to store beside its result. It proves nothing. */
  readonly caller?: string | undefined;
  /** A digest of the body, if the caller chose the operation id. Refuse a repeat with another. */
  readonly bodyDigest?: string | undefined;
  /** For a repeat, the time since the first attempt that may have run. It grows as you work. */
  readonly operationAgeMs?: number | undefined;
  /** The request was declared read-only, so no write of it would be replicated in time. */
  readonly readOnly?: boolean | undefined;
  /** Set for a page of `routes.scan`: the stored keys that it asks for, within the range. */
  readonly scan?: Span | undefined;
  /** For `receiptOf`. Only a node with a mover sets it. */
  readonly receiptId?: string | undefined;
}

/** The context of a handler that the node runs itself, and of an alarm. */
export interface StateContext extends RequestContext {
  /** The key's rows and alarm. Its calls throw unless the keyspace has `state: true`. */
  readonly state: KeyState;
}

/** Replaces an accessor, so that a program can still keep a value of its own under that name. */
export function overwrite(object: object, name: string, value: unknown): void {
  const plain = { configurable: true, enumerable: true, writable: true };
  Object.defineProperty(object, name, { ...plain, value });
}

/** The options of `node.run` and `node.runAll`. */
export interface RunOptions<Value = never> {
  /** The operation changes nothing, so its result is not kept for repeats. Default: false. */
  readonly readOnly?: boolean | undefined;
  /** Runs one request at a time per key, among all handlers that set it. Default: false. */
  readonly serial?: boolean | undefined;
  /**
   * The handler may run again for an operation that may have run, because it records operation ids
   * or is idempotent. Default: only reads, PUT, DELETE and writes to a store with receipts do.
   */
  readonly repeatable?: boolean | undefined;
  /** Names the method. Operations in different scopes never share a result. */
  readonly scope?: string | undefined;
  /** The client has hashed the key: it is a position, or begins with one. Default: false. */
  readonly isPosition?: boolean | undefined;
  /**
   * Sends the request on to the new owner after a move, with the target's claim, and returns what
   * came back. Without it, the client is told to refresh its route.
   */
  readonly forward?: Forward<Value> | undefined;
}

export type Forward<Value> = (to: ForwardTarget) => Promise<Result<Value, Refusal | Signal>>;

/** The new owner to which a `forward` function sends a request after a move. */
export interface ForwardTarget extends Omit<Destination, "operationId"> {
  readonly claim: CheckedClaim;
}

export type Some<T> = readonly [T, ...T[]];

/**
 * Throw it from a handler to answer with one of the reasons of errors.proto, for example
 * STALE_EPOCH when the store has rejected the fence token. The client reacts as that file says.
 */
export class Rejection extends Error {
  override readonly name = "Rejection";
  readonly refusal: Refusal;

  constructor(reason: Reason, message: string, details: Partial<Refusal> = {}) {
    super(message);
    this.refusal = localRefusal(reason, message, details);
  }
}
