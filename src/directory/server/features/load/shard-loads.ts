/**
 * The load reports that this server holds for a shard. They last for one Raft term.
 * A server that leads again later therefore starts with empty windows.
 */

import type { LoadMetrics } from "../../../admin/port.ts";
import { type Headroom, headroomFor, headroomOf } from "../../../../common/base/headroom.ts";
import { Trend } from "../../../balancer/observe/load/trend.ts";
import { LoadWindows } from "../../../balancer/observe/load/windows.ts";
import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import { nodeProfile } from "../../../machine/root/state.ts";
import type { BusyNode, ReportLoadRequest } from "../../../../common/wire/api.ts";
import type { ClusterGroups, ShardGroup } from "../../groups/cluster-groups.ts";
import { dataBurdens } from "../../../health/findings/headroom/burdens.ts";
import { ReplicaRanges } from "./replica-ranges.ts";

interface ShardLoads {
  readonly term: number;
  readonly windows: LoadWindows;
  readonly replicaRanges: ReplicaRanges;
  readonly trend: Trend;
  /** By node: its newest report, which tells a repeated one. */
  readonly newest: Map<string, Pick<ReportLoadRequest, "owner" | "sequence"> & { atMs: number }>;
  /** Over all terms. */
  rejectedCount: number;
}

const BY_SHARD = new WeakMap<ShardGroup, ShardLoads>();

/** Do not keep the result over an await: the term may change. */
export function shardLoads({ clock }: ClusterGroups, shard: ShardGroup): ShardLoads {
  const { term } = shard.access.replica.core;
  const known = BY_SHARD.get(shard);
  if (known?.term === term) return known;
  const windows = new LoadWindows({
    nowMs: () => clock.nowMs(),
    shard: () => shard.state,
  });
  const fresh = {
    term,
    windows,
    replicaRanges: new ReplicaRanges(),
    trend: new Trend(),
    newest: new Map(),
    rejectedCount: known?.rejectedCount ?? 0,
  };
  BY_SHARD.set(shard, fresh);
  return fresh;
}

export function loadsOf(groups: ClusterGroups, shard: ShardGroup): LoadWindows {
  return shardLoads(groups, shard).windows;
}

/** The nodes that report and have a session. With a keyspace, only those that may serve it. */
export function busyNodes(groups: ClusterGroups, shard: ShardGroup, keyspace?: string): BusyNode[] {
  const windows = loadsOf(groups, shard);
  return groups.rootState.nodes.toValues().flatMap(({ nodeId, zone }) => {
    const { keyspaces } = nodeProfile(groups.rootState, nodeId);
    const load = windows.ofNode(nodeId);
    const serves = keyspace === undefined || keyspaces.length === 0 || keyspaces.includes(keyspace);
    if (load === undefined || !serves || !shard.state.sessions.has(nodeId)) return [];
    return [{ ...load, nodeId, zone, requestsPerSecond: Math.round(load.requestsPerSecond) }];
  });
}

export function loadMetrics(
  groups: ClusterGroups,
  shard: ShardGroup,
  source: ViewSource,
): LoadMetrics {
  const used = headroomOf(busyNodes(groups, shard));
  const { rejectedCount, trend } = shardLoads(groups, shard);
  return {
    rejectedReports: rejectedCount,
    growth: trend.growth(),
    capacityUsed: used ? { none: used.now, node: used.nodeLost, zone: used.zoneLost } : {},
    storageUsed: storageUsed(source),
  };
}

/** Each figure is that of the pool in which it is highest. */
function storageUsed(source: ViewSource): Record<string, number> {
  const pools = dataBurdens(source).map((burden) => headroomFor(burden, burden.carriers));
  if (pools.length === 0) return {};
  const highest = (figure: keyof Headroom): number => Math.max(...pools.map((one) => one[figure]));
  return { none: highest("now"), node: highest("nodeLost"), zone: highest("zoneLost") };
}
