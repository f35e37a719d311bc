/**
 * A keyspace's copy settings in the root (law 38). The commands in keyspaces.ts carry them.
 */

import { COPIES_VERSION } from "../../base/cluster-version.ts";
import { uint } from "../../base/codec.ts";
import { mapTable, type Table } from "../common/snapshot/table.ts";
import type { RootState } from "./state.ts";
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
