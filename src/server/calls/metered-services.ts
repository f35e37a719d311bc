/**
 * Counts and times the unary calls that a server answers, by method. The time runs from the decoded
 * request to the answer, so it leaves out the network and calls that admission has refused.
 */

import { DurationHistogram } from "../../admin/duration-histogram.ts";
import type { RpcMetrics } from "../../admin/port.ts";
import type { Clock } from "../../replica/ports.ts";
import { type ApiServices, type CallContext, methodOf } from "../../wire/api-services.ts";
import { byMethod } from "../../wire/methods.ts";

export interface MeteredServices {
  readonly services: ApiServices;
  /** Of the methods that were called. */
  metrics(): readonly RpcMetrics[];
}

export function meteredServices(services: ApiServices, clock: Clock): MeteredServices {
  const meters: { method: string; results: Record<string, number>; times: DurationHistogram }[] =
    [];
  const metered = byMethod<ApiServices>((named) => {
    const { row } = named;
    const run = methodOf(services, named);
    if (row.kind !== "unary") return run;
    const results: Record<string, number> = {};
    const times = new DurationHistogram();
    meters.push({ method: row.path.slice(row.path.lastIndexOf("/") + 1), results, times });
    return async (request: unknown, context: CallContext) => {
      const startMs = clock.nowMs();
      const answer = await run(request, context);
      const result = answer.ok ? "OK" : answer.error.reason;
      results[result] = (results[result] ?? 0) + 1;
      times.observeMs(clock.nowMs() - startMs);
      return answer;
    };
  });
  return {
    services: metered,
    metrics: () =>
      meters
        .filter(({ results }) => Object.keys(results).length > 0)
        .map(({ method, results, times }) => ({
          method,
          results: { ...results },
          times: times.snapshot(),
        })),
  };
}
