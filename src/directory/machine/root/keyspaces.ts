/**
 * Keyspaces in the root. Work that spans root and shard is a sequence of idempotent entries (law
 * 28): a keyspace is recorded as "creating" here, the shard makes its first ranges, and then it is
 * marked "ready" here.
 */

import type { GroupId, Revision } from "../../../common/base/brands.ts";
import { EMPTY_BYTES } from "../../../common/base/bytes.ts";
import {
  bool,
  brandedUint,
  list,
  oneOf,
  optional,
  struct,
  uint,
} from "../../../common/base/codec.ts";
import { defaultMinInSync } from "../../../common/base/keyspace-settings.ts";
import { RECORD_BYTES, refuse, type RootEvent, type RootResult } from "./commands.ts";
import { noteImport, withImportMark } from "./import-marks.ts";
import type { CreateKeyspace, RaiseMinInSync, UpdateKeyspace } from "./keyspace-commands.ts";
import { keyspaceFieldsCodec, markedAsDeleting } from "./keyspace-fields.ts";
import {
  fieldsOf,
  headsTable,
  inReleasedForm,
  RELEASED_CREATIONS,
  RELEASED_TABLES,
  RELEASED_UPDATES,
} from "../past/keyspace-forms.ts";
import { emptiestShard, homeShard, rememberShard } from "./shards.ts";
import { replicaCount, type RootFeature, type RootState } from "./state.ts";
import {
  type KeyspaceFields,
  type KeyspaceHead,
  keyspaceHeadCodec,
  type KeyspaceRecord,
  keyspaceSettingsCodec,
} from "./types.ts";
import {
  COPIES_VERSION,
  DURABILITY_VERSION,
  LINEAGE_VERSION,
  MOVES_VERSION,
  PLACEMENT_VERSION,
} from "../common/versions.ts";
import { type Table, table } from "../common/snapshot/table.ts";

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

const KEYSPACE_TABLES: readonly Table<RootState>[] = [
  recordsTable,
  headsTable({ add: loadKeyspace, put: putLoaded }),
  ...RELEASED_TABLES,
];

declare module "./commands.ts" {
  interface RootFeatures {
    keyspaces: {
      command:
        | CreateKeyspace
        | MarkKeyspaceReady
        | UpdateKeyspace
        | RaiseMinInSync
        | DeleteKeyspace;
      result: KeyspaceRecorded;
    };
  }
}

/** The shard has made the first range. A repeat changes nothing. */
export interface MarkKeyspaceReady {
  readonly kind: "markKeyspaceReady";
  readonly keyspaceId: number;
}

/**
 * From cluster version 2, in two steps: "deleting", after which the root's leader has the shard end
 * the leases and drop the ranges, and "deleted", which frees the name. A repeat changes nothing.
 */
export interface DeleteKeyspace {
  readonly kind: "deleteKeyspace";
  readonly keyspaceId: number;
  readonly step: (typeof DELETION_STEPS)[number];
  /** Of a keyspace in several shards: the one that dropped it at the highest revision. */
  readonly home?: GroupId | undefined;
  /** With "deleting". From cluster version 4. */
  readonly purgesData?: boolean | undefined;
}

const DELETION_STEPS = ["deleting", "deleted"] as const;

export interface KeyspaceRecorded {
  readonly kind: "keyspaceRecorded";
  readonly keyspace: KeyspaceHead;
}

/**
 * The root is small enough for every client to hold (law 27), and the lease terms of all keyspaces
 * fit one answer.
 */
export const KEYSPACES_MAX = 1_000;

const groupCodec = brandedUint<GroupId>();
const deletion = { keyspaceId: uint, step: oneOf(DELETION_STEPS) };
const update = {
  keyspaceId: uint,
  leaseDurationMs: uint,
  renewIntervalMs: uint,
  fields: keyspaceFieldsCodec,
};

export const KEYSPACES: RootFeature<"keyspaces"> = {
  commands: {
    createKeyspace: {
      ...RELEASED_CREATIONS,
      later: [
        ...RELEASED_CREATIONS.later,
        {
          tag: 241,
          version: LINEAGE_VERSION,
          when: "fields",
          fields: struct({
            settings: keyspaceSettingsCodec,
            group: groupCodec,
            shard: optional(groupCodec),
            avoided: optional(list(groupCodec)),
            fields: keyspaceFieldsCodec,
          }),
        },
      ],
      asRequested: (command) => asRequested({ ...command, avoided: undefined }),
      apply: createKeyspace,
    },
    markKeyspaceReady: { tag: 3, fields: struct({ keyspaceId: uint }), apply: markKeyspaceReady },
    updateKeyspace: {
      ...RELEASED_UPDATES,
      later: [
        ...RELEASED_UPDATES.later,
        { tag: 242, version: LINEAGE_VERSION, when: "fields", fields: struct(update) },
        {
          tag: 172,
          version: DURABILITY_VERSION,
          when: "defersMinimum",
          fields: struct({ ...update, defersMinimum: bool }),
        },
      ],
      asRequested: (command) => asRequested({ ...command, defersMinimum: undefined }),
      apply: updateKeyspace,
    },
    raiseMinInSync: {
      tag: 173,
      version: DURABILITY_VERSION,
      fields: struct({ keyspaceId: uint, replicasRevision: brandedUint<Revision>() }),
      apply: raiseMinInSync,
    },
    deleteKeyspace: {
      tag: 14,
      version: PLACEMENT_VERSION,
      fields: struct(deletion),
      later: [
        {
          tag: 107,
          version: MOVES_VERSION,
          when: "home",
          fields: struct({ ...deletion, home: groupCodec }),
        },
        {
          tag: 142,
          version: COPIES_VERSION,
          when: "purgesData",
          fields: struct({ ...deletion, purgesData: bool }),
        },
      ],
      apply: deleteKeyspace,
    },
  },
  results: {
    keyspaceRecorded: {
      tag: 2,
      fields: struct({ keyspace: keyspaceHeadCodec }),
      bytes: () => RECORD_BYTES,
    },
  },
  tables: KEYSPACE_TABLES,
};

/** A server adds `isOneCopyStated` by the cluster's versions, which may rise before a retry. */
function asRequested<Command extends CreateKeyspace | UpdateKeyspace>(command: Command): Command {
  const fields = command.fields && { ...command.fields, isOneCopyStated: undefined };
  return inReleasedForm({ ...command, fields });
}

function createKeyspace(
  state: RootState,
  events: RootEvent[],
  command: CreateKeyspace,
): RootResult {
  const { settings, group: first, shard, avoided } = command;
  if (state.cluster === undefined) return refuse("clusterNotInitialised", settings.name);
  const { shardGroups } = state.cluster;
  if (!shardGroups.includes(first)) return refuse("groupNotFound", String(first));
  if (shard !== undefined && shard !== first) {
    if (!shardGroups.includes(shard)) return refuse("shardNotFound", String(shard));
    if (!state.usesAllShards) return refuse("shardsNotEnabled", String(shard));
  }
  if (state.keyspaceIds.has(settings.name)) return refuse("keyspaceExists", settings.name);
  if (state.keyspaces.size >= KEYSPACES_MAX) return refuse("tooManyKeyspaces", settings.name);
  const home = homeShard(state, settings.name, first);
  const group =
    shard ?? home ?? (state.usesAllShards ? emptiestShard(state, shardGroups, avoided) : first);
  if (home !== undefined && group !== home) return refuse("nameInOtherShard", String(home));
  rememberShard(state, settings.name, group);
  const keyspaceId = ++state.lastKeyspaceId;
  const keyspace = withImportMark(state, {
    ...fieldsOf(command),
    keyspaceId,
    settings,
    state: "creating",
    spans: [{ startKey: EMPTY_BYTES, endKey: undefined, group }],
    createdRevision: state.revision,
  });
  state.keyspaceIds.set(settings.name, keyspaceId);
  putKeyspace(state, events, keyspace);
  return recorded(keyspace);
}

function markKeyspaceReady(
  state: RootState,
  events: RootEvent[],
  { keyspaceId }: MarkKeyspaceReady,
): RootResult {
  const keyspace = state.keyspaces.get(keyspaceId);
  if (keyspace === undefined) return refuse("keyspaceNotFound", String(keyspaceId));
  const ready = { ...keyspace, state: "ready", splitKeys: undefined } as const;
  if (keyspace.state === "creating") putKeyspace(state, events, ready);
  else state.keyspaces.set(keyspaceId, ready);
  return { kind: "done" };
}

function updateKeyspace(
  state: RootState,
  events: RootEvent[],
  command: UpdateKeyspace,
): RootResult {
  const { keyspaceId, leaseDurationMs, renewIntervalMs } = command;
  const known = state.keyspaces.get(keyspaceId);
  if (known === undefined) return refuse("keyspaceNotFound", String(keyspaceId));
  const change = fieldsOf(command);
  if (breaksMinimum(known, change)) return refuse("tooFewReplicas", known.settings.name);
  const { replicas, ...others } = command.defersMinimum ? deferMinimum(known, change) : change;
  const { settings } = known;
  const updatedRevision = state.revision;
  const pending = known.pendingMinInSync === undefined ? undefined : stillPending(known, change);
  let keyspace: KeyspaceRecord = { ...known, ...pending, ...others };
  if (change.isImporting !== undefined) noteImport(state, settings.name, change.isImporting);
  if (change.isImporting === false) keyspace = { ...keyspace, isImporting: undefined };
  if (keyspace.minInSync !== known.minInSync) keyspace = { ...keyspace, updatedRevision };
  if (replicas !== undefined && replicas !== replicaCount(state, keyspaceId)) {
    const stored = replicas === 1 ? undefined : replicas;
    keyspace = { ...keyspace, replicas: stored, replicasRevision: state.revision, updatedRevision };
  }
  const keepsTerms = Object.keys(change).length > 0 && leaseDurationMs === 0;
  const isSame =
    settings.leaseDurationMs === leaseDurationMs && settings.renewIntervalMs === renewIntervalMs;
  if (keepsTerms || isSame) state.keyspaces.set(keyspaceId, keyspace);
  else {
    const withTerms = { ...settings, leaseDurationMs, renewIntervalMs };
    keyspace = { ...keyspace, settings: withTerms, updatedRevision };
    putKeyspace(state, events, keyspace);
  }
  return recorded(keyspace);
}

/** A minimum above the present number of copies would refuse every write until they are built. */
function deferMinimum(known: KeyspaceRecord, change: KeyspaceFields): KeyspaceFields {
  const { replicas: present = 1 } = known;
  const byDefault = present === 1 ? defaultMinInSync(change.replicas) : undefined;
  const { minInSync: wanted = byDefault ?? 1, ...others } = change;
  return wanted > present ? { ...others, pendingMinInSync: wanted } : change;
}

/** A stated minimum replaces the pending one, and fewer replicas lower it. */
function stillPending(known: KeyspaceRecord, change: KeyspaceFields): KeyspaceFields {
  const pending = Math.min(known.pendingMinInSync ?? 1, change.replicas ?? Infinity);
  const isKept = change.minInSync === undefined && pending > (known.minInSync ?? 1);
  return { pendingMinInSync: isKept ? pending : undefined };
}

function raiseMinInSync(
  state: RootState,
  _events: RootEvent[],
  { keyspaceId, replicasRevision }: RaiseMinInSync,
): RootResult {
  const known = state.keyspaces.get(keyspaceId);
  if (known?.pendingMinInSync !== undefined && known.replicasRevision === replicasRevision) {
    const { pendingMinInSync: minInSync, ...others } = known;
    state.keyspaces.set(keyspaceId, { ...others, minInSync, updatedRevision: state.revision });
  }
  return { kind: "done" };
}

/**
 * Whether the change would leave fewer replicas than `minInSync`. Only a number of replicas that
 * changes can race with the servers' own check, and older logs must replay as they were.
 */
function breaksMinimum(known: KeyspaceRecord, change: KeyspaceFields): boolean {
  if (change.replicas === undefined && known.replicasRevision === undefined) return false;
  const { minInSync = 1, replicas = 1 } = { ...known, ...change };
  return replicas < minInSync;
}

function deleteKeyspace(
  state: RootState,
  _events: RootEvent[],
  { keyspaceId, step, home, purgesData }: DeleteKeyspace,
): RootResult {
  const keyspace = state.keyspaces.get(keyspaceId);
  if (keyspace === undefined) return { kind: "done" };
  // A shard takes every id up to the highest that it has deleted for one that it has seen.
  if (keyspace.state !== "ready") return refuse("keyspaceNotFound", String(keyspaceId));
  if (state.split?.keyspaceId === keyspaceId)
    return refuse("splitUnderWay", String(state.split.parent));
  if (step === "deleting") {
    const marked = markedAsDeleting(state, keyspace);
    state.keyspaces.set(keyspaceId, purgesData === true ? { ...marked, purgesData } : marked);
  } else if (keyspace.isDeleting === true) {
    for (const { group } of keyspace.spans) rememberShard(state, keyspace.settings.name, group);
    if (home !== undefined) state.homeShards.set(keyspace.settings.name, home);
    if (keyspace.isImporting === true) noteImport(state, keyspace.settings.name, false);
    state.keyspaces.delete(keyspaceId);
    state.keyspaceIds.delete(keyspace.settings.name);
  }
  return { kind: "done" };
}

/** The result is kept for repeats of the request, in a form that has only the head. */
function recorded(keyspace: KeyspaceRecord): KeyspaceRecorded {
  const { createdRevision, keyspaceId, settings, spans, state } = keyspace;
  const head = { keyspaceId, settings, state, spans, createdRevision };
  return { kind: "keyspaceRecorded", keyspace: head };
}

function putKeyspace(state: RootState, events: RootEvent[], keyspace: KeyspaceRecord): void {
  state.keyspaces.set(keyspace.keyspaceId, keyspace);
  events.push({ kind: "keyspaceChanged", keyspace });
}

// The keyspaces in a snapshot of the root. From cluster version 7 each is one record. Before that,
// its optional fields are spread over the tables of past/keyspace-forms.ts.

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
