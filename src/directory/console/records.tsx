// The parts of the JSON API's answers that the console reads. 64-bit numbers arrive as strings.
// The proto files document each field.
import type { Verdict } from "../../common/base/verdict.ts";

export type Query = Readonly<Record<string, string | undefined>>;

/** A list stands for a parameter that is repeated. */
export type ListQuery = Readonly<Record<string, string | readonly string[] | undefined>>;

export interface Problem {
  readonly reason: string;
  readonly message: string;
}

export interface Answer<T> {
  readonly value?: T | undefined;
  readonly problem?: Problem | undefined;
  /** The wall time at which `value` arrived, if it is kept after a failure. */
  readonly asOfMs?: number | undefined;
}

export interface Key {
  readonly hex: string;
}

export interface Span {
  readonly startKey?: Key;
  readonly endKey?: Key;
}

export interface Descriptor {
  readonly rangeId: string;
  readonly keyspace: string;
  readonly span?: Span;
  readonly epoch: string;
  readonly descriptorRevision: string;
  readonly owner?: { readonly nodeId: string };
  readonly replicas: readonly { readonly nodeId: string; readonly inSync: boolean }[];
}

export interface Bucket {
  readonly span?: Span;
  readonly rangeCount: string;
  readonly sampledCount: number;
  readonly unownedCount: number;
  readonly owners: readonly {
    readonly nodeId: string;
    readonly rangeCount: number;
    readonly refusingCount?: number;
  }[];
  readonly firstRangeId: string;
}

export interface Keyspace {
  readonly name: string;
  readonly kind: string;
  readonly hashFunction: string;
  readonly placement: string;
  readonly dataKind: string;
  readonly requiredLabels?: Readonly<Record<string, string>>;
  readonly group: number;
  /** Empty unless shard splits have divided it. */
  readonly spans: readonly { readonly group: number; readonly span?: Span }[];
  readonly leaseDurationMs: number;
  readonly rangeCount: string;
  readonly unownedCount: string;
  readonly uncounted: boolean;
  readonly replicas: number;
  readonly minInSync: number;
  readonly missingCopies: string;
}

export interface StorageNode {
  readonly nodeId: string;
  readonly incarnation: string;
  readonly addresses: readonly string[];
  readonly zone: string;
  readonly labels: Readonly<Record<string, string>>;
  /** A node that names none has joined for all. */
  readonly keyspaces?: readonly string[];
  readonly rangesOwned: string;
  readonly sessionOpen: boolean;
  readonly draining?: boolean;
}

interface Listing {
  readonly header: { readonly clusterId: string };
  readonly nextPageToken: string;
  readonly unavailableGroups: readonly number[];
}

export interface KeyspaceList extends Listing {
  readonly keyspaces: readonly Keyspace[];
}

export interface NodeList extends Listing {
  readonly nodes: readonly StorageNode[];
}

export interface BusyKey {
  readonly key?: Key;
  readonly name?: Key;
  readonly rangeId: string;
  readonly nodeId: string;
  readonly requestsPerSecond: string;
}

export interface Load {
  readonly isLeader: boolean;
  readonly isWarm: boolean;
  readonly requestsPerSecond: string;
  readonly ranges: readonly {
    readonly rangeId: string;
    readonly nodeId: string;
    readonly span?: Span;
    readonly rates?: { readonly requests: string };
  }[];
  readonly keys: readonly BusyKey[];
  readonly nodes: readonly { readonly nodeId: string; readonly maxRequestsPerSecond: string }[];
}

export interface RecentEvent {
  readonly timeMs: string;
  readonly keyspace: string;
  readonly cause: string;
  readonly reason: string;
  readonly rangeId: string;
  readonly count: number;
  readonly isPartial: boolean;
  readonly nodeIds: readonly string[];
  readonly nodeCount: number;
}

export interface Move {
  readonly moveId: string;
  readonly rangeId: string;
  readonly fromNodeId: string;
  readonly toNodeId: string;
  readonly step: string;
  readonly reason: string;
  readonly waitingFor: string;
  readonly elapsedMs: string;
  readonly progress?: { readonly totalBytes: string; readonly copiedBytes: string };
}

export interface Group {
  readonly group: number;
  readonly role: string;
  readonly term: string;
  readonly commitIndex: string;
  readonly appliedIndex: string;
  readonly removed: boolean;
  readonly grants?: { readonly count: string; readonly sinceRevision: string };
  readonly revision: string;
  readonly leaderServerId?: number;
  readonly membership?: {
    readonly voterServerIds: readonly number[];
  };
}

export interface Status {
  readonly header: { readonly clusterId: string; readonly serverId: number };
  readonly clusterName: string;
  readonly productVersion: string;
  readonly uptimeMs: string;
  readonly abstention?: { readonly reason: string; readonly details: string };
  readonly exposure?: string;
  readonly servers: readonly {
    readonly serverId: number;
    readonly grpcAddress: string;
    readonly httpAddress: string;
    readonly reachable: boolean;
  }[];
  readonly groups: readonly Group[];
}

export interface ListedProblem {
  readonly kind: string;
  readonly severity: "critical" | "warning" | "notice";
  readonly subject: string;
  readonly keyspaces: readonly string[];
  readonly count: string;
  readonly summary: string;
  readonly cause: string;
  readonly remedy: string;
}

export interface NodeHealth {
  readonly nodeId: string;
  readonly state: string;
  readonly copies: string;
  readonly requestsPerSecond?: string;
}

export interface Health {
  readonly verdict: Verdict;
  readonly problems: readonly ListedProblem[];
  readonly nodes: readonly NodeHealth[];
  readonly groups: readonly Readonly<Record<"group" | "aliveReplicas" | "quorum", number>>[];
}

/** What every page knows. */
export interface Cluster {
  /** It is undefined while the server gives no verdict, because an old one would mislead. */
  readonly health: Health | undefined;
  readonly status: Status | undefined;
  /** While the server does not answer, this is the wall time of `status`. */
  readonly statusAsOfMs: number | undefined;
  /** While the keyspaces and nodes cannot be read, this is the wall time of their lists. */
  readonly asOfMs: number | undefined;
  readonly keyspaces: readonly Keyspace[];
  readonly nodes: readonly StorageNode[];
  /** The cluster has more of these than the console lists. */
  readonly isCut: Readonly<Record<"keyspace" | "node", boolean>>;
  /** These two are by node id. */
  readonly healths: ReadonlyMap<string, NodeHealth>;
  readonly paints: ReadonlyMap<string, number>;
  /** These shards do not answer, so totals over all shards are unknown. */
  readonly unavailableGroups: readonly number[];
}
