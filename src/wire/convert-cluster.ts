/**
 * Conversions of the operators' Cluster service (proto/cadastre/admin/v1/cluster.proto): its domain
 * types are in api-keyspaces.ts, the building blocks in codec.ts.
 */

import type { GroupId, ServerId } from "../base/brands.ts";
import { MEMBERS_MAX } from "../raft/configuration.ts";
import type * as api from "./api.ts";
import {
  bool,
  type Codec,
  list,
  message,
  oneOf,
  optional,
  text,
  uint32,
  uint64,
  unless,
} from "./codec.ts";
import { header, nameOrNone, spanOrWhole } from "./convert-common.ts";
import {
  ADDRESS_CHARS_MAX,
  CHANGED_MEMBERS_MAX,
  LINE_CHARS_MAX,
  NAME_CHARS_MAX,
  OPEN_WATCHES_MAX,
} from "./limits.ts";
import type { In, MessageCodec, Out } from "./shapes.ts";

export const getStatusRequest: MessageCodec<api.GetStatusRequest, "GetStatusRequest"> = {
  toProto: ({ linearizableGroup }) =>
    linearizableGroup === undefined ? {} : { linearizableGroup },
  fromProto: (wire) =>
    wire?.linearizableGroup === undefined
      ? {}
      : { linearizableGroup: wire.linearizableGroup as GroupId },
};

const address: Codec<string, string, string> = text({ max: ADDRESS_CHARS_MAX });

const serverStatus: MessageCodec<api.ServerStatus, "ServerStatus"> = message({
  serverId: uint32({ min: 1 }),
  grpcAddress: address,
  peerAddress: address,
  httpAddress: address,
  reachable: bool,
});

/** A string in the proto. */
const role = oneOf({
  leader: "leader",
  follower: "follower",
  candidate: "candidate",
  preCandidate: "preCandidate",
});

type ReplicaStatus = api.GroupStatus["replicas"][number];

const replicaStatus: MessageCodec<ReplicaStatus, "ReplicaStatus"> = message({
  serverId: uint32({ min: 1 }),
  replicaId: uint64({ min: 1 }),
  matchIndex: uint64(),
});

const serverIds = list(uint32<ServerId>({ min: 1 }), { max: MEMBERS_MAX });

const membership: MessageCodec<api.Membership, "Membership"> = message({
  voterServerIds: serverIds,
  outgoingServerIds: serverIds,
  learnerServerIds: serverIds,
  changeCount: uint64(),
});

const groupStatus: MessageCodec<api.GroupStatus, "GroupStatus"> = message({
  group: uint32(),
  role,
  term: uint64(),
  leaderServerId: unless(0, uint32()),
  commitIndex: uint64(),
  appliedIndex: uint64(),
  lastIndex: uint64(),
  revision: uint64(),
  logEntries: uint64(),
  logBytes: uint64(),
  snapshotIndex: uint64(),
  replicas: list(replicaStatus),
  membership,
  removed: bool,
  membershipIndex: uint64(),
});

const abstention: MessageCodec<api.Abstention, "Abstention"> = message({
  reason: text({ max: NAME_CHARS_MAX }),
  details: text({ max: LINE_CHARS_MAX }),
});

export const clusterStatus: MessageCodec<api.ClusterStatus, "GetStatusResponse"> = message<
  api.ClusterStatus,
  In<"GetStatusResponse">,
  Out<"GetStatusResponse">
>({
  header,
  clusterName: text({ max: ADDRESS_CHARS_MAX }),
  productVersion: text({ max: ADDRESS_CHARS_MAX }),
  uptimeMs: uint64(),
  servers: list(serverStatus),
  groups: list(groupStatus),
  abstention: optional(abstention),
  storeUuid: text({ max: NAME_CHARS_MAX }),
  clusterVersion: unless(0, uint32()),
  supportedVersion: unless(0, uint32()),
});

export const transferLeaderRequest: MessageCodec<
  api.TransferLeaderRequest,
  "TransferLeaderRequest"
> = message({
  group: uint32(),
  toServerId: unless(0, uint32()),
});

export const transferLeaderAnswer: MessageCodec<
  api.TransferLeaderAnswer,
  "TransferLeaderResponse"
> = message({
  header,
  leaderServerId: uint32({ min: 1 }),
  elapsedMs: uint64(),
});

const changedIds = list(uint32<ServerId>({ min: 1 }), { max: CHANGED_MEMBERS_MAX });

export const changeMembersRequest: MessageCodec<api.ChangeMembersRequest, "ChangeMembersRequest"> =
  message({
    group: uint32(),
    addServerIds: changedIds,
    promoteServerIds: changedIds,
    removeServerIds: changedIds,
    asOf: uint64(),
    dryRun: bool,
  });

export const changeMembersAnswer: MessageCodec<api.ChangeMembersAnswer, "ChangeMembersResponse"> =
  message({ header, membership });

export const putServerRequest: MessageCodec<api.PutServerRequest, "PutServerRequest"> = message({
  serverId: uint32({ min: 1 }),
  grpcAddress: address,
  peerAddress: address,
  httpAddress: address,
  storeUuid: text({ max: NAME_CHARS_MAX }),
});

export const removeServerRequest: MessageCodec<api.RemoveServerRequest, "RemoveServerRequest"> =
  message({ serverId: uint32({ min: 1 }) });

export const serversAnswer: MessageCodec<api.ServersAnswer, "PutServerResponse"> = message({
  header,
});

export const listWatchesRequest: MessageCodec<
  Readonly<Record<string, never>>,
  "ListWatchesRequest"
> = {
  toProto: () => ({}),
  fromProto: () => ({}),
};

const watchStatus: MessageCodec<api.WatchStatus, "WatchStatus"> = message({
  peer: text({ max: ADDRESS_CHARS_MAX }),
  keyspace: nameOrNone,
  span: spanOrWhole,
  nodeId: nameOrNone,
  everyRevision: bool,
  openMs: uint64(),
  revisionsBehind: uint64(),
  frames: uint64(),
});

export const watchesAnswer: MessageCodec<api.WatchesAnswer, "ListWatchesResponse"> = message({
  header,
  watches: list(watchStatus, { max: OPEN_WATCHES_MAX }),
  total: uint64(),
});
