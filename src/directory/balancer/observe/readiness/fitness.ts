/**
 * What nodes report about their readiness, and the times and limits by which it is judged (law 39).
 */

import type { Epoch } from "../../../../common/base/brands.ts";
import type { Fault } from "../../../../common/base/text/faults.ts";
import type { Owner } from "../../../machine/shard/types.ts";
import type { Suspects } from "../blame/suspects.ts";

export interface Counts {
  readonly keyspace: string;
  readonly ready: number;
  readonly preparing: number;
  readonly unready: number;
  /** The longest of the process's loads in the keyspace. undefined: none has finished. */
  readonly longestLoadMs?: number | undefined;
  /** The time since a load last finished in the process, in any keyspace. */
  readonly loadedAgoMs?: number | undefined;
  readonly waits?: readonly RangeWait[] | undefined;
  readonly waitCount?: number | undefined;
  readonly hearsNoRenewal?: boolean | undefined;
}

/** A range that is loading, or is closed for a hand-over. */
export interface RangeWait {
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly forMs: number;
  readonly why: string;
  readonly isHandOver: boolean;
}

/** Ranges of one node that have not been served for long, although nothing has failed yet. */
export interface LongWait {
  readonly count: number;
  /** The step that the oldest waits for, and since when. */
  readonly why: string;
  readonly sinceMs: number;
  /** It is a load that has taken far longer than any that has finished. */
  readonly isUnusual?: boolean;
}

export interface Unready {
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly why: string;
  readonly isSlow: boolean;
  readonly fault?: Fault | undefined;
  /** Set if nothing has failed, but the leader has given up waiting for this step (law 50). */
  readonly overdue?: "acceptance" | "load" | undefined;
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
  /** If the node stops, its ranges can still wait for next owners that are slow to load. */
  readonly canPaceStop?: boolean | undefined;
  /** The node loads ranges before their hand-overs, and can be asked for so many at a time. */
  readonly incomingMax?: number | undefined;
  readonly preparedAskIds?: readonly number[] | undefined;
  readonly failedFlushes?: readonly FailedFlush[] | undefined;
  readonly failingAlarms?: readonly FailingAlarms[] | undefined;
}

/** A node's keys of one keyspace whose alarms fail. They are only shown to operators. */
export interface FailingAlarms {
  readonly keyspace: string;
  readonly count: number;
  readonly attempts: number;
  readonly delayMs: number;
  readonly why: string;
}

/** A node's ranges of one keyspace that it could not save. They are only shown to operators. */
export interface FailedFlush {
  readonly keyspace: string;
  readonly count: number;
  readonly why: string;
  readonly forMs: number;
  readonly isGivenUp: boolean;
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
  /** It loads ranges before their hand-overs. */
  readonly loadsEarly?: boolean | undefined;
  /** One of its own ranges is overdue, or has waited so long that it may soon be. */
  readonly waits?: "overdue" | "long" | undefined;
}

/** What the planners know about one range. */
export interface RangeReadiness {
  /** Its owner has been asked to hand it over to this node, and no successor is recorded yet. */
  readonly askedForId?: string | undefined;
  /** That node has been loading it for so long, and the owner has yet to be asked (law 54). */
  readonly preparingMs?: number | undefined;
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
  readonly overdue?: Unready["overdue"];
  /** The owner was given the range as a trial. */
  readonly isTrial: boolean;
  readonly forMs: number;
  /** How many owners in a row have failed it before this one. */
  readonly earlierCount: number;
  /** How many earlier tries in a row were given up as overdue. */
  readonly overdueCount?: number;
}

export const READINESS_TUNING = {
  /** A fault that hits all nodes shows in all their reports within this time. */
  spreadMs: 2_000,
  /** A node that has recovered gets nothing for so long, because the others may be about to. */
  recoveryMs: 10_000,
  /** Failures that are this old are blamed on their ranges, if the node serves as many others. */
  toleratedMs: 30_000,
  /** A node that has been up for so long without getting a range may have been emptied. */
  emptyMs: 10_000,
  /** A grant is overdue after this time, and after as many leases. */
  acceptMs: 60_000,
  acceptLeases: 3,
  /** A load is overdue after this time, once another has finished. */
  loadMs: 300_000,
  /** Neither is overdue before it has taken so many times as long as one that has finished. */
  overdueFactor: 4,
  /** While most owners have long waits, an overdue range stays for so much longer. */
  commonWaitMs: 1_800_000,
  /** A range that was refused is offered to the same node again after this time. */
  refusedMs: 30_000,
  /** A range may wait for its acceptance and then for its load, so each is named after 30 s. */
  namedMs: 30_000,
  /** A range that is closed for a hand-over is named only shortly before a minute is over. */
  closedNamedMs: 55_000,
  /** A trial is passed when its range has been ready for so long. */
  provenMs: 5_000,
  /** How long it is remembered that a node was sick, or that a range failed on it. */
  memoryMs: 600_000,
  /** The slow start begins with so many ranges at a node that loads them before they come. */
  preparedWindow: 4,
  /** A node says within this time of opening its session whether it does that. */
  newNodeMs: 1_000,
  /** A node with nothing to report may be silent for so long, unless it is summoned. */
  restMs: 60_000,
  /** In a larger fleet, each node's rest is shorter by its own part of this time. */
  restSpreadMs: 15_000,
  unspreadSessionsMax: 100,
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
