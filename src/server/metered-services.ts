/**
 * Counts and times the unary calls that a server answers, by method. The time runs from the decoded
 * request to the answer, so it leaves out the network and calls that admission has refused.
 */

import { DurationHistogram } from "../admin/duration-histogram.ts";
import type { RpcMetrics } from "../admin/port.ts";
import type { Clock } from "../replica/ports.ts";
import type { ApiServices, Unary } from "../wire/api-services.ts";
import { methodRows } from "../wire/methods.ts";

type Loose = Record<string, Record<string, Unary<unknown, unknown>>>;

export interface MeteredServices {
  readonly services: ApiServices;
  /** Of the methods that were called. */
  metrics(): readonly RpcMetrics[];
}

export function meteredServices(services: ApiServices, clock: Clock): MeteredServices {
  const metered: Loose = {};
  const meters: { method: string; results: Record<string, number>; times: DurationHistogram }[] =
    [];
  for (const { method, row, service } of methodRows()) {
    const run = (services as unknown as Loose)[service]?.[method] as Unary<unknown, unknown>;
    const methods = (metered[service] ??= {});
    methods[method] = run;
    if (row.kind !== "unary") continue;
    const results: Record<string, number> = {};
    const times = new DurationHistogram();
    meters.push({ method: row.path.slice(row.path.lastIndexOf("/") + 1), results, times });
    methods[method] = async (request, context) => {
      const startMs = clock.nowMs();
      const answer = await run(request, context);
      const result = answer.ok ? "OK" : answer.error.reason;
      results[result] = (results[result] ?? 0) + 1;
      times.observeMs(clock.nowMs() - startMs);
      return answer;
    };
  }
  return {
    services: metered as unknown as ApiServices,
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
