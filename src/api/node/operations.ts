/**
 * The deduplication memory of one storage node: operations that are running, and the results of
 * recent ones. Results are bounded by count and by size, and the oldest go first. Running
 * operations are never evicted; the node's limit on requests in flight bounds them.
 */

import type { Epoch } from "../../base/brands.ts";
import type { Clock } from "../../client/ports.ts";
import { hasSameCredentials } from "../operation.ts";
import { Attempts } from "./attempts.ts";

/** What an entry costs beside its id and result, roughly. */
const ENTRY_BYTES = 256;
const SLOT_BYTES = 16;
/** A read that took this long may have ended between two attempts of a client that times out. */
const SLOW_READ_MS = 500;
/** For so long its result waits for the next attempt. It is longer than a client's backoff. */
const READ_KEPT_MS = 5_000;

/** Which results are kept for repeats. */
export type Keeping = "all" | "slow" | "none";

/** What identifies an attempt of an operation. */
export interface Occurrence {
  /** The operation's full name. */
  readonly id: string;
  /** The largest epoch of its keys. */
  readonly epoch: Epoch;
  readonly caller: string | undefined;
}

export interface Operation {
  /** The epoch under which the handler was admitted. */
  readonly epoch: Epoch;
  readonly caller: string | undefined;
  readonly result: Promise<unknown>;
  /** The result turns the caller's credentials down, so a repeat with others is run. */
  isDenied?: boolean | undefined;
  /** The lease was checked after the handler had finished, and still held under `epoch`. */
  isConfirmed: boolean;
  /** Set for a read, whose result is repeated only until then, and only under `epoch`. */
  keptUntilMs?: number;
  readonly attempts: Attempts;
}

export interface DeduplicationLimits {
  /** Default: 100,000. */
  readonly maxOperations?: number | undefined;
  /** For ids and results together, estimated. Default: 64 MiB. */
  readonly maxBytes?: number | undefined;
}

export class Operations {
  readonly #maxOperations: number;
  readonly #clock: Clock;
  readonly #maxBytes: number;
  #running = new Map<string, Operation>();
  /** Oldest first. */
  readonly #finished = new Map<string, { operation: Operation; bytes: number }>();
  /** Kept between evictions, because a new iterator would step over every deleted entry again. */
  readonly #oldest = this.#finished.keys();
  #bytes = 0;

  constructor(
    { maxOperations = 100_000, maxBytes = 64 * 1024 * 1024 }: DeduplicationLimits,
    clock: Clock,
  ) {
    this.#clock = clock;
    this.#maxOperations = maxOperations;
    this.#maxBytes = maxBytes;
  }

  /** Whether the operation is running here, or has been answered from here. */
  isKnown(id: string): boolean {
    return this.#running.has(id) || this.#finished.get(id)?.operation.isConfirmed === true;
  }

  /** The operation that a request admitted under `epoch` repeats, if there is one. */
  find({ caller, epoch, id }: Occurrence): Operation | undefined {
    const finished = this.#finished.get(id)?.operation;
    if (finished === undefined) return this.#running.get(id);
    const { isConfirmed, isDenied, keptUntilMs } = finished;
    if (isDenied === true && !hasSameCredentials(finished.caller, caller)) {
      this.#forget(id);
      return undefined;
    }
    if (keptUntilMs === undefined && isConfirmed) return finished;
    if (finished.epoch === epoch && this.#clock.nowMs() < (keptUntilMs ?? Infinity))
      return finished;
    // It is an old read, or it ended without a lease and another owner may have served the key
    // since. Its result proves nothing, so it has to run again.
    this.#forget(id);
    return undefined;
  }

  /** An operation that throws is forgotten, so a repeat runs it again. */
  start(
    { caller, epoch, id }: Occurrence,
    work: () => Promise<unknown>,
    keeping: Keeping,
  ): Operation {
    const startMs = this.#clock.nowMs();
    const working = work();
    const run = async (): Promise<unknown> => {
      try {
        const value = await working;
        const nowMs = this.#clock.nowMs();
        const isSlow = nowMs - startMs >= SLOW_READ_MS || operation.attempts.isRepeated;
        if (keeping === "slow") operation.keptUntilMs = nowMs + READ_KEPT_MS;
        if (keeping === "all" || (keeping === "slow" && isSlow)) this.#keep(id, operation, value);
        return value;
      } finally {
        this.#running.delete(id);
        // V8 would keep replacing the table of an old Map in the old generation.
        if (this.#running.size === 0) this.#running = new Map();
      }
    };
    const result = run();
    const operation: Operation = {
      epoch,
      caller,
      result,
      isConfirmed: false,
      attempts: new Attempts(),
    };
    this.#running.set(id, operation);
    return operation;
  }

  #keep(id: string, operation: Operation, value: unknown): void {
    const bytes = ENTRY_BYTES + id.length + estimateBytes(value);
    if (bytes > this.#maxBytes) return;
    this.#finished.set(id, { operation, bytes });
    this.#bytes += bytes;
    while (this.#finished.size > this.#maxOperations || this.#bytes > this.#maxBytes) {
      this.#forget(this.#oldest.next().value ?? id);
    }
  }

  #forget(id: string): void {
    this.#bytes -= this.#finished.get(id)?.bytes ?? 0;
    this.#finished.delete(id);
  }
}

/** The memory that a value keeps alive, as far as its enumerable parts show. */
function estimateBytes(root: unknown): number {
  let bytes = 0;
  const seen = new Set<object>();
  const pending = [root];
  while (pending.length > 0) {
    const value = pending.pop();
    bytes += SLOT_BYTES;
    if (typeof value === "string") bytes += 2 * value.length;
    if (typeof value !== "object" || value === null || seen.has(value)) continue;
    seen.add(value);
    if (ArrayBuffer.isView(value)) pending.push(value.buffer);
    else if (value instanceof ArrayBuffer) bytes += value.byteLength;
    else {
      const isCollection = value instanceof Map || value instanceof Set;
      for (const part of isCollection ? value : Object.values(value)) pending.push(part);
    }
  }
  return bytes;
}
