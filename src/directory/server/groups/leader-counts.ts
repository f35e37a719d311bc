/**
 * Counts a group's changes of leader, and tells elections from planned transfers. Only the winner
 * knows which it was: a candidate that its leader has asked to campaign skips the pre-vote.
 */

import type { Transition } from "../../raft/output.ts";

export class LeaderCounts {
  /** Every change that this server has seen. */
  changes = 0;
  /** The elections that this server has won without a transfer. */
  electionsWon = 0;
  #hasPreVoted = false;

  note(transition: Transition): void {
    const { kind } = transition;
    if (isLeaderChange(transition)) this.changes++;
    if (kind === "becameLeader" && this.#hasPreVoted) this.electionsWon++;
    if (kind === "becamePreCandidate") this.#hasPreVoted = true;
    else if (kind === "becameLeader" || kind === "becameFollower") this.#hasPreVoted = false;
  }
}

export function isLeaderChange(transition: Transition): boolean {
  if (transition.kind === "becameLeader") return true;
  return transition.kind === "becameFollower" && transition.leaderId !== undefined;
}
