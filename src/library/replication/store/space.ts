/**
 * Measures a store's free space and its data, and derives the reserve from them (law 52). The
 * reserve follows the data and not the disk, so a small store works on a large, crowded disk.
 * A store that throws, hangs or returns nonsense counts as one that states nothing.
 */

import { type DiskSpace, reserveBytesOf, roomBytesOf } from "../../../common/base/room.ts";
import { WHOLE_SPAN } from "../../../common/base/span.ts";
import { limited } from "../../client/wait.ts";
import type { MoverContext } from "../ports.ts";
import type { DataRange, RangeMover } from "../range-mover.ts";

const ANSWER_MS = 1_000;
/** Adding up the data takes at most this share of the time, unless it takes seconds. */
const TIME_SHARE = 0.02;
const REST_MS_MAX = 300_000;

type SpaceParts = Pick<MoverContext, "clock" | "holdings" | "stopped" | "timers">;

export class StoreSpace {
  readonly #store: RangeMover;
  readonly #with: SpaceParts;
  #freeBytes: number | undefined;
  #dataBytes = 0;
  /** The store has stated the size of all its data. */
  #isSized = false;
  /** The call of `freeBytes` that is under way. One that hangs is not followed by another. */
  #asking: Promise<void> | undefined;
  #freeWhenSized: number | undefined;
  #sizesDueAtMs = -Infinity;

  /** `store` is the application's own, so that a failed estimate does not count as a fault. */
  constructor(store: RangeMover, parts: SpaceParts) {
    this.#store = store;
    this.#with = parts;
  }

  /** As last measured. undefined: the free space is unknown. */
  get disk(): DiskSpace | undefined {
    if (this.#freeBytes === undefined) return undefined;
    return { freeBytes: this.#freeBytes, reserveBytes: reserveBytesOf(this.#dataBytes) };
  }

  /** As last measured. undefined: the size is unknown. */
  get dataBytes(): number | undefined {
    return this.#isSized ? this.#dataBytes : undefined;
  }

  roomBytes(isUrgent: boolean): number {
    if (this.#freeBytes === undefined) return Infinity;
    return roomBytesOf({ freeBytes: this.#freeBytes, dataBytes: this.#dataBytes }, isUrgent);
  }

  /** Counts received data until the next measurement does. */
  noteReceived(bytes: number): void {
    this.#dataBytes += bytes;
    this.#freeWhenSized = undefined;
  }

  /** Never rejects, and takes at most a second. */
  measureFree(): Promise<void> {
    if (this.#asking !== undefined) return this.#asking;
    const call = bytesFrom(() => this.#store.freeBytes?.());
    const asking = this.#inTime(call).then((bytes) => void (this.#freeBytes = bytes));
    this.#asking = asking;
    void Promise.all([call, asking]).then(() => (this.#asking = undefined));
    return asking;
  }

  /** Adds up the data, unless the free space shows that nothing has been written. Never rejects. */
  async measureData(): Promise<void> {
    const { clock, holdings, stopped } = this.#with;
    const startMs = clock.nowMs();
    if (this.#freeBytes === this.#freeWhenSized || startMs < this.#sizesDueAtMs) return;
    this.#freeWhenSized = this.#freeBytes;
    this.#sizesDueAtMs = Infinity;
    let sum = 0;
    let isSized = true;
    for (const namespace of holdings.namespaces()) {
      if (stopped.aborted) return;
      const bytes = await this.#sizeOf({ namespace, span: WHOLE_SPAN });
      isSized &&= bytes !== undefined;
      sum += bytes ?? 0;
    }
    this.#dataBytes = sum;
    this.#isSized = isSized;
    this.#sizesDueAtMs = startMs + Math.min(REST_MS_MAX, (clock.nowMs() - startMs) / TIME_SHARE);
  }

  /** The size of what the store has of a range. undefined: it is unknown. */
  heldBytes({ namespace, span }: DataRange): Promise<number | undefined> {
    return this.#inTime(this.#sizeOf({ namespace, span }));
  }

  #sizeOf(range: DataRange): Promise<number | undefined> {
    return bytesFrom(() => this.#store.sizeBytes?.(range));
  }

  async #inTime(call: Promise<number | undefined>): Promise<number | undefined> {
    const ended = await limited(call, this.#with.timers, ANSWER_MS, this.#with.stopped);
    return ended.kind === "answered" ? ended.value : undefined;
  }
}

async function bytesFrom(ask: () => unknown): Promise<number | undefined> {
  try {
    return wholeBytes(await ask());
  } catch {
    // The store's probe reports its faults.
    return undefined;
  }
}

/** undefined: the value is no number of bytes. */
export function wholeBytes(value: unknown): number | undefined {
  const isBytes = typeof value === "number" && value >= 0 && value <= Number.MAX_SAFE_INTEGER;
  return isBytes ? Math.floor(value) : undefined;
}
