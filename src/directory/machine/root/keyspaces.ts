/**
 * Keyspaces in the root. Work that spans root and shard is a sequence of idempotent entries (law
 * 28): a keyspace is recorded as "creating" here, the shard makes its first ranges, and then it is
 * marked "ready" here.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import { EMPTY_BYTES } from "../../../common/base/bytes.ts";
import {
  COPIES_VERSION,
  GROWTH_VERSION,
  MOVES_VERSION,
  PLACEMENT_VERSION,
} from "../../../common/base/cluster-version.ts";
import {
  bool,
  brandedUint,
  list,
  oneOf,
  optional,
  struct,
  uint,
} from "../../../common/base/codec.ts";
import { RECORD_BYTES, refuse, type RootEvent, type RootResult } from "./commands.ts";
import { breaksMinimum, changeCopySettings, changeReplicas } from "./copy-settings.ts";
import { emptiestShard, homeShard, rememberShard } from "./shards.ts";
import { keyspaceProfile, type RootFeature, type RootState } from "./state.ts";
import { KEYSPACE_TABLES } from "./stored-keyspaces.ts";
import {
  type CopySettings,
  copySettingsCodec,
  type KeyspaceProfile,
  keyspaceProfileCodec,
  type KeyspaceRecord,
  keyspaceRecordCodec,
  type KeyspaceSettings,
  keyspaceSettingsCodec,
  type PlacementPolicy,
  placementPolicyCodec,
} from "./types.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    keyspaces: {
      command: CreateKeyspace | MarkKeyspaceReady | UpdateKeyspace | DeleteKeyspace;
      result: KeyspaceRecorded;
    };
  }
}

/** Records a keyspace as "creating"; the root's leader then has the shard make its first range. */
export interface CreateKeyspace {
  readonly kind: "createKeyspace";
  readonly settings: KeyspaceSettings;
  /**
   * The shard that will hold its ranges, unless all shards are in use. Then the machine chooses, so
   * that a retry is the same command whatever was created in between.
   */
  readonly group: GroupId;
  /** The shard that the operator asked for. From cluster version 3. */
  readonly shard?: GroupId | undefined;
  /** From cluster version 2. */
  readonly profile?: KeyspaceProfile | undefined;
  /** Copies of each range, if more than one. From cluster version 3, and only with a profile. */
  readonly replicas?: number | undefined;
  /** From cluster version 4. */
  readonly copies?: CopySettings | undefined;
  /** The machine chooses none of these shards if there is another. From cluster version 4. */
  readonly avoided?: readonly GroupId[] | undefined;
}

/** The shard has made the first range. A repeat changes nothing. */
export interface MarkKeyspaceReady {
  readonly kind: "markKeyspaceReady";
  readonly keyspaceId: number;
}

/** Records other lease terms; the root's leader then tells the shard. A repeat changes nothing. */
export interface UpdateKeyspace {
  readonly kind: "updateKeyspace";
  readonly keyspaceId: number;
  /** 0, with any other setting: the lease terms stay as they are. */
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
  /** From cluster version 2. */
  readonly policy?: PlacementPolicy | undefined;
  /** From cluster version 4. */
  readonly copies?: CopySettings | undefined;
  /** From cluster version 5. */
  readonly replicas?: number | undefined;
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
  readonly keyspace: KeyspaceRecord;
}

/**
 * The root is small enough for every client to hold (law 27), and the lease terms of all keyspaces
 * fit one answer.
 */
export const KEYSPACES_MAX = 1_000;

const creation = { settings: keyspaceSettingsCodec, group: brandedUint<GroupId>() };
const options = {
  profile: optional(keyspaceProfileCodec),
  replicas: optional(uint),
  shard: optional(brandedUint<GroupId>()),
};
const deletion = { keyspaceId: uint, step: oneOf(DELETION_STEPS) };
const update = { keyspaceId: uint, leaseDurationMs: uint, renewIntervalMs: uint };

export const KEYSPACES: RootFeature<"keyspaces"> = {
  commands: {
    createKeyspace: {
      tag: 2,
      fields: struct(creation),
      later: [
        {
          tag: 11,
          version: PLACEMENT_VERSION,
          when: "profile",
          fields: struct({ ...creation, profile: keyspaceProfileCodec }),
        },
        {
          tag: 30,
          version: MOVES_VERSION,
          when: "replicas",
          fields: struct({ ...creation, profile: keyspaceProfileCodec, replicas: uint }),
        },
        {
          tag: 101,
          version: MOVES_VERSION,
          when: "shard",
          fields: struct({
            ...creation,
            profile: optional(keyspaceProfileCodec),
            replicas: optional(uint),
            shard: brandedUint<GroupId>(),
          }),
        },
        {
          tag: 140,
          version: COPIES_VERSION,
          when: "copies",
          fields: struct({ ...creation, ...options, copies: copySettingsCodec }),
        },
        {
          tag: 143,
          version: COPIES_VERSION,
          when: "avoided",
          fields: struct({
            ...creation,
            ...options,
            copies: optional(copySettingsCodec),
            avoided: list(brandedUint<GroupId>()),
          }),
        },
      ],
      asRequested: (command) => ({ ...command, avoided: undefined }),
      apply: createKeyspace,
    },
    markKeyspaceReady: { tag: 3, fields: struct({ keyspaceId: uint }), apply: markKeyspaceReady },
    updateKeyspace: {
      tag: 8,
      fields: struct(update),
      later: [
        {
          tag: 13,
          version: PLACEMENT_VERSION,
          when: "policy",
          fields: struct({ ...update, policy: placementPolicyCodec }),
        },
        {
          tag: 141,
          version: COPIES_VERSION,
          when: "copies",
          fields: struct({
            ...update,
            policy: optional(placementPolicyCodec),
            copies: copySettingsCodec,
          }),
        },
        {
          tag: 190,
          version: GROWTH_VERSION,
          when: "replicas",
          fields: struct({
            ...update,
            policy: optional(placementPolicyCodec),
            copies: optional(copySettingsCodec),
            replicas: uint,
          }),
        },
      ],
      apply: updateKeyspace,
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
          fields: struct({ ...deletion, home: brandedUint<GroupId>() }),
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
      fields: struct({ keyspace: keyspaceRecordCodec }),
      bytes: () => RECORD_BYTES,
    },
  },
  tables: KEYSPACE_TABLES,
};

function createKeyspace(
  state: RootState,
  events: RootEvent[],
  { settings, group: first, shard, profile, replicas, copies, avoided }: CreateKeyspace,
): RootResult {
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
  const keyspace: KeyspaceRecord = {
    keyspaceId,
    settings,
    state: "creating",
    spans: [{ startKey: EMPTY_BYTES, endKey: undefined, group }],
    createdRevision: state.revision,
  };
  state.keyspaceIds.set(settings.name, keyspaceId);
  if (profile !== undefined) state.keyspaceProfiles.set(keyspaceId, profile);
  if (replicas !== undefined) state.keyspaceReplicas.set(keyspaceId, replicas);
  if (copies !== undefined) state.keyspaceCopies.set(keyspaceId, copies);
  putKeyspace(state, events, keyspace);
  return { kind: "keyspaceRecorded", keyspace };
}

function markKeyspaceReady(
  state: RootState,
  events: RootEvent[],
  { keyspaceId }: MarkKeyspaceReady,
): RootResult {
  const keyspace = state.keyspaces.get(keyspaceId);
  if (keyspace === undefined) return refuse("keyspaceNotFound", String(keyspaceId));
  if (keyspace.state === "creating") putKeyspace(state, events, { ...keyspace, state: "ready" });
  const profile = state.keyspaceProfiles.get(keyspaceId);
  if (profile) state.keyspaceProfiles.set(keyspaceId, { ...profile, splitKeys: [] });
  return { kind: "done" };
}

function updateKeyspace(
  state: RootState,
  events: RootEvent[],
  command: UpdateKeyspace,
): RootResult {
  const { keyspaceId, leaseDurationMs, renewIntervalMs, policy, copies, replicas } = command;
  const known = state.keyspaces.get(keyspaceId);
  if (known === undefined) return refuse("keyspaceNotFound", String(keyspaceId));
  if (breaksMinimum(state, keyspaceId, command))
    return refuse("tooFewReplicas", known.settings.name);
  if (replicas !== undefined) changeReplicas(state, keyspaceId, replicas);
  if (policy !== undefined) {
    const profile = { ...keyspaceProfile(state, keyspaceId), policy };
    state.keyspaceProfiles.set(keyspaceId, profile);
  }
  if (copies !== undefined) changeCopySettings(state, keyspaceId, copies);
  const keepsTerms = (policy ?? copies ?? replicas) !== undefined && leaseDurationMs === 0;
  const { settings } = known;
  const isSame =
    settings.leaseDurationMs === leaseDurationMs && settings.renewIntervalMs === renewIntervalMs;
  if (keepsTerms || isSame) return { kind: "keyspaceRecorded", keyspace: known };
  const keyspace = { ...known, settings: { ...settings, leaseDurationMs, renewIntervalMs } };
  state.keyspaceUpdates.set(keyspaceId, state.revision);
  putKeyspace(state, events, keyspace);
  return { kind: "keyspaceRecorded", keyspace };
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
  const profile = keyspaceProfile(state, keyspaceId);
  if (step === "deleting") {
    state.keyspaceProfiles.set(keyspaceId, { ...profile, isDeleting: true });
    if (purgesData === true) changeCopySettings(state, keyspaceId, { purgesData });
  } else if (profile.isDeleting) {
    for (const { group } of keyspace.spans) rememberShard(state, keyspace.settings.name, group);
    if (home !== undefined) state.homeShards.set(keyspace.settings.name, home);
    state.keyspaces.delete(keyspaceId);
    state.keyspaceIds.delete(keyspace.settings.name);
    state.keyspaceUpdates.delete(keyspaceId);
    state.keyspaceProfiles.delete(keyspaceId);
    state.keyspaceReplicas.delete(keyspaceId);
    state.replicaUpdates.delete(keyspaceId);
    state.keyspaceCopies.delete(keyspaceId);
    state.keyspaceBalancing.delete(keyspaceId);
  }
  return { kind: "done" };
}

function putKeyspace(state: RootState, events: RootEvent[], keyspace: KeyspaceRecord): void {
  state.keyspaces.set(keyspace.keyspaceId, keyspace);
  events.push({ kind: "keyspaceChanged", keyspace });
}
