/**
 * The picture of the keyspaces whose ranges move with their data.
 */

import type { MoveRecord } from "../../machine/shard/moves/records.ts";
import type { AbortedMoves } from "../observe/failed-moves.ts";
import type { Setback } from "../observe/setbacks.ts";
import type { ClusterView, KeyspaceView, RangeView } from "./cluster.ts";
import type { Machines } from "./rules/machines.ts";

export type Past<Facts> = Setback<Facts> & { readonly agoMs: number };

export interface CopiedRange extends RangeView {
  /** The nodes that have an in-sync copy, the owner included. */
  readonly copyIds: readonly string[];
  /** Those of them that a write waits for, and that `minInSync` keeps in the set. */
  readonly stalledIds: readonly string[];
  /** The nodes on which an import wants its copies. */
  readonly intendedIds: readonly string[];
  /** Its unfinished move. */
  readonly move: MoveRecord | undefined;
  /** Nodes that still have the data of a copy that was removed. */
  readonly retiredIds: readonly string[];
  /** Set if its latest moves were aborted. */
  readonly aborted: (Past<AbortedMoves> & { readonly isUrgent: boolean }) | undefined;
  /** How long ago one of `retiredIds` lost its copy; Infinity: it never had a complete one. */
  lostMsAt(nodeId: string): number;
  /** Whether the node is deleting some of the range's keys, and so cannot receive them. */
  isDeletedAt(nodeId: string): boolean;
  /** Whether its next copy may use half of a node's reserve of disk space. */
  isBelowMinInSync?(): boolean;
}

/** Passes over a range before the cost of reading all of it is paid. */
export type RangeFilter = (ownerId: string, listed: readonly { nodeId: string }[]) => boolean;

export interface CopiedKeyspace {
  readonly view: KeyspaceView;
  /** How many copies each range should have. */
  readonly copyCount: number;
  readonly repairAfterMs: number;
  /** Whether a move is building a copy that one of its ranges lacks. */
  readonly isRepairing: boolean;
  /** By node: its copies once the moves that are under way have ended. */
  readonly copyCounts: ReadonlyMap<string, number>;
  /** Those to look at in this round. */
  readonly unowned: Iterable<CopiedRange>;
  /**
   * Owned ranges with too few working copies: fewer than `minInSync` for "urgent", and fewer than
   * `copyCount` otherwise. Only "all" looks at the whole keyspace in one round.
   */
  damaged(search: "urgent" | "routine" | "all", accepts: RangeFilter): Iterable<CopiedRange>;
  /** The ranges that lack a copy, have no move, and were reported as empty. */
  readonly empty: Iterable<CopiedRange>;
  /** Owned ranges that have enough copies, but not on all their intended replicas. */
  readonly withStandIns: Iterable<CopiedRange>;
  /** The search for ranges whose copies could be on more machines. */
  readonly sharing?: { isOver(): boolean; ranges(): Iterable<CopiedRange> };
  /** The ranges that their owners cannot serve. */
  readonly unready: Iterable<CopiedRange>;
  ownedBy(nodeId: string): Iterable<CopiedRange>;
  /** The ranges of which the node has a copy without owning them. */
  replicatedOn(nodeId: string): Iterable<CopiedRange>;
  /** Those with an in-sync copy on the node, and fewer than `minInSync` working ones elsewhere. */
  dependingOn(nodeId: string): Iterable<CopiedRange>;
  /** The ranges that have gone on without the node's copy, whose data it still has. */
  retiredFrom(nodeId: string): Iterable<CopiedRange>;
}

export interface CopiesView {
  /** Its keyspaces are those below. */
  readonly cluster: ClusterView;
  readonly keyspaces: readonly CopiedKeyspace[];
  /** By node: its copies in the settled keyspaces that a plan leaves out. */
  readonly restingCounts?: ReadonlyMap<string, number>;
  /** By node id. */
  readonly zones: ReadonlyMap<string, string>;
  readonly machines?: Machines;
  readonly active: readonly MoveRecord[];
  /** Returns undefined unless the latest moves to the node were aborted. */
  abortedTo?(nodeId: string): Past<MoveRecord> | undefined;
  withCopies?(range: RangeView): CopiedRange;
}

export const COPY_TUNING = {
  /** How long a range waits for an intended replica to start, before another node stands in. */
  intendedWaitMs: 300_000,
  /** A stop starts no copy for so long, because the other nodes may be about to stop too. */
  stopGatherMs: 1_000,
  /** After so many copies that may go nowhere, balancing turns to the next node. */
  illegalMax: 32,
  /** After so many ranges whose best target has no free slot, a repair waits for the next plan. */
  crowdedMax: 8,
} as const;
