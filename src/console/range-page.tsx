// The page of one range: its owner and why, its lease, replicas and load.
// The command that it offers for a grant is a dry run.
import type { VNode } from "preact";
import { printableLine } from "../base/printable.ts";
import { usePolled } from "./api.tsx";
import { RangeLoad } from "./load.tsx";
import {
  Command,
  Facts,
  Failure,
  isHashed,
  linkTo,
  NodeLink,
  seconds,
  spanText,
} from "./parts.tsx";
import type { Cluster, Descriptor } from "./records.tsx";

interface RangeAnswer {
  readonly range: { readonly descriptor: Descriptor; readonly successor?: { nodeId: string } };
  readonly leaseRemainingMs: string;
}

export function RangePage({ cluster, rangeId }: { cluster: Cluster; rangeId: string }): VNode {
  const answer = usePolled<RangeAnswer>("v1/directory/getRange", { rangeId });
  const why = usePolled<{ message: string }>("v1/ownership/explainRange", { rangeId });
  if (answer.value === undefined) return <Failure of={answer} />;
  const { descriptor, successor } = answer.value.range;
  const { keyspace, owner, replicas } = descriptor;
  const other = cluster.nodes.find((node) => node.sessionOpen && node.nodeId !== owner?.nodeId);
  const copies = replicas.map(({ nodeId, inSync }) => `${nodeId}${inSync ? "" : " (behind)"}`);
  return (
    <section>
      <h2>
        Range {rangeId}
        <a href={linkTo({ page: "map", keyspace })}>in {keyspace}</a>
      </h2>
      <Facts
        of={{
          Keys: <code>{spanText(descriptor.span, isHashed(cluster, keyspace))}</code>,
          Owner: <NodeLink cluster={cluster} nodeId={owner?.nodeId} />,
          Epoch: descriptor.epoch,
          Lease: owner === undefined ? "–" : `${seconds(answer.value.leaseRemainingMs)} left`,
          Successor: successor?.nodeId ?? "–",
          Replicas: copies.join(", ") || "–",
          Load: <RangeLoad keyspace={keyspace} rangeId={rangeId} />,
        }}
      />
      {why.value !== undefined && (
        <p>
          <strong>Why:</strong> {printableLine(why.value.message)}
        </p>
      )}
      <Command words={["explain", "range", rangeId]} />
      {other !== undefined && (
        <Command words={["grant", "--range", rangeId, "--to", other.nodeId, "--dry-run"]} />
      )}
    </section>
  );
}
