/**
 * A keyspace's record in the API, made of its settings in the root and its parts in the shards.
 */

import { defined } from "../../../../common/base/assert.ts";
import { keyspaceProfile } from "../../../machine/root/state.ts";
import type { KeyspaceRecord as RootKeyspace } from "../../../machine/root/types.ts";
import type { KeyspaceRecord } from "../../../../common/wire/api.ts";
import { fromLabels } from "../../calls/records.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";
import { splitSpans } from "../directory/top-level.ts";
import type { KeyspacePart } from "./keyspace-parts.ts";

export function toKeyspaceRecord(
  groups: ClusterGroups,
  keyspace: RootKeyspace,
  allParts: readonly KeyspacePart[] | undefined,
): KeyspaceRecord {
  const { keyspaceId, settings, state, spans, createdRevision } = keyspace;
  const { group } = defined(spans[0], "a keyspace's spans tile it");
  const parts = allParts?.filter((part) => part.keyspaceId === keyspaceId) ?? [];
  const sum = (of: (part: KeyspacePart) => number): number =>
    parts.reduce((total, part) => total + of(part), 0);
  const replicas = groups.rootState.keyspaceReplicas.get(keyspaceId);
  const { minInSync, repairAfterMs } = groups.rootState.keyspaceCopies.get(keyspaceId) ?? {};
  const { isDeleting, policy } = keyspaceProfile(groups.rootState, keyspaceId);
  const { placement, reassignAfterMs, requiredLabels } = policy;
  // A listing makes one for every keyspace, and a spread before so many fields takes 30 us.
  return Object.assign({}, settings, {
    placement,
    reassignAfterMs: reassignAfterMs || undefined,
    requiredLabels: requiredLabels.length === 0 ? undefined : fromLabels(requiredLabels),
    deleting: isDeleting || undefined,
    replicas,
    replicasUpdated: groups.rootState.replicaUpdates.has(keyspaceId) || undefined,
    minInSync: minInSync === 1 ? undefined : minInSync,
    repairAfterMs,
    missingCopies: sum((part) => part.missingCount) || undefined,
    keyspaceId,
    state,
    group,
    spans: splitSpans(keyspace),
    createdRevision,
    uncounted: allParts === undefined || undefined,
    rangeCount: sum((part) => part.rangeCount),
    unownedCount: sum((part) => part.unownedCount),
    partitions: parts.length === spans.length ? countPartitions(parts) : undefined,
  });
}

/** The number of ranges, if their ids have one prefix and no ordinal is missing. */
function countPartitions(parts: readonly KeyspacePart[]): number | undefined {
  const ids = parts.map((part) => part.lastPartition);
  const count = parts.reduce((total, part) => total + part.rangeCount, 0);
  const isOneRun = ids.every((id) => id && id.prefix === ids[0]?.prefix && id.ordinal < count);
  return isOneRun ? count : undefined;
}
