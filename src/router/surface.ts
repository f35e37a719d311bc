/**
 * What a router says of itself over HTTP. One whose copy is old is not ready, but alive: a restart
 * would lose the only map that it has.
 */

import type { HealthCheck } from "../admin/checks.ts";
import { byLabel, seriesText } from "../admin/metrics.ts";
import type { Series } from "../admin/series.ts";
import type { Surface } from "../admin/server.ts";
import type { RouterReads } from "./reads.ts";
import type { Relay } from "./relay.ts";

export interface RouterFacts {
  readonly relay: Relay;
  readonly reads: RouterReads;
  readonly maxStalenessMs: number;
  /** Aborted when the router stops. */
  readonly signal: AbortSignal;
}

export function routerSurface(facts: RouterFacts): Surface {
  const { relay } = facts;
  return {
    liveness: () => [{ name: "event-loop", problem: undefined }],
    readiness: () => readiness(facts),
    metricsText: () => seriesText(SERIES, facts),
    statusJson: () => ({
      clusterId: relay.mirror?.header.clusterId ?? null,
      revision: String(relay.mirror?.history.revision ?? 0),
      stalenessMs: relay.stalenessMs === Infinity ? null : Math.ceil(relay.stalenessMs),
    }),
  };
}

function readiness({ maxStalenessMs, relay, signal }: RouterFacts): readonly HealthCheck[] {
  const { mirror, stalenessMs } = relay;
  const when =
    stalenessMs === Infinity
      ? "never confirmed"
      : `last confirmed ${Math.ceil(stalenessMs)} ms ago`;
  return [
    { name: "has-map", problem: mirror === undefined ? "no map has been received yet" : undefined },
    {
      name: "staleness",
      problem: stalenessMs > maxStalenessMs ? `the map was ${when}` : undefined,
    },
    { name: "not-draining", problem: signal.aborted ? "the router is stopping" : undefined },
  ];
}

const SERIES: readonly Series<RouterFacts>[] = [
  {
    name: "cadastre_router_lookups_total",
    type: "counter",
    help: "Keys looked up in the router's copy (cache) or asked upstream (directory).",
    samples: ({ reads }) => byLabel("source", reads.lookups, {}),
  },
  {
    name: "cadastre_router_staleness_seconds",
    type: "gauge",
    help: "Staleness of the router's copy of the map; +Inf until it is first confirmed.",
    samples: ({ relay }) => [{ labels: {}, value: relay.stalenessMs / 1_000 }],
  },
  {
    name: "cadastre_router_revision",
    type: "gauge",
    help: "Revision of the copy.",
    samples: ({ relay }) => [{ labels: {}, value: relay.mirror?.history.revision ?? 0 }],
  },
];
