// The graphs of requests, grants and unowned ranges. The frame of the console takes their samples,
// so they go on while another page is shown. Each starts at zero, and is scaled to its peak.
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { durationToText } from "../../common/base/text/duration-text.ts";
import { freshOf, nowMs, type Polled, usePolledAll } from "./api.tsx";
import {
  grantRate,
  type GrantReading,
  grantReading,
  type Measure,
  requestRate,
  unownedRanges,
} from "./model/measures.tsx";
import { currentOf, EMPTY_SERIES, runsOf, type Series, withSample } from "./model/series.tsx";
import { shardsOf } from "./parts.tsx";
import type { Cluster, Health, KeyspaceList, Status } from "./records.tsx";

const GRANTS_EVERY_MS = 2_000;
const SPAN_MS_MIN = 30_000;
/** These are the units of the drawing, which the browser stretches to its box. */
const [WIDTH, HEIGHT] = [300, 40];

interface Trend {
  readonly series: Series;
  readonly why?: string | undefined;
}

export type Trends = Readonly<Record<"requests" | "grants" | "unowned", Trend>>;

export function useTrends(
  cluster: Cluster,
  { health, spaces }: { health: Polled<Health>; spaces: Polled<KeyspaceList> },
): Trends {
  const shards = shardsOf(cluster);
  // The server catches up with each shard first, so that a replayed log is not taken for news.
  const queries = shards.map((linearizableGroup) => ({ linearizableGroup }));
  const counts = usePolledAll<Status>("v1/cluster/getStatus", queries, GRANTS_EVERY_MS);
  const reading = useRef<GrantReading | undefined>(undefined);
  const grants = useTrend(counts, (answers) => {
    const before = reading.current;
    const { value: unowned, why = "no answer" } = unownedRanges(freshOf(spaces));
    // Only a complete list of keyspaces names all shards.
    const round = unowned === undefined ? undefined : counts.round;
    reading.current = answers && round && grantReading(shards, answers, round);
    return answers && round ? grantRate(before, reading.current) : { why };
  });
  // The poll of the counts may wait for seconds when the cluster is already known not to answer.
  const silent = { series: withSample(grants.series, nowMs(), undefined), why: "no answer" };
  return {
    requests: useTrend(health, (answer) => requestRate(answer?.nodes, cluster.nodes)),
    grants: spaces.problem === undefined ? grants : silent,
    unowned: useTrend(spaces, unownedRanges),
  };
}

/** Takes one sample for each round of a poll. After a failure, `measure` gets no answer. */
function useTrend<T>(polled: Polled<T>, measure: (answer: T | undefined) => Measure): Trend {
  const [trend, setTrend] = useState<Trend>({ series: EMPTY_SERIES });
  const { round } = polled;
  useEffect(() => {
    if (round === undefined) return;
    const { value, why } = measure(freshOf(polled));
    setTrend(({ series }) => ({ series: withSample(series, round.endMs, value), why }));
  }, [round]);
  return trend;
}

export function Graphs({ trends: { grants, requests, unowned } }: { trends: Trends }): VNode {
  return (
    <section class="graphs" aria-label="Since this page was opened">
      <Graph title="Requests/s" about="to nodes, 1-min mean" trend={requests} />
      <Graph title="Grants/s" about="of ranges to nodes" trend={grants} />
      <Graph title="Unowned ranges" about="in all keyspaces" trend={unowned} />
    </section>
  );
}

function Graph({ about, title, trend }: { title: string; about: string; trend: Trend }): VNode {
  const { series, why = "measuring" } = trend;
  const atMs = nowMs();
  const current = currentOf(series, atMs);
  const peak = Math.max(0, ...series.points.map(({ value }) => value));
  const x = (ms: number): string => ((WIDTH * ms) / Math.max(SPAN_MS_MIN, atMs)).toFixed(1);
  const y = (value: number): string => (HEIGHT * (1 - value / (peak || 1))).toFixed(1);
  const runs = runsOf(series).map((run) => ({
    line: `M${run.map((point) => `${x(point.atMs)} ${y(point.value)}`).join("L")}`,
    startX: x(run[0]?.atMs ?? 0),
  }));
  const top = series.points.length > 0 && `peak ${numberText(peak)}`;
  return (
    <figure>
      <figcaption>
        <span>
          {title} <small>{about}</small>
        </span>
        <strong>{current === undefined ? "–" : numberText(current)}</strong>
      </figcaption>
      <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" aria-hidden="true">
        <path
          class="area"
          d={runs.map(({ line, startX }) => `${line}V${HEIGHT}H${startX}`).join("")}
        />
        <path class="line" d={runs.map(({ line }) => `${line}h0`).join("")} />
      </svg>
      <p>
        <small>last {durationToText(Math.max(1_000, atMs - (atMs % 1_000)))}</small>
        <small>{[current === undefined && why, top].filter(Boolean).join(" · ")}</small>
      </p>
    </figure>
  );
}

function numberText(value: number): string {
  return value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 1 : 0 });
}
