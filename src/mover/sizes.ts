/**
 * Measures the owned ranges for the node's load reports. A range is measured when the node takes it
 * and after writes, within a bounded share of the time. An idle one costs nothing.
 */

import type { Bytes } from "../base/bytes.ts";
import { AMOUNT_MAX, isAmount, SAMPLED_KEY_BYTES_MAX } from "../base/usage.ts";
import type { OwnMeasures } from "../fence/load/own-measures.ts";
import type { KeyspaceRecord } from "../wire/api.ts";
import type { ReplicatedRange } from "./owner/replicated-range.ts";
import type { MoverContext } from "./ports.ts";
import { changeBytes, isRangeMover } from "./range-mover.ts";
import { middleKey, type SizedStore } from "./store/middle.ts";

/** A range is measured at once when its writes reach this share of its size, and else later. */
const CHANGED_SHARE = 1 / 16;
const LATER_MS = 60_000;
/** The most that one round measures, and the most of the time that measuring takes. */
const ROUND_RANGES = 1_000;
const ROUND_MS = 250;
const TIME_SHARE = 0.05;
/** In a hash keyspace, every stored key begins with a position of this length. */
const POSITION_BYTES = 8;

interface Watched {
  readonly replicated: Pick<ReplicatedRange, "descriptor" | "range" | "observers" | "isReady">;
  /** Up to date once the range is ready. */
  readonly record: () => Pick<KeyspaceRecord, "kind" | "dataKind"> | undefined;
  writtenBytes: number;
  measuredAtMs: number;
  /** The search for its middle has been made since the last write. */
  isSearched: boolean;
  /** The last middle that was found, and the size that the range had then. */
  middle?: { readonly key: Bytes | undefined; readonly bytes: number };
}

export class RangeSizes {
  readonly #measures: OwnMeasures;
  readonly #with: Pick<MoverContext, "clock" | "stopped">;
  readonly #store: SizedStore | undefined;
  readonly #watched = new Map<string, Watched>();
  readonly #changed = new Set<Watched>();
  readonly #asked = new Set<Watched>();
  #restsUntilMs = -Infinity;

  /** `store` is the application's own, so that a failed estimate does not count as a fault. */
  constructor(measures: OwnMeasures, parts: Pick<MoverContext, "clock" | "stopped" | "store">) {
    const { store } = parts;
    this.#measures = measures;
    this.#with = parts;
    this.#store = isRangeMover(store) && store.sizeBytes ? (store as SizedStore) : undefined;
    measures.onReported = () => void this.#runRound();
    measures.onMiddleWanted = (rangeId) => {
      const watched = this.#watched.get(rangeId);
      if (watched?.isSearched === false) this.#asked.add(watched);
    };
  }

  begin(replicated: Watched["replicated"], record: Watched["record"]): void {
    const { rangeId } = replicated.descriptor;
    const watched = {
      replicated,
      record,
      writtenBytes: 0,
      measuredAtMs: -Infinity,
      isSearched: false,
    };
    replicated.observers.add((change) => {
      const bytes = change === undefined ? 0 : changeBytes(change);
      this.#measures.add(rangeId, "logBytes", bytes);
      watched.writtenBytes += bytes;
      watched.isSearched = false;
      if (this.#isCurrent(watched)) this.#changed.add(watched);
    });
    if (this.#store === undefined) return;
    this.#watched.set(rangeId, watched);
    this.#changed.add(watched);
  }

  end(rangeId: string): void {
    const watched = this.#watched.get(rangeId);
    if (watched === undefined) return;
    this.#watched.delete(rangeId);
    this.#changed.delete(watched);
    this.#asked.delete(watched);
    this.#measures.deleteSize(rangeId);
  }

  async #runRound(): Promise<void> {
    const { clock, stopped } = this.#with;
    const [store, startMs] = [this.#store, clock.nowMs()];
    if (store === undefined || startMs < this.#restsUntilMs) return;
    this.#restsUntilMs = Infinity;
    const changed = [...this.#changed].filter((one) => this.#isDue(one, startMs));
    for (const watched of new Set([...this.#asked, ...changed.slice(0, ROUND_RANGES)])) {
      if (stopped.aborted || clock.nowMs() - startMs > ROUND_MS) break;
      if (this.#isCurrent(watched)) await this.#measure(store, watched);
    }
    this.#restsUntilMs = startMs + Math.min(LATER_MS, (clock.nowMs() - startMs) / TIME_SHARE);
  }

  #isDue({ measuredAtMs, replicated, writtenBytes }: Watched, nowMs: number): boolean {
    const { bytes = AMOUNT_MAX } = this.#measures.sizes.get(replicated.descriptor.rangeId) ?? {};
    if (!replicated.isReady) return false;
    return nowMs - measuredAtMs >= LATER_MS || writtenBytes >= CHANGED_SHARE * bytes;
  }

  #isCurrent(watched: Watched): boolean {
    return this.#watched.get(watched.replicated.descriptor.rangeId) === watched;
  }

  async #measure(store: SizedStore, watched: Watched): Promise<void> {
    const { descriptor, range } = watched.replicated;
    const { keyspace, namespace, span } = range;
    if (watched.record()?.dataKind !== "local") return this.end(descriptor.rangeId);
    const isAsked = this.#asked.delete(watched);
    this.#changed.delete(watched);
    watched.writtenBytes = 0;
    watched.measuredAtMs = this.#with.clock.nowMs();
    watched.isSearched = isAsked;
    try {
      // The entries of one position belong to one request's key, so they must stay together.
      const lengthMax = watched.record()?.kind === "hash" ? POSITION_BYTES : SAMPLED_KEY_BYTES_MAX;
      const key = isAsked ? await middleKey(store, { namespace, span }, lengthMax) : undefined;
      const bytes = await store.sizeBytes({ namespace, span });
      if (!isAmount(bytes) || !this.#isCurrent(watched)) return;
      const size = { keyspace, startKey: span.startKey, bytes: Math.max(1, Math.round(bytes)) };
      if (isAsked) watched.middle = { key, bytes };
      const isKept = Math.abs(bytes - (watched.middle?.bytes ?? 0)) <= CHANGED_SHARE * bytes;
      const middle = isKept ? watched.middle?.key : undefined;
      this.#measures.setSize(descriptor.rangeId, { ...size, middleKey: middle });
    } catch {
      // The store's probe reports its faults. The last size stands until the next attempt.
      watched.isSearched = false;
      if (this.#isCurrent(watched)) this.#changed.add(watched);
    }
  }
}
