// The table of storage nodes, and the page of one node.
// A node's page shows the map with the other owners dimmed.
import type { VNode } from "preact";
import { printableLine } from "../base/printable.ts";
import { Command, Facts, NodeLink, Table } from "./parts.tsx";
import type { Cluster, StorageNode } from "./records.tsx";
import { Strip } from "./strip.tsx";

const STRIPS_MAX = 4;

function stateOf({ sessionOpen, draining }: StorageNode): string {
  return `${sessionOpen ? "up" : "down"}${draining === true ? ", draining" : ""}`;
}

function labelsOf({ labels }: StorageNode): string {
  return (
    Object.entries(labels)
      .map(([name, value]) => `${name}=${value}`)
      .join(", ") || "–"
  );
}

export function NodeTable({ cluster }: { cluster: Cluster }): VNode {
  const most = Math.max(1, ...cluster.nodes.map((node) => Number(node.rangesOwned)));
  return (
    <section>
      <h2>Storage nodes</h2>
      <Table
        head={["Node", "State", "Ranges", "Zone", "Labels"]}
        empty="No storage node has registered."
        rows={cluster.nodes.map((node) => [
          <NodeLink cluster={cluster} nodeId={node.nodeId} />,
          <span class={node.sessionOpen ? "" : "failure"}>{stateOf(node)}</span>,
          <>
            <progress aria-hidden="true" max={most} value={Number(node.rangesOwned)} />{" "}
            {Number(node.rangesOwned).toLocaleString("en")}
          </>,
          node.zone || "–",
          labelsOf(node),
        ])}
      />
    </section>
  );
}

export function NodePage({ cluster, nodeId }: { cluster: Cluster; nodeId: string }): VNode {
  const node = cluster.nodes.find((one) => one.nodeId === nodeId);
  if (node === undefined) return <p class="quiet">No node {printableLine(nodeId)} is listed.</p>;
  return (
    <>
      <section>
        <h2>Node {printableLine(nodeId)}</h2>
        <Facts
          of={{
            State: stateOf(node),
            Ranges: node.rangesOwned,
            Incarnation: node.incarnation,
            Zone: node.zone || "–",
            Addresses: node.addresses.join(", ") || "–",
            Labels: labelsOf(node),
          }}
        />
        <Command words={["node", "can-stop", nodeId]} />
        <Command words={["node", node.draining === true ? "undrain" : "drain", nodeId]} />
      </section>
      {cluster.keyspaces.slice(0, STRIPS_MAX).map(({ name }) => (
        <section key={name}>
          <h2>Its ranges in {name}</h2>
          <Strip cluster={cluster} keyspace={name} nodeId={nodeId} />
        </section>
      ))}
    </>
  );
}
