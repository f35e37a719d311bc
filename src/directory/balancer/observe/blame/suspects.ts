/**
 * The verdicts that crashes lead to, and the times by which they are reached (law 44).
 */

import { waitAfter } from "../../../../common/base/time/step-waits.ts";

/** What a node's own crashes have earned it. */
export interface NodeBlame {
  /** "sick": it gets ranges only if no other node can. "onTrial": it gets one. */
  readonly state: "sick" | "onTrial";
  readonly crashCount: number;
  /** undefined: it is on trial, or has no session. */
  readonly trialInMs: number | undefined;
}

/**
 * Ranges that were all present at the same crashes of several members. A set of two or more is
 * divided into two of these, so that the next crash clears one half.
 */
export interface Suspects {
  /** Both halves share it. */
  readonly caseId: number;
  readonly half: number;
  readonly crashCount: number;
  /** One node for each member that has crashed. */
  readonly victimIds: readonly string[];
  /** The ranges of both halves that are still under suspicion. */
  readonly rangeIds: readonly string[];
  /** A process that had been serving well crashed soon after they arrived. */
  readonly hasWitness: boolean;
  /** No other suspect was present at the last crash. */
  readonly isAlone: boolean;
  /** The evidence singles the range out. It is not tried again for another `parkedMs`. */
  readonly isParked: boolean;
  readonly parkedMs: number;
  /** How much longer they may stay without an owner, to get a member to themselves. */
  readonly patienceMs: number;
  /** After that they join other suspects. With none to join, they wait this long in all. */
  readonly hostlessMs: number;
  /** By node: how many of them it owns. */
  readonly holders: ReadonlyMap<string, number>;
  /** By the name of each of their keyspaces: how many of them have no owner. */
  readonly unowned: ReadonlyMap<string, number>;
}

export const BLAME_TUNING = {
  /** So many crashes in a row are blamed on a node, or on ranges that were present at all. */
  crashCount: 3,
  /** Crashes are in a row while each run is shorter than this, and so is each absence. */
  runMs: 360_000,
  /** A process or a range has outlasted its crashes after so many times the time that they took. */
  outlastFactor: 1.5,
  /** A process that has served for so long is established, and a suspect that has is cleared. */
  provenMs: 20_000,
  /** A crash that comes later after a range's arrival says nothing about its earlier crashes. */
  killMsMax: 120_000,
  /** While the release may be at fault, delays stay short, so that a rollback ends the outage. */
  doubtfulTrialMsMax: 30_000,
  /** Suspects wait so long for a member of their own. It outlasts the other half's trial. */
  patienceMs: 25_000,
  /** The most ranges of one crash that are examined, and the most that are remembered. */
  rangesMax: 20_000,
  rememberedMax: 100_000,
} as const;

/** The delay before the next trial of a node or a range that has failed so many. */
export function trialDelayMs(failedCount: number, isDoubtful: boolean): number {
  const waitMs = waitAfter("crashTrial", { count: failedCount + 1 });
  return isDoubtful ? Math.min(BLAME_TUNING.doubtfulTrialMsMax, waitMs) : waitMs;
}

export function crashesText({ crashCount, trialInMs }: NodeBlame): string {
  const trial =
    trialInMs === undefined ? "" : `, and gets a trial in ${Math.ceil(trialInMs / 1_000)}s`;
  return `it has crashed or lost its session ${crashCount} or more times in a row${trial}`;
}
