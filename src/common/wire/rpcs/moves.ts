/**
 * What operators ask about moves (proto/cadastre/v1/moves.proto). The calls of storage nodes are in
 * copies.ts.
 */

import type {
  AcceptStoreAnswer,
  AcceptStoreRequest,
  CanStopAnswer,
  CanStopRequest,
  CheckAnswer,
  CheckRequest,
  ListMovesAnswer,
  ListMovesRequest,
  MoveAnswer,
  MoveRequest,
  StartCheckRequest,
  StartMoveRequest,
} from "../generated/messages.ts";
import { type Loose, onRange, type Rpc, unary } from "../rpc.ts";
import { IN_GROUP, inDefaultShard } from "./copies.ts";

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
  complete: inDefaultShard,
});

type MoveRpc = Rpc<"moves", MoveRequest, MoveAnswer, Loose<MoveRequest, "group">>;

function byMoveId(
  method: "GetMove" | "AbortMove" | "ReverseMove",
  retry: "read" | "idempotent",
): MoveRpc {
  return unary("moves", method, {
    ...IN_GROUP,
    role: retry === "read" ? "reader" : "operator",
    scope: (move) => ({ move }),
    retry,
    onSplit: "byCaller",
    complete: inDefaultShard,
  });
}

export const getMove: MoveRpc = byMoveId("GetMove", "read");

/** Ends a move before its cutover. */
export const abortMove: MoveRpc = byMoveId("AbortMove", "idempotent");

/** Starts a move back to the source of a move that is settling, and returns the new move. */
export const reverseMove: MoveRpc = byMoveId("ReverseMove", "idempotent");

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
  complete: inDefaultShard,
});

/** Says what would become unavailable if these storage nodes stopped now. */
export const canStop: Rpc<"moves", CanStopRequest, CanStopAnswer> = unary("moves", "CanStop", {
  role: "reader",
  retry: "read",
  group: "root",
  onSplit: "byHandler",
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
    complete: inDefaultShard,
  },
);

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
  complete: inDefaultShard,
});
