/**
 * What the load planner is given for one keyspace, and what it answers. The picture holds a sum
 * for each node, and ranges are read only on demand, so a plan's cost does not grow with the map.
 */

import type { Bytes } from "../../../../common/base/bytes.ts";
import type { Sums, Vector } from "../../observe/load/loads.ts";
import type { SplitReason } from "../../observe/load/past-steps.ts";
import type { Quiet } from "../cluster.ts";
import type { Step } from "../../step.ts";

export interface Measured {
  /** Over the whole window. */
  readonly mean: Vector;
  /** Ascending. They divide the range's requests about equally, and a tenant's edge may repeat. */
  readonly splitKeys: readonly Bytes[];
  /** Of the range's requests, from 0 to 1. */
  readonly hottestKeyShare: number;
  /** The requests keep moving on to new keys at one end. */
  readonly isAppendOnly: boolean;
}

export interface LoadedRange {
  readonly rangeId: string;
  /** The owner once a move that is under way has ended, so that no move is planned twice. */
  readonly nodeId: string;
  /** undefined: its window is not full. */
  readonly load: Measured | undefined;
  /** 0: not reported. */
  readonly bytes: number;
  /** Where its owner would halve its data: one key, or none yet. undefined: it cannot tell. */
  readonly middleKeys?: readonly Bytes[] | undefined;
  /** Its owner has named no key in it, and its bounds give none either. */
  readonly lacksKeys?: boolean | undefined;
  /** All its keys belong to one tenant, so it is not split. */
  readonly isOneTenant?: boolean;
  /** A change of owner has to copy its data. */
  readonly needsCopy?: boolean;
  /** What a move would copy. 0 for a hand-over. */
  readonly copyBytes: number;
  /** Since its owner last changed. */
  readonly residentMs: number;
  /** Since its owner or its bounds last changed. */
  readonly ageMs: number;
  /** It is being moved, split or merged, or an attempt has just failed. */
  readonly isBusy: boolean;
  /** It begins where the range before it in the stretch ends. */
  readonly followsPrevious: boolean;
  /** If this is set, no other node can take it. */
  readonly replicaIds?: readonly string[] | undefined;
  /** Set while it must stay with its owner for longer than usual, because it has kept moving. */
  readonly unhelpfulMoves?: Unhelpful | undefined;
  /** The planner has moved it for its load within about an hour. */
  readonly wasMoved?: boolean;
  /** It stays for now, because requests had to wait long for its last load. */
  readonly isSlowToLoad?: boolean;
  /** The planner's last split for this reason of which the range is a part. */
  lastSplit?(reason: SplitReason): LastSplit | undefined;
  /** The rules that depend on the range: zones, and where its data is. */
  mayGoTo(nodeId: string): boolean;
}

/** So many steps in a row have not helped, and the next waits so much longer. */
export interface Unhelpful {
  readonly count: number;
  readonly waitMs: number;
}

/** The count and the wait hold if the split turns out not to have helped. */
export interface LastSplit extends Unhelpful {
  /** The share of the load, or the bytes, that it was to divide. */
  readonly amount: number;
}

export interface LoadedNode {
  readonly nodeId: string;
  /** 0: not stated. */
  readonly capacity: number;
  /** It has not just joined. */
  readonly isSteady: boolean;
  /** The revision at which it joined, if that was for the first time and seems to be recent. */
  readonly joinedRevision?: number | undefined;
  /** Ranges are displaced from it, and may return. */
  readonly isHome?: boolean;
  /** How many ranges it may be given now. Default: any number. */
  readonly room?: number;
  /** It was sick, and has yet to show with one range that it works. */
  readonly isOnTrial?: boolean;
  /** Moves to it fail or lack room, and it has no replica that could take over. */
  readonly isClosed?: boolean;
  /** This counts the moves under way as done. undefined: the node's load is not known. */
  readonly load: Sums | undefined;
  /** Its load in the shard's other keyspaces. Default: none. */
  readonly others?: Sums | undefined;
  /** The requests per second that it can take in this shard. 0: not stated. Default: not heard. */
  readonly requestsMax?: number | undefined;
  readonly rangeCount: number;
}

/** What the scales are made from. */
export interface Weights {
  /** Only the eligible ones. */
  readonly nodes: readonly LoadedNode[];
  /** For each resource: a node that uses less is never overloaded. */
  readonly noise: Vector;
  /** The keyspace's load that is on none of these nodes yet, and has to go to them. */
  readonly arriving?: Vector;
}

export interface LoadPicture extends Weights {
  readonly revision?: number;
  readonly rangeCount: number;
  /** Lists the node's tracked ranges, the largest first. */
  hottestOf(nodeId: string, sizeOf: (load: Vector) => number): Iterable<LoadedRange>;
  /** Lists the owned ranges that this plan may merge or split by size, in key order. */
  stretch(): readonly LoadedRange[];
  /** Some node reports the sizes of its ranges. */
  readonly hasSizes: boolean;
  readonly effort: Effort;
  readonly progress?: Progress | undefined;
  readonly movesUnderWay: number;
  readonly bytesUnderWay: number;
  /** 0: no splits by size. */
  readonly splitBytes: number;
}

/** The work of a plan so far, in comparisons of nodes. Both the search and its reads add to it. */
export interface Effort {
  spent: number;
}

/** What one plan passes on to the next. */
export interface Progress {
  /** These nodes have begun to shed load, and have not yet reached `stopBelow`. */
  readonly sheddingIds: ReadonlySet<string>;
  /** These were searched in vain by plans that ran out of effort, so others have their turn. */
  readonly searchedIds: ReadonlySet<string>;
  /** The shard's revision at the last plan. */
  readonly revision?: number | undefined;
  /** The nodes of the last plan, and those of them that arrived empty and still lack ranges. */
  readonly seenIds?: ReadonlySet<string>;
  readonly newcomerIds?: ReadonlySet<string>;
  readonly quiet?: Quiet | undefined;
}

/** A problem that balancing cannot solve. */
export interface Finding {
  readonly kind:
    | "hotKey"
    | "hotTenant"
    | "largeTenant"
    | "appendOnly"
    | "parked"
    | "stillHot"
    | "stillLarge"
    | "keepsMoving"
    | "slowToLoad"
    | "noSplitKey";
  readonly rangeId: string;
  readonly steps?: Unhelpful | undefined;
}

export type LoadState = "collecting" | "idle" | "balanced" | "balancing" | "waiting" | "stuck";

export interface LoadPlan {
  readonly state: LoadState;
  readonly steps: readonly Step[];
  readonly progress: Progress;
  readonly findings: readonly Finding[];
  /** The nodes that other keyspaces would overload even without this one. */
  readonly crowdedIds: readonly string[];
  /** Each measured node's load over its fair share, before and after the steps. */
  readonly nodes: readonly {
    readonly nodeId: string;
    readonly before: number;
    readonly after: number;
    /** Before the steps: its requests over its stated limit. 0: it states none. */
    readonly limitUsed: number;
  }[];
}

/** Loads are in fair shares: 1 is what a node would carry if all were equally busy. */
export const LOAD_TUNING = {
  /** The hysteresis band: a node sheds load once it is above the first, down to the second. */
  startAbove: 1.12,
  stopBelow: 1.05,
  /** A closed node is tried with one range if it has so much less than the busiest node. */
  trialGap: 0.25,
  /** A move must lower the higher of its two nodes by so much. */
  gainMin: 0.002,
  /** A repeated move must gain this or half the range's size, or end within `stopBelow`. */
  clearGain: 0.1,
  /** On a node with many ranges, this much divided by their number is enough. */
  gainsMin: 0.1,
  /** Smaller ranges are interchangeable, so the search takes the first that fits. */
  lightBelow: 0.01,
  /** A range with less than this part of the average range's load is placed by count. */
  idleBelow: 0.1,
  /** A keyspace ignores a flow of which it has less than this times its part of another. */
  partMin: 0.05,
  residenceMs: 60_000,
  movesMax: 8,
  /** A large keyspace has lighter ranges, so it may have more moves under way, up to a limit. */
  rangesPerMove: 2_500,
  scaledMovesMax: 400,
  bytesMax: 1_073_741_824,
  /** Copying so many bytes costs as much as the change of owner itself. */
  bytesPerHandOver: 67_108_864,
  /** Of the lightest nodes, for each range that might move. */
  targetsMax: 8,
  /** An overloaded node splits a range above this if no move helps. */
  splitAbove: 0.06,
  /** Above this, it splits the range without waiting for other moves. */
  splitAtOnceAbove: 0.3,
  /** A split makes parts of about this size at once, because each split costs a new window. */
  partSize: 0.15,
  splitsMax: 8,
  /** A split cannot relieve a range in which one key has this share of the requests. */
  hotKeyShare: 0.8,
  /** A split has not helped if one part is left with this share. */
  unsplitShare: 0.8,
  /** Far below `splitAbove`, so that a merge is not undone. */
  mergeBelow: 0.01,
  mergeAfterMs: 3_600_000,
  mergeBytesMax: 268_435_456,
  /** Merges leave so many ranges for each node. */
  rangesPerNodeMin: 16,
  /** A keyspace with so many ranges in one shard is not split any further. */
  rangesMax: 2_000_000,
  stretchRanges: 1_000,
  /** The search for moves stops after this effort, and so does that for splits (law 36). */
  effortMax: 100_000,
  effortPerRead: 40,
  effortPerKey: 15,
} as const;
