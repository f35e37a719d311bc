/**
 * The public API in domain types: what services answer and what clients receive, with keys as
 * bytes, open ends as undefined and branded numbers. The wire forms are in proto/cadastre/v1; the
 * conversions beside this file check every bound on the way in.
 *
 * Field meanings and bounds are documented in the proto files, which these mirror name by name.
 */

import type { Bytes } from "../base/bytes.ts";
import type { Epoch, GroupId, Incarnation, Revision } from "../base/brands.ts";
import type { Span } from "../base/span.ts";
import type {
  Header,
  RequestId,
  Owner,
  Route,
  RangeRecord,
  ReadOptions,
  ReadAnswer,
} from "./api-common.ts";

export type {
  Header,
  RequestId,
  Owner,
  RangeReplica,
  Descriptor,
  Route,
  RangeRecord,
  BoundsWish,
  ReadOptions,
  Staleness,
  ReadAnswer,
  Refusal,
} from "./api-common.ts";
export type {
  ExpectedRange,
  SplitRangeRequest,
  MergeRangesRequest,
  BoundsAnswer,
  RefuseBoundsRequest,
} from "./api-bounds.ts";
export type {
  KeyspaceKind,
  HashFunction,
  LeaseMode,
  DataKind,
  Placement,
  PlacementSettings,
  DeleteKeyspaceRequest,
  DeleteKeyspaceAnswer,
  KeyspaceRecord,
  CreateKeyspaceRequest,
  CreateKeyspaceAnswer,
  UpdateKeyspaceRequest,
  UpdateKeyspaceAnswer,
  ListKeyspacesAnswer,
  DefineRangesRequest,
  DefineRangesAnswer,
  ImportRow,
  StageImportRequest,
  StageImportAnswer,
  CommitImportRequest,
  CommitImportAnswer,
  AbortImportRequest,
  ServerStatus,
  GroupStatus,
  ClusterStatus,
  GetStatusRequest,
  ChangeMembersAnswer,
  ChangeMembersRequest,
  Membership,
  PutServerRequest,
  RemoveServerRequest,
  ServersAnswer,
  TransferLeaderRequest,
  TransferLeaderAnswer,
  WatchesAnswer,
  WatchStatus,
  Abstention,
} from "./api-keyspaces.ts";
export type {
  DrainNodeRequest,
  RemoveNodeRequest,
  DescribeNodeRequest,
  DescribeNodeAnswer,
  ExplainRangeRequest,
  ExplainRangeAnswer,
} from "./api-placement.ts";
export type {
  WatchRequest,
  Cause,
  RangeChange,
  RevisionChanges,
  NodeAddresses,
  WatchFrame,
} from "./api-watch.ts";

// ---- Directory

export interface LookupRequest {
  readonly keyspace: string;
  readonly key: Bytes;
  readonly read: ReadOptions;
  /** The server hashes `key`. Without it, a key of a hash keyspace must be a position. */
  readonly hashKey?: boolean | undefined;
}

export interface LookupAnswer extends ReadAnswer {
  readonly route: Route;
  /** Where the key lies; only with `hashKey`. */
  readonly position?: Bytes | undefined;
}

export interface LookupBatchRequest {
  readonly keyspace: string;
  readonly keys: readonly Bytes[];
  readonly read: ReadOptions;
  /** As `hashKey` of a single lookup, for all keys. */
  readonly hashKeys?: boolean | undefined;
}

export interface LookupBatchAnswer extends ReadAnswer {
  readonly routes: readonly Route[];
  readonly routeOfKey: readonly number[];
  /** Where each key lies; only with `hashKeys`. */
  readonly positions?: readonly Bytes[] | undefined;
}

export interface GetRangeRequest {
  readonly rangeId: string;
  readonly read: ReadOptions;
}

export interface GetRangeAnswer extends ReadAnswer {
  readonly range: RangeRecord;
  readonly leaseRemainingMs: number;
  readonly addresses: readonly string[];
}

export interface ListRangesRequest {
  readonly keyspace: string;
  readonly span: Span;
  readonly nodeId: string | undefined;
  readonly unownedOnly: boolean;
  readonly pageSize: number;
  readonly pageToken: string;
  readonly read: ReadOptions;
}

export interface ListRangesAnswer extends ReadAnswer {
  readonly ranges: readonly RangeRecord[];
  /** Empty: the last page. */
  readonly nextPageToken: string;
}

export interface PageRequest {
  readonly pageSize: number;
  readonly pageToken: string;
}

export interface NodeRecord {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly addresses: readonly string[];
  readonly zone: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly capacity: number;
  readonly sessionOpen: boolean;
  readonly rangesOwned: number;
  readonly sessionRemainingMs: number;
  readonly rangesUntrusted: number;
  /** Those that it serves; absent: all. */
  readonly keyspaces?: readonly string[] | undefined;
  readonly draining?: boolean | undefined;
}

export interface ListNodesAnswer {
  readonly header: Header;
  readonly nodes: readonly NodeRecord[];
  readonly nextPageToken: string;
}

// ---- Ownership

export interface RegisterRequest {
  readonly requestId: RequestId;
  readonly nodeId: string;
  readonly dataUuid: string;
  readonly addresses: readonly string[];
  readonly zone: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly capacity: number;
  readonly start: ProcessStart | undefined;
  /** Those that automatic placement may give it ranges of; absent or empty: all. */
  readonly keyspaces?: readonly string[] | undefined;
}

/** By it the directory tells that the process before this one is dead (law 13). */
export interface ProcessStart {
  readonly bootId: string;
  /** "device:inode". */
  readonly lockFile: string;
  readonly startCount: number;
  readonly lockSurvivesClose?: boolean | undefined;
}

export interface RegisterAnswer {
  readonly header: Header;
  readonly incarnation: Incarnation;
  readonly shardGroups: readonly GroupId[];
  readonly replayed: boolean;
  /** undefined: the first registration of the node. */
  readonly predecessor: Incarnation | undefined;
  readonly proven: boolean;
}

export interface OpenSessionRequest {
  readonly owner: Owner;
  readonly group: GroupId;
}

export interface SetAddressesRequest {
  readonly owner: Owner;
  /** From 1, higher with each change of this incarnation: the highest holds. */
  readonly sequence: number;
  readonly addresses: readonly string[];
}

export interface LeaseDuration {
  readonly keyspace: string;
  readonly durationMs: number;
  readonly renewIntervalMs: number;
  /** Its owners serve on while the directory is away. */
  readonly servesOn: boolean;
}

export interface OpenSessionAnswer {
  readonly header: Header;
  readonly alreadyOpen: boolean;
  readonly durations: readonly LeaseDuration[];
}

export interface RangeEpoch {
  readonly rangeId: string;
  readonly epoch: Epoch;
}

export interface AcceptItem extends RangeEpoch {
  /** Of the range for whose span the epoch is stored. */
  readonly descriptorRevision: Revision | undefined;
}

export interface ReleaseItem extends RangeEpoch {
  /** Set: given up only to the successor for whom this was asked. */
  readonly handOverRevision: Revision | undefined;
  /** Of the range as its owner knows it: given up only if it is still that one. */
  readonly descriptorRevision: Revision | undefined;
}

export interface ReleaseRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly ranges: readonly ReleaseItem[];
  /** The node does not remember what it must hold of them. */
  readonly untrusted: boolean;
}

/** Each range on its own. */
export interface AcceptRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly ranges: readonly AcceptItem[];
}

export interface ItemOutcome {
  readonly rangeId: string;
  readonly refused:
    | ("STALE_EPOCH" | "NOT_OWNER" | "NOT_FOUND" | "SESSION_CLOSED" | "NO_SUCCESSOR")
    | undefined;
  readonly currentEpoch: Epoch;
}

export interface RangeEpochsAnswer {
  readonly header: Header;
  readonly outcomes: readonly ItemOutcome[];
}

export interface KeyspaceSpan {
  readonly keyspace: string;
  readonly span: Span;
}

export interface RenewRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly asOf: Revision;
  readonly except: readonly KeyspaceSpan[];
  readonly pair: RenewalPair;
  readonly known: readonly RenewalPair[];
}

/** Tells two processes of one incarnation apart (law 13). */
export interface RenewalPair {
  readonly sequence: number;
  readonly nonce: number;
}

export type HoldChangeKind =
  | "granted"
  | "released"
  | "expired"
  | "successorSet"
  | "successorLifted"
  | "reshaped"
  | "retired";

export interface HoldChange {
  readonly revision: Revision;
  readonly kind: HoldChangeKind;
  readonly range: RangeRecord;
}

export interface RenewAnswer {
  readonly header: Header;
  readonly durations: readonly LeaseDuration[];
  readonly changes: readonly HoldChange[];
}

export interface GrantItem {
  readonly rangeId: string;
  readonly expectedEpoch: Epoch;
  readonly expectedDescriptorRevision: Revision;
  readonly nodeId: string;
  /** undefined: whichever incarnation has an open session. */
  readonly incarnation: Incarnation | undefined;
}

export interface GrantRequest {
  readonly requestId: RequestId;
  readonly group: GroupId;
  readonly items: readonly GrantItem[];
  readonly onlyUnowned: boolean;
  /** Ask the owners of owned ranges to hand them over. */
  readonly handOver: boolean;
  /** Why owned ranges change hands at once; undefined: they don't. */
  readonly nowWhy: string | undefined;
  /** The nodes may begin with what they have. */
  readonly reOnboard: boolean;
  /** Refuse a node that is known not to have a range's local data. */
  readonly requireData?: boolean | undefined;
}

/** As a server takes it: callers without a library may leave the request id out. */
export interface ReceivedGrant extends Omit<GrantRequest, "requestId"> {
  readonly requestId: RequestId | undefined;
}

export interface GrantOutcome {
  readonly rangeId: string;
  readonly kind: "granted" | "successorRecorded" | "alreadyOwner";
  readonly range: RangeRecord;
  readonly leaseDurationMs: number;
  readonly waitMs: number;
}

export interface GrantAnswer {
  readonly header: Header;
  readonly outcomes: readonly GrantOutcome[];
  readonly replayed: boolean;
}

export interface WithdrawSuccessorRequest {
  readonly requestId: RequestId;
  readonly group: GroupId;
  readonly rangeId: string;
  readonly expectedEpoch: Epoch;
  readonly expectedDescriptorRevision: Revision;
}

export interface WithdrawSuccessorAnswer {
  readonly header: Header;
  readonly range: RangeRecord;
  readonly replayed: boolean;
}
