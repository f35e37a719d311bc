/**
 * What each shard waits for after a restore (law 31), as of now. It feeds the status that operators
 * ask for, and the metrics.
 */

import type { ViewSource } from "../../balancer/view.ts";
import type { GroupId } from "../../base/brands.ts";
import { gateOf, highestForeign } from "../../machine/shard/restore/gate.ts";

export interface ShardWaits {
  readonly group: GroupId;
  readonly waitMs: number;
  readonly awaited: readonly string[];
  readonly foreign: ReturnType<typeof highestForeign>;
}

export function waitsOf(views: ReadonlyMap<GroupId, () => ViewSource>): readonly ShardWaits[] {
  return [...views].map(([group, view]) => {
    const { logTimeMs, shard } = view();
    const { awaited, point } = gateOf(shard);
    const waitMs = Math.max(0, Math.ceil((point?.grantsAtMs ?? 0) - logTimeMs));
    return { group, waitMs, awaited: awaited.toValues(), foreign: highestForeign(shard) };
  });
}
