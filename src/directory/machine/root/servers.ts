/**
 * The servers of the cluster as the root knows them: who may talk to whom, under which addresses,
 * and with which store (laws 27, 30). Which of them hold a replica of a group is the group's own
 * configuration. Ids only rise and are never given out again: what a server promised under its id
 * is remembered by others.
 */

import type { Revision, ServerId } from "../../../common/base/brands.ts";
import { FIRST_VERSION, SUPPORTED_VERSION } from "../../../common/base/cluster-version.ts";
import {
  brandedUint,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
} from "../../../common/base/codec.ts";
import { mapTable, table } from "../common/snapshot/table.ts";
import type { RootEvent, RootRefused, RootResult } from "./commands.ts";
import { followClusterVersion } from "./registry/fleet.ts";
import type { RootFeature, RootState } from "./state.ts";
import {
  type ClusterRecord,
  clusterRecordCodec,
  type ServerEntry,
  serverEntryCodec,
  type ServerRecord,
  serverRecordCodec,
} from "./types.ts";
import { NODE_NAMES_VERSION, PLACEMENT_VERSION } from "../common/versions.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    servers: {
      command: InitCluster | AddServer | RecordStore | RemoveServer | RaiseVersion;
      result: never;
    };
  }
}

/** The first command of a cluster's life. A repeat changes nothing. */
export interface InitCluster {
  readonly kind: "initCluster";
  readonly cluster: ClusterRecord;
}

/**
 * Makes a server part of the cluster, in no group yet; or gives one that is known other addresses,
 * with its store's uuid or none. A repeat changes nothing.
 */
export interface AddServer {
  readonly kind: "addServer";
  readonly server: ServerRecord;
  readonly storeUuid: string;
}

/**
 * The store of a server that the cluster was born with, as the leader has met it. Only the first
 * one counts; a repeat changes nothing.
 */
export interface RecordStore {
  readonly kind: "recordStore";
  readonly serverId: ServerId;
  readonly storeUuid: string;
}

/**
 * In two steps: "leaving", from which on no group takes it in, and "removed", once no group has it.
 * The server is then no part of the cluster any more, for good. A repeat changes nothing.
 */
export interface RemoveServer {
  readonly kind: "removeServer";
  readonly serverId: ServerId;
  readonly step: (typeof REMOVAL_STEPS)[number];
}

export const REMOVAL_STEPS = ["leaving", "removed"] as const;

/** Raises the cluster version. Without effect if the cluster has a server that was not asked. */
export interface RaiseVersion {
  readonly kind: "raiseVersion";
  readonly version: number;
  /** Those that have reported that they support it. */
  readonly serverIds: readonly ServerId[];
  /**
   * The version again, in a form that only a program that supports it can decode. A server that is
   * rolled back too late therefore halts here, and applies no later entry by its older rules.
   */
  readonly barrier?: string;
}

/** The released versions were raised without a barrier, and their servers could not read one. */
const BARRIERS = Array.from({ length: SUPPORTED_VERSION - NODE_NAMES_VERSION + 1 }, (_, at) =>
  String(NODE_NAMES_VERSION + at),
);

export function raiseTo(version: number, serverIds: readonly ServerId[]): RaiseVersion {
  const barrier = BARRIERS[version - NODE_NAMES_VERSION];
  return { kind: "raiseVersion", version, serverIds, ...(barrier !== undefined && { barrier }) };
}

const serverId = brandedUint<ServerId>();

const fieldsTable = table<
  RootState,
  { kind: "fields" } & Pick<RootState, "cluster" | "lastKeyspaceId">
>({
  position: 1,
  records: {
    fields: {
      tag: 1,
      after: ["start"],
      fields: struct({ cluster: optional(clusterRecordCodec), lastKeyspaceId: uint }),
    },
  },
  last: ["fields"],
  cut: ({ cluster, lastKeyspaceId }) => [{ kind: "fields", cluster, lastKeyspaceId }],
  load: (state) => ({
    take({ cluster, lastKeyspaceId }) {
      state.cluster = cluster;
      state.lastKeyspaceId = lastKeyspaceId;
      return undefined;
    },
  }),
});

const serversTable = mapTable({
  position: 2,
  tag: 7,
  map: (state: RootState) => state.servers,
  key: (server) => server.serverId,
  value: serverEntryCodec,
});

const versionTable = table<
  RootState,
  { kind: "version" } & Pick<RootState, "version" | "nodeRemovedRevision">
>({
  position: 10,
  records: {
    version: {
      tag: 10,
      version: PLACEMENT_VERSION,
      after: ["start"],
      fields: struct({ version: uint, nodeRemovedRevision: brandedUint<Revision>() }),
    },
  },
  cut: ({ version, nodeRemovedRevision }) =>
    version > FIRST_VERSION ? [{ kind: "version", version, nodeRemovedRevision }] : [],
  load: (state) => ({
    take({ version, nodeRemovedRevision }) {
      state.version = version;
      state.nodeRemovedRevision = nodeRemovedRevision;
      return undefined;
    },
  }),
});

export const SERVERS: RootFeature<"servers"> = {
  commands: {
    initCluster: { tag: 1, fields: struct({ cluster: clusterRecordCodec }), apply: initCluster },
    addServer: {
      tag: 5,
      fields: struct({ server: serverRecordCodec, storeUuid: text }),
      apply: addServer,
    },
    removeServer: {
      tag: 6,
      fields: struct({ serverId, step: oneOf(REMOVAL_STEPS) }),
      apply: removeServer,
    },
    recordStore: { tag: 7, fields: struct({ serverId, storeUuid: text }), apply: recordStore },
    raiseVersion: {
      tag: 10,
      version: PLACEMENT_VERSION,
      fields: struct({ version: uint, serverIds: list(serverId) }),
      later: [
        {
          tag: 239,
          version: NODE_NAMES_VERSION,
          when: "barrier",
          fields: struct({ version: uint, serverIds: list(serverId), barrier: oneOf(BARRIERS) }),
        },
      ],
      apply: raiseVersion,
    },
  },
  tables: [fieldsTable, serversTable, versionTable],
};

/** The first servers know each other's stores. The root learns them later. */
function initCluster(state: RootState, events: RootEvent[], { cluster }: InitCluster): RootResult {
  if (state.cluster !== undefined) return { kind: "done" };
  state.cluster = cluster;
  for (const server of cluster.servers) {
    state.servers.set(server.serverId, { ...server, ...MEMBER, storeUuid: "", isBorn: true });
  }
  events.push({ kind: "clusterInitialised", cluster });
  return { kind: "done" };
}

/**
 * Makes a server known, or gives a known one other addresses. Refused for another store under its
 * id, for one that was removed, and for an id that is not above all that were ever given out.
 */
function addServer(
  state: RootState,
  events: RootEvent[],
  { server, storeUuid }: AddServer,
): RootResult {
  const { serverId } = server;
  if (state.cluster === undefined) return refused("clusterNotInitialised", serverId);
  const known = state.servers.get(serverId);
  if (known?.isRemoved === true) return refused("serverRemoved", serverId);
  const isOther = known !== undefined && storeUuid !== "" && known.storeUuid !== storeUuid;
  if (isOther) return refused("serverIdTaken", serverId);
  const isNew = known === undefined;
  if (isNew && serverId <= (state.servers.last()?.[0] ?? 0)) {
    return refused("serverIdNotNew", serverId);
  }
  // Without its store one of the cluster's own could take the place of the one that was lost.
  if (isNew && storeUuid === "") return refused("serverNotFound", serverId);
  const entry = { ...(known ?? { ...MEMBER, storeUuid, isBorn: false }), ...server };
  if (known === undefined || !isSame(known, entry)) put(state, entry, events);
  return { kind: "done" };
}

/** What the leader knows of one that the cluster was born with. */
function recordStore(
  state: RootState,
  events: RootEvent[],
  { serverId, storeUuid }: RecordStore,
): RootResult {
  const known = state.servers.get(serverId);
  if (known === undefined) return refused("serverNotFound", serverId);
  if (known.isBorn && known.storeUuid === "") put(state, { ...known, storeUuid }, events);
  return { kind: "done" };
}

/** For good. A repeat changes nothing. */
function removeServer(
  state: RootState,
  events: RootEvent[],
  { serverId, step }: RemoveServer,
): RootResult {
  const known = state.servers.get(serverId);
  if (known === undefined) return refused("serverNotFound", serverId);
  if (known.isRemoved) return { kind: "done" };
  const others = [...state.servers.values()].filter(
    (other) => !other.isRemoved && !other.isLeaving && other !== known,
  );
  if (others.length === 0) return refused("lastServer", serverId);
  if (step === "removed" && !known.isLeaving) return refused("serverStays", serverId);
  const isRemoved = step === "removed";
  if (isRemoved || !known.isLeaving) {
    put(state, { ...known, isLeaving: true, isRemoved }, events);
  }
  return { kind: "done" };
}

/** A server that was added after the proposer asked the others may be of an older release. */
function raiseVersion(
  state: RootState,
  _events: RootEvent[],
  { serverIds, version }: RaiseVersion,
): RootResult {
  const servers = [...state.servers.values()];
  const areAsked = servers.every((one) => one.isRemoved || serverIds.includes(one.serverId));
  if (areAsked) state.version = Math.max(state.version, version);
  followClusterVersion(state);
  return { kind: "done" };
}

const MEMBER = { isLeaving: false, isRemoved: false } as const;

function isSame(one: ServerEntry, other: ServerEntry): boolean {
  return (
    one.grpcAddress === other.grpcAddress &&
    one.peerAddress === other.peerAddress &&
    one.httpAddress === other.httpAddress
  );
}

function put(state: RootState, server: ServerEntry, events: RootEvent[]): void {
  state.servers.set(server.serverId, server);
  events.push({ kind: "serverChanged", server });
}

function refused(
  reason: Extract<RootRefused["reason"], `${string}erver${string}` | "clusterNotInitialised">,
  serverId: ServerId,
): RootResult {
  return { kind: "refused", reason, subject: String(serverId) };
}
