/**
 * What one server reports about itself and its cluster (proto/cadastre/admin/v1/cluster.proto).
 */

import type { GroupId, Revision, ServerId, Term } from "../../../base/brands.ts";
import type { VersionHold } from "../../../base/cluster-version.ts";
import type { DiskSpace } from "../../../base/room.ts";
import type { Span } from "../../../base/span.ts";
import {
  ADDRESS_CHARS_MAX,
  LINE_CHARS_MAX,
  NAME_CHARS_MAX,
  OPEN_WATCHES_MAX,
} from "../../limits.ts";
import { type Codec, optional, present } from "../../protobuf/codec.ts";
import { list, message } from "../../protobuf/messages.ts";
import { bool, flag, prose, text, uint32, uint64, word } from "../../protobuf/scalars.ts";
import { type ServerRpc, unary } from "../../rpc.ts";
import { type Header, header, name, spanOrWhole } from "../common.ts";
import { membership, type Membership, serverFields } from "./members.ts";

export interface GetStatusRequest {
  /** The server catches up with this group before it answers, as for a linearizable read. */
  readonly linearizableGroup?: GroupId | undefined;
  /** The server relays the call to this one. */
  readonly ofServerId?: ServerId | undefined;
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
  /** The servers that have `maxClusterVersion`, as far as this one knows. */
  readonly versionHolds?: readonly VersionHold[] | undefined;
  /** Of the answering server, and then of the active servers that have answered it lately. */
  readonly vitals?: readonly ServerVitals[] | undefined;
  /** Where the answering server's `cluster.servers` differs from the membership. */
  readonly listDifferences?: readonly ListDifference[] | undefined;
  /** Absent if the answering server has no certificate. */
  readonly tls?: TlsStatus | undefined;
  /** Of the answering server's data directory. Absent if it could not be measured. */
  readonly disk?: DiskSpace | undefined;
  /** Of the answering server's process. It lacks what could not be measured or has no limit. */
  readonly usage?: readonly ResourceUsage[] | undefined;
  /** Set while the answering server is behind with renewals: the longest that one has waited. */
  readonly renewalWaitMs?: number | undefined;
  /** `loopback` or `open`, as the proto file explains. Absent if the server states neither. */
  readonly exposure?: string | undefined;
}

/** The proto file lists the resources. */
export interface ResourceUsage {
  readonly resource: string;
  readonly used: number;
  readonly limit: number;
}

/** A certificate that should have been renewed by now. */
export interface CertificateEnd {
  /** It is 0 once the certificate has expired. */
  readonly remainingMs: number;
  /** Whether it is an intermediate or the CA that ends. */
  readonly isIssuer: boolean;
}

/** How far a server has got in turning TLS on. */
export interface TlsStatus {
  /** `accept`, `prefer` or `require`. Until `require`, a caller without TLS has every right. */
  readonly mode: string;
  /** The connections that each port has admitted without TLS. */
  readonly plainConnections: readonly {
    readonly port: string;
    readonly open: number;
    readonly total: number;
  }[];
  /** Why TLS callers will reject the server's certificate, or empty. */
  readonly certificateProblem: string;
  /** Absent unless the server's certificate or one of its issuers is near its end. */
  readonly certificateEnd?: CertificateEnd | undefined;
}

/** The proto file lists the kinds. */
export interface ListDifference {
  readonly serverId: ServerId;
  readonly kind: string;
  readonly address: string;
}

/** What a server measures. The proto file explains each figure. */
export interface ServerVitals {
  readonly serverId: ServerId;
  readonly uptimeMs: number;
  readonly syncMs: number;
  readonly pendingSyncMs: number;
  readonly pauseMs: number;
  readonly pausedPercent: number;
  readonly links: readonly LinkVitals[];
}

export interface LinkVitals {
  readonly serverId: ServerId;
  readonly roundTripMs: number;
  readonly silentMs: number;
  readonly losingMs: number;
}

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
  /** The cluster changes this shard's members by itself. */
  readonly placed?: boolean | undefined;
  /** The root group has none. */
  readonly grants?: GrantCount | undefined;
}

/** The grants that a replica has applied after a revision. A restart or a snapshot moves that. */
export interface GrantCount {
  readonly count: number;
  readonly sinceRevision: number;
}

/** Why a server neither votes, acknowledges, leads nor answers reads. */
export interface Abstention {
  /** One of the reasons in docs/operate/runbook.md. A quarantine or a removal is final. */
  readonly reason: string;
  /** One line: cause and remedy. */
  readonly details: string;
}

const groupStatus: Codec<GroupStatus> = message({
  group: uint32(),
  role: word("leader", "follower", "candidate", "preCandidate"),
  term: uint64(),
  leaderServerId: optional(uint32()),
  commitIndex: uint64(),
  appliedIndex: uint64(),
  lastIndex: uint64(),
  revision: uint64(),
  logEntries: uint64(),
  logBytes: uint64(),
  snapshotIndex: uint64(),
  replicas: list(
    message({ serverId: uint32({ min: 1 }), replicaId: uint64({ min: 1 }), matchIndex: uint64() }),
  ),
  membership,
  removed: bool,
  membershipIndex: uint64(),
  placed: flag,
  grants: optional(message<GrantCount>({ count: uint64(), sinceRevision: uint64() })),
});

const abstention: Codec<Abstention> = message({
  reason: text({ max: NAME_CHARS_MAX }),
  details: prose({ max: LINE_CHARS_MAX }),
});

const tlsStatus = message<TlsStatus>({
  mode: text({ max: NAME_CHARS_MAX }),
  plainConnections: list(
    message({ port: text({ max: NAME_CHARS_MAX }), open: uint32(), total: uint64() }),
  ),
  // It names up to three hosts.
  certificateProblem: text({ max: 4 * ADDRESS_CHARS_MAX }),
  certificateEnd: optional(message<CertificateEnd>({ remainingMs: uint64(), isIssuer: bool })),
});

const serverVitals: Codec<ServerVitals> = message({
  serverId: uint32({ min: 1 }),
  uptimeMs: uint64(),
  syncMs: uint64(),
  pendingSyncMs: uint64(),
  pauseMs: uint64(),
  pausedPercent: uint32(),
  links: list(
    message({
      serverId: uint32({ min: 1 }),
      roundTripMs: uint64(),
      silentMs: uint64(),
      losingMs: uint64(),
    }),
  ),
});

const resourceUsage: Codec<ResourceUsage> = message({
  resource: text({ max: NAME_CHARS_MAX }),
  used: uint64(),
  limit: uint64(),
});

const listDifference: Codec<ListDifference> = message({
  serverId: uint32(),
  kind: text({ max: NAME_CHARS_MAX }),
  address: text({ max: ADDRESS_CHARS_MAX }),
});

export const getStatus: ServerRpc<"cluster", GetStatusRequest, ClusterStatus> = unary(
  "cluster",
  "GetStatus",
  {
    role: "reader",
    scope: () => ({ keyspaces: [] }),
    retry: "read",
    group: "chosenByCaller",
    onSplit: "unaffected",
    request: message({ linearizableGroup: present(uint32()), ofServerId: optional(uint32()) }),
    answer: message({
      header,
      clusterName: text({ max: ADDRESS_CHARS_MAX }),
      productVersion: text({ max: ADDRESS_CHARS_MAX }),
      uptimeMs: uint64(),
      servers: list(message({ ...serverFields, reachable: bool })),
      groups: list(groupStatus),
      abstention: optional(abstention),
      storeUuid: text({ max: NAME_CHARS_MAX }),
      clusterVersion: optional(uint32()),
      supportedVersion: optional(uint32()),
      versionHolds: optional(list(message({ serverId: uint32(), maxClusterVersion: uint32() }))),
      vitals: optional(list(serverVitals)),
      listDifferences: optional(list(listDifference)),
      tls: optional(tlsStatus),
      disk: optional(message<DiskSpace>({ freeBytes: uint64(), reserveBytes: uint64() })),
      usage: optional(list(resourceUsage)),
      renewalWaitMs: optional(uint64()),
      exposure: optional(text({ max: NAME_CHARS_MAX })),
    }),
  },
);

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

const watchStatus: Codec<WatchStatus> = message({
  peer: text({ max: ADDRESS_CHARS_MAX }),
  keyspace: optional(name),
  span: spanOrWhole,
  nodeId: optional(name),
  everyRevision: bool,
  openMs: uint64(),
  revisionsBehind: uint64(),
  frames: uint64(),
});

export const listWatches: ServerRpc<"cluster", object, WatchesAnswer> = unary(
  "cluster",
  "ListWatches",
  {
    role: "operator",
    retry: "read",
    group: "chosenByCaller",
    onSplit: "unaffected",
    request: message({}),
    answer: message({
      header,
      watches: list(watchStatus, { max: OPEN_WATCHES_MAX }),
      total: uint64(),
    }),
  },
);
