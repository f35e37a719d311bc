/**
 * The keyspaces in a snapshot of the root.
 */

import type { Revision } from "../../../common/base/brands.ts";
import { MOVES_VERSION, PLACEMENT_VERSION } from "../../../common/base/cluster-version.ts";
import { brandedUint, struct, uint } from "../../../common/base/codec.ts";
import { lastOf, mapTable, type Table, table } from "../common/snapshot/table.ts";
import { COPY_SETTINGS_TABLE, REPLICA_UPDATES_TABLE } from "./copy-settings.ts";
import type { RootState } from "./state.ts";
import { keyspaceProfileCodec, type KeyspaceRecord, keyspaceRecordCodec } from "./types.ts";

type StoredKeyspace =
  | { readonly kind: "keyspace"; readonly keyspace: KeyspaceRecord }
  /** Follows a keyspace whose lease terms were changed. */
  | { readonly kind: "update"; readonly revision: Revision };

const keyspacesTable = table<RootState, StoredKeyspace>({
  position: 3,
  records: {
    keyspace: {
      tag: 2,
      after: ["start", "keyspace", "update"],
      fields: struct({ keyspace: keyspaceRecordCodec }),
    },
    update: { tag: 8, after: ["keyspace"], fields: struct({ revision: brandedUint<Revision>() }) },
  },
  cut: ({ keyspaces, keyspaceUpdates }) =>
    keyspaces.toValues().flatMap((keyspace): StoredKeyspace[] => {
      const revision = keyspaceUpdates.get(keyspace.keyspaceId);
      const stored = { kind: "keyspace", keyspace } as const;
      return revision === undefined ? [stored] : [stored, { kind: "update", revision }];
    }),
  load: (state) => ({
    take: (stored) =>
      stored.kind === "keyspace"
        ? loadKeyspace(state, stored.keyspace)
        : loadUpdate(state, stored.revision),
  }),
});

const profilesTable = mapTable({
  tag: 11,
  version: PLACEMENT_VERSION,
  map: (state: RootState) => state.keyspaceProfiles,
  key: uint,
  value: keyspaceProfileCodec,
  loaded: (state, keyspaceId) =>
    state.keyspaces.has(keyspaceId) ? undefined : "a keyspace is missing",
});

const replicasTable = mapTable({
  tag: 30,
  version: MOVES_VERSION,
  map: (state: RootState) => state.keyspaceReplicas,
  key: uint,
  value: uint,
  loaded: (state, keyspaceId) =>
    state.keyspaces.has(keyspaceId) ? undefined : "a keyspace is missing",
});

export const KEYSPACE_TABLES: readonly Table<RootState>[] = [
  keyspacesTable,
  profilesTable,
  replicasTable,
  COPY_SETTINGS_TABLE,
  REPLICA_UPDATES_TABLE,
];

function loadKeyspace(state: RootState, keyspace: KeyspaceRecord): string | undefined {
  const { keyspaces, keyspaceIds, lastKeyspaceId } = state;
  const { keyspaceId, settings } = keyspace;
  const isInOrder = keyspaceId > (keyspaces.last()?.[0] ?? 0) && keyspaceId <= lastKeyspaceId;
  if (!isInOrder) return "keyspace ids are not in order";
  if (keyspaceIds.has(settings.name)) return "two keyspaces have one name";
  keyspaces.set(keyspaceId, keyspace);
  keyspaceIds.set(settings.name, keyspaceId);
  return undefined;
}

function loadUpdate(state: RootState, updated: Revision): string | undefined {
  const { keyspaceId, createdRevision } = lastOf(state.keyspaces);
  state.keyspaceUpdates.set(keyspaceId, updated);
  const isInOrder = updated > createdRevision && updated <= state.revision;
  return isInOrder ? undefined : "MR5: an update follows a creation";
}
