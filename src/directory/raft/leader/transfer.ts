/**
 * Moving leadership to a chosen follower (Ongaro §3.10): the leader takes no more proposals, lets
 * the follower catch up, and tells it to stand at once. It goes on as before when it still leads
 * after the time for that (R25), unless it is to resign. All of it is part of the leader's role, so
 * nothing of it outlives that role. What the follower does is in election.ts.
 */

import type { ReplicaId } from "../../../common/base/brands.ts";
import { endQuiet } from "../idle.ts";
import type { TransferInput } from "../input.ts";
import { exchangeTicks } from "../pace.ts";
import type { Progress } from "./progress.ts";
import { stepDown } from "../role.ts";
import { type LeaderRole, progressOf, type RaftState } from "../state.ts";

/**
 * Begins, or says in a transition why not. Without a target it is the follower whose log is the
 * longest; asked again for the same one, it goes on.
 */
export function transfer(state: RaftState, input: Omit<TransferInput, "kind" | "nowMs">): void {
  const { target, orResigns = false } = input;
  const { role, outbox, term } = state;
  if (role.kind !== "leader") {
    outbox.transition({ kind: "transferRefused", term, reason: "notLeader" });
    return;
  }
  if (role.transfer !== undefined && (target ?? role.transfer.target) === role.transfer.target) {
    return;
  }
  const progress = chooseTarget(state, role, target);
  const isReady = role.isReady && role.transfer === undefined;
  if (progress === undefined || !isReady) {
    const reason = isReady ? "targetNotHeard" : "notReady";
    outbox.transition({ kind: "transferRefused", term, reason });
    return;
  }
  // For the rest of the term: a TimeoutNow may arrive long after the transfer was given up, and
  // the election that it starts passes every promise (R31).
  role.lease = undefined;
  role.transfer = { target: progress.peer, orResigns, elapsedTicks: 0 };
  endQuiet(role);
  outbox.transition({ kind: "transferStarted", term, target: progress.peer });
  tellWhenCaughtUp(state, role);
}

/** The target has acknowledged something: perhaps it holds everything now. */
export function onTransferProgress(state: RaftState, leader: LeaderRole, from: ReplicaId): void {
  if (leader.transfer?.target === from) tellWhenCaughtUp(state, leader);
}

/** Told again with every tick: the word may be lost. A learner leads no longer than it must. */
export function tickTransfer(state: RaftState, leader: LeaderRole): void {
  const { transfer: running } = leader;
  if (running === undefined) {
    const { learners } = state.configurations.current.configuration;
    if (leader.isReady && learners.includes(state.self)) transfer(state, { target: undefined });
    return;
  }
  running.elapsedTicks++;
  // The target catches up, and then stands. A slow leader does not make the group wait for itself.
  const addedTicks = running.orResigns ? 0 : 2 * exchangeTicks(state);
  if (running.elapsedTicks < state.config.electionTimeoutTicksMin + addedTicks) {
    tellWhenCaughtUp(state, leader);
    return;
  }
  if (running.orResigns) {
    stepDown(state, "slow");
    return;
  }
  leader.transfer = undefined;
  const { target } = running;
  state.outbox.transition({ kind: "transferAborted", term: state.term, target });
}

function tellWhenCaughtUp(state: RaftState, leader: LeaderRole): void {
  const { transfer: running } = leader;
  if (running === undefined) return;
  const progress = progressOf(leader, running.target);
  if (progress === undefined || progress.matchIndex < state.log.lastIndex) return;
  state.outbox.sendNow(running.target, { kind: "timeoutNow", term: state.term });
}

function chooseTarget(
  state: RaftState,
  leader: LeaderRole,
  target: ReplicaId | undefined,
): Progress | undefined {
  const { voters } = state.configurations.current.configuration;
  const heard = leader.progress.filter(
    (each) =>
      voters.includes(each.peer) && each.isHeardWithin(state.config.electionTimeoutTicksMin),
  );
  if (target !== undefined) return heard.find(({ peer }) => peer === target);
  return heard.toSorted((a, b) => b.matchIndex - a.matchIndex)[0];
}
