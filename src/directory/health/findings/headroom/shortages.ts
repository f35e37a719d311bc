/**
 * Pools that could not carry their load or their data after a loss: the notices of `status`, and
 * the warnings of `node can-stop`.
 */

import { list, struct, text } from "../../../../common/base/codec.ts";
import { headroomFor, shareUsed } from "../../../../common/base/headroom.ts";
import type { StopObstacle } from "../../../../common/wire/api.ts";
import { ITEMS_MAX } from "../../../../common/wire/limits.ts";
import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import { shardQuery, type ShardQuery } from "../../../server/calls/shard-queries.ts";
import type { ClusterGroups, ShardGroup } from "../../../server/groups/cluster-groups.ts";
import { loadsOf } from "../../../server/features/load/shard-loads.ts";
import { type Burden, dataBurdens, loadBurdens } from "./burdens.ts";

/** `reason` is the resource, and `keyspace` is the first of the pool. */
export type Shortage = Pick<StopObstacle, "keyspace" | "reason" | "message">;

const shortages = list(struct<Shortage>({ keyspace: text, reason: text, message: text }));

/** What the loss of the largest node or zone would cause. */
export const LOW_HEADROOM: ShardQuery<object, readonly Shortage[]> = shardQuery<
  object,
  readonly Shortage[]
>("LowHeadroom", struct({}), shortages, (source, _question, shard, groups) =>
  burdensOf(source, shard, groups).flatMap(afterWorstLoss).slice(0, ITEMS_MAX),
);

/** What a stop of these nodes would cause. */
export const STOP_WARNINGS: ShardQuery<readonly string[], readonly Shortage[]> = shardQuery<
  readonly string[],
  readonly Shortage[]
>("StopWarnings", list(text), shortages, (source, nodeIds, shard, groups) => {
  const stoppedIds = new Set(nodeIds);
  const burdens = burdensOf(source, shard, groups);
  return burdens.flatMap((one) => afterStop(one, stoppedIds)).slice(0, ITEMS_MAX);
});

function burdensOf(source: ViewSource, shard: ShardGroup, groups: ClusterGroups): Burden[] {
  return [...loadBurdens(source, loadsOf(groups, shard)), ...dataBurdens(source)];
}

/** Nothing can replace a sole node or zone, so its loss is not worth a notice. */
function afterWorstLoss(burden: Burden): Shortage[] {
  const { carriers, resource } = burden;
  const { nodeLost, now, zoneLost } = headroomFor(burden, carriers);
  const zones = new Set(carriers.map(({ zone }) => zone));
  // A disk that is too full already has the problem `diskLow`.
  if (now > 1 && resource === "load") return [shortageOf(burden, now, "as it is")];
  if (nodeLost > 1 && carriers.length > 1)
    return [shortageOf(burden, nodeLost, "with one node lost")];
  const hasZones = zones.size > 1 && !zones.has("");
  return zoneLost > 1 && hasZones ? [shortageOf(burden, zoneLost, "with one zone lost")] : [];
}

/** If no node would be left, that is an obstacle, and needs no warning. */
function afterStop(burden: Burden, stoppedIds: ReadonlySet<string>): Shortage[] {
  const rest = burden.carriers.filter(({ nodeId }) => !stoppedIds.has(nodeId));
  const isAffected = burden.pool.nodeIds.some((nodeId) => stoppedIds.has(nodeId));
  const share = isAffected && rest.length > 0 ? shareUsed(burden, rest) : 0;
  return share > 1 ? [shortageOf(burden, share, "after this stop")] : [];
}

function shortageOf({ pool, resource }: Burden, share: number, when: string): Shortage {
  const [keyspace] = pool.keyspaces;
  const otherCount = pool.keyspaces.length - 1;
  const others = otherCount === 0 ? "" : ` and ${otherCount} more`;
  const part = share === Infinity ? "more than all" : `${Math.max(101, Math.round(100 * share))}%`;
  const whole = resource === "load" ? "request capacity" : "usable disk space";
  const nodes = `the nodes of keyspace ${keyspace}${others}`;
  const message = `${when}, ${nodes} need ${part} of their ${whole}`;
  return { keyspace, reason: resource, message };
}
