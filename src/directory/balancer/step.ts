/**
 * The step: what every policy proposes, the budget counts and the executor carries out. Steps name
 * ranges and nodes by id, so they must be carried out before the shard applies another entry.
 */

import type { Bytes } from "../../common/base/bytes.ts";
import type { MoveCause } from "../machine/shard/moves/records.ts";

export type Step = Grant | Move | Split | Merge;

/**
 * The first three grant an unowned range: one that nobody had, one whose last owner is gone, one to
 * its last owner. The others ask an owner to hand over: it is draining, it does not meet the
 * keyspace's rules, it cannot serve the range, it is needed for suspect ranges, it has more than
 * its share of ranges or of load.
 */
export type MoveReason =
  | "assign"
  | "failover"
  | "return"
  | "drain"
  | "rules"
  | "unready"
  | "isolate"
  | "balance"
  | "load";

/** A change of owner that copies no data. The range of a "grant" has no owner now. */
export interface Grant {
  readonly kind: "grant" | "handOver";
  readonly reason: MoveReason;
  readonly rangeId: string;
  /** The owner, or else the node that held the range last. */
  readonly fromNodeId: string | undefined;
  readonly toNodeId: string;
}

/** The owner sends a copy, which replaces the one on `fromNodeId` if that is set. */
export interface Move extends Omit<Grant, "kind" | "reason"> {
  readonly kind: "move";
  readonly reason: MoveCause | "load";
  readonly ownerId: string;
  /** It adds a copy of a range that its owner has reported as empty, and so needs no slot. */
  readonly isEmpty?: boolean;
}

export interface Split {
  readonly kind: "split";
  /** A command splits at the first key only. Steps with the reason "rest" follow for the others. */
  readonly reason: "load" | "size" | "rest";
  readonly rangeId: string;
  /** There is at least one key, and they ascend. */
  readonly keys: readonly Bytes[];
  /** What it is to divide: the range's share of the keyspace's load, or its bytes. */
  readonly amount?: number;
  /** The range's last split for this reason has not helped. */
  readonly isRepeat?: true;
}

interface Merge {
  readonly kind: "merge";
  readonly reason: "load";
  readonly rangeId: string;
  readonly rightId: string;
}

export function causeOf({ reason }: Pick<Move, "reason">): MoveCause {
  return reason === "load" ? "balance" : reason;
}

export function changesOwner(step: Grant | Move): boolean {
  return step.kind !== "move" || step.fromNodeId === step.ownerId;
}

export function isGrant(step: Step): step is Grant {
  return step.kind === "grant" || step.kind === "handOver";
}

export function isEmptyCopy(step: Step): step is Move & { readonly isEmpty: true } {
  return step.kind === "move" && step.isEmpty === true;
}

/** Logs and dry runs call every change of node a move. */
export function shownKind(step: Step): "move" | "split" | "merge" {
  return isGrant(step) ? "move" : step.kind;
}
