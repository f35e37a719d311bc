/**
 * The ranges and keys with the most replica reads, summed over their copies, for `cadastre top`.
 * The planner never reads these windows, because no hand-over would move their load.
 */

import { type Bytes, bytesToHex, EMPTY_BYTES } from "../../../../common/base/bytes.ts";
import { thinOut } from "../../../../common/base/collections/thin-out.ts";
import { spanContains, spansEqual } from "../../../../common/base/span.ts";
import type * as api from "../../../../common/wire/api.ts";
import {
  LOAD_WINDOW_MS,
  plus,
  usageOf,
  vectorOf,
  ZERO,
} from "../../../balancer/observe/load/loads.ts";
import { RangeWindow } from "../../../balancer/observe/load/range-window.ts";
import type { ShardState } from "../../../machine/shard/state.ts";

/** A hot range is in every report, so it soon gets the place of one that has expired. */
const WINDOWS_MAX = 5_000;

export class ReplicaRanges {
  readonly #windows = new Map<string, RangeWindow>();

  add(shard: ShardState, { elapsedMs, replicaRanges }: api.ReportLoadRequest, atMs: number): void {
    for (const { keys, names, rangeId, usage } of replicaRanges ?? []) {
      const record = shard.rangesById.get(rangeId)?.record;
      if (record === undefined) continue;
      const span = { startKey: record.startKey, endKey: record.endKey };
      let window = this.#windows.get(rangeId);
      if (window === undefined || isOver(window, atMs) || !spansEqual(window.span, span)) {
        this.#windows.delete(rangeId);
        thinOut(this.#windows, (_, old) => isOver(old, atMs));
        if (this.#windows.size >= WINDOWS_MAX) continue;
        window = new RangeWindow(rangeId, span, atMs - elapsedMs);
        this.#windows.set(rangeId, window);
      }
      // Decoded keys may be views that would keep the whole request in memory.
      const inSpan = (all: readonly Bytes[]): Bytes[] =>
        all
          .filter((_, at) => spanContains(span, keys[at] as Bytes))
          .map((one) => new Uint8Array(one));
      window.add({ atMs, elapsedMs, usage, keys: inSpan(keys), names: names && inSpan(names) });
      window.estimate(atMs, LOAD_WINDOW_MS, ZERO);
    }
  }

  windowsOf(shard: ShardState, keyspaceId: number): RangeWindow[] {
    return [...this.#windows.values()].filter(
      ({ rangeId }) => shard.rangesById.get(rangeId)?.keyspaceId === keyspaceId,
    );
  }
}

function isOver({ reportedAtMs }: RangeWindow, nowMs: number): boolean {
  return nowMs - reportedAtMs >= LOAD_WINDOW_MS;
}

/** A range may have a row for its owner's load and one for its replica reads. The first leads. */
export function sumByRange(rows: readonly api.BusyRange[]): api.BusyRange[] {
  const sums = new Map<string, api.BusyRange>();
  for (const row of rows) {
    const first = sums.get(row.rangeId);
    const rates = first && usageOf(plus(vectorOf(first.rates), vectorOf(row.rates)));
    sums.set(row.rangeId, first && rates ? { ...first, rates } : row);
  }
  return [...sums.values()].sort((a, b) => b.rates.requests - a.rates.requests);
}

export function sumByKey(rows: readonly api.BusyKey[]): api.BusyKey[] {
  const sums = new Map<string, api.BusyKey>();
  for (const row of rows) {
    const id = `${bytesToHex(row.key)} ${bytesToHex(row.name ?? EMPTY_BYTES)}`;
    const requestsPerSecond = row.requestsPerSecond + (sums.get(id)?.requestsPerSecond ?? 0);
    sums.set(id, { ...row, requestsPerSecond });
  }
  return [...sums.values()];
}
