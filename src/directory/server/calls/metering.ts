/**
 * The stage that counts and times unary calls by method. The time runs from the decoded request to
 * the answer, so it leaves out the network and calls that admission has refused.
 */

import { DurationHistogram } from "../../admin/duration-histogram.ts";
import type { Stage } from "./call-host.ts";

export const meter: Stage = (next, { row: { path } }, { clock, meters }) => {
  const method = path.slice(path.lastIndexOf("/") + 1);
  const results: Record<string, number> = {};
  const times = new DurationHistogram();
  meters.push(() =>
    Object.keys(results).length === 0
      ? undefined
      : { method, results: { ...results }, times: times.snapshot() },
  );
  return async (request, context) => {
    const startMs = clock.nowMs();
    const answer = await next(request, context);
    const result = answer.ok ? "OK" : answer.error.reason;
    results[result] = (results[result] ?? 0) + 1;
    times.observeMs(clock.nowMs() - startMs);
    return answer;
  };
};
