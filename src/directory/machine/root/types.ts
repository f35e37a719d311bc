/**
 * The records of the root: the cluster, its keyspaces and the coarse map, the storage nodes.
 * Small enough for every client to hold (law 27). All are immutable values.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import type {
  GroupId,
  Incarnation,
  ReplicaId,
  Revision,
  ServerId,
} from "../../../common/base/brands.ts";
import {
  bool,
  brandedUint,
  byteString,
  type Codec,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
} from "../../../common/base/codec.ts";
import type { OptionalSettings, Placement } from "../../../common/base/keyspace-settings.ts";
import {
  DATA_KINDS,
  type DataKind,
  LEASE_MODES,
  type LeaseMode,
} from "../common/keyspace-modes.ts";

/** A server's addresses, as "host:port". Addresses are attributes, not identity. */
export interface ServerRecord {
  readonly serverId: ServerId;
  readonly grpcAddress: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
}

/** A server as the root knows it today. */
export interface ServerEntry extends ServerRecord {
  /** Of its store; empty for one that the cluster was born with, until its peers tell it. */
  readonly storeUuid: string;
  /** The cluster was born with it. */
  readonly isBorn: boolean;
  /** It is on its way out: no group takes it in any more. */
  readonly isLeaving: boolean;
  /** It is no part of the cluster any more, and its id is never given out again. */
  readonly isRemoved: boolean;
}

/** What a cluster was born with, and the shards that splits have added. */
export interface ClusterRecord {
  readonly clusterId: string;
  readonly name: string;
  readonly servers: readonly ServerRecord[];
  /** Ascending. */
  readonly shardGroups: readonly GroupId[];
}

export const KEYSPACE_KINDS = ["range", "hash"] as const;
export const HASH_FUNCTIONS = ["given", "xxh64", "murmur3-cassandra", "crc16-redis"] as const;
/** creating: recorded here, its first range may not exist yet in the shard. */
export const KEYSPACE_STATES = ["creating", "ready"] as const;

/** What is fixed when a keyspace is created, but for the durations. */
export interface KeyspaceSettings {
  readonly name: string;
  readonly kind: (typeof KEYSPACE_KINDS)[number];
  /** Only with kind "hash". */
  readonly hashFunction: (typeof HASH_FUNCTIONS)[number] | undefined;
  readonly leaseMode: LeaseMode;
  readonly dataKind: DataKind;
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
}

/** The fields that every keyspace has. */
export interface KeyspaceHead {
  /** Counts from 1, never reused. */
  readonly keyspaceId: number;
  readonly settings: KeyspaceSettings;
  readonly state: (typeof KEYSPACE_STATES)[number];
  /** The coarse map: which shard holds which span. Spans tile -inf to +inf. */
  readonly spans: readonly GroupSpan[];
  readonly createdRevision: Revision;
}

export interface StoredSettings extends Omit<OptionalSettings, "requiredLabels"> {
  /** Ascending by name. */
  readonly requiredLabels?: readonly Label[] | undefined;
}

/** The fields that a keyspace may have. undefined: the default, or in an update no change. */
export interface KeyspaceFields extends StoredSettings {
  /** Balancing plans, and carries nothing out. */
  readonly adviseOnly?: boolean | undefined;
  /** The boundaries of its first ranges, if there are any. Kept only while it is being created. */
  readonly splitKeys?: readonly Bytes[] | undefined;
  readonly isDeleting?: boolean | undefined;
  /** It is being deleted together with its data. */
  readonly purgesData?: boolean | undefined;
  /** The revision that last changed what its shards must know: lease terms or numbers of copies. */
  readonly updatedRevision?: Revision | undefined;
  /** The revision that last changed `replicas`. */
  readonly replicasRevision?: Revision | undefined;
  /** `minInSync` is raised to this once no copy is missing. From cluster version 8. */
  readonly pendingMinInSync?: number | undefined;
  /** Each key has rows and an alarm. Fixed at creation. From cluster version 8. */
  readonly hasState?: boolean | undefined;
  /**
   * Whether a caller has asked for one copy of local data. It counts only while there is one, and
   * is unknown for a keyspace from before fleet version 9 (decision 0157). From cluster version 9.
   */
  readonly isOneCopyStated?: boolean | undefined;
  /** An import of data has begun and not finished. In an update, false ends it. */
  readonly isImporting?: boolean | undefined;
}

/** All that the root knows of a keyspace. */
export interface KeyspaceRecord extends KeyspaceHead, KeyspaceFields {}

/** Who decides which storage node owns the ranges of a keyspace, and by which rules (law 34). */
export interface PlacementPolicy {
  readonly placement: Placement;
  /** How long an unowned range waits for its last owner before it goes to another node. */
  readonly reassignAfterMs: number;
  /** Ascending by name. A node must have all of them. */
  readonly requiredLabels: readonly Label[];
}

/** What cluster version 2 adds to a storage node's record. */
export interface NodeProfile {
  /** The keyspaces that its present incarnation serves; empty: all. */
  readonly keyspaces: readonly string[];
  /** An operator drains it. This outlasts restarts. */
  readonly isDrained: boolean;
  /** Its present incarnation is shutting down. */
  readonly isLeaving: boolean;
}

export const DEFAULT_NODE_PROFILE: NodeProfile = {
  keyspaces: [],
  isDrained: false,
  isLeaving: false,
};

export interface GroupSpan {
  readonly startKey: Bytes;
  readonly endKey: Bytes | undefined;
  readonly group: GroupId;
}

/**
 * What a storage node's process states when it registers, so that the root can tell whether the
 * process before it is dead (law 13).
 */
export interface ProcessStart {
  /** Of the kernel: drawn at each boot of a machine. */
  readonly bootId: string;
  /** "device:inode" of the file that the kernel keeps locked for the process. */
  readonly lockFile: string;
  /** Raised durably in the data directory at every start. */
  readonly startCount: number;
}

/** A storage node and its present registration. */
export interface NodeRecord {
  readonly nodeId: string;
  /** Of the node's data directory; bound to the node id until a removal or a rebinding (law 13). */
  readonly dataUuid: string;
  readonly incarnation: Incarnation;
  /** The incarnation of the registration before this one; 0: there was none. */
  readonly predecessor: Incarnation;
  /**
   * The last incarnation whose registration proved nothing: this one, or an earlier one. Every
   * registration after it was proven, so all incarnations from it on, but for this one, are dead.
   */
  readonly provenSince: Incarnation;
  /** undefined: the process could not state it, and the next registration proves nothing. */
  readonly start: ProcessStart | undefined;
  readonly addresses: readonly string[];
  readonly zone: string;
  /** Ascending by name, no repeats. */
  readonly labels: readonly Label[];
  readonly capacity: number;
}

export interface Label {
  readonly name: string;
  readonly value: string;
}

export const serverRecordCodec: Codec<ServerRecord> = struct<ServerRecord>({
  serverId: brandedUint<ServerId>(),
  grpcAddress: text,
  peerAddress: text,
  httpAddress: text,
});

export const serverEntryCodec: Codec<ServerEntry> = struct<ServerEntry>({
  serverId: brandedUint<ServerId>(),
  grpcAddress: text,
  peerAddress: text,
  httpAddress: text,
  storeUuid: text,
  isBorn: bool,
  isLeaving: bool,
  isRemoved: bool,
});

/** The servers as of a revision of the root: what servers tell each other, and keep. */
export interface ServerList {
  readonly revision: Revision;
  readonly servers: readonly ServerEntry[];
}

export const serverListCodec: Codec<ServerList> = struct<ServerList>({
  revision: brandedUint<Revision>(),
  servers: list(serverEntryCodec),
});

export const clusterRecordCodec: Codec<ClusterRecord> = struct<ClusterRecord>({
  clusterId: text,
  name: text,
  servers: list(serverRecordCodec),
  shardGroups: list(brandedUint<GroupId>()),
});

export const keyspaceSettingsCodec: Codec<KeyspaceSettings> = struct<KeyspaceSettings>({
  name: text,
  kind: oneOf(KEYSPACE_KINDS),
  hashFunction: optional(oneOf(HASH_FUNCTIONS)),
  leaseMode: oneOf(LEASE_MODES),
  dataKind: oneOf(DATA_KINDS),
  leaseDurationMs: uint,
  renewIntervalMs: uint,
});

export const keyspaceHeadCodec: Codec<KeyspaceHead> = struct<KeyspaceHead>({
  keyspaceId: uint,
  settings: keyspaceSettingsCodec,
  state: oneOf(KEYSPACE_STATES),
  spans: list(
    struct<GroupSpan>({
      startKey: byteString,
      endKey: optional(byteString),
      group: brandedUint<GroupId>(),
    }),
  ),
  createdRevision: brandedUint<Revision>(),
});

export const labelCodec: Codec<Label> = struct<Label>({ name: text, value: text });

export const nodeProfileCodec: Codec<NodeProfile> = struct<NodeProfile>({
  keyspaces: list(text),
  isDrained: bool,
  isLeaving: bool,
});

export const processStartCodec: Codec<ProcessStart> = struct<ProcessStart>({
  bootId: text,
  lockFile: text,
  startCount: uint,
});

export const nodeRecordCodec: Codec<NodeRecord> = struct<NodeRecord>({
  nodeId: text,
  dataUuid: text,
  incarnation: brandedUint<Incarnation>(),
  predecessor: brandedUint<Incarnation>(),
  provenSince: brandedUint<Incarnation>(),
  start: optional(processStartCodec),
  addresses: list(text),
  zone: text,
  labels: list(labelCodec),
  capacity: uint,
});

export const BALANCE_MEASURES = ["count", "load"] as const;

export interface Balancing {
  readonly balanceBy: (typeof BALANCE_MEASURES)[number];
  /** Balancing plans, and carries nothing out. */
  readonly adviseOnly: boolean;
  /** Balancing by load splits a larger range. 0: never by size. */
  readonly splitBytes: number;
}

/** committed: the parent may stop serving the span, so the split can no longer be abandoned. */
export const SPLIT_PHASES = ["copying", "committed", "switched"] as const;

/** The keys from `startKey` to the end of the parent's span go to a new group. */
export interface ShardSplit extends Omit<GroupSpan, "group"> {
  readonly parent: GroupId;
  readonly child: GroupId;
  readonly keyspaceId: number;
  /** The child's first voters. */
  readonly serverIds: readonly ServerId[];
  /**
   * The child starts from a snapshot of `ShardMachine.newborn` at this revision, which is far above
   * the parent's, so that its epochs are above all of the span's (law 2).
   */
  readonly firstRevision: Revision;
  readonly phase: (typeof SPLIT_PHASES)[number];
}

export interface AbandonedSplit {
  readonly child: GroupId;
  readonly why: string;
}

/** Where a metadata shard is, or is moving to. */
export interface ShardPlacement {
  /** Ascending. */
  readonly serverIds: readonly ServerId[];
  /** An operator chose the servers, so the shard is not moved for balance. */
  readonly isPinned: boolean;
  readonly isMoving: boolean;
  /** Of the entry that chose the servers. */
  readonly revision: Revision;
  /** At the end of the last move. */
  readonly members: SettledMembers | undefined;
}

/** A committed configuration. Any other replica up to `lastReplicaId` is removed for good. */
export interface SettledMembers {
  readonly replicaIds: readonly ReplicaId[];
  readonly lastReplicaId: ReplicaId;
  /** Of the leader that reported it. */
  readonly term: number;
}
