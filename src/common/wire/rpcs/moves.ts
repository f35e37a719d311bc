/**
 * What operators ask about moves (proto/cadastre/v1/moves.proto). The calls of storage nodes are in
 * copies.ts.
 */

import type { Epoch, GroupId, Revision } from "../../base/brands.ts";
import type { Span } from "../../base/span.ts";
import { ITEMS_MAX, LINE_CHARS_MAX, MOVE_SETTLE_MS_MAX, MOVE_TIMEOUT_MS_MAX } from "../limits.ts";
import { type Codec, optional } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { bool, flag, prose, uint32, uint64 } from "../protobuf/scalars.ts";
import { type Loose, onRange, type Rpc, unary } from "../rpc.ts";
import { type Header, header, name, reason, type RequestId, requestId, span } from "./common.ts";
import { IN_GROUP, inDefaultShard } from "./copies.ts";
import { type CopyProgress, copyProgress, type DataPosition, dataPosition } from "./records.ts";

const line = prose({ max: LINE_CHARS_MAX });

/** In bytes per second. */
export interface MoveRates {
  readonly copyRate: number;
  readonly changeRate: number;
  readonly applyRate: number;
}

export interface Move {
  readonly moveId: Revision;
  readonly rangeId: string;
  readonly keyspace: string;
  readonly span: Span;
  /** "owner" or "replica". */
  readonly purpose: string;
  readonly fromNodeId: string | undefined;
  readonly toNodeId: string;
  readonly epoch: Epoch;
  /** prepare, copy, catchUp, handOver, cutover, settle, cleanup, done, aborted or reversed. */
  readonly step: string;
  readonly cause: string;
  readonly reason: string;
  readonly waitingFor: string;
  readonly elapsedMs: number;
  readonly deadlineInMs: number;
  readonly progress: CopyProgress;
  readonly rates: MoveRates;
  readonly snapshotPosition: DataPosition | undefined;
  readonly fencePosition: DataPosition | undefined;
  readonly maxBytesPerSecond: number;
  readonly allowSameZone: boolean;
}

export interface MoveAnswer {
  readonly header: Header;
  readonly move: Move;
  readonly replayed: boolean;
}

const move: Codec<Move> = message({
  moveId: uint64(),
  rangeId: name,
  keyspace: name,
  span,
  purpose: name,
  fromNodeId: optional(name),
  toNodeId: name,
  epoch: uint64(),
  step: name,
  cause: name,
  reason: line,
  waitingFor: line,
  elapsedMs: uint64(),
  deadlineInMs: uint64(),
  progress: copyProgress,
  rates: message({ copyRate: uint64(), changeRate: uint64(), applyRate: uint64() }),
  snapshotPosition: optional(dataPosition),
  fencePosition: optional(dataPosition),
  maxBytesPerSecond: uint64(),
  allowSameZone: bool,
});

const moveAnswer: Codec<MoveAnswer> = message({ header, move, replayed: bool });

export interface StartMoveRequest {
  readonly requestId: RequestId;
  readonly rangeId: string;
  readonly expectedEpoch: Epoch;
  readonly expectedDescriptorRevision: Revision;
  readonly toNodeId: string;
  readonly fromNodeId?: string | undefined;
  readonly maxBytesPerSecond?: number | undefined;
  readonly settleMs?: number | undefined;
  readonly timeoutMs?: number | undefined;
  readonly allowSameZone?: boolean | undefined;
  /** Kept in the ownership history. */
  readonly reason?: string | undefined;
  readonly group: GroupId;
}

/** Records a move and returns at once. `getMove` shows its progress. */
export const startMove: Rpc<
  "moves",
  StartMoveRequest,
  MoveAnswer,
  Loose<StartMoveRequest, "requestId" | "group">
> = unary("moves", "StartMove", {
  ...IN_GROUP,
  role: "operator",
  scope: onRange,
  retry: "requestId",
  onSplit: "parentFirst",
  request: message({
    requestId,
    rangeId: name,
    expectedEpoch: uint64(),
    expectedDescriptorRevision: uint64({ min: 1 }),
    toNodeId: name,
    fromNodeId: optional(name),
    maxBytesPerSecond: optional(uint64()),
    settleMs: optional(uint32({ max: MOVE_SETTLE_MS_MAX })),
    timeoutMs: optional(uint32({ max: MOVE_TIMEOUT_MS_MAX })),
    allowSameZone: flag,
    reason,
    group: uint32(),
  }),
  answer: moveAnswer,
  complete: inDefaultShard,
});

export interface MoveRequest {
  readonly moveId: Revision;
  readonly group: GroupId;
}

type MoveRpc = Rpc<"moves", MoveRequest, MoveAnswer, Loose<MoveRequest, "group">>;

function byMoveId(method: string, retry: "read" | "idempotent"): MoveRpc {
  return unary("moves", method, {
    ...IN_GROUP,
    role: retry === "read" ? "reader" : "operator",
    scope: (move) => ({ move }),
    retry,
    onSplit: "byCaller",
    request: message({ moveId: uint64({ min: 1 }), group: uint32() }),
    answer: moveAnswer,
    complete: inDefaultShard,
  });
}

export const getMove: MoveRpc = byMoveId("GetMove", "read");

/** Ends a move before its cutover. */
export const abortMove: MoveRpc = byMoveId("AbortMove", "idempotent");

/** Starts a move back to the source of a move that is settling, and returns the new move. */
export const reverseMove: MoveRpc = byMoveId("ReverseMove", "idempotent");

export interface ListMovesRequest {
  readonly keyspace?: string | undefined;
  readonly unfinishedOnly?: boolean | undefined;
  readonly afterMoveId?: Revision | undefined;
  readonly group: GroupId;
}

export interface ListMovesAnswer {
  readonly header: Header;
  readonly moves: readonly Move[];
  readonly hasMore: boolean;
}

export const listMoves: Rpc<
  "moves",
  ListMovesRequest,
  ListMovesAnswer,
  Loose<ListMovesRequest, "group">
> = unary("moves", "ListMoves", {
  ...IN_GROUP,
  role: "reader",
  scope: ({ keyspace }) => ({ keyspaces: keyspace === undefined ? "all" : [keyspace] }),
  retry: "read",
  onSplit: "byCaller",
  request: message({
    keyspace: optional(name),
    unfinishedOnly: flag,
    afterMoveId: optional(uint64()),
    group: uint32(),
  }),
  answer: message({ header, moves: list(move), hasMore: bool }),
  complete: inDefaultShard,
});

export interface CanStopRequest {
  readonly nodeIds: readonly string[];
}

export interface StopObstacle {
  readonly nodeId: string;
  readonly keyspace: string;
  readonly reason: string;
  readonly rangeCount: number;
  readonly firstRangeId: string;
  readonly message: string;
}

export interface CanStopAnswer {
  readonly header: Header;
  readonly obstacles: readonly StopObstacle[];
  /** The other nodes could not carry the "load" or the "data". That is no obstacle. */
  readonly warnings?: readonly Pick<StopObstacle, "keyspace" | "reason" | "message">[] | undefined;
}

/** Says what would become unavailable if these storage nodes stopped now. */
export const canStop: Rpc<"moves", CanStopRequest, CanStopAnswer> = unary("moves", "CanStop", {
  role: "reader",
  retry: "read",
  group: "root",
  onSplit: "byHandler",
  request: message({ nodeIds: list(name, { min: 1, max: ITEMS_MAX }) }),
  answer: message({
    header,
    obstacles: list(
      message({
        nodeId: name,
        keyspace: name,
        reason: name,
        rangeCount: uint64(),
        firstRangeId: name,
        message: line,
      }),
    ),
    warnings: optional(list(message({ keyspace: name, reason: name, message: line }))),
  }),
});

export interface CheckFinding {
  /** dataWithoutRight, rightWithoutData, epochDiffers, dataDiffers, dataUnchecked or keptCopy. */
  readonly kind: string;
  readonly nodeId: string;
  readonly keyspace: string;
  readonly span: Span;
  readonly rangeId: string | undefined;
  readonly mapEpoch: Epoch;
  readonly nodeEpoch: Epoch;
}

export interface NodeCheck {
  readonly nodeId: string;
  /** reported, awaited, unreachable or unsupported. */
  readonly state: string;
  readonly findings: readonly CheckFinding[];
  readonly findingCount: number;
}

export interface CheckRequest {
  readonly group: GroupId;
}

export interface StartCheckRequest extends CheckRequest {
  /** Owners also compare the data of their in-sync copies. */
  readonly data?: boolean | undefined;
}

export interface CheckAnswer {
  readonly header: Header;
  readonly nodes: readonly NodeCheck[];
}

const finding: Codec<CheckFinding> = message({
  kind: name,
  nodeId: name,
  keyspace: name,
  span,
  rangeId: optional(name),
  mapEpoch: uint64(),
  nodeEpoch: uint64(),
});

const checkAnswer: Codec<CheckAnswer> = message({
  header,
  nodes: list(
    message({ nodeId: name, state: name, findings: list(finding), findingCount: uint64() }),
  ),
});

/** Asks the storage nodes what they hold. `getCheck` shows their answers as they arrive. */
export const startCheck: Rpc<
  "moves",
  StartCheckRequest,
  CheckAnswer,
  Loose<StartCheckRequest>
> = unary("moves", "StartCheck", {
  ...IN_GROUP,
  role: "operator",
  retry: "idempotent",
  onSplit: "byCaller",
  request: message({ group: uint32(), data: flag }),
  answer: checkAnswer,
  complete: inDefaultShard,
});

export const getCheck: Rpc<"moves", CheckRequest, CheckAnswer, Loose<CheckRequest>> = unary(
  "moves",
  "GetCheck",
  {
    ...IN_GROUP,
    role: "reader",
    retry: "read",
    onSplit: "byCaller",
    request: message({ group: uint32() }),
    answer: checkAnswer,
    complete: inDefaultShard,
  },
);

export interface AcceptStoreRequest {
  readonly group: GroupId;
  readonly nodeId: string;
  readonly dryRun?: boolean | undefined;
}

export interface AcceptStoreAnswer {
  readonly header: Header;
  /** undefined: the node is down, or reports no unaccepted store. */
  readonly storeId: string | undefined;
}

/** Lets a running node put sole copies into the store that has replaced its own. */
export const acceptStore: Rpc<
  "moves",
  AcceptStoreRequest,
  AcceptStoreAnswer,
  Loose<AcceptStoreRequest, "group">
> = unary("moves", "AcceptStore", {
  ...IN_GROUP,
  role: "operator",
  retry: "idempotent",
  onSplit: "byCaller",
  request: message({ group: uint32(), nodeId: name, dryRun: flag }),
  answer: message({ header, storeId: optional(name) }),
  complete: inDefaultShard,
});
