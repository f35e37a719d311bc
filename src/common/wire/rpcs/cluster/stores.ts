/**
 * What the cluster knows of the storage nodes' stores: how far each has got, and which old copies
 * a loss can fall back on (proto/cadastre/v1/moves.proto).
 */

import type { GroupId, Incarnation } from "../../../base/brands.ts";
import { DURABILITY_VERSION } from "../../../base/cluster-version.ts";
import { ITEMS_MAX } from "../../limits.ts";
import { type Codec, optional, present } from "../../protobuf/codec.ts";
import { list, message } from "../../protobuf/messages.ts";
import { bool, uint32, uint64 } from "../../protobuf/scalars.ts";
import { type Rpc, unary } from "../../rpc.ts";
import { type Header, header, name, type Owner, owner } from "../common.ts";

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
