/**
 * Majorities: the one place that knows how many voters make a quorum, and that a joint
 * configuration needs one of each half (Raft §6).
 */

import { assert } from "../../common/base/assert.ts";
import type { LogIndex, ReplicaId } from "../../common/base/brands.ts";
import type { Configuration } from "./configuration.ts";

/** The smallest number of voters of which any two sets share a member. */
export function quorumSize(voters: number): number {
  assert(voters >= 1, "a quorum needs voters");
  return Math.floor(voters / 2) + 1;
}

/** Whether those for whom it holds are a quorum. Without any voters there is none. */
export function isQuorum(
  { voters, outgoing }: Configuration,
  holds: (voter: ReplicaId) => boolean,
): boolean {
  if (voters.length === 0) return false;
  return isMajority(voters, holds) && (outgoing.length === 0 || isMajority(outgoing, holds));
}

/** Highest index that a quorum holds, by what each voter holds; 0 without any voters. */
export function quorumIndex(
  { voters, outgoing }: Configuration,
  indexOf: (voter: ReplicaId) => LogIndex,
): LogIndex {
  const index = majorityIndex(voters, indexOf);
  if (outgoing.length === 0) return index;
  return Math.min(index, majorityIndex(outgoing, indexOf)) as LogIndex;
}

function isMajority(voters: readonly ReplicaId[], holds: (voter: ReplicaId) => boolean): boolean {
  let count = 0;
  for (const voter of voters) if (holds(voter)) count++;
  return count >= quorumSize(voters.length);
}

/** Groups are small, so counting beats sorting a copy: this runs at each acknowledgement. */
function majorityIndex(
  voters: readonly ReplicaId[],
  indexOf: (voter: ReplicaId) => LogIndex,
): LogIndex {
  let best = 0 as LogIndex;
  for (const voter of voters) {
    const candidate = indexOf(voter);
    if (candidate > best && isMajority(voters, (other) => indexOf(other) >= candidate)) {
      best = candidate;
    }
  }
  return best;
}
