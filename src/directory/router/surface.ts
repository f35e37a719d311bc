/**
 * What a router says of itself over HTTP. One whose copy is old is not ready, but alive: a restart
 * would lose the only map that it has.
 */

import type { HealthCheck } from "../admin/checks.ts";
import { byLabel, seriesText } from "../admin/metrics.ts";
import type { Series } from "../admin/series.ts";
import type { Surface } from "../admin/server.ts";
import type { RouterShards } from "./shards.ts";

export interface RouterFacts {
  readonly shards: RouterShards;
  readonly maxStalenessMs: number;
  /** Aborted when the router stops. */
  readonly signal: AbortSignal;
}

export function routerSurface(facts: RouterFacts): Surface {
  const { shards } = facts;
  const relay = shards.first;
  return {
    liveness: () => [{ name: "event-loop", problem: undefined }],
    readiness: () => readiness(facts),
    metricsText: () => seriesText(SERIES, facts),
    statusJson: () => ({
      clusterId: relay.mirror?.header.clusterId ?? null,
      revision: String(relay.mirror?.history.revision ?? 0),
      stalenessMs: shards.stalenessMs === Infinity ? null : Math.ceil(shards.stalenessMs),
    }),
  };
}

function readiness({ maxStalenessMs, shards, signal }: RouterFacts): readonly HealthCheck[] {
  const { hasMap, stalenessMs } = shards.liveShards;
  const when =
    stalenessMs === Infinity
      ? "never confirmed"
      : `last confirmed ${Math.ceil(stalenessMs)} ms ago`;
  return [
    { name: "has-map", problem: hasMap ? undefined : "no map has been received yet" },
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
    samples: ({ shards }) => byLabel("source", shards.lookups, {}),
  },
  {
    name: "cadastre_router_staleness_seconds",
    type: "gauge",
    help: "Staleness of the router's copy of the map; +Inf until it is first confirmed.",
    samples: ({ shards }) => [{ labels: {}, value: shards.stalenessMs / 1_000 }],
  },
  {
    name: "cadastre_router_revision",
    type: "gauge",
    help: "Revision of the copy of the first shard.",
    samples: ({ shards }) => [{ labels: {}, value: shards.first.mirror?.history.revision ?? 0 }],
  },
];
