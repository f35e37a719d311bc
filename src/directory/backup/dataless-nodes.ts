/**
 * The workers and sidecars whose reports a restore does not need (decision 0043). Any other node
 * may have been restarted with one more keyspace since the backup, so the restore waits for it.
 */

import { NO_DATA_UUID } from "../../common/wire/streams/heartbeat.ts";
import { keyRulesOf } from "../machine/root/registry/key-rules.ts";
import { nodeProfile } from "../machine/root/state.ts";
import { nodeIdsWithData } from "../machine/shard/sessions/unused-nodes.ts";
import { gateOf } from "../machine/shard/restore/gate.ts";
import type { ClusterImage } from "./load.ts";

/**
 * A worker registers no address, and a sidecar registers key rules. Each has one keyspace, and
 * refuses to start if that has local data. A Heartbeat node says that it keeps no data by naming no
 * directory. To be asked before the image is reset.
 */
export function datalessNodeIds({ root: { state: root }, shards }: ClusterImage): Set<string> {
  const ids = new Set<string>();
  for (const { addresses, dataUuid, incarnation, nodeId } of root.nodes.values()) {
    if (addresses.length > 0 && !keyRulesOf(root).has(nodeId) && dataUuid !== NO_DATA_UUID)
      continue;
    const [name = "", ...more] = nodeProfile(root, nodeId).keyspaces;
    const kind = root.keyspaces.get(root.keyspaceIds.get(name) ?? 0)?.settings.dataKind ?? "local";
    // In a recovery, a shard may know a later registration than the root's copy does.
    const isInDoubt = shards.some(
      ({ state }) =>
        (state.incarnations.get(nodeId)?.incarnation ?? 0) > incarnation ||
        state.moves.movers.has(nodeId) ||
        gateOf(state).awaited.has(nodeId),
    );
    if (kind !== "local" && more.length === 0 && !isInDoubt) ids.add(nodeId);
  }
  for (const { state } of ids.size > 0 ? shards : [])
    for (const nodeId of nodeIdsWithData(state) ?? ids) ids.delete(nodeId);
  return ids;
}
