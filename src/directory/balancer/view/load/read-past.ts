/**
 * What has come of the load planner's earlier steps for one range.
 */

import type { LoadWindows } from "../../observe/load/windows.ts";
import type { ViewSource } from "../read-cluster.ts";
import { STORED_BYTES } from "./node-loads.ts";
import type { LoadedRange } from "./picture.ts";

export function pastOf(
  { nowMs, observations, shard }: ViewSource,
  loads: LoadWindows,
  rangeId: string,
): Pick<LoadedRange, "isSlowToLoad" | "lastSplit" | "unhelpfulMoves" | "wasMoved"> {
  const past = loads.pastSteps;
  const { count = 0, untilMs = nowMs } = past.moveOf(rangeId) ?? {};
  const waitMs = untilMs - nowMs;
  const slow = observations.blame.failures.slowLoads.of(rangeId);
  return {
    // If a later owner has loaded it quickly, the fault was the earlier one's.
    isSlowToLoad:
      slow !== undefined &&
      nowMs < slow.untilMs &&
      slow.facts === shard.rangesById.get(rangeId)?.status.epoch,
    wasMoved: count > 0,
    // The last move has yet to show whether it helps.
    unhelpfulMoves: count > 1 && waitMs > 0 ? { count: count - 1, waitMs } : undefined,
    lastSplit(reason) {
      const split = past.splitOf(rangeId, reason, nowMs);
      if (split === undefined) return undefined;
      const { before, partIds } = split.facts;
      // The parts may have grown since, or their sizes may not have been reported yet.
      const sizes = (reason === "size" ? partIds : []).map((partId) => {
        const record = shard.rangesById.get(partId)?.record;
        return (record && loads.windowOf(record)?.mean[STORED_BYTES]) ?? 0;
      });
      const amount = Math.max(
        before,
        sizes.reduce((a, b) => a + b, 0),
      );
      return { count: split.count, waitMs: Math.max(0, split.untilMs - nowMs), amount };
    },
  };
}
