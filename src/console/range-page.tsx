// The page of one range: its owner and why, its lease, replicas and load, and its history.
// History follows the range back through splits and merges.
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
  RangeLink,
  seconds,
  spanText,
  Table,
} from "./parts.tsx";
import type { Cluster, Descriptor, Span } from "./records.tsx";

interface RangeAnswer {
  readonly range: { readonly descriptor: Descriptor; readonly successor?: { nodeId: string } };
  readonly leaseRemainingMs: string;
}

interface HistoryEvent {
  readonly cause: string;
  readonly epoch: string;
  readonly owner?: { readonly nodeId: string };
  readonly rangeId: string;
  readonly span?: Span;
  readonly timeMs: string;
  readonly actor?: string;
  readonly reason?: string;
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
    <>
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
      <History cluster={cluster} descriptor={descriptor} />
    </>
  );
}

function History({ cluster, descriptor }: { cluster: Cluster; descriptor: Descriptor }): VNode {
  const { keyspace, rangeId } = descriptor;
  const history = usePolled<{ events: HistoryEvent[] }>("v1/directory/getHistory", {
    keyspace,
    rangeId,
  });
  return (
    <section>
      <h2>History</h2>
      <Failure of={history} />
      <Table
        head={["Time", "Cause", "Owner", "Epoch", "Range", "Keys", "Asked by", "Reason"]}
        empty={history.value === undefined ? "" : "No change is on record."}
        rows={(history.value?.events ?? []).map((event) => [
          new Date(Number(event.timeMs)).toLocaleString(),
          event.cause.toLowerCase().replaceAll("_", " "),
          <NodeLink cluster={cluster} nodeId={event.owner?.nodeId} />,
          event.epoch,
          <RangeLink rangeId={event.rangeId} />,
          <code>{spanText(event.span, isHashed(cluster, keyspace))}</code>,
          event.actor || "–",
          event.reason || "–",
        ])}
      />
    </section>
  );
}
