/**
 * Sends a node's load to the leader of each shard. Reports are best effort: one that fails is
 * dropped silently. A node without load sends few, once the leader's window holds nothing else
 * (decision 0090), and looks for new load when a renewal has woken it anyway.
 */

import { REPORT_EVERY_MS, REPORT_RANGES_MAX } from "../../../common/base/usage.ts";
import { sleep, type Waker } from "../../client/wait.ts";
import type { Owner, ReportLoadRequest } from "../../../common/wire/api.ts";
import type { GroupSeat } from "../group/group-seat.ts";
import type { GuardedGroup } from "../guard/admission.ts";
import type { SeatOptions } from "../seat-options.ts";
import type { LoadMeter } from "./load-meter.ts";

/** A report is not hedged or repeated at a silent server, and is over before the next one. */
const LIMITS = { deadlineMs: REPORT_EVERY_MS, attemptMs: REPORT_EVERY_MS };
/** So many empty reports fill the leader's window of a minute. */
const EMPTY_REPORTS = 12;
/** The leader forgets a node after that minute, so one of these reports may be lost. */
const RESTING_EVERY_MS = 25_000;

/** The reports to one shard. */
interface Line {
  rangesWanted: number;
  /** The end of the time that the last report covered. */
  sinceMs: number;
  /** How many in a row the leader has taken that were empty. */
  emptyCount: number;
  /** A report has had load in it, so the leader's window may hold some. */
  hadLoad: boolean;
  /** The summons that was known at the last one. A new leader makes another. */
  summoned: number | undefined;
}

interface Parts {
  readonly meter: LoadMeter;
  readonly groups: readonly (GuardedGroup & Pick<GroupSeat, "lateness" | "session" | "summons">)[];
  readonly owner: Owner;
  readonly stopped: AbortSignal;
  /** Woken by the answer to each renewal. */
  readonly renewed: Waker;
}

export async function reportLoads(
  { client, clock, maxRequestsPerSecond = 0, measures, timers }: SeatOptions,
  parts: Parts,
): Promise<void> {
  const { groups, meter, owner, stopped: signal } = parts;
  const lines = new WeakMap<object, Line>();
  const send = async (line: Line, report: ReportLoadRequest, emptyCount: number): Promise<void> => {
    const options = { ...LIMITS, signal };
    line.emptyCount = 0;
    let answer = await client.ownership.reportLoad(report, options);
    // A follower's answer has told the client who leads.
    if (!answer.isLeader && answer.header.leaderServerId !== undefined)
      answer = await client.ownership.reportLoad(report, options);
    if (answer.isLeader) line.emptyCount = emptyCount;
    line.rangesWanted = Math.min(REPORT_RANGES_MAX, answer.rangesWanted ?? Infinity);
    for (const rangeId of answer.middlesWanted ?? []) measures?.onMiddleWanted(rangeId);
  };
  let nowMs: number = clock.nowMs();
  /** When the next empty report is due. -Infinity: some shard gets a report in every round. */
  let restsUntilMs = -Infinity;
  for (let sequence = 1; ; sequence++) {
    await untilRound({ ...parts, clock, timers }, restsUntilMs);
    if (signal.aborted) return;
    const first = {
      rangesWanted: REPORT_RANGES_MAX,
      sinceMs: nowMs,
      emptyCount: 0,
      hadLoad: false,
    };
    nowMs = clock.nowMs();
    const taking = meter.take(groups);
    let slice = taking.next();
    for (; slice.done !== true; slice = taking.next()) await sleep(timers, 0, signal);
    const measured = slice.value;
    const { nodeRequests } = measured;
    const measuresBytes = measures && true;
    const common = { owner, sequence, nodeRequests, maxRequestsPerSecond, measuresBytes };
    restsUntilMs = Infinity;
    const sent = groups.flatMap(({ keeper: { group }, lateness, session, summons }) => {
      const line = lines.get(summons) ?? { ...first, summoned: undefined };
      lines.set(summons, line);
      const listing = measured.listing(group, line.rangesWanted);
      const isEmpty = nodeRequests + listing.ranges.length + (listing.rests?.length ?? 0) === 0;
      line.hadLoad ||= !isEmpty;
      const elapsedMs = Math.round(nowMs - line.sinceMs);
      const isSameLeader = summons.revision !== undefined && summons.revision === line.summoned;
      const isKnown = isSameLeader && line.emptyCount >= (line.hadLoad ? EMPTY_REPORTS : 1);
      // A late leader can do without the news that a node is idle, even if it has missed it.
      const mayWait = isKnown || lateness.isLate;
      const restMs = isEmpty && mayWait ? RESTING_EVERY_MS : -Infinity;
      const isDue = elapsedMs >= restMs;
      if (isDue) [line.sinceMs, line.summoned] = [nowMs, summons.revision];
      restsUntilMs = Math.min(restsUntilMs, line.sinceMs + restMs);
      if (!isDue) return [];
      // A shard that has no time for renewals must not spend any on load.
      if (session.isClusterAway) {
        line.emptyCount = 0;
        return [];
      }
      const report = { ...common, group, elapsedMs, ...listing };
      return send(line, report, isEmpty ? line.emptyCount + 1 : 0);
    });
    // A shard that does not answer must not delay the next report to the others.
    void Promise.allSettled(sent).then(() => measures?.onReported());
  }
}

async function untilRound(
  parts: Parts & Pick<SeatOptions, "clock" | "timers">,
  restsUntilMs: number,
): Promise<void> {
  const { clock, stopped, timers } = parts;
  const dueMs = clock.nowMs() + REPORT_EVERY_MS;
  if (restsUntilMs === -Infinity) await sleep(timers, REPORT_EVERY_MS, stopped);
  else await untilRenewal(parts, restsUntilMs);
  // The process has been paused, perhaps with its whole fleet, and the renewals go first.
  if (clock.nowMs() - dueMs > REPORT_EVERY_MS / 2) await sleep(timers, REPORT_EVERY_MS, stopped);
}

/** Waits for a renewal after half of the reports' interval, but at most for all of it. */
async function untilRenewal(
  { clock, renewed, stopped, timers }: Parts & Pick<SeatOptions, "clock" | "timers">,
  latestMs: number,
): Promise<void> {
  const endMs = Math.min(clock.nowMs() + REPORT_EVERY_MS, latestMs);
  const earliestMs = Math.min(clock.nowMs() + REPORT_EVERY_MS / 2, latestMs);
  do await renewed.pause(timers, Math.max(1, Math.ceil(endMs - clock.nowMs())), stopped);
  while (!stopped.aborted && clock.nowMs() < earliestMs);
}
