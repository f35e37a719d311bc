/**
 * The load and the data that each pool must carry, and the nodes that can carry them. A node tells
 * every shard its whole load and disk space, so each shard's leader has the figures of all nodes.
 * A pool has no figure unless every node that could carry it has stated its own.
 */

import { type Carrier, capacitiesByPlace, type Demand } from "../../../../common/base/headroom.ts";
import { dataCapacityBytes } from "../../../../common/base/room.ts";
import { LOAD_WINDOW_MS } from "../../../balancer/observe/load/loads.ts";
import type { LoadWindows } from "../../../balancer/observe/load/windows.ts";
import type { NodeView } from "../../../balancer/view/cluster.ts";
import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import { nodeView } from "../../../balancer/view/read-node.ts";
import { type Pool, poolsOf } from "./pools.ts";

export interface Burden extends Demand {
  readonly resource: "load" | "data";
  readonly pool: Pool;
  /** The nodes that run, and may be given ranges. There is at least one. */
  readonly carriers: readonly (Carrier & { readonly nodeId: string })[];
}

interface Member {
  readonly node: NodeView;
  readonly zone: string;
}

export function loadBurdens(source: ViewSource, loads: LoadWindows): Burden[] {
  const nodeIds = [...source.shard.sessions.keys()];
  if (!nodeIds.some((nodeId) => loads.ofNode(nodeId)?.maxRequestsPerSecond)) return [];
  return poolsOf(source.root).flatMap((pool) => {
    const carriers = membersOf(source, pool)
      .filter(({ node }) => canCarry(node, pool))
      .map(({ node: { nodeId }, zone }) => {
        return { nodeId, zone, capacity: loads.ofNode(nodeId)?.maxRequestsPerSecond ?? 0 };
      });
    if (carriers.length === 0 || carriers.some(({ capacity }) => capacity === 0)) return [];
    const amount = requestsPerSecond(loads, pool, new Set(carriers.map(({ nodeId }) => nodeId)));
    return [{ resource: "load", pool, carriers, amount, copies: 1 }];
  });
}

/**
 * The load of a node that has just gone takes a minute to show at the others, and that of a new
 * node as long to leave them. So each node counts for the part of that minute which it reported.
 */
function requestsPerSecond(
  loads: LoadWindows,
  pool: Pool,
  carrierIds: ReadonlySet<string>,
): number {
  let requests = 0;
  let longestMs = 1;
  for (const nodeId of pool.nodeIds) {
    const rate = loads.ofNode(nodeId)?.requestsPerSecond;
    if (rate === undefined) continue;
    const { agoMs, coveredMs } = loads.coverageOf(nodeId);
    const countedMs = Math.min(coveredMs, LOAD_WINDOW_MS - (carrierIds.has(nodeId) ? 0 : agoMs));
    requests += rate * countedMs;
    longestMs = Math.max(longestMs, countedMs);
  }
  return requests / longestMs;
}

export function dataBurdens(source: ViewSource): Burden[] {
  const { nowMs, observations, root, shard } = source;
  if (!shard.sessions.toValues().some((one) => observations.rooms.of(one, nowMs))) return [];
  return poolsOf(root).flatMap((pool) => dataBurden(source, pool) ?? []);
}

function dataBurden(source: ViewSource, pool: Pool): Burden | undefined {
  if (pool.stored === undefined) return undefined;
  const holders = membersOf(source, pool).filter(({ node }) => node.health === "up");
  const carriers: Burden["carriers"][number][] = [];
  let bytes = 0;
  for (const { node, zone } of holders) {
    const { nodeId, room } = node;
    if (room?.dataBytes === undefined) return undefined;
    bytes += room.dataBytes;
    const capacity = dataCapacityBytes(room.freeBytes, room.dataBytes);
    if (canCarry(node, pool)) carriers.push({ nodeId, zone, capacity });
  }
  if (carriers.length === 0) return undefined;
  const amount = bytes / copiesPerRange(source, pool.stored, holders);
  return { resource: "data", pool, carriers, amount, copies: pool.stored.replicas };
}

/** How many copies of a range the running nodes have on average. The others have yet to be made. */
function copiesPerRange(
  { observations, shard }: ViewSource,
  { keyspaceId, replicas }: NonNullable<Pool["stored"]>,
  holders: readonly Member[],
): number {
  const [awayId] = observations.awayIds();
  const listed = shard.moves.copies.get(keyspaceId);
  const rangeCount = shard.keyspaces.get(keyspaceId)?.ranges.size;
  if (replicas === 1 || awayId === undefined || listed === undefined || !rangeCount) {
    const places = capacitiesByPlace(holders.map(({ zone }) => ({ zone, capacity: 0 })));
    return Math.min(replicas, places.length);
  }
  const count = holders.reduce((sum, { node }) => sum + (listed.get(node.nodeId)?.size ?? 0), 0);
  return Math.max(1, count / rangeCount);
}

function membersOf(source: ViewSource, { nodeIds }: Pool): Member[] {
  return nodeIds.flatMap((nodeId) => {
    const record = source.shard.sessions.has(nodeId) && source.root.nodes.get(nodeId);
    return record ? [{ node: nodeView(source, record), zone: record.zone }] : [];
  });
}

function canCarry({ health, isDraining, storeError }: NodeView, { stored }: Pool): boolean {
  return health === "up" && !isDraining && (stored === undefined || storeError === undefined);
}
