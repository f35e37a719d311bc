/**
 * Sends a node's load to the leader of each shard. Reports are best effort: one that fails is
 * dropped silently, as all are by a cluster that is too old for them.
 */

import { REPORT_EVERY_MS, REPORT_RANGES_MAX } from "../../../common/base/usage.ts";
import { sleep } from "../../client/wait.ts";
import type { Owner, ReportLoadRequest } from "../../../common/wire/api.ts";
import type { GuardedGroup } from "../guard/admission.ts";
import type { SeatOptions } from "../seat-options.ts";
import type { LoadMeter } from "./load-meter.ts";

const DEADLINE_MS = 2_000;

export async function reportLoads(
  { client, clock, maxRequestsPerSecond = 0, measures, timers }: SeatOptions,
  parts: {
    readonly meter: LoadMeter;
    readonly groups: readonly GuardedGroup[];
    readonly owner: Owner;
    readonly stopped: AbortSignal;
  },
): Promise<void> {
  const { groups, meter, owner, stopped: signal } = parts;
  const wantedByGroup = new Map<number, number>();
  const send = async (report: ReportLoadRequest): Promise<void> => {
    const options = { deadlineMs: DEADLINE_MS, signal };
    let answer = await client.ownership.reportLoad(report, options);
    // A follower's answer has told the client who leads.
    if (!answer.isLeader) answer = await client.ownership.reportLoad(report, options);
    wantedByGroup.set(report.group, Math.min(REPORT_RANGES_MAX, answer.rangesWanted ?? Infinity));
    for (const rangeId of answer.middlesWanted ?? []) measures?.onMiddleWanted(rangeId);
  };
  let sinceMs = clock.nowMs();
  for (let sequence = 1; ; sequence++) {
    await sleep(timers, REPORT_EVERY_MS, signal);
    if (signal.aborted) return;
    const elapsedMs = Math.round(clock.nowMs() - sinceMs);
    sinceMs = clock.nowMs();
    const taking = meter.take(groups);
    let slice = taking.next();
    for (; slice.done !== true; slice = taking.next()) await sleep(timers, 0, signal);
    const measured = slice.value;
    const { nodeRequests } = measured;
    const common = { owner, sequence, elapsedMs, nodeRequests, maxRequestsPerSecond };
    // A shard that does not answer must not delay the next report to the others.
    void Promise.allSettled(
      groups.map(({ keeper: { group } }) =>
        send({
          ...common,
          group,
          measuresBytes: measures && true,
          ...measured.listing(group, wantedByGroup.get(group) ?? REPORT_RANGES_MAX),
        }),
      ),
    ).then(() => measures?.onReported());
  }
}
