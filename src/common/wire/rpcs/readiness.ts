/**
 * Readiness reports, whose answers ask a node to hand ranges over
 * (proto/cadastre/v1/ownership.proto). The call does not write to the log.
 */

import type { Epoch, GroupId } from "../../base/brands.ts";
import type { Span } from "../../base/span.ts";
import { ITEMS_MAX, UNREADY_RANGES_MAX, WHY_CHARS_MAX } from "../limits.ts";
import { optional, present } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { bool, boolOrTrue, enumOf, flag, prose, uint32, uint64 } from "../protobuf/scalars.ts";
import { type Rpc, unary } from "../rpc.ts";
import { type Header, header, name, type Owner, owner, span } from "./common.ts";

/** How many of the node's ranges of one keyspace are in each state. */
export interface KeyspaceReadiness {
  readonly keyspace: string;
  readonly ready: number;
  readonly preparing: number;
  readonly unready: number;
  /** The longest that this process has taken to load one. undefined: it has loaded none. */
  readonly longestLoadMs?: number | undefined;
  /** The time since this process last finished loading a range of any keyspace. */
  readonly loadedAgoMs?: number | undefined;
  /** The ranges that have waited long for the application. */
  readonly waits?: readonly RangeWait[] | undefined;
  /** How many such ranges there are in all. */
  readonly waitCount?: number | undefined;
  /** No renewal has been answered for most of a lease, so the node cannot serve these ranges. */
  readonly hearsNoRenewal?: boolean | undefined;
}

/** A range that is not served while its node waits for the application. */
export interface RangeWait {
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly forMs: number;
  /** The step that has not ended. */
  readonly why: string;
  /** The range is closed for a hand-over. Otherwise it is loading. */
  readonly isHandOver: boolean;
}

export interface UnreadyRange {
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly why: string;
  /** Nothing has failed, but requests wait for a long preparation. That alone moves no range. */
  readonly isSlow: boolean;
}

export interface HandOverProgress {
  readonly askId: number;
  readonly state: "waiting" | "ready" | "putOff";
}

/** A fault of a whole service that runs in another process than its node. */
export interface ServiceFault {
  readonly why: string;
  /** False: it looks hung, but may only be busy. Its ranges are not moved. */
  readonly isCrash: boolean;
}

/** The place in the queue of a node that may restart its service when it is given ranges. */
export interface RestartState {
  /** Another range could cause a restart, or would have to wait for one. */
  readonly needsTurn: boolean;
  /** A restart is needed or under way. */
  readonly isRestarting: boolean;
  /** The first ticket that any shard has offered. 0: the node waits for no turn. */
  readonly ticket: number;
}

/** The node's ranges of one keyspace, in all shards, whose last flush has not succeeded. */
export interface FailedFlush {
  readonly keyspace: string;
  readonly count: number;
  /** The cause and the age of the oldest failure. */
  readonly why: string;
  readonly forMs: number;
  /** They have left without their unsaved state. Otherwise the node goes on serving them. */
  readonly isGivenUp: boolean;
}

export interface ReportReadinessRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly sequence: number;
  readonly keyspaces: readonly KeyspaceReadiness[];
  readonly unready: readonly UnreadyRange[];
  readonly handOvers: readonly HandOverProgress[];
  readonly serviceFault?: ServiceFault | undefined;
  /** The node expects no change, and would hear a summons on its watch. */
  readonly mayRest?: boolean | undefined;
  readonly restart?: RestartState | undefined;
  /** The node is stopping, and its ranges can no longer wait for their next owners' turns. */
  readonly isOutOfTime?: boolean | undefined;
  /** If the node stops, its ranges can still wait for next owners that are slow to load. */
  readonly canPaceStop?: boolean | undefined;
  /** The node loads ranges before their hand-overs, and can be asked for so many at a time. */
  readonly incomingMax?: number | undefined;
  /** The incoming ranges that it has finished loading, or has given up on. */
  readonly preparedAskIds?: readonly number[] | undefined;
  readonly failedFlushes?: readonly FailedFlush[] | undefined;
}

/** A range that the node may load now, because the leader plans to hand it over to the node. */
export interface IncomingAsk {
  readonly askId: number;
  readonly rangeId: string;
  /** The epoch of the present owner. */
  readonly epoch: Epoch;
  readonly keyspace: string;
  readonly span: Span;
  /** How long the load may run. */
  readonly limitMs: number;
  readonly epochFloor: number;
}

export interface HandOverAsk {
  readonly askId: number;
  readonly rangeId: string;
  readonly epoch: Epoch;
  /** The node may put it off. A later answer can make the same ask mandatory. */
  readonly isOptional: boolean;
}

export interface ReportReadinessAnswer {
  readonly header: Header;
  readonly isLeader: boolean;
  readonly nextReportMs: number;
  /** All standing asks of the node. Only the leader's list means anything. */
  readonly asks: readonly HandOverAsk[];
  /** The next report can wait so long, unless something changes or the node is summoned. */
  readonly restMs?: number | undefined;
  /** Set while ranges wait for the node's turn to restart, or are on their way to it. */
  readonly turnTicket?: number | undefined;
  /** A prepared range stays in the list until its hand-over has been made or called off. */
  readonly incoming?: readonly IncomingAsk[] | undefined;
}

const range = { rangeId: name, epoch: uint64<Epoch>({ min: 1 }) };
const why = prose({ max: WHY_CHARS_MAX });
const incomingAsk = message<IncomingAsk>({
  askId: uint64(),
  ...range,
  keyspace: name,
  span,
  limitMs: uint64(),
  epochFloor: uint64(),
});
const failedFlush = message<FailedFlush>({
  keyspace: name,
  count: uint32(),
  why,
  forMs: uint64(),
  isGivenUp: bool,
});
const keyspaceReadiness = message<KeyspaceReadiness>({
  keyspace: name,
  ready: uint32(),
  preparing: uint32(),
  unready: uint32(),
  longestLoadMs: present(uint64()),
  loadedAgoMs: present(uint64()),
  waits: optional(
    list(message({ ...range, forMs: uint64(), why, isHandOver: bool }), {
      max: UNREADY_RANGES_MAX,
    }),
  ),
  waitCount: optional(uint32()),
  hearsNoRenewal: flag,
});

export const reportReadiness: Rpc<"ownership", ReportReadinessRequest, ReportReadinessAnswer> =
  unary("ownership", "ReportReadiness", {
    role: "node",
    isRoutine: true,
    retry: "idempotent",
    admission: "keepsRanges",
    group: (request) => request.group,
    onSplit: "byCaller",
    asksLeader: () => true,
    request: message({
      owner,
      group: uint32(),
      sequence: uint64(),
      keyspaces: list(keyspaceReadiness, { max: ITEMS_MAX }),
      unready: list(message({ ...range, why, isSlow: boolOrTrue }), {
        max: UNREADY_RANGES_MAX,
      }),
      handOvers: list(
        message({
          askId: uint64(),
          state: enumOf({
            waiting: "HAND_OVER_WAITING",
            ready: "HAND_OVER_READY",
            putOff: "HAND_OVER_PUT_OFF",
          }),
        }),
        { max: ITEMS_MAX },
      ),
      serviceFault: optional(message({ why, isCrash: bool })),
      mayRest: flag,
      restart: optional(message({ needsTurn: bool, isRestarting: bool, ticket: uint32() })),
      isOutOfTime: flag,
      canPaceStop: flag,
      incomingMax: optional(uint32()),
      preparedAskIds: optional(list(uint64(), { max: ITEMS_MAX })),
      failedFlushes: optional(list(failedFlush, { max: ITEMS_MAX })),
    }),
    answer: message({
      header,
      isLeader: bool,
      nextReportMs: uint32(),
      asks: list(message({ askId: uint64(), ...range, isOptional: bool }), { max: ITEMS_MAX }),
      restMs: optional(uint32()),
      turnTicket: optional(uint32()),
      incoming: optional(list(incomingAsk, { max: ITEMS_MAX })),
    }),
  });
