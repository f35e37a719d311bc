/**
 * Changing the cluster's servers, and a group's members or leader
 * (proto/cadastre/admin/v1/cluster.proto). The caller picks the server, and reads the status after
 * a lost answer.
 */

import { type GroupId, MEMBERS_MAX, type ServerId } from "../../../base/brands.ts";
import { ADDRESS_CHARS_MAX, CHANGED_MEMBERS_MAX, NAME_CHARS_MAX } from "../../limits.ts";
import { type Codec, optional } from "../../protobuf/codec.ts";
import { type Fields, message, numbers } from "../../protobuf/messages.ts";
import { boolOrTrue, text, uint32, uint64 } from "../../protobuf/scalars.ts";
import { type ServerRpc, unary } from "../../rpc.ts";
import { type Header, header, type HeaderAnswer, headerAnswer } from "../common.ts";

const ADMIN_CHANGE = { role: "admin", retry: "idempotent", group: "chosenByCaller" } as const;

/** Who takes part in a group; ids ascend. */
export interface Membership {
  readonly voterServerIds: readonly ServerId[];
  /** Not empty while voters change: a majority of these is needed, too. */
  readonly outgoingServerIds: readonly ServerId[];
  readonly learnerServerIds: readonly ServerId[];
  /** Memberships of the group before this one. */
  readonly changeCount: number;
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

const memberIds = numbers<ServerId>({ min: 1 }, { max: MEMBERS_MAX });
const changedIds = numbers<ServerId>({ min: 1 }, { max: CHANGED_MEMBERS_MAX });

export const membership: Codec<Membership> = message({
  voterServerIds: memberIds,
  outgoingServerIds: memberIds,
  learnerServerIds: memberIds,
  changeCount: uint64(),
});

export const changeMembers: ServerRpc<"cluster", ChangeMembersRequest, ChangeMembersAnswer> = unary(
  "cluster",
  "ChangeMembers",
  {
    ...ADMIN_CHANGE,
    onSplit: "unaffected",
    request: message({
      group: uint32(),
      addServerIds: changedIds,
      promoteServerIds: changedIds,
      removeServerIds: changedIds,
      asOf: uint64(),
      dryRun: boolOrTrue,
    }),
    answer: message({ header, membership }),
  },
);

export interface PutServerRequest {
  readonly serverId: ServerId;
  readonly grpcAddress: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
  /** Empty only for a server that is known. */
  readonly storeUuid: string;
}

export type ServersAnswer = HeaderAnswer;

export const serverFields: Fields<Omit<PutServerRequest, "storeUuid">> = {
  serverId: uint32({ min: 1 }),
  grpcAddress: text({ max: ADDRESS_CHARS_MAX }),
  peerAddress: text({ max: ADDRESS_CHARS_MAX }),
  httpAddress: text({ max: ADDRESS_CHARS_MAX }),
};

export const putServer: ServerRpc<"cluster", PutServerRequest, ServersAnswer> = unary(
  "cluster",
  "PutServer",
  {
    ...ADMIN_CHANGE,
    onSplit: "unaffected",
    request: message({ ...serverFields, storeUuid: text({ max: NAME_CHARS_MAX }) }),
    answer: headerAnswer,
  },
);

export interface RemoveServerRequest {
  readonly serverId: ServerId;
}

export const removeServer: ServerRpc<"cluster", RemoveServerRequest, ServersAnswer> = unary(
  "cluster",
  "RemoveServer",
  {
    ...ADMIN_CHANGE,
    onSplit: "byHandler",
    request: message({ serverId: uint32({ min: 1 }) }),
    answer: headerAnswer,
  },
);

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

export const transferLeader: ServerRpc<"cluster", TransferLeaderRequest, TransferLeaderAnswer> =
  unary("cluster", "TransferLeader", {
    ...ADMIN_CHANGE,
    onSplit: "unaffected",
    request: message({ group: uint32(), toServerId: optional(uint32()) }),
    answer: message({ header, leaderServerId: uint32({ min: 1 }), elapsedMs: uint64() }),
  });
