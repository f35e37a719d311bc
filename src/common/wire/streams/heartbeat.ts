/**
 * The messages of Ownership.Heartbeat (proto/cadastre/v1/heartbeat.proto). Tokens and tickets stay
 * bytes here, because only a server reads them.
 */

import type { Epoch } from "../../base/brands.ts";
import { type Bytes, EMPTY_BYTES } from "../../base/bytes.ts";
import type { Result } from "../../base/result.ts";
import type { Span } from "../../base/span.ts";
import type { Refusal, RegisterRequest } from "../api.ts";
import type { ApiServices, Caller } from "../api-services.ts";
import { Flaw, optional } from "../protobuf/codec.ts";
import { list, mapOf, message } from "../protobuf/messages.ts";
import { bool, bytes, enumOf, flag, string, uint32, uint64 } from "../protobuf/scalars.ts";
import { type MethodRow, methodRow, SERVICES } from "../rpc.ts";
import { address, addresses, labels, name, span } from "../rpcs/common.ts";
import { registrationScope, servedKeyspaces, uuid, zone } from "../rpcs/nodes.ts";
import {
  type CopyStatus,
  copyStatuses,
  type NodeActivity,
  nodeActivity,
  type OutgoingCopy,
  outgoingCopy,
  type SpanDrop,
  spanDrop,
  type StoredData,
  storedData,
  type StoredPage,
  storedPage,
  ticket,
  type UnservedRange,
  unservedRanges,
} from "./heartbeat-store.ts";

/** A token holds at most one key for each shard. */
export const TOKEN_BYTES_MAX: number = 320 * 1024;
export const TICKETS_MAX = 10_000;
/** This also rejects a wall clock in microseconds or nanoseconds. */
const CLOCK_MS_MAX = 2 ** 48;
/** All the processes of a node that states no data directory count as having the same one. */
export const NO_DATA_UUID: string = "0".repeat(32);

export interface NodeIdentity extends Pick<
  RegisterRequest,
  "nodeId" | "addresses" | "zone" | "labels" | "capacity" | "keyspaces"
> {
  readonly dataUuid?: string | undefined;
  readonly mayJoinTrial?: boolean | undefined;
  readonly copyAddress?: string | undefined;
  readonly reportsStored?: boolean | undefined;
  readonly allKeyspaces?: boolean | undefined;
}

export interface Beat {
  readonly node: NodeIdentity;
  readonly token: Bytes;
  readonly clockMs: number;
  readonly done: readonly Bytes[];
  readonly refused: readonly Bytes[];
  readonly state: "running" | "leaving" | "stopped";
  readonly copies?: readonly CopyStatus[] | undefined;
  readonly activity?: NodeActivity | undefined;
  readonly unready?: readonly UnservedRange[] | undefined;
  readonly stored?: StoredData | undefined;
  readonly storedPage?: StoredPage | undefined;
}

export interface OwnedRange {
  readonly span: Span;
  readonly epoch: Epoch;
  readonly order: "take" | "serve" | "release";
  readonly ticket: Bytes;
  /** If this is empty, `untilMs` is the range's deadline. */
  readonly lease: string;
  readonly untilMs: number;
  readonly mustHoldEpoch: Epoch;
  readonly epochFloor: Epoch;
  readonly id?: string | undefined;
  readonly copy?: OutgoingCopy | undefined;
}

export interface RangeUpdate {
  readonly keyspace: string;
  readonly span: Span;
  readonly ranges: readonly OwnedRange[];
  readonly hashFunction: string;
}

export interface BeatAnswer {
  readonly bell: boolean;
  readonly token: Bytes;
  readonly nextMs: number;
  readonly timeoutMs: number;
  readonly timeoutMsMax: number;
  readonly updates: readonly RangeUpdate[];
  readonly leases: Readonly<Record<string, number>>;
  readonly drained: boolean;
  readonly closed: boolean;
  readonly notice: string;
  readonly clusterId: string;
  readonly drops?: readonly SpanDrop[] | undefined;
  readonly wantsStored?: boolean | undefined;
  readonly storedOffset?: number | undefined;
  readonly lineage?: string | undefined;
  readonly servers?: readonly string[] | undefined;
}

export const BELL: BeatAnswer = {
  bell: true,
  token: EMPTY_BYTES,
  nextMs: 0,
  timeoutMs: 0,
  timeoutMsMax: 0,
  updates: [],
  leases: {},
  drained: false,
  closed: false,
  notice: "",
  clusterId: "",
};

/** The server's end of one stream. */
export interface HeartbeatStream {
  /** Takes one beat at a time. After an error, the stream must be closed. */
  beat(beat: Beat): Promise<Result<BeatAnswer, Refusal>>;
  close(): void;
}

export interface HeartbeatCall {
  readonly caller?: Caller | undefined;
  /** The server makes the node's calls through these, so they are checked and audited as usual. */
  readonly services: ApiServices;
  /** Sends a bell. It is called at most once between an answer and the next beat. */
  readonly ring: () => void;
  /** Reports a bug in work that no beat is waiting for. */
  readonly onBug: (error: unknown) => void;
}

export type OpenHeartbeat = (call: HeartbeatCall) => HeartbeatStream;

const tickets = list(ticket, { max: TICKETS_MAX });

const ownedRange = message<OwnedRange>({
  span,
  epoch: uint64(),
  order: enumOf({ take: "ORDER_TAKE", serve: "ORDER_SERVE", release: "ORDER_RELEASE" }),
  ticket,
  lease: string,
  untilMs: uint64(),
  mustHoldEpoch: uint64(),
  epochFloor: uint64(),
  id: optional(string),
  copy: optional(outgoingCopy),
});

const nodeIdentity = message<NodeIdentity>(
  {
    nodeId: name,
    dataUuid: optional(uuid),
    addresses,
    zone,
    labels,
    capacity: uint64(),
    keyspaces: servedKeyspaces,
    mayJoinTrial: flag,
    copyAddress: optional(address),
    reportsStored: flag,
    allKeyspaces: flag,
  },
  ({ allKeyspaces, copyAddress, dataUuid, keyspaces = [], reportsStored }) => {
    if (allKeyspaces === true && keyspaces.length > 0)
      return new Flaw("contradicts keyspaces; state only one of them", "all_keyspaces");
    return dataUuid === undefined && (copyAddress !== undefined || reportsStored === true)
      ? new Flaw(
          "is needed with copy_address or reports_stored; keep one in the store",
          "data_uuid",
        )
      : undefined;
  },
);

export const HEARTBEAT: MethodRow<Beat, BeatAnswer> = methodRow<Beat, BeatAnswer>(
  SERVICES.ownership,
  "Heartbeat",
  {
    role: "node",
    scope: ({ node }) => registrationScope(node),
    request: message({
      node: nodeIdentity,
      token: bytes(TOKEN_BYTES_MAX),
      clockMs: uint64({ max: CLOCK_MS_MAX }),
      done: tickets,
      refused: tickets,
      state: enumOf({ running: "NODE_RUNNING", leaving: "NODE_LEAVING", stopped: "NODE_STOPPED" }),
      copies: optional(copyStatuses),
      activity: optional(nodeActivity),
      unready: optional(unservedRanges),
      stored: optional(storedData),
      storedPage: optional(storedPage),
    }),
    answer: message({
      bell: bool,
      token: bytes(TOKEN_BYTES_MAX),
      nextMs: uint32(),
      timeoutMs: uint32(),
      updates: list(
        message<RangeUpdate>({
          keyspace: name,
          span,
          ranges: list(ownedRange),
          hashFunction: string,
        }),
      ),
      leases: mapOf(uint64()),
      drained: bool,
      closed: bool,
      notice: string,
      clusterId: string,
      timeoutMsMax: uint32(),
      drops: optional(list(spanDrop)),
      wantsStored: flag,
      storedOffset: optional(uint32()),
      lineage: optional(string),
      servers: optional(list(string)),
    }),
  },
);
