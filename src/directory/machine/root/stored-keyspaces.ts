/**
 * The keyspaces in a snapshot of the root. From cluster version 7 each is one record. Before that,
 * its optional fields are spread over the tables of released-keyspaces.ts.
 */

import type { Revision } from "../../../common/base/brands.ts";
import { KEYSPACE_FIELDS_VERSION } from "../../../common/base/cluster-version.ts";
import { brandedUint, struct } from "../../../common/base/codec.ts";
import { lastOf, type Table, table } from "../common/snapshot/table.ts";
import { keyspaceFieldsCodec } from "./keyspace-fields.ts";
import { RELEASED_TABLES, releasedKeyspaces } from "./released-keyspaces.ts";
import type { RootState } from "./state.ts";
import {
  type KeyspaceFields,
  type KeyspaceHead,
  keyspaceHeadCodec,
  type KeyspaceRecord,
} from "./types.ts";

const recordsTable = table<RootState, { kind: "record"; head: KeyspaceHead; rest: KeyspaceFields }>(
  {
    // It follows the table with the cluster version, and precedes those that refer to keyspaces.
    position: 25,
    records: {
      record: {
        tag: 241,
        version: KEYSPACE_FIELDS_VERSION,
        fields: struct({ head: keyspaceHeadCodec, rest: keyspaceFieldsCodec }),
      },
    },
    cut: ({ keyspaces, version }) =>
      version < KEYSPACE_FIELDS_VERSION
        ? []
        : keyspaces
            .toValues()
            .map((keyspace) => ({ kind: "record", head: keyspace, rest: keyspace })),
    load: (state) => ({ take: ({ head, rest }) => loadKeyspace(state, { ...head, ...rest }) }),
  },
);

type StoredHead =
  | { readonly kind: "keyspace"; readonly keyspace: KeyspaceHead }
  /** Follows a keyspace whose lease terms were changed. */
  | { readonly kind: "update"; readonly revision: Revision };

const headsTable = table<RootState, StoredHead>({
  position: 3,
  records: {
    keyspace: {
      tag: 2,
      after: ["start", "keyspace", "update"],
      fields: struct({ keyspace: keyspaceHeadCodec }),
    },
    update: { tag: 8, after: ["keyspace"], fields: struct({ revision: brandedUint<Revision>() }) },
  },
  cut: (state) =>
    releasedKeyspaces(state).flatMap((keyspace): StoredHead[] => {
      const revision = keyspace.updatedRevision;
      const stored = { kind: "keyspace", keyspace } as const;
      return revision === undefined ? [stored] : [stored, { kind: "update", revision }];
    }),
  load: (state) => ({
    take: (stored) =>
      stored.kind === "keyspace"
        ? loadKeyspace(state, stored.keyspace)
        : putLoaded(state, { ...lastOf(state.keyspaces), updatedRevision: stored.revision }),
  }),
});

export const KEYSPACE_TABLES: readonly Table<RootState>[] = [
  recordsTable,
  headsTable,
  ...RELEASED_TABLES,
];

function loadKeyspace(state: RootState, keyspace: KeyspaceRecord): string | undefined {
  const { keyspaces, keyspaceIds, lastKeyspaceId } = state;
  const { keyspaceId, settings } = keyspace;
  const isInOrder = keyspaceId > (keyspaces.last()?.[0] ?? 0) && keyspaceId <= lastKeyspaceId;
  if (!isInOrder) return "keyspace ids are not in order";
  if (keyspaceIds.has(settings.name)) return "two keyspaces have one name";
  keyspaceIds.set(settings.name, keyspaceId);
  return putLoaded(state, keyspace);
}

function putLoaded(state: RootState, keyspace: KeyspaceRecord): string | undefined {
  const { createdRevision, keyspaceId, updatedRevision: updated } = keyspace;
  state.keyspaces.set(keyspaceId, keyspace);
  if (updated === undefined) return undefined;
  const isInOrder = updated > createdRevision && updated <= state.revision;
  return isInOrder ? undefined : "MR5: an update follows a creation";
}
