/**
 * The forms in which cluster versions 1 to 6 store a keyspace's optional fields: in groups, with a
 * command form and a snapshot table for each. They are read for good, and the tables are written
 * until the cluster reaches version 7. Nothing is ever added here.
 */

import type { GroupId, Revision } from "../../../common/base/brands.ts";
import {
  bool,
  brandedUint,
  byteString,
  type Codec,
  type Form,
  type LaterForm,
  list,
  oneOf,
  optional,
  struct,
  uint,
} from "../../../common/base/codec.ts";
import { type SettingName, SETTING_NAMES } from "../../../common/base/keyspace-settings.ts";
import { lastOf, type Table, table } from "../common/snapshot/table.ts";
import type { Copies, CreateKeyspace, Profile, UpdateKeyspace } from "../root/keyspace-commands.ts";
import { policyOf, type RootState } from "../root/state.ts";
import {
  type KeyspaceHead,
  keyspaceHeadCodec,
  BALANCE_MEASURES,
  type Balancing,
  type KeyspaceFields,
  type KeyspaceRecord,
  keyspaceSettingsCodec,
  labelCodec,
  type PlacementPolicy,
} from "../root/types.ts";
import {
  COPIES_VERSION,
  GROWTH_VERSION,
  LINEAGE_VERSION,
  MOVES_VERSION,
  PLACEMENT_VERSION,
} from "../common/versions.ts";

const policy = struct<PlacementPolicy>({
  placement: oneOf(["manual", "auto"]),
  reassignAfterMs: uint,
  requiredLabels: list(labelCodec),
});
const profile = struct<Profile>({ policy, splitKeys: list(byteString), isDeleting: bool });
const copies = struct<Copies>({
  minInSync: optional(uint),
  repairAfterMs: optional(uint),
  purgesData: optional(bool),
});
const group = brandedUint<GroupId>();
const creation = { settings: keyspaceSettingsCodec, group };
const groups = { profile: optional(profile), replicas: optional(uint) };
const placed = { ...creation, ...groups, shard: optional(group) };
const update = { keyspaceId: uint, leaseDurationMs: uint, renewIntervalMs: uint };

interface Forms<Command> extends Form<Command> {
  readonly later: readonly LaterForm<Command>[];
}

export const RELEASED_CREATIONS: Forms<CreateKeyspace> = {
  tag: 2,
  fields: struct(creation),
  later: [
    {
      tag: 11,
      version: PLACEMENT_VERSION,
      when: "profile",
      fields: struct({ ...creation, profile }),
    },
    {
      tag: 30,
      version: MOVES_VERSION,
      when: "replicas",
      fields: struct({ ...creation, profile, replicas: uint }),
    },
    {
      tag: 101,
      version: MOVES_VERSION,
      when: "shard",
      fields: struct({ ...creation, ...groups, shard: group }),
    },
    { tag: 140, version: COPIES_VERSION, when: "copies", fields: struct({ ...placed, copies }) },
    {
      tag: 143,
      version: COPIES_VERSION,
      when: "avoided",
      fields: struct({ ...placed, copies: optional(copies), avoided: list(group) }),
    },
  ],
};

export const RELEASED_UPDATES: Forms<UpdateKeyspace> = {
  tag: 8,
  fields: struct(update),
  later: [
    { tag: 13, version: PLACEMENT_VERSION, when: "policy", fields: struct({ ...update, policy }) },
    {
      tag: 141,
      version: COPIES_VERSION,
      when: "copies",
      fields: struct({ ...update, policy: optional(policy), copies }),
    },
    {
      tag: 190,
      version: GROWTH_VERSION,
      when: "replicas",
      fields: struct({
        ...update,
        policy: optional(policy),
        copies: optional(copies),
        replicas: uint,
      }),
    },
  ],
};

/** The fields that a command sets, in whichever form it came. No member is undefined. */
export function fieldsOf(command: CreateKeyspace | UpdateKeyspace): KeyspaceFields {
  const all = command.fields ?? {
    ...(command.profile && fieldsOfProfile(command.profile)),
    ...command.policy,
    ...command.copies,
    replicas: command.replicas,
  };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
}

/**
 * The command in the form of version 6, unless it has a later setting. A request's digest is taken
 * of this form, and snapshots store those digests.
 */
export function inReleasedForm<Command extends CreateKeyspace | UpdateKeyspace>(
  command: Command,
): Command {
  const { fields } = command;
  if (fields === undefined || hasLaterSetting(fields)) return command;
  const { placement, reassignAfterMs, replicas, requiredLabels, splitKeys } = fields;
  const released = { ...command, fields: undefined, replicas, copies: copiesOf(fields) };
  if (command.kind === "updateKeyspace") {
    return { ...released, policy: placement && policyOf(fields) };
  }
  const first = placement ?? reassignAfterMs ?? requiredLabels ?? splitKeys ?? replicas;
  return { ...released, profile: first === undefined ? undefined : profileOf(fields) };
}

const RELEASED_SETTINGS: ReadonlySet<SettingName> = new Set([
  "placement",
  "reassignAfterMs",
  "requiredLabels",
  "replicas",
  "minInSync",
  "repairAfterMs",
] as const);

function hasLaterSetting(fields: KeyspaceFields): boolean {
  if ((fields.hasState ?? fields.isImporting) !== undefined) return true;
  return SETTING_NAMES.some((name) => fields[name] !== undefined && !RELEASED_SETTINGS.has(name));
}

function profileOf(fields: KeyspaceFields): Profile {
  const { isDeleting = false, splitKeys = [] } = fields;
  return { policy: policyOf(fields), splitKeys, isDeleting };
}

function fieldsOfProfile(stored: Profile): KeyspaceFields {
  const splitKeys = stored.splitKeys.length > 0 ? stored.splitKeys : undefined;
  return { ...stored.policy, splitKeys, isDeleting: stored.isDeleting || undefined };
}

function copiesOf({ minInSync, purgesData, repairAfterMs }: KeyspaceFields): Copies | undefined {
  const isSet = (minInSync ?? repairAfterMs ?? purgesData) !== undefined;
  return isSet ? { minInSync, repairAfterMs, purgesData } : undefined;
}

export const RELEASED_TABLES: readonly Table<RootState>[] = [
  groupTable(11, PLACEMENT_VERSION, profile, {
    of: (keyspace) => keyspace.placement && profileOf(keyspace),
    toFields: fieldsOfProfile,
  }),
  groupTable(30, MOVES_VERSION, uint, {
    of: ({ replicas }) => replicas,
    toFields: (replicas) => ({ replicas }),
  }),
  groupTable(
    130,
    MOVES_VERSION,
    struct<Balancing>({ balanceBy: oneOf(BALANCE_MEASURES), adviseOnly: bool, splitBytes: uint }),
    {
      of: ({ adviseOnly = false, balanceBy, splitBytes = 0 }) =>
        balanceBy && { balanceBy, adviseOnly, splitBytes },
      toFields: (balancing) => balancing,
    },
  ),
  groupTable(140, COPIES_VERSION, copies, { of: copiesOf, toFields: (stored) => stored }),
  groupTable(190, GROWTH_VERSION, brandedUint<Revision>(), {
    of: ({ replicasRevision }) => replicasRevision,
    toFields: (replicasRevision) => ({ replicasRevision }),
  }),
];

type StoredHead =
  | { readonly kind: "keyspace"; readonly keyspace: KeyspaceHead }
  /** Follows a keyspace whose lease terms were changed. */
  | { readonly kind: "update"; readonly revision: Revision };

type Load = (state: RootState, keyspace: KeyspaceRecord) => string | undefined;

/** What every keyspace has. The other tables add to it. */
export function headsTable(load: { readonly add: Load; readonly put: Load }): Table<RootState> {
  return table<RootState, StoredHead>({
    position: 3,
    records: {
      keyspace: {
        tag: 2,
        after: ["start", "keyspace", "update"],
        fields: struct({ keyspace: keyspaceHeadCodec }),
      },
      update: {
        tag: 8,
        after: ["keyspace"],
        fields: struct({ revision: brandedUint<Revision>() }),
      },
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
          ? load.add(state, stored.keyspace)
          : load.put(state, { ...lastOf(state.keyspaces), updatedRevision: stored.revision }),
    }),
  });
}

/** The keyspaces that a snapshot stores in the released tables. */
function releasedKeyspaces(state: RootState): readonly KeyspaceRecord[] {
  return state.version < LINEAGE_VERSION ? state.keyspaces.toValues() : [];
}

/** A table with one record for each keyspace that has this group of fields. */
function groupTable<Value>(
  tag: number,
  version: number,
  codec: Codec<Value>,
  part: { of(keyspace: KeyspaceRecord): Value | undefined; toFields(value: Value): KeyspaceFields },
): Table<RootState> {
  return table<RootState, { kind: "entry"; keyspaceId: number; value: Value }>({
    position: tag,
    records: { entry: { tag, version, fields: struct({ keyspaceId: uint, value: codec }) } },
    cut: (state) =>
      releasedKeyspaces(state).flatMap((keyspace) => {
        const value = part.of(keyspace);
        return value === undefined ? [] : { kind: "entry", keyspaceId: keyspace.keyspaceId, value };
      }),
    load: ({ keyspaces }) => {
      let lastId = 0;
      return {
        take({ keyspaceId, value }) {
          const keyspace = keyspaces.get(keyspaceId);
          if (keyspace === undefined) return "a keyspace is missing";
          if (keyspaceId <= lastId) return "keys are not in order";
          lastId = keyspaceId;
          keyspaces.set(keyspaceId, { ...keyspace, ...part.toFields(value) });
          return undefined;
        },
      };
    },
  });
}
