/**
 * Reports that a new copy has caught up. For the destination of a move that report records a
 * successor, and the lease is no longer renewed. So the application finishes with the range first,
 * and a move for balance waits for a moment without running requests (law 40).
 */

import { limited, sleep } from "../../../client/wait.ts";
import type { CopyReport, GetCopyAnswer } from "../../../../common/wire/api.ts";
import type { OwnerContext, Report } from "../context.ts";

/** Well below the time after which the shard aborts a move that makes no progress. */
const WAITING_EVERY_MS = 4_000;
const ASK_AGAIN_MS = 2_000;
/** A waiting move keeps other moves of its range and its nodes from starting. */
const PUT_OFF_MS_MAX = 120_000;

interface LevelCopy {
  readonly rangeId: string;
  /** Without `handOverCause` the owner stays, or the cluster cannot wait for it. */
  readonly copy: GetCopyAnswer | undefined;
  readonly progress: CopyReport["progress"];
  /** Aborts when the copy is no longer fed. */
  readonly signal: AbortSignal;
  readonly report: (report: Report, isRepeated: boolean) => Promise<unknown>;
}

export async function reportCaughtUp(
  { clock, reports, timers, vacate }: OwnerContext,
  { copy, progress, rangeId, report, signal }: LevelCopy,
): Promise<unknown> {
  if (copy?.isOfEmptyRange === true) await reports.gather();
  const cause = copy?.handOverCause;
  const startMs = clock.nowMs();
  let [isVacant, reportedMs] = [false, startMs];
  let vacating: Promise<boolean> | undefined;
  while (cause !== undefined) {
    if (vacating === undefined && clock.nowMs() - startMs > PUT_OFF_MS_MAX) {
      const why =
        "it was put off, because requests at the owner outlast drainMs or its flush fails";
      return report({ event: "withdrawn", why }, true);
    }
    vacating ??= vacate(rangeId, cause, signal);
    const ended = await limited(vacating, timers, WAITING_EVERY_MS, signal);
    if (signal.aborted) return undefined;
    if (ended.kind === "answered") [isVacant, vacating] = [ended.value, undefined];
    if (isVacant) break;
    if (clock.nowMs() - reportedMs >= WAITING_EVERY_MS / 2) {
      reportedMs = clock.nowMs();
      void report({ event: "waiting", progress }, false);
    }
    if (vacating === undefined) await sleep(timers, ASK_AGAIN_MS, signal);
  }
  return report({ event: "caughtUp", progress }, true);
}
