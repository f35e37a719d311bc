/**
 * The probes and metrics of a sidecar or gateway. All are read from counters when they are asked
 * for. A sidecar whose service is down is alive, because restarting it would not help.
 */

import type { HealthCheck } from "../../directory/admin/checks.ts";
import { byLabel, seriesText } from "../../directory/admin/metrics.ts";
import type { Series } from "../../directory/admin/series.ts";
import type { Surface } from "../../directory/admin/server.ts";
import type { ProxyStats } from "../../index.ts";
import { type RangeFields, rangeToJson } from "./hooks.ts";

const CUT_OFF = "it cannot reach owners that another proxy reaches; see `cadastre status`";

export interface ServiceFacts {
  readonly problem: string | undefined;
  /** Why the copies of its state are not in sync yet after its start. */
  readonly copies?: { readonly problem: string | undefined } | undefined;
  readonly isHung: boolean;
  readonly restarts: Readonly<Record<"crash" | "return", number>>;
  readonly ranges: () => readonly RangeFields[];
  readonly hooks: Readonly<Record<"ok" | "failed", number>>;
}

export interface FrontFacts {
  readonly keyspace: string;
  /** Undefined until the port is open. */
  readonly stats: ProxyStats | undefined;
  readonly connectionCount: number;
  readonly droppedCount: number;
  readonly isStopping: boolean;
  /** A gateway has none. */
  readonly service: ServiceFacts | undefined;
}

export function frontSurface(read: () => FrontFacts): Surface {
  return {
    liveness: () => [{ name: "event-loop", problem: undefined }],
    readiness: () => readiness(read()),
    metricsText: () => {
      const facts = read();
      const own = facts.service && seriesText(SIDECAR_SERIES, facts.service);
      return seriesText(PROXY_SERIES, facts) + (own ?? "");
    },
    statusJson: () => {
      const { keyspace, service } = read();
      return { keyspace, ranges: service?.ranges().map(rangeToJson) ?? [] };
    },
  };
}

export function isReady(facts: FrontFacts): boolean {
  return readiness(facts).every(({ problem }) => problem === undefined);
}

function readiness({ isStopping, service, stats }: FrontFacts): readonly HealthCheck[] {
  return [
    ...(service === undefined ? [] : [{ name: "service", problem: service.problem }]),
    ...(service?.copies ? [{ name: "copies-in-sync", problem: service.copies.problem }] : []),
    { name: "has-map", problem: stats?.isReady ? undefined : "no map has been received yet" },
    { name: "reaches-owners", problem: stats?.isCutOff ? CUT_OFF : undefined },
    { name: "not-draining", problem: isStopping ? "the process is stopping" : undefined },
  ];
}

const PROXY_SERIES: readonly Series<FrontFacts>[] = [
  {
    name: "cadastre_proxy_requests_total",
    type: "counter",
    help: "Requests that were served here (local), sent to an owner (forwarded), or keyless.",
    samples: ({ stats }) => {
      const { local = 0, forwarded = 0, keyless = 0 } = stats ?? {};
      return byLabel("route", { local, forwarded, keyless }, {});
    },
  },
  {
    name: "cadastre_proxy_failures_total",
    type: "counter",
    help: "Requests that failed without effect (refused), or may have had one (unknown).",
    samples: ({ stats }) => {
      const { refused = 0, unknown = 0 } = stats ?? {};
      return byLabel("outcome", { refused, unknown }, {});
    },
  },
  single("proxy_repeats_total", "Requests that were sent again.", ({ stats }) => stats?.repeated),
  single("proxy_open_requests", "Requests that have not ended.", ({ stats }) => stats?.open),
  single("proxy_waiting_requests", "Requests that await an owner.", ({ stats }) => stats?.waiting),
  single("proxy_streams", "Open WebSockets and event streams.", ({ stats }) => stats?.streams),
  single("proxy_connections", "Open connections to the port.", (facts) => facts.connectionCount),
  single(
    "proxy_dropped_connections_total",
    "Connections that were closed because of --max-connections.",
    (facts) => facts.droppedCount,
  ),
];

const SIDECAR_SERIES: readonly Series<ServiceFacts>[] = [
  single("sidecar_service_ready", "1 while the service passes its health check.", ({ problem }) =>
    Number(problem === undefined),
  ),
  single(
    "sidecar_service_hung",
    "1 while a service without a health path reads no connections.",
    ({ isHung }) => Number(isHung),
  ),
  {
    name: "cadastre_sidecar_restarts_total",
    type: "counter",
    help: "Restarts of the service after a crash, or because keys came back (return).",
    samples: ({ restarts }) => byLabel("cause", restarts, {}),
  },
  single("sidecar_ranges", "Ranges that the sidecar owns.", ({ ranges }) => ranges().length),
  {
    name: "cadastre_sidecar_hooks_total",
    type: "counter",
    help: "Calls of the service's hooks that succeeded (ok) or failed.",
    samples: ({ hooks }) => byLabel("result", hooks, {}),
  },
];

/** A series without labels. */
function single<Facts>(
  name: string,
  help: string,
  read: (facts: Facts) => number | undefined,
): Series<Facts> {
  return {
    name: `cadastre_${name}`,
    type: name.endsWith("_total") ? "counter" : "gauge",
    help,
    samples: (facts) => [{ labels: {}, value: read(facts) ?? 0 }],
  };
}
