/**
 * The operations that have ended with an unknown outcome at one `Routes` or proxy (law 56). A later
 * call under the same id is a repeat, and must state its age, or a new owner would run it again.
 *
 * Any caller can make entries, so no entry may be lost to make room for another. The oldest move
 * into a Bloom filter, which can take a new operation for a repeat, but never the reverse.
 */

import type { Clock } from "../client/ports.ts";
import { digestOf } from "../request/operation.ts";

export const EXACT_OUTCOMES_MAX = 100_000;
/** A filter takes entries for so long, and is kept for as long again. */
export const OUTCOMES_KEPT_MS = 3_600_000;
/** 4 MiB. With a million entries, fewer than one new operation in 15,000 matches. */
const FILTER_BITS = 2 ** 25;
/** Older than any receipt. A stated age is cut to it, so that it stays a safe integer. */
const AGE_MS_MAX = 2 ** 40;

export class UnknownOutcomes {
  readonly #clock: Clock;
  /** By the digest of the name, oldest first: when the first attempt that may have run was sent. */
  readonly #sentMs = new Map<string, number>();
  /** Kept between evictions, because a new iterator would step over every deleted entry again. */
  #oldest: MapIterator<[string, number]> | undefined;
  /** At most two, the newest last. */
  #filters: readonly Filter[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `name` is the id with its target. 0: no call of that name is known to have possibly run. */
  ageOf(name: string): number {
    if (this.#sentMs.size === 0) return 0;
    const digest = digestOf(name);
    const nowMs = this.#clock.nowMs();
    const filtered = this.#liveFilters(nowMs).filter((filter) => filter.mayHave(digest));
    const times = filtered.map(({ oldestSentMs }) => oldestSentMs);
    const sentMs = Math.min(this.#sentMs.get(digest) ?? Infinity, ...times);
    return sentMs === Infinity ? 0 : Math.max(1, Math.ceil(nowMs - sentMs));
  }

  /** No later call makes an entry younger, or removes it: that call may be another caller's. */
  remember(name: string, ageMs: number): void {
    const digest = digestOf(name);
    const nowMs = this.#clock.nowMs();
    const sentMs = nowMs - Math.min(ageMs, AGE_MS_MAX);
    this.#sentMs.set(digest, Math.min(sentMs, this.#sentMs.get(digest) ?? Infinity));
    if (this.#sentMs.size > EXACT_OUTCOMES_MAX) this.#moveOldest(nowMs);
  }

  #moveOldest(nowMs: number): void {
    this.#oldest ??= this.#sentMs.entries();
    const oldest = this.#oldest.next();
    if (oldest.done === true) return;
    const [digest, sentMs] = oldest.value;
    let filter = this.#liveFilters(nowMs).at(-1);
    if (filter === undefined || nowMs - filter.madeAtMs >= OUTCOMES_KEPT_MS) {
      filter = new Filter(nowMs);
      this.#filters = [...this.#filters, filter];
    }
    filter.add(digest, sentMs);
    this.#sentMs.delete(digest);
  }

  #liveFilters(nowMs: number): readonly Filter[] {
    this.#filters = this.#filters.filter(({ madeAtMs }) => nowMs - madeAtMs < 2 * OUTCOMES_KEPT_MS);
    return this.#filters;
  }
}

class Filter {
  readonly madeAtMs: number;
  /** It stands for every entry, because too high an age only makes an owner more careful. */
  oldestSentMs = Infinity;
  readonly #bytes = Buffer.alloc(FILTER_BITS / 8);

  constructor(nowMs: number) {
    this.madeAtMs = nowMs;
  }

  add(digest: string, sentMs: number): void {
    this.oldestSentMs = Math.min(this.oldestSentMs, sentMs);
    for (const bit of bitsOf(digest))
      this.#bytes[bit >> 3] = this.#bytes.readUInt8(bit >> 3) | (1 << (bit & 7));
  }

  mayHave(digest: string): boolean {
    return bitsOf(digest).every((bit) => (this.#bytes.readUInt8(bit >> 3) & (1 << (bit & 7))) > 0);
  }
}

/** Five parts of the digest name one bit each. */
function bitsOf(digest: string): number[] {
  const bytes = Buffer.from(digest, "base64url");
  return Array.from({ length: 5 }, (_, part) => bytes.readUInt32LE(3 * part) % FILTER_BITS);
}
