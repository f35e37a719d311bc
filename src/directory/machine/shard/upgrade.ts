/**
 * The cluster version in a shard (law 37). Raising it needs no entry of its own: the first command
 * or stamp of a version shows that every server supports it.
 */

import { FIRST_VERSION } from "../../../common/base/cluster-version.ts";
import { list, struct, uint } from "../../../common/base/codec.ts";
import { type Table, table } from "../common/snapshot/table.ts";
import type { EntryScope, ShardState } from "./state.ts";
import { keyspaceTermsCodec, revisionCodec } from "./types.ts";
import { markErasedHolders } from "../past/rules.ts";
import { MOVES_VERSION, PLACEMENT_VERSION } from "../common/versions.ts";

type SecondVersionField =
  | "upgradedRevision"
  | "registryFloor"
  | "deletedKeyspaces"
  | "deletedKeyspaceIdMax";

type StoredVersion =
  | ({ readonly kind: "upgrade" } & Pick<ShardState, SecondVersionField>)
  | { readonly kind: "version"; readonly version: number };

export const VERSION_TABLE: Table<ShardState> = table<ShardState, StoredVersion>({
  position: 2,
  records: {
    upgrade: {
      tag: 40,
      version: PLACEMENT_VERSION,
      after: ["start"],
      fields: struct({
        upgradedRevision: revisionCodec,
        registryFloor: revisionCodec,
        deletedKeyspaces: list(keyspaceTermsCodec),
        deletedKeyspaceIdMax: uint,
      }),
    },
    version: {
      tag: 44,
      version: MOVES_VERSION,
      after: ["upgrade"],
      fields: struct({ version: uint }),
    },
  },
  cut({ version, upgradedRevision, registryFloor, deletedKeyspaces, deletedKeyspaceIdMax }) {
    if (version === FIRST_VERSION) return [];
    const fields = { upgradedRevision, registryFloor, deletedKeyspaces, deletedKeyspaceIdMax };
    const upgrade = { kind: "upgrade", ...fields } as const;
    return version === PLACEMENT_VERSION ? [upgrade] : [upgrade, { kind: "version", version }];
  },
  load: (state) => ({
    take(stored) {
      const { kind: _, ...fields } = stored;
      Object.assign(state, { version: PLACEMENT_VERSION }, fields);
      return state.upgradedRevision === 0 ? "an upgrade has a revision" : undefined;
    },
  }),
});

/** Called before each command, with the version that the command needs. */
export function raiseVersion(state: ShardState, scope: EntryScope, version: number): void {
  if (version <= state.version) return;
  state.version = version;
  if (state.upgradedRevision !== 0) return;
  state.upgradedRevision = scope.revision;
  markErasedHolders(state);
}
