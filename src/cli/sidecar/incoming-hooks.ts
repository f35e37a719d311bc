/**
 * The hooks `incoming` and `cancelled`, with which one process of a service loads ranges before
 * they are handed over (law 54). All hooks share a path, so the process must ask for these first.
 * It keeps each result under an id, until an `acquired` or a `cancelled` names that id.
 */

import { randomUUID } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { onAbort } from "../../library/client/wait.ts";
import type { IncomingRange, OwnedRange } from "../../library/fence/participant.ts";
import { SpanQueue } from "./span-queue.ts";

export interface IncomingHooksParts {
  readonly atOnce: number;
  /** Resolves when the earlier hooks for the range's keys have ended. */
  readonly afterEarlier: (range: IncomingRange) => Promise<void>;
  readonly post: (range: IncomingRange, preparation: string) => Promise<void>;
  /** Never rejects. */
  readonly cancel: (preparation: string) => Promise<void>;
}

export class IncomingHooks {
  isWanted = false;
  readonly #parts: IncomingHooksParts;
  /** These hooks have their own queue, because requests wait for the others. */
  readonly #queue: SpanQueue;
  readonly #ids = new WeakMap<object, string>();

  constructor(parts: IncomingHooksParts) {
    this.#parts = parts;
    this.#queue = new SpanQueue(parts.atOnce);
  }

  /** Returns whether the service has just asked for the hooks. */
  noteResponse({ "cadastre-events": events = "" }: IncomingHttpHeaders): boolean {
    const names = String(events).toLowerCase().split(",");
    if (this.isWanted || !names.some((name) => name.trim() === "incoming")) return false;
    this.isWanted = true;
    return true;
  }

  /** undefined: this process of the service has prepared nothing for the range. */
  idOf({ prepared }: OwnedRange): string | undefined {
    return prepared === undefined ? undefined : this.#ids.get(prepared as object);
  }

  readonly listener = async (range: IncomingRange): Promise<object> => {
    const { afterEarlier, cancel, post } = this.#parts;
    const { signal, span } = range;
    const id = randomUUID();
    await afterEarlier(range);
    await this.#queue.run(span, async () => {
      signal.throwIfAborted();
      onAbort(signal, () => void this.#queue.run(span, () => cancel(id), true));
      await post(range, id);
    });
    const result = {};
    this.#ids.set(result, id);
    return result;
  };
}
