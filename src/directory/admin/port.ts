// What the HTTP surface asks of its server: plain data about this process alone. Every call is
// synchronous, answers from memory, and never asks another server, so that a probe cannot hang.
// The server implements it.

export interface AdminPort {
  health(): HealthFacts;
  metrics(): MetricsSnapshot;
  status(): AdminStatus;
}

export interface VerdictMetrics {
  readonly verdict: string;
  readonly problems: readonly {
    readonly kind: string;
    readonly severity: string;
    readonly subject: string;
    readonly count: number;
  }[];
  readonly nodes?: readonly { readonly state: string }[];
}

/** What /livez and /readyz are judged by (checks.ts). */
export interface HealthFacts {
  /** Set once, when the process is about to end because of it. */
  readonly fatalError: string | undefined;
  /** Why the log store cannot be written, or a write has been stuck. */
  readonly storageError: string | undefined;
  /** Why this server takes no part in any group: "reason: details". */
  readonly abstention: string | undefined;
  /** A stop was asked for. */
  readonly isDraining: boolean;
  /** What a sync and a round trip take together, where they are fastest in the cluster. */
  readonly commonDelayMs?: number;
  /** Why the server turns reads away that its peers would answer sooner. */
  readonly slowness?: string | undefined;
  /** Empty until the log store has been opened. */
  readonly groups: readonly GroupHealth[];
}

export interface GroupHealth {
  readonly group: number;
  /** Everything that was committed when this process started has been applied. */
  readonly isReplayed: boolean;
  /** It is so far behind that its leader's log does not reach back to it. */
  readonly awaitsSnapshot: boolean;
  readonly leaderServerId: number | undefined;
  /** It is a shard without a leader, and this server reaches too few of its voters for one. */
  readonly lacksQuorum?: boolean;
  /** Since a ReadIndex of this server was last confirmed by a quorum; undefined: never yet. */
  readonly readIndexAgeMs: number | undefined;
}

/** Counters count from the start of the process. */
export interface MetricsSnapshot {
  readonly verdict?: VerdictMetrics | undefined;
  readonly groups: readonly GroupMetrics[];
  /** Watch streams that are open on this server. */
  readonly watches: number;
  /** Calls that admission control has answered with OVERLOADED. */
  readonly refusedCalls?: number | undefined;
  /** What this server asks of its clients. undefined: it is not crowded. */
  readonly patienceMs?: number | undefined;
  readonly ownDelay?: { readonly waitMs: number; readonly heldMs: number };
  /** Renewals of sessions, by how they ended. */
  readonly renewals: Readonly<Record<string, number>>;
  /** Of synced writes to the log store. */
  readonly logSync: HistogramSnapshot | undefined;
  readonly vitals?: {
    readonly pendingSyncMs: number;
    readonly pausedPercent: number;
    readonly links: readonly { readonly serverId: number; readonly roundTripMs: number }[];
  };
  /** Of the data directory. */
  readonly disk?: { readonly freeBytes: number; readonly reserveBytes: number } | undefined;
  /** Snapshots that this server sends to others. */
  readonly snapshotSends: {
    readonly active: number;
    /** By how they ended: completed, broken, refused. */
    readonly results: Readonly<Record<string, number>>;
    readonly sentBytes: number;
  };
  /** These are absent on a server without groups. */
  readonly clusterVersion?: number;
  readonly serverCount?: number;
  readonly placement?: readonly PlacementMetrics[];
  readonly rpcs?: readonly RpcMetrics[];
  readonly safety?: SafetyMetrics;
}

export interface BackupMetrics {
  readonly everyMs: number;
  readonly failures: number;
  /** The newest backup in the folder, by the wall clock. */
  readonly last: { readonly atMs: number; readonly bytes: number } | undefined;
}

export type DigestCounts = Record<"match" | "mismatch" | "inconclusive", number>;

export interface SafetyMetrics {
  /** undefined: this server takes no backups. */
  readonly backups: BackupMetrics | undefined;
  readonly digests: readonly { readonly group: number; readonly counts: DigestCounts }[];
  readonly restoreBlocks: readonly {
    readonly group: number;
    readonly blocks: Readonly<Record<"oldLeases" | "epochReports" | "generation", boolean>>;
  }[];
}

/** Of one shard. */
export interface PlacementMetrics {
  readonly group: number;
  readonly keyspaces: readonly {
    readonly name: string;
    readonly placement: "auto" | "manual";
    readonly rangeCount: number;
    readonly unownedCount: number;
  }[];
  /** Registered storage nodes by state: up, silent, down. */
  readonly nodes: Readonly<Record<string, number>>;
  readonly leaseExpiries: number;
  /** By cause. */
  readonly ownerChanges: Readonly<Record<string, number>>;
  /** Decided by this server's planner, by reason. */
  readonly moves: Readonly<Record<string, number>>;
  readonly copies?: CopyMetrics;
  readonly load?: LoadMetrics;
}

export interface LoadMetrics {
  readonly rejectedReports: number;
  readonly growth?: number | undefined;
  /** By what is lost: none, node, zone. Empty if it is not known. */
  readonly capacityUsed: Readonly<Record<string, number>>;
  /** The same for disk space. */
  readonly storageUsed?: Readonly<Record<string, number>>;
}

export interface CopyMetrics {
  /** Moves by step. */
  readonly unfinished: Readonly<Record<string, number>>;
  readonly ended: Readonly<Record<string, number>>;
  /** By keyspace, for those with replicas. */
  readonly missing: Readonly<Record<string, number>>;
  readonly undeleted: number;
}

export interface RpcMetrics {
  readonly method: string;
  /** "OK", or the error's reason. */
  readonly results: Readonly<Record<string, number>>;
  readonly times: HistogramSnapshot;
}

export interface GroupMetrics {
  readonly group: number;
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  readonly logEntries: number;
  /** Of those entries, in memory. */
  readonly logBytes: number;
  /** The log begins after this index. */
  readonly baseIndex: number;
  /** A restart begins here; 0: there is no snapshot. */
  readonly snapshotIndex: number;
  /** By how they ended: taken, failed. */
  readonly checkpoints: Readonly<Record<string, number>>;
  /** Spent on those that were taken. */
  readonly checkpointSeconds: number;
  /** Of the last that was taken by this process; undefined: none yet. */
  readonly lastCheckpointBytes: number | undefined;
  /** Snapshots from other servers, by how they ended: installed, failed. */
  readonly snapshotFetches: Readonly<Record<string, number>>;
  readonly snapshotReceivedBytes: number;
  readonly leaderChanges: number;
  readonly electionsWon: number;
  /** Proposals of this server, by how they ended: applied, failed, ... */
  readonly proposals: Readonly<Record<string, number>>;
  readonly proposalsPending: number;
  /** Reads, by consistency: linearizable, atLeast, local. */
  readonly reads: Readonly<Record<string, number>>;
}

/** Durations in seconds. */
export interface HistogramSnapshot {
  /** Inclusive upper bounds of the buckets, ascending. */
  readonly boundsSeconds: readonly number[];
  /** Observations per bucket, not cumulative; one more than bounds, for what is above them all. */
  readonly counts: readonly number[];
  readonly sumSeconds: number;
}

/** The answer of /v1/status, the counterpart of cadastre.admin.v1.GetStatusResponse. */
export interface AdminStatus {
  readonly clusterName: string;
  readonly clusterId: string;
  readonly serverId: number;
  readonly productVersion: string;
  readonly uptimeMs: number;
  readonly servers: readonly {
    readonly serverId: number;
    readonly grpcAddress: string;
    readonly peerAddress: string;
    readonly httpAddress: string;
    /** As seen from here; the own entry is always reachable. */
    readonly isReachable: boolean;
  }[];
  readonly groups: readonly GroupStatus[];
  /** Why this server takes no part in any group; undefined: it does. */
  readonly abstention: { readonly reason: string; readonly details: string } | undefined;
}

export interface GroupStatus {
  readonly group: number;
  readonly role: "leader" | "follower" | "candidate" | "preCandidate" | "unknown";
  readonly term: number;
  readonly leaderServerId: number | undefined;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  readonly revision: number;
  readonly logEntries: number;
  readonly logBytes: number;
  readonly snapshotIndex: number;
  readonly replicas: readonly {
    readonly serverId: number;
    readonly replicaId: number;
    /** Known to the leader only. */
    readonly matchIndex: number | undefined;
  }[];
}
