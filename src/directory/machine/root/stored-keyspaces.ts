/**
 * The keyspaces in a snapshot of the root. From cluster version 7 each is one record. Before that,
 * its optional fields are spread over the tables of past/keyspace-forms.ts.
 */

import { struct } from "../../../common/base/codec.ts";
import { type Table, table } from "../common/snapshot/table.ts";
import { keyspaceFieldsCodec } from "./keyspace-fields.ts";
import { headsTable, RELEASED_TABLES } from "../past/keyspace-forms.ts";
import type { RootState } from "./state.ts";
import {
  type KeyspaceFields,
  type KeyspaceHead,
  keyspaceHeadCodec,
  type KeyspaceRecord,
} from "./types.ts";
import { LINEAGE_VERSION } from "../common/versions.ts";

const recordsTable = table<RootState, { kind: "record"; head: KeyspaceHead; rest: KeyspaceFields }>(
  {
    // It follows the table with the cluster version, and precedes those that refer to keyspaces.
    position: 25,
    records: {
      record: {
        tag: 241,
        version: LINEAGE_VERSION,
        fields: struct({ head: keyspaceHeadCodec, rest: keyspaceFieldsCodec }),
      },
    },
    cut: ({ keyspaces, version }) =>
      version < LINEAGE_VERSION
        ? []
        : keyspaces
            .toValues()
            .map((keyspace) => ({ kind: "record", head: keyspace, rest: keyspace })),
    load: (state) => ({ take: ({ head, rest }) => loadKeyspace(state, { ...head, ...rest }) }),
  },
);

export const KEYSPACE_TABLES: readonly Table<RootState>[] = [
  recordsTable,
  headsTable({ add: loadKeyspace, put: putLoaded }),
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
