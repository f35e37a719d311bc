/**
 * The nodes that a quiet keyspace fills by count (decision 0124). Only a node that has arrived
 * without ranges is filled. Any other may have few ranges because those are busy by day, and that
 * arrangement should last through the night, a restart and a change of leader.
 */

import { capacitiesOf } from "../../view/load/fair-shares.ts";
import type { LoadPicture, Progress } from "../../view/load/picture.ts";
import type { Scales, Weighed } from "../../view/load/scales.ts";

/** Once a node has kept up this level, the load has decided how many ranges it has. */
const LOADED_LEVEL = 0.5;

export function noteNewcomers(
  { nodes, noise, progress: earlier, rangeCount, revision }: LoadPicture,
  scales: Scales,
  overloaded: readonly Weighed[],
): Pick<Progress, "revision" | "seenIds" | "newcomerIds" | "quiet"> {
  const capacities = capacitiesOf(nodes);
  const capacity = capacities.reduce((a, b) => a + b, 0);
  const seenIds = new Set<string>();
  const newcomerIds = new Set<string>();
  for (const [at, node] of nodes.entries()) {
    const { nodeId } = node;
    const isEmpty = node.rangeCount === 0;
    if (isEmpty && node.isHome === true) continue;
    seenIds.add(nodeId);
    // Every node seems recent to a server that has just started, so the revisions decide.
    const hasJustJoined = (node.joinedRevision ?? 0) > (earlier?.revision ?? Infinity);
    const isNew = earlier?.seenIds?.has(nodeId)
      ? earlier.newcomerIds?.has(nodeId)
      : isEmpty || hasJustJoined;
    if (isNew && node.rangeCount * capacity < rangeCount * (capacities[at] ?? 1))
      newcomerIds.add(nodeId);
  }
  for (const { nodeId } of overloaded) newcomerIds.delete(nodeId);
  if (!scales.isQuiet && newcomerIds.size > 0) {
    for (const node of scales.nodes)
      if (scales.lastingLevel(node) >= LOADED_LEVEL) newcomerIds.delete(node.nodeId);
  }
  // A node that has just got its first range is not measured until its next report.
  const isKnown = scales.nodes.length === nodes.length || earlier?.quiet !== undefined;
  // A figure that only some nodes measure may hide much load, or much data to copy.
  if (!scales.isQuiet || !isKnown || nodes.length === 0 || noise.includes(Infinity))
    return { revision, seenIds, newcomerIds };
  const byId = new Map(nodes.map(({ nodeId }, at) => [nodeId, capacities[at] ?? 1]));
  const quiet = { newcomerIds, capacities: byId, meanCapacity: capacity / nodes.length };
  return { revision, seenIds, newcomerIds, quiet };
}
