/**
 * What has come of the load planner's earlier steps for one range.
 */

import { plus, ZERO } from "../../observe/load/loads.ts";
import type { LoadWindows } from "../../observe/load/windows.ts";
import type { ViewSource } from "../read-cluster.ts";
import { STORED_BYTES } from "./node-loads.ts";
import type { LoadedRange } from "./picture.ts";

export function pastOf(
  { nowMs, shard }: ViewSource,
  loads: LoadWindows,
  rangeId: string,
): Pick<LoadedRange, "lastSplit" | "unhelpfulMoves"> {
  const past = loads.pastSteps;
  const { count = 0, untilMs = nowMs } = past.moveOf(rangeId) ?? {};
  const waitMs = untilMs - nowMs;
  return {
    // The last move has yet to show whether it helps.
    unhelpfulMoves: count > 1 && waitMs > 0 ? { count: count - 1, waitMs } : undefined,
    lastSplit(reason) {
      const split = past.splitOf(rangeId, reason);
      if (split === undefined) return undefined;
      let load = ZERO;
      for (const partId of new Set([...split.facts.partIds, rangeId])) {
        const record = shard.rangesById.get(partId)?.record;
        load = plus(load, (record && loads.windowOf(record)?.mean) ?? ZERO);
      }
      return {
        count: split.count,
        waitMs: Math.max(0, split.untilMs - nowMs),
        load,
        bytes: load[STORED_BYTES] ?? 0,
        bytesBefore: split.facts.bytes,
      };
    },
  };
}
