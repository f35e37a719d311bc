/**
 * A keyspace's record in the API, made of its settings in the root and its parts in the shards.
 */

import { defined } from "../../../../common/base/assert.ts";
import {
  chosenSettings,
  mapSettings,
  type OptionalSettings,
} from "../../../../common/base/keyspace-settings.ts";
import { policyOf } from "../../../machine/root/state.ts";
import type { KeyspaceRecord as RootKeyspace } from "../../../machine/root/types.ts";
import type { KeyspaceRecord } from "../../../../common/wire/api.ts";
import { fromLabels } from "../../calls/records.ts";
import { splitSpans } from "../directory/top-level.ts";
import type { KeyspacePart } from "./keyspace-parts.ts";

const NO_SETTINGS: OptionalSettings = mapSettings(() => undefined);

export function toKeyspaceRecord(
  keyspace: RootKeyspace,
  allParts: readonly KeyspacePart[] | undefined,
): KeyspaceRecord {
  const { keyspaceId, settings, state, spans, createdRevision } = keyspace;
  const { group } = defined(spans[0], "a keyspace's spans tile it");
  const parts = allParts?.filter((part) => part.keyspaceId === keyspaceId) ?? [];
  const sum = (of: (part: KeyspacePart) => number): number =>
    parts.reduce((total, part) => total + of(part), 0);
  const { placement, requiredLabels } = policyOf(keyspace);
  const chosen = chosenSettings({ ...keyspace, requiredLabels: fromLabels(requiredLabels) });
  // A listing makes one for every keyspace, and a spread before so many fields takes 30 us.
  return Object.assign({ ...NO_SETTINGS }, chosen, settings, {
    placement,
    deleting: keyspace.isDeleting,
    replicasUpdated: keyspace.replicasRevision !== undefined || undefined,
    pendingMinInSync: keyspace.pendingMinInSync,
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
