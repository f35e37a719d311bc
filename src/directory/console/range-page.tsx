// The page of one range: its owner and why, its lease, replicas, load and history.
// The command that it offers for a grant is a dry run.
import type { VNode } from "preact";
import { commandLine } from "../../common/base/text/command-line.ts";
import { printableLine } from "../../common/base/text/printable.ts";
import { copyFault } from "../health/subjects.ts";
import { freshOf, usePolled } from "./api.tsx";
import { History } from "./history.tsx";
import { RangeLoad } from "./load.tsx";
import {
  Bounds,
  Command,
  Facts,
  Failure,
  healthOf,
  isHashed,
  linkTo,
  Missing,
  NodeLink,
  Old,
  seconds,
} from "./parts.tsx";
import type { Bucket, Cluster, Descriptor, StorageNode } from "./records.tsx";

interface RangeAnswer {
  readonly range: { readonly descriptor: Descriptor; readonly successor?: { nodeId: string } };
  readonly leaseRemainingMs: string;
}

export function RangePage({ cluster, rangeId }: { cluster: Cluster; rangeId: string }): VNode {
  const answer = usePolled<RangeAnswer>("v1/directory/getRange", { rangeId });
  const { value, problem } = answer;
  if (problem?.reason === "INVALID")
    return (
      <Missing what="range" name={rangeId}>
        <Failure of={answer} />
      </Missing>
    );
  if (value === undefined && problem?.reason !== "NOT_FOUND") return <Failure of={answer} />;
  const version = value?.range.descriptor.descriptorRevision ?? "retired";
  const asOfMs = answer.asOfMs ?? cluster.asOfMs;
  return (
    <>
      {value === undefined ? (
        <section>
          <h2>
            Range {printableLine(rangeId)} <small>does not exist now</small>
          </h2>
        </section>
      ) : (
        <Present cluster={cluster} rangeId={rangeId} answer={value} asOfMs={asOfMs} />
      )}
      <History
        key={rangeId}
        cluster={cluster}
        rangeId={rangeId}
        version={version}
        asOfMs={asOfMs}
      />
    </>
  );
}

function Present(props: {
  cluster: Cluster;
  rangeId: string;
  answer: RangeAnswer;
  asOfMs: number | undefined;
}): VNode {
  const { asOfMs, cluster, rangeId, answer } = props;
  const why = freshOf(usePolled<{ message: string }>("v1/ownership/explainRange", { rangeId }));
  const { descriptor, successor } = answer.range;
  const { keyspace, owner } = descriptor;
  const summary = usePolled<{ buckets: Bucket[] }>("v1/directory/summarizeRanges", {
    keyspace,
    "span.startKey.hex": descriptor.span?.startKey?.hex || undefined,
    "span.endKey.hex": descriptor.span?.endKey?.hex || undefined,
    buckets: "1",
  });
  const refusesWrites = freshOf(summary)?.buckets[0]?.owners.some((one) => one.refusingCount);
  const hashed = isHashed(cluster, keyspace);
  const other = eligibleNode(cluster, descriptor);
  const lease = asOfMs === undefined ? `${seconds(answer.leaseRemainingMs)} left` : "unknown";
  return (
    <section>
      <h2>
        Range {rangeId}
        <a href={linkTo({ page: "map", keyspace })}>in {keyspace}</a>
        <Old asOf={[asOfMs]} />
      </h2>
      {refusesWrites === true && (
        <p class="failure">
          This range refuses writes, because too few of its in-sync copies work.
        </p>
      )}
      <Facts
        of={{
          [hashed ? "Hash tokens" : "Keys"]: <Bounds span={descriptor.span} hashed={hashed} />,
          Owner: <MarkedNode cluster={cluster} nodeId={owner?.nodeId} />,
          Epoch: descriptor.epoch,
          Lease: owner === undefined ? "–" : lease,
          Successor: successor?.nodeId ?? "–",
          Replicas: <Copies cluster={cluster} range={descriptor} />,
          Load: <RangeLoad cluster={cluster} keyspace={keyspace} rangeId={rangeId} />,
        }}
      />
      {why !== undefined && (
        <p>
          <strong>Why:</strong> {printableLine(why.message)}
        </p>
      )}
      <Command line={commandLine("explain range", [rangeId])} />
      {other !== undefined && (
        <Command
          line={commandLine("grant", [], { range: rangeId, to: other.nodeId, "dry-run": true })}
        />
      )}
    </section>
  );
}

function MarkedNode({ cluster, nodeId }: { cluster: Cluster; nodeId: string | undefined }): VNode {
  const fault = copyFault(healthOf(cluster, nodeId)?.state);
  return (
    <>
      <NodeLink cluster={cluster} nodeId={nodeId} />
      {fault !== undefined && (
        <>
          {" "}
          <span class="tag warning">{fault}</span>
        </>
      )}
    </>
  );
}

/** A copy that has fallen out of sync leaves the range's list, and so counts as missing. */
function Copies({ cluster, range }: { cluster: Cluster; range: Descriptor }): VNode {
  const { replicas } = range;
  if (replicas.length === 0) return <>–</>;
  const wantedCount = cluster.keyspaces.find(({ name }) => name === range.keyspace)?.replicas ?? 0;
  const missingCount = wantedCount - replicas.length;
  return (
    <ul class="copies">
      {replicas.map(({ inSync, nodeId }) => (
        <li>
          <MarkedNode cluster={cluster} nodeId={nodeId} />
          {!inSync && (
            <>
              {" "}
              <span class="tag warning">not in sync</span>
            </>
          )}
        </li>
      ))}
      {missingCount > 0 && (
        <li>
          <span class="tag warning">{missingCount} more needed</span>
        </li>
      )}
    </ul>
  );
}

/** Another node that may own the range, by the planner's rules (law 34). */
function eligibleNode(cluster: Cluster, range: Descriptor): StorageNode | undefined {
  const keyspace = cluster.keyspaces.find(({ name }) => name === range.keyspace);
  if (keyspace === undefined) return undefined;
  const states = new Map(cluster.health?.nodes.map(({ nodeId, state }) => [nodeId, state]));
  const up = cluster.nodes.filter(({ nodeId }) => states.get(nodeId) === "up");
  const namesIt = (node: StorageNode): boolean => node.keyspaces?.includes(keyspace.name) === true;
  const hasWorkers = up.some((node) => node.addresses.length === 0 && namesIt(node));
  const needsCopy = keyspace.dataKind === "LOCAL_DATA" && range.epoch !== "0";
  const labels = Object.entries(keyspace.requiredLabels ?? {});
  return up
    .filter(({ draining, nodeId }) => draining !== true && nodeId !== range.owner?.nodeId)
    .filter((node) => (node.keyspaces?.length ? namesIt(node) : !hasWorkers))
    .filter((node) => labels.every(([name, value]) => node.labels[name] === value))
    .find(
      ({ nodeId }) =>
        !needsCopy || range.replicas.some((one) => one.nodeId === nodeId && one.inSync),
    );
}
