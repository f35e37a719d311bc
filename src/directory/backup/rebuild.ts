/**
 * The state from which a cluster is rebuilt when its servers and its backups are all lost. It is an
 * empty cluster without a lineage. Restored like a backup, it learns the rest from its nodes.
 */

import type { GroupId, LogIndex, LogTimeMs, Revision, Term } from "../../common/base/brands.ts";
import { SERVED_VERSION } from "../../common/base/cluster-version.ts";
import type { EntryMeta } from "../machine/group.ts";
import { RootMachine } from "../machine/root/machine.ts";
import { raiseTo } from "../machine/root/servers.ts";
import type { ClusterRecord } from "../machine/root/types.ts";
import { ShardMachine } from "../machine/shard/machine.ts";
import { EntryScope } from "../machine/shard/state.ts";
import { raiseVersion } from "../machine/shard/upgrade.ts";
import type { ClusterImage } from "./load.ts";

/**
 * It depends on the argument alone, so every server computes the same bytes. The first nodes may
 * report before all servers run, so it begins at the version from which a cluster serves them.
 */
export function emptyImage(cluster: ClusterRecord): ClusterImage {
  const root = new RootMachine();
  const serverIds = cluster.servers.map(({ serverId }) => serverId);
  root.apply(entry(1), { requestId: undefined, command: { kind: "initCluster", cluster } });
  root.apply(entry(2), { requestId: undefined, command: raiseTo(SERVED_VERSION, serverIds) });
  return { root, shards: cluster.shardGroups.map(emptyShard) };
}

/** It has applied no entry, and by that the restored shard knows that it is being rebuilt. */
function emptyShard(group: GroupId): ShardMachine {
  const shard = new ShardMachine(group);
  const { state } = shard;
  raiseVersion(state, new EntryScope(1 as Revision, state.timeMs), SERVED_VERSION);
  return shard;
}

function entry(index: number): EntryMeta {
  return { index: index as LogIndex, term: 1 as Term, timeMs: 0 as LogTimeMs, isSuccession: false };
}
