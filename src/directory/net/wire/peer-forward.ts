/**
 * Forwarded commands and the Hello of peer streams: to cadastre.peer.v1 and back, total in both
 * directions. Who may talk to whom is decided in net/connect/handshake.ts, on the values made here.
 */

import type { GroupId, LogIndex, ServerId, Term } from "../../../common/base/brands.ts";
import { type Bytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { decode, encode } from "../../../common/base/codec.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import { type ServerList, serverListCodec } from "../../machine/root/types.ts";
import type { ForwardAnswer, ForwardCall, ForwardFailure } from "../../replica/ports.ts";
import { Fields, type InvalidArgument } from "../../../common/wire/fields.ts";
import type {
  ForwardReply,
  ForwardReply__Output,
  ForwardRequest,
  ForwardRequest__Output,
  Hello as ProtoHello,
  Hello__Output,
} from "../../../common/wire/generated/peer.ts";
import { ENTRY_PAYLOAD_BYTES_MAX } from "./packed-entries.ts";

/** Timers wrap above this. */
export const TIMEOUT_MS_MAX: number = 2 ** 31 - 1;
/** Far more groups than a server has. */
const ACKNOWLEDGED_MAX = 10_000;
/** Hundreds of servers with the longest addresses. */
const SERVERS_BYTES_MAX: number = 256 * 1024;
const PEER_ADDRESS = /^[^\s/]{1,255}:\d{1,5}$/;
/** A machine's encoded result, or an answer to a read. */
export const RESULT_BYTES_MAX: number = 2 * 1024 * 1024;

/** Who speaks to whom, on a stream or in a forwarded call. */
export interface PeerIds {
  readonly protocolVersion: number;
  readonly clusterId: string;
  readonly from: ServerId;
  readonly to: ServerId;
  /** The sender's store, and where it is reached. */
  readonly storeUuid?: string | undefined;
  readonly peerAddress?: string | undefined;
}

/** The first frame of each direction of a stream. */
export interface Hello extends PeerIds {
  /** Random per process: tells a restarted peer from a reconnected one. */
  readonly bootNonce: string;
  /** Counts the streams that the dialling process opened to this peer. */
  readonly attempt: number;
  /** Of the sender's store: drawn when its data directory was made, and gone with it. */
  readonly storeUuid: string;
  /** It joined a cluster that existed, rather than being born with it. */
  readonly isJoined: boolean;
  /** The servers as the sender's root knows them; undefined: it knows nothing yet. */
  readonly servers: ServerList | undefined;
  /** What the sender has seen the receiver acknowledge, at most one per group. */
  readonly acknowledged: readonly SeenAcknowledged[];
}

/** The most that a replica was seen to acknowledge: it held and promised this, durably. */
export interface SeenAcknowledged {
  readonly group: GroupId;
  readonly term: Term;
  /** The largest in that term; 0 for none. */
  readonly index: LogIndex;
  /** Whether it granted its vote of that term to the one who saw it. */
  readonly voted: boolean;
  /** Of the process that acknowledged it. */
  readonly bootNonce: string;
}

export function helloToProto(hello: Hello): ProtoHello {
  const { from, to, acknowledged, servers, ...rest } = hello;
  return {
    ...rest,
    peerAddress: hello.peerAddress ?? "",
    fromServer: from,
    toServer: to,
    acknowledged: [...acknowledged],
    servers: serversToProto(servers),
  };
}

/** No bytes for no list. */
export function serversToProto(servers: ServerList | undefined): Bytes {
  return servers === undefined ? EMPTY_BYTES : encode(serverListCodec, servers);
}

export function protoToServerList(bytes: Bytes): Result<ServerList | undefined, InvalidArgument> {
  const fields = new Fields();
  const servers = protoToServers(bytes, fields);
  return fields.error === undefined ? ok(servers) : failed(fields.error);
}

export function protoToHello(proto: Hello__Output): Result<Hello, InvalidArgument> {
  const fields = new Fields();
  const ids = protoToIds(proto, fields);
  const attempt = fields.integer(proto.attempt, "attempt", 1);
  const { bootNonce, storeUuid, isJoined } = proto;
  const servers = protoToServers(proto.servers, fields);
  if (storeUuid === "") fields.refuse("storeUuid", "is missing");
  if (proto.acknowledged.length > ACKNOWLEDGED_MAX) fields.refuse("acknowledged", "is too long");
  const acknowledged = proto.acknowledged.map((one): SeenAcknowledged => ({
    group: fields.integer(one.group, "acknowledged.group") as GroupId,
    term: fields.integer(one.term, "acknowledged.term") as Term,
    index: fields.integer(one.index, "acknowledged.index") as LogIndex,
    voted: one.voted,
    bootNonce: one.bootNonce,
  }));
  if (fields.error !== undefined) return failed(fields.error);
  return ok({ ...ids, bootNonce, attempt, storeUuid, isJoined, servers, acknowledged });
}

function protoToServers(bytes: Bytes, fields: Fields): ServerList | undefined {
  if (bytes.length === 0) return undefined;
  const decoded = decode(serverListCodec, fields.bytes(bytes, "servers", SERVERS_BYTES_MAX));
  if (decoded.ok) return decoded.value;
  fields.refuse("servers", `is no list of servers: ${decoded.error}`);
  return undefined;
}

export interface ForwardedCall {
  readonly ids: PeerIds;
  readonly call: ForwardCall;
}

/** A fraction of a millisecond counts as a whole one. */
export function forwardToProto({ ids, call }: ForwardedCall): ForwardRequest {
  return {
    protocolVersion: ids.protocolVersion,
    clusterId: ids.clusterId,
    fromServer: ids.from,
    toServer: ids.to,
    storeUuid: ids.storeUuid ?? "",
    peerAddress: ids.peerAddress ?? "",
    group: call.group,
    command: call.command,
    timeoutMs: Math.min(Math.ceil(call.timeoutMs), TIMEOUT_MS_MAX),
    mayRelay: call.mayRelay === true,
    method: call.method ?? "",
  };
}

export function protoToForward(
  proto: ForwardRequest__Output,
): Result<ForwardedCall, InvalidArgument> {
  const fields = new Fields();
  const ids = protoToIds(proto, fields);
  const group = fields.integer(proto.group, "group") as GroupId;
  const command = fields.bytes(proto.command, "command", ENTRY_PAYLOAD_BYTES_MAX);
  const { mayRelay, method, timeoutMs } = proto;
  if (timeoutMs < 1 || timeoutMs > TIMEOUT_MS_MAX) {
    fields.refuse("timeoutMs", `is not in [1, ${TIMEOUT_MS_MAX}]`);
  }
  if (fields.error !== undefined) return failed(fields.error);
  // A copy: a command lives on in the log, the received frame should not.
  const call = { group, command: new Uint8Array(command), timeoutMs, mayRelay };
  return ok({ ids, call: method === "" ? call : { ...call, method } });
}

export function protoToIds(
  proto: Pick<
    Hello__Output,
    "protocolVersion" | "clusterId" | "fromServer" | "toServer" | "storeUuid" | "peerAddress"
  >,
  fields: Fields,
): PeerIds {
  const from = fields.integer(proto.fromServer, "fromServer", 1) as ServerId;
  const to = fields.integer(proto.toServer, "toServer", 1) as ServerId;
  const { clusterId, peerAddress, protocolVersion, storeUuid } = proto;
  if (peerAddress && !PEER_ADDRESS.test(peerAddress))
    fields.refuse("peerAddress", "is not host:port");
  const sender = { ...(storeUuid && { storeUuid }), ...(peerAddress && { peerAddress }) };
  return { protocolVersion, clusterId, from, to, ...sender };
}

type Failed = NonNullable<ForwardReply__Output["failed"]>;

export const OUTCOMES: Readonly<Record<"notApplied" | "unknown", Failed["outcome"]>> = {
  notApplied: "OUTCOME_NOT_APPLIED",
  unknown: "OUTCOME_UNKNOWN",
};

export const REASONS: Readonly<Record<ForwardFailure, Failed["reason"]>> = {
  notLeader: "REASON_NOT_LEADER",
  overloaded: "REASON_OVERLOADED",
  leaderChanged: "REASON_LEADER_CHANGED",
  deadlineExceeded: "REASON_DEADLINE_EXCEEDED",
  unreachable: "REASON_UNREACHABLE",
  shuttingDown: "REASON_SHUTTING_DOWN",
};

export function forwardAnswerToProto(answer: ForwardAnswer): ForwardReply {
  if (answer.kind === "applied") {
    return { applied: { index: answer.index, result: answer.result } };
  }
  return { failed: { outcome: OUTCOMES[answer.outcome], reason: REASONS[answer.reason] } };
}

export function protoToForwardAnswer(
  proto: ForwardReply__Output,
): Result<ForwardAnswer, InvalidArgument> {
  const fields = new Fields();
  if (proto.applied) {
    const index = fields.integer(proto.applied.index, "applied.index", 1) as LogIndex;
    const result = fields.bytes(proto.applied.result, "applied.result", RESULT_BYTES_MAX);
    if (fields.error !== undefined) return failed(fields.error);
    return ok({ kind: "applied", index, result: new Uint8Array(result) });
  }
  if (!proto.failed) {
    fields.refuse("answer", "is missing");
    return failed(fields.error as InvalidArgument);
  }
  const outcome = keyOf(OUTCOMES, proto.failed.outcome);
  const reason = keyOf(REASONS, proto.failed.reason);
  if (outcome === undefined) fields.refuse("failed.outcome", "is unknown");
  if (reason === undefined) fields.refuse("failed.reason", "is unknown");
  if (outcome === undefined || reason === undefined) return failed(fields.error as InvalidArgument);
  return ok({ kind: "failed", outcome, reason });
}

function keyOf<K extends string>(table: Readonly<Record<K, string>>, value: string): K | undefined {
  for (const key in table) if (table[key] === value) return key;
  return undefined;
}
