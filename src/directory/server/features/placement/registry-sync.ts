/**
 * What a shard has yet to learn from the root's registry of storage nodes: the data directories of
 * sessions that were opened before the upgrade, and which nodes were removed. And that its grants
 * are paced, once it has enough ranges to need them.
 */

import type { RootState } from "../../../machine/root/state.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { SLICE_SIZE } from "../../../machine/shard/grants/pacing.ts";

const NODES_PER_ENTRY = 1_000;

export function nextRegistrySync(root: RootState, shard: ShardState): ShardCommand | undefined {
  if (shard.sliceSize === undefined) {
    const staged = shard.imports.toValues().reduce((sum, { draft }) => sum + draft.rowCount, 0);
    if (shard.rangesById.size + staged > SLICE_SIZE)
      return { kind: "paceGrants", sliceSize: SLICE_SIZE };
  }
  const sessions = shard.sessions.toValues().flatMap(({ identity, incarnation, nodeId }) => {
    // A node with a session cannot have been removed, so its id still names the same directory.
    const node = identity === undefined ? root.nodes.get(nodeId) : undefined;
    const isKnown = node !== undefined && node.incarnation >= incarnation;
    return isKnown ? [{ nodeId, incarnation, dataUuid: node.dataUuid }] : [];
  });
  if (sessions.length > 0) {
    return { kind: "identifySessions", sessions: sessions.slice(0, NODES_PER_ENTRY) };
  }
  if (root.nodeRemovedRevision === 0) return undefined;
  const rootRevision = root.nodeRemovedRevision;
  const nodeIds = [...shard.incarnations.entries()].flatMap(([nodeId, { incarnation }]) => {
    const isGone = !root.nodes.has(nodeId) && !shard.sessions.has(nodeId);
    return isGone && incarnation <= rootRevision ? [nodeId] : [];
  });
  if (nodeIds.length === 0) return undefined;
  return { kind: "forgetNodes", nodeIds: nodeIds.slice(0, NODES_PER_ENTRY), rootRevision };
}
