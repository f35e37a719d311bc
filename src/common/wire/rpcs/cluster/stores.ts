/**
 * What the cluster knows of the storage nodes' stores: how far each has got, what it holds, and
 * which old copies a loss can fall back on (proto/cadastre/v1/moves.proto).
 */

import type { Epoch, GroupId, Incarnation, Revision } from "../../../base/brands.ts";
import { DURABILITY_VERSION } from "../../../base/cluster-version.ts";
import type { Span } from "../../../base/span.ts";
import { HOLDINGS_MAX, ITEMS_MAX } from "../../limits.ts";
import { type Codec, optional, present } from "../../protobuf/codec.ts";
import { list, message } from "../../protobuf/messages.ts";
import { bool, uint32, uint64, word } from "../../protobuf/scalars.ts";
import { type Rpc, unary } from "../../rpc.ts";
import {
  type Header,
  header,
  type HeaderAnswer,
  headerAnswer,
  name,
  type Owner,
  owner,
  span,
} from "../common.ts";
import { IN_GROUP } from "../copies.ts";

/** A counter that a node raises in its store after writes, and then logs. */
export interface StorePosition {
  /** The process that has logged it. */
  readonly incarnation: Incarnation;
  readonly position: number;
  /** That process has stopped cleanly, and no other has registered since. */
  readonly isFinal: boolean;
}

export const storePosition: Codec<StorePosition> = message({
  incarnation: uint64({ min: 1 }),
  position: uint64(),
  isFinal: bool,
});

export interface LogStorePositionRequest {
  readonly owner: Owner;
  readonly position: number;
  readonly isFinal: boolean;
}

export interface LogStorePositionAnswer {
  readonly header: Header;
  /** False: the cluster's version is too low, so the node should call again later. */
  readonly isLogged: boolean;
  /** The node should make its next call no sooner, unless it stops. */
  readonly pauseMs: number;
}

/** Records a position that is durable in the node's store. Nodes call it at every version. */
export const logStorePosition: Rpc<"moves", LogStorePositionRequest, LogStorePositionAnswer> =
  unary("moves", "LogStorePosition", {
    role: "node",
    isRoutine: true,
    retry: "idempotent",
    group: "root",
    onSplit: "unaffected",
    request: message({ owner, position: uint64(), isFinal: bool }),
    answer: message({ header, isLogged: bool, pauseMs: uint64() }),
  });

export interface PreviewLossRequest {
  readonly group: GroupId;
  readonly nodeId: string;
  /** The ranges that the node would be re-onboarded for. Empty: the node would be removed. */
  readonly rangeIds: readonly string[];
}

/** The ranges whose newest complete copy is on one node. */
export interface LossFallback {
  /** undefined: no other node has a complete copy. */
  readonly nodeId?: string | undefined;
  readonly isRunning: boolean;
  readonly rangeCount: number;
  /** The first few. */
  readonly rangeIds: readonly string[];
  /** The oldest of the copies lacks the writes of this long. undefined: unknown. */
  readonly ageMs?: number | undefined;
}

export interface PreviewLossAnswer {
  readonly header: Header;
  readonly fallbacks: readonly LossFallback[];
}

/** Says which copies the ranges would fall back on if a loss were accepted now. */
export const previewLoss: Rpc<"moves", PreviewLossRequest, PreviewLossAnswer> = unary(
  "moves",
  "PreviewLoss",
  {
    role: "operator",
    retry: "read",
    group: (request) => request.group,
    needs: () => [DURABILITY_VERSION, "looking for old copies"],
    onSplit: "byCaller",
    request: message({ group: uint32(), nodeId: name, rangeIds: list(name, { max: ITEMS_MAX }) }),
    answer: message({
      header,
      fallbacks: list(
        message({
          nodeId: optional(name),
          isRunning: bool,
          rangeCount: uint64(),
          rangeIds: list(name),
          ageMs: present(uint64()),
        }),
      ),
    }),
  },
);

export interface Holding {
  readonly keyspace: string;
  readonly span: Span;
  readonly epoch: Epoch;
}

/** What a node has found out about the data of the copy on `nodeId`. */
export interface DataFinding extends Holding {
  readonly kind: "dataDiffers" | "dataUnchecked" | "keptCopy";
  readonly nodeId: string;
  readonly rangeId?: string | undefined;
}

const dataFinding: Codec<DataFinding> = message({
  kind: word("dataDiffers", "dataUnchecked", "keptCopy"),
  nodeId: name,
  keyspace: name,
  span,
  rangeId: optional(name),
  epoch: uint64(),
});

export interface ReportHoldingsRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly checkId: Revision;
  readonly holdings: readonly Holding[];
  readonly findings?: readonly DataFinding[] | undefined;
}

/** Answers the `checkId` of a check-in. */
export const reportHoldings: Rpc<"moves", ReportHoldingsRequest, HeaderAnswer> = unary(
  "moves",
  "ReportHoldings",
  {
    ...IN_GROUP,
    role: "node",
    retry: "idempotent",
    onSplit: "byCaller",
    request: message({
      owner,
      group: uint32(),
      checkId: uint64({ min: 1 }),
      holdings: list(message({ keyspace: name, span, epoch: uint64() }), { max: HOLDINGS_MAX }),
      findings: optional(list(dataFinding, { max: ITEMS_MAX })),
    }),
    answer: headerAnswer,
  },
);
