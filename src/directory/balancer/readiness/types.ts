/**
 * What nodes report about their readiness, and the times and limits by which it is judged (law 39).
 */

import type { Epoch } from "../../../common/base/brands.ts";
import type { Owner } from "../../machine/shard/types.ts";
import type { Suspects } from "../blame/types.ts";

export interface Counts {
  readonly keyspace: string;
  readonly ready: number;
  readonly preparing: number;
  readonly unready: number;
}

export interface Unready {
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly why: string;
  readonly isSlow: boolean;
}

/** A node's whole state in one shard. */
export interface Report {
  readonly owner: Owner;
  readonly sequence: number;
  readonly keyspaces: readonly Counts[];
  readonly unready: readonly Unready[];
  readonly handOvers: readonly {
    readonly askId: number;
    readonly state: "waiting" | "ready" | "putOff";
  }[];
  readonly serviceFault?: ServiceFault | undefined;
  readonly restart?: RestartState | undefined;
  /** The node is stopping, and its ranges can no longer wait for their next owners' turns. */
  readonly isOutOfTime?: boolean | undefined;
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

/** A fault of a whole service that runs in another process than its node. */
export interface ServiceFault {
  readonly why: string;
  /** False: it looks hung, but may only be busy. */
  readonly isCrash: boolean;
}

/** What the planners know about one node in one keyspace. */
export interface Fitness {
  /**
   * "sick": it fails ranges, keeps crashing, or waits for its next trial. "onTrial": it has to
   * prove itself with one range. "slow": requests wait for its preparation. "recovering": it failed
   * a moment ago. "unheard": this leader expects its first report. "isolating": it is kept for
   * ranges that may crash it.
   */
  readonly state: "ready" | "sick" | "onTrial" | "slow" | "recovering" | "unheard" | "isolating";
  /** How many more ranges may be handed over to it now. */
  readonly room: number;
  /** Some of its ranges are ready. */
  readonly isServing: boolean;
  /** The age of its latest report. 0 for a node that makes none. */
  readonly reportAgeMs: number;
  /** Its latest failure, or "". */
  readonly why: string;
  /** undefined: no trial is planned. */
  readonly trialInMs?: number | undefined;
}

/** What the planners know about one range. */
export interface RangeReadiness {
  /** Its owner has been asked to hand it over to this node, and no successor is recorded yet. */
  readonly askedForId?: string | undefined;
  /** Its owner has been asked to hand it over, to a node that can no longer take it. */
  readonly needsTarget?: boolean | undefined;
  /** Its owner has put a hand-over off, and is not asked again for so long. It may be 0 by now. */
  readonly putOffMs?: number | undefined;
  readonly failure?: Failure | undefined;
  /** The nodes on which it has failed lately, oldest first. True: they served other ranges. */
  readonly failedOn?: ReadonlyMap<string, boolean> | undefined;
  /** It is among these ranges, one of which may be crashing its owners. */
  readonly suspects?: Suspects | undefined;
}

/** The owner cannot serve the range. */
export interface Failure {
  readonly why: string;
  readonly isSlow: boolean;
  /** The owner was given the range as a trial. */
  readonly isTrial: boolean;
  readonly forMs: number;
  /** How many owners in a row have failed it before this one. */
  readonly earlierCount: number;
}

export const READINESS_TUNING = {
  /** A range is moved after failing for so long. Each earlier owner that failed quadruples it. */
  unreadyMs: 3_000,
  unreadyMsMax: 120_000,
  /** A fault that hits all nodes shows in all their reports within this time. */
  spreadMs: 2_000,
  /** A node that has recovered gets nothing for so long, because the others may be about to. */
  recoveryMs: 10_000,
  /** Failures that are this old are blamed on their ranges, if the node serves as many others. */
  toleratedMs: 30_000,
  /** The delay before a sick node's trial, which doubles with each failure. */
  trialMs: 10_000,
  trialMsMax: 120_000,
  /** The delay is also at least so many times as long as the last trial left its range unserved. */
  trialCostFactor: 15,
  /** A trial is passed when its range has been ready for so long. */
  provenMs: 5_000,
  /** How long it is remembered that a node was sick, or that a range failed on it. */
  memoryMs: 600_000,
  /** The delay before a hand-over that was put off is asked for again, which doubles. */
  putOffMs: 2_000,
  putOffMsMax: 30_000,
  /** A node with nothing to report may be silent for so long, unless it is summoned. */
  restMs: 60_000,
} as const;

/** After so long without a report, the leader stops waiting for a node's answers. */
export function muteAfterMs(nodeCount: number): number {
  return 4_000 + 2 * reportEveryMs(nodeCount);
}

/**
 * The interval of the reports of a node that does not rest, and so the longest that it takes to
 * hear of a first ask. It keeps a shard at 200 reports a second.
 */
export function reportEveryMs(nodeCount: number): number {
  return Math.max(500, 5 * nodeCount);
}
