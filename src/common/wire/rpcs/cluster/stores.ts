/**
 * What the cluster knows of the storage nodes' stores: how far each has got, what it holds, and
 * which old copies a loss can fall back on (proto/cadastre/v1/moves.proto).
 */

import type {
  HeaderAnswer,
  LogStorePositionAnswer,
  LogStorePositionRequest,
  PreviewLossAnswer,
  PreviewLossRequest,
  ReportHoldingsRequest,
} from "../../generated/messages.ts";
import { type Rpc, unary } from "../../rpc.ts";
import { IN_GROUP } from "../copies.ts";

/** Records a position that is durable in the node's store. Nodes call it at every version. */
export const logStorePosition: Rpc<"moves", LogStorePositionRequest, LogStorePositionAnswer> =
  unary("moves", "LogStorePosition", {
    role: "node",
    isRoutine: true,
    retry: "idempotent",
    group: "root",
    onSplit: "unaffected",
  });

/** Says which copies the ranges would fall back on if a loss were accepted now. */
export const previewLoss: Rpc<"moves", PreviewLossRequest, PreviewLossAnswer> = unary(
  "moves",
  "PreviewLoss",
  {
    role: "operator",
    retry: "read",
    group: (request) => request.group,
    onSplit: "byCaller",
  },
);

/** Answers the `checkId` of a check-in. */
export const reportHoldings: Rpc<"moves", ReportHoldingsRequest, HeaderAnswer> = unary(
  "moves",
  "ReportHoldings",
  {
    ...IN_GROUP,
    role: "node",
    retry: "idempotent",
    onSplit: "byCaller",
  },
);
