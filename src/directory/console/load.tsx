// Request rates, as bars over a strip and as a figure for one range. Only the leader of a shard
// collects them, and it reports the busiest ranges only.
import type { VNode } from "preact";
import { freshOf, usePolledAll } from "./api.tsx";
import { joinLoads, loadQueries, whyUnknown } from "./model/loads.tsx";
import { count } from "./parts.tsx";
import type { Answer, Bucket, Cluster, Load } from "./records.tsx";

const LOAD_EVERY_MS = 3_000;

export function useLoad({ keyspaces }: Cluster, keyspace: string): Answer<Load> {
  const queries = keyspaces.filter(({ name }) => name === keyspace).flatMap(loadQueries);
  const answer = usePolledAll<Load>("v1/ownership/getLoad", queries, LOAD_EVERY_MS);
  const parts = freshOf(answer);
  return { value: parts && joinLoads(parts), problem: answer.problem };
}

export function RangeLoad(props: { cluster: Cluster; keyspace: string; rangeId: string }): VNode {
  const { cluster, keyspace, rangeId } = props;
  const load = useLoad(cluster, keyspace).value;
  const rates = load?.ranges.find((range) => range.rangeId === rangeId)?.rates;
  return <>{rates === undefined ? "–" : `${rates.requests} requests/s`}</>;
}

export function LoadBars(props: { load: Answer<Load>; buckets: readonly Bucket[] }): VNode | null {
  const load = props.load.value;
  if (load === undefined) return null;
  if (!load.isLeader) return <small>{whyUnknown(props.load)}</small>;
  // Keys in hex sort like their bytes.
  const rates = props.buckets.map(({ span }) => {
    const [start, end] = [span?.startKey?.hex ?? "", span?.endKey?.hex ?? ""];
    return load.ranges.reduce((sum, range) => {
      const key = range.span?.startKey?.hex ?? "";
      const isInside = key >= start && (end === "" || key < end);
      return isInside ? sum + Number(range.rates?.requests ?? 0) : sum;
    }, 0);
  });
  const most = Math.max(0, ...rates);
  if (most === 0) return null;
  return (
    <>
      <small>Load, up to {count(most, "request")}/s</small>
      <div class="load">
        {rates.map((rate) => (
          <i title={`${rate} requests/s`} style={{ height: `${(100 * rate) / most}%` }} />
        ))}
      </div>
    </>
  );
}
