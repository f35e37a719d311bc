/**
 * The stage that counts and times unary calls by method. The time runs from the decoded request to
 * the answer, so it leaves out the network and calls that admission has refused. A call that stands
 * for many is counted as those.
 */

import type { Result } from "../../../common/base/result.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { DurationHistogram } from "../../admin/duration-histogram.ts";
import type { CallHost, Stage } from "./call-host.ts";

type Count = (answer: Result<unknown, Refusal>, tookMs: number) => void;

/** For each server, by the method's path. */
const COUNTS = new WeakMap<CallHost["meters"], Map<string, Count>>();

export const meter: Stage = (next, { row: { parts, path } }, { clock, meters }) => {
  const counts = COUNTS.get(meters) ?? new Map<string, Count>();
  const count = newCount(path, meters);
  COUNTS.set(meters, counts.set(path, count));
  return async (request, context) => {
    const startMs = clock.nowMs();
    const answer = await next(request, context);
    const tookMs = clock.nowMs() - startMs;
    if (parts === undefined) count(answer, tookMs);
    else for (const one of parts.list(request, answer)) counts.get(one.path)?.(one.answer, tookMs);
    return answer;
  };
};

function newCount(path: string, meters: CallHost["meters"]): Count {
  const method = path.slice(path.lastIndexOf("/") + 1);
  const results: Record<string, number> = {};
  const times = new DurationHistogram();
  meters.push(() =>
    Object.keys(results).length === 0
      ? undefined
      : { method, results: { ...results }, times: times.snapshot() },
  );
  return (answer, tookMs) => {
    const result = answer.ok ? "OK" : answer.error.reason;
    results[result] = (results[result] ?? 0) + 1;
    times.observeMs(tookMs);
  };
}
