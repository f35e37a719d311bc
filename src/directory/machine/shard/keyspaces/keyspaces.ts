/**
 * Keyspaces in their shard: their terms and their first ranges.
 *
 * A map replaces another only while nothing in the keyspace was ever granted, so no epoch can be
 * lost.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { type Bytes, EMPTY_BYTES } from "../../../../common/base/bytes.ts";
import { bool, byteString, list, optional, struct, uint } from "../../../../common/base/codec.ts";
import { refused, type ShardResult } from "../answers.ts";
import { minInSyncOf, setMinInSync } from "../moves/in-sync.ts";
import { newKeyspace, publishMap } from "../ranges/ranges.ts";
import type { EntryScope, ShardFeature, ShardState } from "../state.ts";
import { type KeyspaceTerms, keyspaceTermsCodec, revisionCodec } from "../types.ts";
import { deleteKeyspace, type DeleteKeyspace } from "./deletion.ts";
import { type ImportRow, MapDraft } from "./map-draft.ts";
import { KEYSPACES_TABLE } from "./stored.ts";
import { judgeReplacement } from "../split/seal.ts";
import { adoptClaims } from "../restore/hooks.ts";
import { COPIES_VERSION, GROWTH_VERSION, PLACEMENT_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    keyspaces: {
      command: CreateKeyspace | UpdateKeyspace | DefineRanges | DeleteKeyspace;
      result: KeyspaceCreated | RangesDefined;
    };
  }
}

/** Makes the keyspace's first range, -inf to +inf. Idempotent: an existing one is left alone. */
export interface CreateKeyspace {
  readonly kind: "createKeyspace";
  readonly terms: KeyspaceTerms;
  /** Strictly ascending: the first ranges are split there. From cluster version 2. */
  readonly splitKeys?: readonly Bytes[] | undefined;
  /** From cluster version 4. */
  readonly minInSync?: number | undefined;
}

/**
 * Changes the lease terms, as the root has recorded them at a revision of its own. What comes from
 * an older one has no effect. Deadlines that are set stay as they are (law 11).
 */
export interface UpdateKeyspace {
  readonly kind: "updateKeyspace";
  readonly keyspaceId: number;
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
  /** The root's. */
  readonly recordedRevision: Revision;
  /** From cluster version 4. */
  readonly minInSync?: number | undefined;
  /** The storage nodes must read the keyspace's record again. From cluster version 5. */
  readonly tellsNodes?: boolean | undefined;
}

/** Sets the boundaries of a keyspace in which nothing was ever granted. */
export interface DefineRanges {
  readonly kind: "defineRanges";
  readonly keyspaceId: number;
  /** Strictly ascending, none empty. */
  readonly splitKeys: readonly Bytes[];
}

export interface KeyspaceCreated {
  readonly kind: "keyspaceCreated";
  readonly existed: boolean;
}

export interface RangesDefined {
  readonly kind: "rangesDefined";
  readonly rangeCount: number;
}

const terms = keyspaceTermsCodec;
const splitKeys = list(byteString);
const update = {
  keyspaceId: uint,
  leaseDurationMs: uint,
  renewIntervalMs: uint,
  recordedRevision: revisionCodec,
};

export const KEYSPACES: ShardFeature<"keyspaces"> = {
  commands: {
    createKeyspace: {
      tag: 1,
      fields: struct({ terms }),
      later: [
        {
          tag: 40,
          version: PLACEMENT_VERSION,
          when: "splitKeys",
          fields: struct({ terms, splitKeys }),
        },
        {
          tag: 143,
          version: COPIES_VERSION,
          when: "minInSync",
          fields: struct({ terms, splitKeys: optional(splitKeys), minInSync: uint }),
        },
      ],
      apply: createKeyspace,
    },
    defineRanges: { tag: 2, fields: struct({ keyspaceId: uint, splitKeys }), apply: defineRanges },
    updateKeyspace: {
      tag: 17,
      fields: struct(update),
      later: [
        {
          tag: 144,
          version: COPIES_VERSION,
          when: "minInSync",
          fields: struct({ ...update, minInSync: uint }),
        },
        {
          tag: 190,
          version: GROWTH_VERSION,
          when: "tellsNodes",
          fields: struct({ ...update, minInSync: optional(uint), tellsNodes: bool }),
        },
      ],
      apply: updateKeyspace,
    },
    deleteKeyspace: {
      tag: 45,
      version: PLACEMENT_VERSION,
      fields: struct({ keyspaceId: uint }),
      later: [
        {
          tag: 145,
          version: COPIES_VERSION,
          when: "purgesData",
          fields: struct({ keyspaceId: uint, purgesData: bool }),
        },
      ],
      apply: deleteKeyspace,
    },
  },
  results: {
    keyspaceCreated: { tag: 3, fields: struct({ existed: bool }) },
    rangesDefined: { tag: 4, fields: struct({ rangeCount: uint }) },
  },
  tables: [KEYSPACES_TABLE],
};

function createKeyspace(
  state: ShardState,
  scope: EntryScope,
  command: CreateKeyspace,
): ShardResult {
  const { keyspaceId } = command.terms;
  // A late repeat must not bring a deleted keyspace back.
  const existed = state.keyspaces.has(keyspaceId) || keyspaceId <= state.deletedKeyspaceIdMax;
  if (existed) return { kind: "keyspaceCreated", existed };
  const keyspace = newKeyspace(state, command.terms);
  setMinInSync(state, keyspaceId, command.minInSync);
  const rows = [EMPTY_BYTES, ...(command.splitKeys ?? [])].map((startKey) => toRow(startKey));
  const draft = new MapDraft(state.rangesById.newMap(keyspaceId));
  draft.add(state.group, scope.revision, rows);
  scope.events.push({
    cause: "keyspaceCreated",
    keyspaceId,
    changes: publishMap(state, scope, keyspace, draft),
  });
  adoptClaims(state, scope, keyspace);
  return { kind: "keyspaceCreated", existed: false };
}

/** Renewals and grants go by the new terms from the next entry on; no lease is cut short. */
function updateKeyspace(
  state: ShardState,
  _scope: EntryScope,
  command: UpdateKeyspace,
): ShardResult {
  const { keyspaceId, leaseDurationMs, renewIntervalMs, recordedRevision } = command;
  const keyspace = state.keyspaces.get(keyspaceId);
  if (keyspace === undefined) return refused("keyspaceNotFound", String(keyspaceId));
  if (recordedRevision > keyspace.updatedRevision) {
    keyspace.updatedRevision = recordedRevision;
    keyspace.terms = { ...keyspace.terms, leaseDurationMs, renewIntervalMs };
    setMinInSync(state, keyspaceId, command.minInSync);
    if (command.tellsNodes === true) {
      // Check-ins are answered with the latest revision of any minimum, which older nodes heed too.
      const count = minInSyncOf(state, keyspaceId);
      state.moves.minimums.set(keyspaceId, { count, revision: state.revision });
    }
  }
  return { kind: "done" };
}

function defineRanges(state: ShardState, scope: EntryScope, command: DefineRanges): ShardResult {
  const subject = String(command.keyspaceId);
  const keyspace = state.keyspaces.get(command.keyspaceId);
  if (keyspace === undefined) return refused("keyspaceNotFound", subject);
  const fixed = judgeReplacement(state, keyspace);
  if (fixed !== undefined) return fixed;
  const rows = [EMPTY_BYTES, ...command.splitKeys].map((startKey) => toRow(startKey));
  const draft = new MapDraft(state.rangesById.newMap(command.keyspaceId));
  const disordered = draft.firstDisordered(rows);
  if (disordered !== undefined) {
    return refused("invalidSplitKeys", subject, { item: disordered - 1 });
  }
  keyspace.importedBy = undefined;
  draft.add(state.group, scope.revision, rows);
  scope.events.push({
    cause: "rangesDefined",
    keyspaceId: command.keyspaceId,
    changes: publishMap(state, scope, keyspace, draft),
  });
  return { kind: "rangesDefined", rangeCount: rows.length };
}

function toRow(startKey: Bytes): ImportRow {
  return { startKey, intendedNodeId: undefined };
}
