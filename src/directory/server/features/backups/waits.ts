/**
 * What each shard waits for after a restore (law 31), as of now. It feeds the status that operators
 * ask for, and the metrics.
 */

import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import type { Epoch, GroupId } from "../../../../common/base/brands.ts";
import { gateOf, highestForeign, missingReports } from "../../../machine/shard/restore/gate.ts";
import { shardQuery, type ShardQuery } from "../../calls/shard-queries.ts";
import { brandedUint, list, optional, struct, text, uint } from "../../../../common/base/codec.ts";

export interface ShardWaits {
  readonly group: GroupId;
  readonly waitMs: number;
  readonly awaited: readonly string[];
  readonly foreign: ReturnType<typeof highestForeign>;
}

export function waitsOf(views: ReadonlyMap<GroupId, () => ViewSource>): readonly ShardWaits[] {
  return [...views.values()].map((view) => waitsIn(view()));
}

export const RESTORE_WAITS: ShardQuery<object, ShardWaits> = shardQuery(
  "RestoreWaits",
  struct({}),
  struct<ShardWaits>({
    group: brandedUint<GroupId>(),
    waitMs: uint,
    awaited: list(text),
    foreign: optional(struct({ nodeId: text, epoch: brandedUint<Epoch>() })),
  }),
  waitsIn,
);

function waitsIn({ logTimeMs, shard }: ViewSource): ShardWaits {
  const { point } = gateOf(shard);
  const waitMs = Math.max(0, Math.ceil((point?.grantsAtMs ?? 0) - logTimeMs));
  return {
    group: shard.group,
    waitMs,
    awaited: missingReports(shard),
    foreign: highestForeign(shard),
  };
}
