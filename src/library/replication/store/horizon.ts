/**
 * The receipt horizon: the moment up to which receipts may have been forgotten (SPEC.md). A repeat
 * that began after it and finds no receipt has certainly not been applied.
 *
 * Times are in store time, which runs with the node's monotonic clock and goes on from its last
 * stored value after a restart. It never runs ahead of real time, so the reach is never overstated.
 */

import { EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { decode, encode, list, struct, uint } from "../../../common/base/codec.ts";
import type { Span } from "../../../common/base/span.ts";
import type { Clock } from "../../client/ports.ts";
import { horizonOf, STORE_TIME_START_MS } from "../holdings/holding.ts";
import type { Holdings } from "../holdings/holdings.ts";
import type { Change, ChangePage, DataRange, RangeMover } from "../range-mover.ts";
import { entryOf } from "./reading.ts";

const NAMESPACE = "#horizon";
const SAMPLE_EVERY_MS = 100;
/** Samples are thinned until they lie about this fraction of their age apart. */
const RESOLUTION = 1 / 4;
/** We ask only about the log's ends, so the span should match as few changes as possible. */
const FIRST_KEY: Span = { startKey: EMPTY_BYTES, endKey: Uint8Array.of(0) };

/** Every change up to this position of the log had been written by this time. */
interface Sample {
  readonly position: number;
  readonly atMs: number;
}

interface Stored {
  readonly nowMs: number;
  readonly samples: readonly Sample[];
}

const STORED = struct<Stored>({
  nowMs: uint,
  samples: list(struct<Sample>({ position: uint, atMs: uint })),
});
const BLANK: Stored = { nowMs: STORE_TIME_START_MS, samples: [{ position: 0, atMs: 0 }] };

export class Horizon {
  readonly #store: RangeMover;
  readonly #holdings: Holdings;
  readonly #clock: Clock;
  readonly #offsetMs: number;
  /** Oldest first. */
  #samples: readonly Sample[];
  #sampledAtMs = -Infinity;

  private constructor(store: RangeMover, holdings: Holdings, clock: Clock, stored: Stored) {
    this.#store = store;
    this.#holdings = holdings;
    this.#clock = clock;
    this.#offsetMs = stored.nowMs - clock.nowMs();
    this.#samples = stored.samples;
  }

  static async load(store: RangeMover, holdings: Holdings, clock: Clock): Promise<Horizon> {
    const { value } = await entryOf(store, NAMESPACE, EMPTY_BYTES);
    const read = value && decode(STORED, value);
    // Starting over is safe: it only shortens the reach.
    return new Horizon(store, holdings, clock, read?.ok === true ? read.value : BLANK);
  }

  nowMs(): number {
    return Math.floor(this.#offsetMs + this.#clock.nowMs());
  }

  /** For the tail's checkpoint. */
  toChange(): Change {
    const value = encode(STORED, { nowMs: this.nowMs(), samples: this.#samples });
    return { namespace: NAMESPACE, entries: [{ key: EMPTY_BYTES, value }] };
  }

  /** Notes where the log ends now, if the store forgets receipts together with its log. */
  sample(): void {
    if (this.#store.receiptTable !== undefined) return;
    if (this.nowMs() - this.#sampledAtMs < SAMPLE_EVERY_MS) return;
    this.#sampledAtMs = this.nowMs();
    // The wrapper of the store has reported the error, and a missing sample is safe.
    this.#logAfter(NAMESPACE, Number.MAX_SAFE_INTEGER).then(
      ({ position }) => this.#add({ position, atMs: this.nowMs() }),
      () => {},
    );
  }

  /** For how long the store has had every receipt of the range. Ask after you have read them. */
  async reachMs(range: DataRange): Promise<number> {
    const held = this.#holdings.overlapping(range);
    // The keyspace keeps its data elsewhere, so this store has nothing to say about its repeats.
    if (held.length === 0) return this.nowMs();
    const table = this.#store.receiptTable;
    const ownMs = table ? this.nowMs() - table.reachMs() : await this.#ofLog(range.namespace);
    return Math.max(0, Math.floor(this.nowMs() - Math.max(ownMs, horizonOf(held))));
  }

  /** The time of the oldest sample after which the log is whole. */
  async #ofLog(namespace: string): Promise<number> {
    const samples = this.#samples;
    let [low, high] = [0, samples.length];
    // The search starts at the oldest sample, because many logs have never been truncated.
    for (let at = 0; low < high; at = (low + high) >> 1) {
      const { isTruncated } = await this.#logAfter(namespace, (samples[at] as Sample).position);
      if (isTruncated) low = at + 1;
      else high = at;
    }
    return samples[low]?.atMs ?? this.nowMs();
  }

  #logAfter(namespace: string, position: number): Promise<ChangePage> {
    return this.#store.changes({ namespace, span: FIRST_KEY }, position, 1);
  }

  #add(latest: Sample): void {
    if (latest.position <= (this.#samples.at(-1)?.position ?? 0)) return;
    const all = [...this.#samples, latest];
    const kept: Sample[] = [];
    for (const [at, sample] of all.entries()) {
      const gapMs = (all[at + 1]?.atMs ?? Infinity) - (kept.at(-1)?.atMs ?? -Infinity);
      if (gapMs > RESOLUTION * (latest.atMs - sample.atMs)) kept.push(sample);
    }
    this.#samples = kept;
  }
}
