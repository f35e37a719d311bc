/**
 * Idle groups send fewer heartbeats and need fewer ticks (R33, R34; decision 0109).
 *
 * A leader that has had nothing to do for an election timeout says in each heartbeat how much later
 * than usual the next one comes. The wait for a heartbeat, and the leader's wait for its quorum,
 * begin only after that time, and an unanswered heartbeat is repeated at the usual interval. So an
 * idle group tolerates as long a stall, and as many lost heartbeats, as a busy one.
 *
 * A group in which leases run is never idle, because its log time must keep pace. It is *calm* from
 * a tick without work until its next entry, and spaces its heartbeats in the same way.
 */

import type { TickInput } from "./input.ts";
import type { LeaderRole, RaftState } from "./state.ts";
import type { RaftConfig } from "./types.ts";

/** Log time must gain less than the guard time in one sleep, even if the timer is a little late. */
const SLEEP_MS_MAX = 200;

/** As far as routine renewals' entries are apart, so that one heartbeat follows each of them. */
const CALM_HEARTBEAT_MS = 250;

type Timing = Pick<RaftConfig, "electionTimeoutTicksMin" | "heartbeatTicks" | "tickMs">;

/** The most tick intervals that may pass between two ticks of an idle replica. */
export function ticksPerSleep(config: Timing): number {
  return Math.max(1, Math.min(thirdOfTimeout(config), Math.floor(SLEEP_MS_MAX / config.tickMs)));
}

export function leadsIdleGroup({ config }: RaftState, leader: LeaderRole): boolean {
  return leader.quietTicks >= config.electionTimeoutTicksMin;
}

/**
 * How much later than usual the leader's next heartbeat comes. The whole interval is at most two
 * thirds of the shortest election timeout, so a read lease lasts from one to the next (R31).
 */
export function addedHeartbeatTicks(state: RaftState, leader: LeaderRole): number {
  const { heartbeatTicks, tickMs } = state.config;
  const idleTicks = 2 * thirdOfTimeout(state.config);
  if (leadsIdleGroup(state, leader)) return idleTicks - heartbeatTicks;
  if (!leader.isCalm) return 0;
  return Math.max(0, Math.min(idleTicks, Math.floor(CALM_HEARTBEAT_MS / tickMs)) - heartbeatTicks);
}

/**
 * The upper end of the draw. A silence as short as a calm leader's is taken off it, so a frozen
 * leader of running leases is replaced no later than that of a busy group.
 */
export function longestTimeoutTicks({ config, role }: RaftState): number {
  const { electionTimeoutTicksMin: min, electionTimeoutTicksMax: max } = config;
  const announcedTicks = role.kind === "follower" ? role.announcedTicks : 0;
  if (announcedTicks * config.tickMs >= CALM_HEARTBEAT_MS) return max;
  // Most of the spread stays, because it keeps two followers from standing at once.
  return max - Math.min(announcedTicks, Math.floor((max - min) / 3));
}

/** The group has work, so heartbeats come at the usual interval. */
export function endQuiet(leader: LeaderRole): void {
  leader.quietTicks = 0;
  leader.isCalm = false;
}

/** Called at each of the leader's ticks. An append or a transfer ends the quiet by itself. */
export function countQuietTick(state: RaftState, leader: LeaderRole, tick: TickInput): void {
  const addedTicks = addedHeartbeatTicks(state, leader);
  const isQuiet = isSettled(state, leader);
  leader.isCalm = isQuiet && tick.mayCalm === true;
  if (!isQuiet || tick.mayIdle !== true) leader.quietTicks = 0;
  else if (!leadsIdleGroup(state, leader)) leader.quietTicks++;
  if (addedHeartbeatTicks(state, leader) <= addedTicks) return;
  // Heartbeats keep their usual interval until every follower has answered one that tells of more.
  for (const progress of leader.progress) progress.owesAnswer = true;
}

/** Whether no timeout can run out, and nothing has to be repeated, during a sleep. */
export function isIdle(state: RaftState): boolean {
  const { role, config } = state;
  if (role.kind === "leader") {
    return leadsIdleGroup(state, role) && role.progress.every(({ owesAnswer }) => !owesAnswer);
  }
  if (role.kind !== "follower" || role.announcedTicks === 0) return false;
  return role.forwardedReads.length === 0 && role.electionElapsedTicks <= thirdOfTimeout(config);
}

/** Ends the sleep that a tick interrupts, and begins the one that it announces. */
export function beginSleep(state: RaftState, { nowMs, sleepTicks = 1 }: TickInput): void {
  const skippedTicksMax = sleepTicks - 1;
  state.sleep =
    skippedTicksMax > 0 ? { sinceMs: nowMs, skippedTicksMax, countedTicks: 0 } : undefined;
}

/**
 * Counts the ticks that the host has slept through so far. It runs before each input, because an
 * input may reset a timeout, and the ticks before that must not count against the new one.
 */
export function countSkippedTicks(state: RaftState, isTick: boolean): void {
  const { sleep, role, nowMs, config } = state;
  if (sleep === undefined || !isIdle(state)) return;
  const intervals = (nowMs - sleep.sinceMs) / config.tickMs;
  const passedTicks = isTick ? Math.round(intervals) - 1 : Math.floor(intervals);
  const countedTicks = Math.min(passedTicks, sleep.skippedTicksMax);
  const ticks = countedTicks - sleep.countedTicks;
  if (ticks <= 0) return;
  state.sleep = { ...sleep, countedTicks };
  if (role.kind !== "leader") {
    role.electionElapsedTicks += ticks;
    return;
  }
  role.heartbeatElapsedTicks += ticks;
  for (const progress of role.progress) progress.contactElapsedTicks += ticks;
}

/** The whole log is applied here, and every member has it and keeps answering. */
function isSettled(state: RaftState, leader: LeaderRole): boolean {
  const { lastIndex } = state.log;
  if (!leader.isReady || leader.transfer !== undefined) return false;
  if (state.appliedIndex < lastIndex) return false;
  return leader.progress.every(
    (progress) =>
      progress.mode === "replicate" &&
      progress.matchIndex === lastIndex &&
      progress.isHeardWithin(thirdOfTimeout(state.config)),
  );
}

function thirdOfTimeout({ electionTimeoutTicksMin }: Timing): number {
  return Math.floor(electionTimeoutTicksMin / 3);
}
