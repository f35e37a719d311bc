/**
 * A keyspace's copy settings in the root (law 38). The commands in keyspaces.ts carry them.
 */

import type { Revision } from "../../../common/base/brands.ts";
import { COPIES_VERSION, GROWTH_VERSION } from "../../../common/base/cluster-version.ts";
import { brandedUint, uint } from "../../../common/base/codec.ts";
import { mapTable, type Table } from "../common/snapshot/table.ts";
import { replicaCount, type RootState } from "./state.ts";
import { type CopySettings, copySettingsCodec } from "./types.ts";

export const COPY_SETTINGS_TABLE: Table<RootState> = mapTable({
  tag: 140,
  version: COPIES_VERSION,
  map: (state: RootState) => state.keyspaceCopies,
  key: uint,
  value: copySettingsCodec,
  loaded: (state, keyspaceId) =>
    state.keyspaces.has(keyspaceId) ? undefined : "a keyspace is missing",
});

export const REPLICA_UPDATES_TABLE: Table<RootState> = mapTable({
  tag: 190,
  version: GROWTH_VERSION,
  map: (state: RootState) => state.replicaUpdates,
  key: uint,
  value: brandedUint<Revision>(),
  loaded: (state, keyspaceId) =>
    state.keyspaces.has(keyspaceId) ? undefined : "a keyspace is missing",
});

/**
 * Whether the change would leave fewer replicas than `minInSync`. Only a number of replicas that
 * changes can race with the servers' own check, and older logs must replay as they were.
 */
export function breaksMinimum(
  state: RootState,
  keyspaceId: number,
  change: { readonly replicas?: number | undefined; readonly copies?: CopySettings | undefined },
): boolean {
  if (change.replicas === undefined && !state.replicaUpdates.has(keyspaceId)) return false;
  const minInSync = change.copies?.minInSync ?? state.keyspaceCopies.get(keyspaceId)?.minInSync;
  return (change.replicas ?? replicaCount(state, keyspaceId)) < (minInSync ?? 1);
}

/** A new number counts as an update, so that the shards have their storage nodes read it. */
export function changeReplicas(state: RootState, keyspaceId: number, replicas: number): void {
  if (replicas === replicaCount(state, keyspaceId)) return;
  if (replicas === 1) state.keyspaceReplicas.delete(keyspaceId);
  else state.keyspaceReplicas.set(keyspaceId, replicas);
  state.replicaUpdates.set(keyspaceId, state.revision);
  state.keyspaceUpdates.set(keyspaceId, state.revision);
}

/** A new minimum counts as an update, so that the root's leader tells the shards. */
export function changeCopySettings(
  state: RootState,
  keyspaceId: number,
  change: CopySettings,
): void {
  const before = state.keyspaceCopies.get(keyspaceId) ?? {};
  const {
    minInSync = before.minInSync,
    repairAfterMs = before.repairAfterMs,
    purgesData = before.purgesData,
  } = change;
  state.keyspaceCopies.set(keyspaceId, { minInSync, repairAfterMs, purgesData });
  if (minInSync !== before.minInSync) state.keyspaceUpdates.set(keyspaceId, state.revision);
}
