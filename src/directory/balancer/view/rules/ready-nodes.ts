/**
 * Where ranges may go, given the nodes' readiness (law 39). All policies and `explain` share these
 * rules. Sickness is not an obstacle in the sense of eligibility.ts, because a sick node keeps
 * copies, and is a better owner than none.
 */

import type { KeyspaceView, NodeView, RangeView } from "../cluster.ts";
import {
  type Failure,
  type Fitness,
  type RangeReadiness,
  READINESS_TUNING as TUNING,
} from "../../observe/readiness/fitness.ts";
import { STEP_WAITS, waitAfter } from "../../../../common/base/time/step-waits.ts";

type Keyspace = Pick<KeyspaceView, "name" | "fitnessOf" | "isStopPaced">;
type Node = Pick<NodeView, "nodeId">;

export const FIT: Fitness = {
  state: "ready",
  room: Infinity,
  isServing: true,
  reportAgeMs: 0,
  why: "",
};
const RANKS = {
  ready: 0,
  unheard: 0,
  recovering: 0,
  onTrial: 2,
  slow: 2,
  isolating: 3,
  sick: 4,
} as const;

export function fitnessOf(keyspace: Keyspace, { nodeId }: Node): Fitness {
  return keyspace.fitnessOf?.(nodeId) ?? FIT;
}

/** Whether the range has lately failed on this node, while the node served others. */
export function isBarred(range: RangeReadiness | undefined, { nodeId }: Node): boolean {
  return range?.failedOn?.get(nodeId) === true;
}

/** The nodes that are most likely to serve a range that must go somewhere. */
export function fittest(
  keyspace: Keyspace,
  nodes: readonly NodeView[],
  range?: RangeView,
): readonly NodeView[] {
  const ranks = nodes.map(
    (node) => RANKS[fitnessOf(keyspace, node).state] + (isBarred(range, node) ? 3 : 0),
  );
  const best = ranks.reduce((a, b) => Math.min(a, b), Infinity);
  return nodes.filter((_, at) => ranks[at] === best);
}

/** Whether balancing counts on the node taking its share, now or shortly. */
export function takesShare(keyspace: Keyspace, node: Node): boolean {
  const { state } = fitnessOf(keyspace, node);
  return state !== "sick" && state !== "slow" && state !== "isolating";
}

/**
 * A new node's first reports can come before its listener is added, or its service has asked for
 * the hook. It probably runs the same program as the owner, and then it is worth a short wait.
 */
function mayYetLoadEarly(keyspace: Keyspace, from: Node, to: NodeView): boolean {
  if (to.upMs >= TUNING.newNodeMs || fitnessOf(keyspace, to).loadsEarly === true) return false;
  return fitnessOf(keyspace, from).loadsEarly === true;
}

/** Whether no change of the range's owner is under way. */
export function isAtRest({ askedForId, isAccepted, successorId }: RangeView): boolean {
  return isAccepted && successorId === undefined && askedForId === undefined;
}

/**
 * Whether balancing may give this range to the node. An unready range moves only to be served, and
 * a suspect stays where it is being tried.
 */
export function suitsBalance(range: RangeReadiness, to: Node): boolean {
  return (range.failure ?? range.suspects) === undefined && !range.putOffMs && !isBarred(range, to);
}

/** How much longer a failing range stays with its owner, which may yet recover. */
export function rescueInMs({ earlierCount, forMs, isSlow, isTrial }: Failure): number {
  if (isSlow) return Infinity;
  if (isTrial && earlierCount === 0) return 0;
  return Math.max(0, waitAfter("rescue", { count: earlierCount + 1 }) - forMs);
}

/** The ranges that one plan gives to each node, against the room that the node has. */
export class Intake {
  readonly #taken = new Map<string, Map<string, number>>();
  readonly #common = new Map<string, boolean>();

  take(keyspace: Keyspace, { nodeId }: Node): void {
    const taken = this.#taken.get(keyspace.name) ?? new Map<string, number>();
    this.#taken.set(keyspace.name, taken.set(nodeId, (taken.get(nodeId) ?? 0) + 1));
  }

  hasRoom(keyspace: Keyspace, node: Node): boolean {
    return fitnessOf(keyspace, node).room > (this.#taken.get(keyspace.name)?.get(node.nodeId) ?? 0);
  }

  /**
   * A range that is being wound down cannot wait, and a sick target would never have room. A
   * process that is shutting down keeps only ranges that it serves, and only while it has time.
   */
  admitsDrain(keyspace: Keyspace, range: RangeView, from: NodeView, to: NodeView): boolean {
    const { state } = fitnessOf(keyspace, to);
    const canWait =
      from.isLeaving !== true ||
      (range.failure === undefined && keyspace.isStopPaced?.(from, to) === true);
    const isPaced =
      canWait && range.needsTarget !== true && (state === "ready" || state === "unheard");
    return !isPaced || (this.hasRoom(keyspace, to) && !mayYetLoadEarly(keyspace, from, to));
  }

  /**
   * Those of the nodes that may take a failing range now. Waiting would not serve the range, so a
   * node that is known to work takes any number.
   */
  rescuers(
    keyspace: KeyspaceView,
    range: RangeView,
    nodes: readonly NodeView[],
  ): readonly NodeView[] {
    const { failure, ownerId } = range;
    if (failure === undefined || rescueInMs(failure) > 0) return [];
    if (failure.overdue && failure.forMs < TUNING.commonWaitMs && this.#isCommon(keyspace))
      return [];
    const able = nodes.filter((node) => {
      const { isServing, reportAgeMs, state, waits } = fitnessOf(keyspace, node);
      // Where loads are slow on every node, a move would only start this one again.
      if (waits === "overdue" || (waits === "long" && failure.overdue)) return false;
      const isWorking = state === "ready" && isServing;
      if (node.nodeId === ownerId || !(isWorking || this.hasRoom(keyspace, node))) return false;
      if (isBarred(range, node) && failure.forMs < STEP_WAITS.rescue.maxMs) return false;
      return (
        (failure.isTrial && state === "ready") || failure.forMs - reportAgeMs >= TUNING.spreadMs
      );
    });
    const best = fittest(keyspace, able, range);
    const untried = best.filter(({ nodeId }) => range.failedOn?.has(nodeId) !== true);
    if (untried.length > 0) return untried;
    // Trying the nodes in turn finds the one that has recovered.
    const oldestId = [...(range.failedOn?.keys() ?? [])].find((id) =>
      best.some(({ nodeId }) => nodeId === id),
    );
    return best.filter(({ nodeId }) => nodeId === oldestId);
  }

  /** Whether most other owners wait too. The few that do not may only have had empty ranges. */
  #isCommon(keyspace: KeyspaceView): boolean {
    const known = this.#common.get(keyspace.name);
    if (known !== undefined) return known;
    const owners = [...keyspace.counts].filter(([, count]) => count > 0);
    const waiting = owners.filter(([nodeId]) => fitnessOf(keyspace, { nodeId }).waits);
    // The owner of the overdue range is in both lists.
    const isCommon = 2 * (waiting.length - 1) > owners.length - 1;
    this.#common.set(keyspace.name, isCommon);
    return isCommon;
  }
}
