/**
 * The Keyspaces service and the operators' Cluster service in domain types
 * (proto/cadastre/v1/keyspaces.proto, proto/cadastre/admin/v1/cluster.proto). Import them from
 * api.ts, which lists them with the rest.
 */

import type { Span } from "../base/span.ts";
import type { Bytes } from "../base/bytes.ts";
import type { GroupId, Revision, ServerId, Term } from "../base/brands.ts";
import type { Header, RequestId, Staleness } from "./api-common.ts";

// ---- Keyspaces

export type KeyspaceKind = "range" | "hash";
export type HashFunction = "given" | "xxh64" | "murmur3-cassandra" | "crc16-redis";
export type LeaseMode = "exclusive" | "affinity";
export type DataKind = "none" | "shared" | "local";

export type Placement = "manual" | "auto";

/** How a keyspace's ranges are assigned to nodes. Omitted fields have their defaults. */
export interface PlacementSettings {
  /** Default "manual". */
  readonly placement?: Placement | undefined;
  /** How long a range whose lease has ended waits for its last owner. Default 0. */
  readonly reassignAfterMs?: number | undefined;
  /** Only storage nodes with all these labels get ranges. */
  readonly requiredLabels?: Readonly<Record<string, string>> | undefined;
}

/** Whether any setting differs from its default, so that cluster version 2 is needed. */
export function usesPlacement(settings: PlacementSettings): boolean {
  const { placement, reassignAfterMs = 0, requiredLabels = {} } = settings;
  return placement === "auto" || reassignAfterMs > 0 || Object.keys(requiredLabels).length > 0;
}

export interface KeyspaceRecord extends PlacementSettings {
  readonly name: string;
  readonly keyspaceId: number;
  readonly kind: KeyspaceKind;
  /** Only with kind "hash". */
  readonly hashFunction: HashFunction | undefined;
  readonly leaseMode: LeaseMode;
  readonly dataKind: DataKind;
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
  readonly state: "creating" | "ready";
  readonly group: GroupId;
  readonly createdRevision: Revision;
  readonly rangeCount: number;
  readonly unownedCount: number;
  readonly deleting?: boolean | undefined;
}

export interface CreateKeyspaceRequest extends PlacementSettings {
  /** The first boundaries. An auto keyspace needs them here: its ranges are granted at once. */
  readonly splitKeys?: readonly Bytes[] | undefined;
  readonly requestId: RequestId;
  readonly name: string;
  readonly kind: KeyspaceKind;
  readonly hashFunction: HashFunction | undefined;
  readonly leaseMode: LeaseMode;
  readonly dataKind: DataKind;
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
}

export interface CreateKeyspaceAnswer {
  readonly header: Header;
  readonly keyspace: KeyspaceRecord;
  readonly replayed: boolean;
}

/** With `placement` all three settings are replaced, and a lease duration of 0 keeps the terms. */
export interface UpdateKeyspaceRequest extends PlacementSettings {
  readonly requestId: RequestId;
  readonly keyspace: string;
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
}

export interface UpdateKeyspaceAnswer {
  readonly header: Header;
  readonly keyspace: KeyspaceRecord;
  readonly replayed: boolean;
}

export interface DeleteKeyspaceRequest {
  readonly keyspace: string;
  /** Makes a repeat safe: only the keyspace with this id is meant. */
  readonly keyspaceId?: number | undefined;
  /** Ends the leases of owned ranges instead of refusing. */
  readonly force?: boolean | undefined;
}

export interface DeleteKeyspaceAnswer {
  readonly header: Header;
  readonly keyspaceId: number;
  readonly deleted: boolean;
  readonly waitMs: number;
}

export interface ListKeyspacesAnswer {
  readonly header: Header;
  readonly keyspaces: readonly KeyspaceRecord[];
  readonly nextPageToken: string;
  /** Only from a router that could not ask the directory: the list is its last one. */
  readonly staleness?: Staleness | undefined;
}

export interface DefineRangesRequest {
  readonly requestId: RequestId;
  readonly keyspace: string;
  readonly splitKeys: readonly Bytes[];
}

export interface DefineRangesAnswer {
  readonly header: Header;
  readonly rangeCount: number;
  readonly replayed: boolean;
}

export interface ImportRow {
  readonly startKey: Bytes;
  readonly intendedNodeId: string | undefined;
}

export interface StageImportRequest {
  readonly keyspace: string;
  readonly importId: string;
  readonly part: number;
  readonly rows: readonly ImportRow[];
}

export interface StageImportAnswer {
  readonly header: Header;
  readonly stagedRows: number;
  readonly expiresInMs: number;
}

export interface CommitImportRequest {
  readonly keyspace: string;
  readonly importId: string;
  readonly rowCount: number;
}

export interface CommitImportAnswer {
  readonly header: Header;
  readonly rangeCount: number;
  readonly grantedCount: number;
}

export interface AbortImportRequest {
  readonly keyspace: string;
  readonly importId: string;
}

// ---- Cluster (cadastre.admin.v1)

export interface ServerStatus {
  readonly serverId: ServerId;
  readonly grpcAddress: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
  readonly reachable: boolean;
}

export interface GroupStatus {
  readonly group: GroupId;
  readonly role: "leader" | "follower" | "candidate" | "preCandidate";
  readonly term: Term;
  readonly leaderServerId: ServerId | undefined;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  readonly revision: Revision;
  readonly logEntries: number;
  readonly logBytes: number;
  /** 0: there is no snapshot. */
  readonly snapshotIndex: number;
  readonly replicas: readonly {
    readonly serverId: ServerId;
    readonly replicaId: number;
    readonly matchIndex: number;
  }[];
  readonly membership: Membership;
  /** This replica was a member and is none any more. */
  readonly removed: boolean;
  /** Of the membership's entry: above the commit index it may still be taken back. */
  readonly membershipIndex: number;
}

/** Who takes part in a group; ids ascend. */
export interface Membership {
  readonly voterServerIds: readonly ServerId[];
  /** Not empty while voters change: a majority of these is needed, too. */
  readonly outgoingServerIds: readonly ServerId[];
  readonly learnerServerIds: readonly ServerId[];
  /** Memberships of the group before this one. */
  readonly changeCount: number;
}

export interface GetStatusRequest {
  /** The server catches up with this group before it answers, as for a linearizable read. */
  readonly linearizableGroup?: GroupId;
}

export interface ClusterStatus {
  readonly header: Header;
  readonly clusterName: string;
  readonly productVersion: string;
  readonly uptimeMs: number;
  readonly servers: readonly ServerStatus[];
  readonly groups: readonly GroupStatus[];
  /** Why the answering server takes no part in any group; undefined: it does. */
  readonly abstention: Abstention | undefined;
  /** Of the answering server's data directory. */
  readonly storeUuid: string;
  /** As applied here, and the highest supported here (law 37). Absent means 1. */
  readonly clusterVersion?: number | undefined;
  readonly supportedVersion?: number | undefined;
}

export interface ChangeMembersRequest {
  readonly group: GroupId;
  readonly addServerIds: readonly ServerId[];
  readonly promoteServerIds: readonly ServerId[];
  readonly removeServerIds: readonly ServerId[];
  /** The changeCount of the membership that the change was made for. */
  readonly asOf: number;
  readonly dryRun: boolean;
}

export interface ChangeMembersAnswer {
  readonly header: Header;
  readonly membership: Membership;
}

export interface PutServerRequest {
  readonly serverId: ServerId;
  readonly grpcAddress: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
  /** Empty only for a server that is known. */
  readonly storeUuid: string;
}

export interface RemoveServerRequest {
  readonly serverId: ServerId;
}

export interface ServersAnswer {
  readonly header: Header;
}

export interface TransferLeaderRequest {
  readonly group: GroupId;
  /** undefined: whoever has most of the log. */
  readonly toServerId: ServerId | undefined;
}

export interface TransferLeaderAnswer {
  readonly header: Header;
  /** Who leads and is ready; another than was asked for when an election came between. */
  readonly leaderServerId: ServerId;
  readonly elapsedMs: number;
}

/** One watch that a server serves. */
export interface WatchStatus {
  readonly peer: string;
  readonly keyspace: string | undefined;
  readonly span: Span;
  readonly nodeId: string | undefined;
  readonly everyRevision: boolean;
  readonly openMs: number;
  readonly revisionsBehind: number;
  readonly frames: number;
}

export interface WatchesAnswer {
  readonly header: Header;
  readonly watches: readonly WatchStatus[];
  /** With those that are not listed. */
  readonly total: number;
}

/** Why a server neither votes, acknowledges, leads nor answers reads. */
export interface Abstention {
  /** "notAdmitted" passes; all others are a quarantine, which ends only with the server. */
  readonly reason: string;
  /** One line: cause and remedy. */
  readonly details: string;
}
