/**
 * Measures the owned ranges for the node's load reports. A range is measured when the node takes it
 * and after writes, within a bounded share of the time. An idle one costs nothing.
 */

import { AMOUNT_MAX, isAmount, SAMPLED_KEY_BYTES_MAX } from "../../common/base/usage.ts";
import type { OwnMeasures } from "../fence/load/own-measures.ts";
import type { KeyspaceRecord } from "../../common/wire/api.ts";
import type { ReplicationParticipant } from "./owner/participant.ts";
import type { ReplicatedRange, Sizing } from "./owner/replicated-range.ts";
import type { MoverContext } from "./ports.ts";
import { changeBytes, isRangeMover } from "./range-mover.ts";
import { middleKey, shortestBound, type SizedStore } from "./store/middle.ts";

/** A range is measured at once when its writes reach this share of its size, and else later. */
const CHANGED_SHARE = 1 / 16;
const LATER_MS = 60_000;
/** The most that one round measures, and the most of the time that measuring takes. */
const ROUND_RANGES = 1_000;
const ROUND_MS = 250;
const TIME_SHARE = 0.05;
/** In a hash keyspace, every stored key begins with a position of this length. */
const POSITION_BYTES = 8;

interface SizesParts extends Pick<MoverContext, "clock" | "stopped" | "store"> {
  readonly owned: Pick<ReplicationParticipant, "get">;
  /** A keyspace's record is up to date once one of its ranges is ready. */
  readonly keyspaces: { get(name: string): KeyspaceRecord | undefined };
}

export class RangeSizes {
  readonly #measures: OwnMeasures;
  readonly #with: SizesParts;
  readonly #store: SizedStore | undefined;
  readonly #changed = new Set<ReplicatedRange>();
  readonly #asked = new Set<ReplicatedRange>();
  #restsUntilMs = -Infinity;

  /** `store` is the application's own, so that a failed estimate does not count as a fault. */
  constructor(measures: OwnMeasures, parts: SizesParts) {
    const { owned, store } = parts;
    this.#measures = measures;
    this.#with = parts;
    this.#store = isRangeMover(store) && store.sizeBytes ? (store as SizedStore) : undefined;
    measures.onReported = () => void this.#runRound();
    measures.onMiddleWanted = (rangeId) => {
      const replicated = owned.get(rangeId);
      if (replicated?.sizing?.isSearched === false) this.#asked.add(replicated);
    };
  }

  begin(replicated: ReplicatedRange): void {
    replicated.observers.add((change) => {
      const bytes = change === undefined ? 0 : changeBytes(change);
      this.#measures.add(replicated.descriptor.rangeId, "logBytes", bytes);
      this.#noteChange(replicated, bytes);
    });
    if (this.#store === undefined) return;
    replicated.sizing = { writtenBytes: 0, measuredAtMs: -Infinity, isSearched: false };
    this.#changed.add(replicated);
  }

  end(replicated: ReplicatedRange): void {
    if (replicated.sizing === undefined) return;
    replicated.sizing = undefined;
    this.#changed.delete(replicated);
    this.#asked.delete(replicated);
    this.#measures.deleteSize(replicated.descriptor.rangeId);
  }

  #noteChange(replicated: ReplicatedRange, bytes: number): void {
    if (replicated.sizing === undefined) return;
    replicated.sizing.writtenBytes += bytes;
    replicated.sizing.isSearched = false;
    this.#changed.add(replicated);
  }

  async #runRound(): Promise<void> {
    const { clock, stopped } = this.#with;
    const [store, startMs] = [this.#store, clock.nowMs()];
    if (store === undefined || startMs < this.#restsUntilMs) return;
    this.#restsUntilMs = Infinity;
    const changed = [...this.#changed].filter((one) => this.#isDue(one, startMs));
    for (const one of new Set([...this.#asked, ...changed.slice(0, ROUND_RANGES)])) {
      if (stopped.aborted || clock.nowMs() - startMs > ROUND_MS) break;
      if (one.sizing !== undefined) await this.#measure(store, one, one.sizing);
    }
    this.#restsUntilMs = startMs + Math.min(LATER_MS, (clock.nowMs() - startMs) / TIME_SHARE);
  }

  #isDue({ descriptor, isReady, sizing }: ReplicatedRange, nowMs: number): boolean {
    const { bytes = AMOUNT_MAX } = this.#measures.sizes.get(descriptor.rangeId) ?? {};
    if (!isReady || sizing === undefined) return false;
    return nowMs - sizing.measuredAtMs >= LATER_MS || sizing.writtenBytes >= CHANGED_SHARE * bytes;
  }

  async #measure(store: SizedStore, replicated: ReplicatedRange, sizing: Sizing): Promise<void> {
    const { keyspace, namespace, span } = replicated.range;
    const record = this.#with.keyspaces.get(keyspace);
    if (record?.dataKind !== "local") return this.end(replicated);
    const isAsked = this.#asked.delete(replicated);
    this.#changed.delete(replicated);
    sizing.writtenBytes = 0;
    sizing.measuredAtMs = this.#with.clock.nowMs();
    sizing.isSearched = isAsked;
    try {
      // The entries of one position belong to one request's key, so they must stay together.
      const lengthMax = record.kind === "hash" ? POSITION_BYTES : SAMPLED_KEY_BYTES_MAX;
      let key = isAsked ? await middleKey(store, { namespace, span }, lengthMax) : undefined;
      // The servers need the key's tenant, to split between tenants.
      const hasTenants = Boolean(record.tenantSeparator || record.tenantFields);
      if (key !== undefined && record.kind === "range" && !hasTenants)
        key = await shortestBound(store, { namespace, span }, key);
      const bytes = await store.sizeBytes({ namespace, span });
      if (!isAmount(bytes) || replicated.sizing === undefined) return;
      const size = { keyspace, startKey: span.startKey, bytes: Math.max(1, Math.round(bytes)) };
      if (isAsked) sizing.middle = { key, bytes };
      const isKept = Math.abs(bytes - (sizing.middle?.bytes ?? 0)) <= CHANGED_SHARE * bytes;
      const middle = isKept ? sizing.middle?.key : undefined;
      this.#measures.setSize(replicated.descriptor.rangeId, { ...size, middleKey: middle });
    } catch {
      // The store's probe reports its faults. The last size stands until the next attempt.
      this.#noteChange(replicated, 0);
    }
  }
}
