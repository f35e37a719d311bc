// Request rates, as bars over a strip and as a figure for one range. Only the leader of a shard
// collects them, and it reports the busiest ranges only.
import type { VNode } from "preact";
import { usePolled } from "./api.tsx";
import type { Bucket, Span } from "./records.tsx";

const LOAD_EVERY_MS = 3_000;

interface Load {
  readonly header: { readonly leaderServerId: number };
  readonly isLeader: boolean;
  readonly ranges: readonly {
    readonly rangeId: string;
    readonly span?: Span;
    readonly rates?: { readonly requests: string };
  }[];
}

function useLoad(keyspace: string): Load | undefined {
  return usePolled<Load>("v1/ownership/getLoad", { keyspace, limit: "200" }, LOAD_EVERY_MS).value;
}

function elsewhere(load: Load): string {
  return `shown by the console of s${load.header.leaderServerId}, the shard's leader`;
}

export function RangeLoad({ keyspace, rangeId }: { keyspace: string; rangeId: string }): VNode {
  const load = useLoad(keyspace);
  if (load?.isLeader === false) return <>{elsewhere(load)}</>;
  const rates = load?.ranges.find((range) => range.rangeId === rangeId)?.rates;
  return <>{rates === undefined ? "–" : `${rates.requests} requests/s`}</>;
}

export function LoadBars(props: { keyspace: string; buckets: readonly Bucket[] }): VNode | null {
  const load = useLoad(props.keyspace);
  if (load === undefined) return null;
  if (!load.isLeader) return <small>Load is {elsewhere(load)}.</small>;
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
      <small>Load, up to {most.toLocaleString("en")} requests/s</small>
      <div class="load">
        {rates.map((rate) => (
          <i title={`${rate} requests/s`} style={{ height: `${(100 * rate) / most}%` }} />
        ))}
      </div>
    </>
  );
}
