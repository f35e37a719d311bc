/**
 * Whether a range's next copy may use half of its receiver's reserve (law 52). The planner and the
 * answer to the receiver share this rule. If they disagreed, the planner would keep starting moves
 * that the receiver rejects.
 */

import { isStalled, minInSyncOf } from "../../../machine/shard/moves/in-sync.ts";
import type { RangeRecord } from "../../../machine/shard/types.ts";
import { nodeView } from "../read-node.ts";
import type { NodeSource } from "../../observe/health.ts";
import { takesWrites } from "./missing-copies.ts";

/** It pictures only the range's own nodes, so its cost does not grow with the fleet. */
export function isBelowMinInSync(source: NodeSource, record: RangeRecord): boolean {
  const { logTimeMs, root, shard } = source;
  const minInSync = minInSyncOf(shard, record.keyspaceId);
  if (minInSync === 1) return false;
  const working = record.replicas.filter(({ inSync, nodeId }) => {
    const node = root.nodes.get(nodeId);
    if (!inSync || node === undefined || isStalled(shard, record, nodeId, logTimeMs)) return false;
    return takesWrites(nodeView(source, node), { minInSync });
  });
  return working.length < minInSync;
}
