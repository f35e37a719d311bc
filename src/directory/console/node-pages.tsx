// The table of storage nodes, and the page of one node.
// A node's page shows the map with the other owners dimmed.
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { commandLine } from "../../common/base/text/command-line.ts";
import { printableLine } from "../../common/base/text/printable.ts";
import { compareNames } from "./model/paints.tsx";
import { Command, count, Facts, healthOf, NodeLink, Table, troubleOf } from "./parts.tsx";
import type { Cluster, StorageNode } from "./records.tsx";
import { Strip } from "./strip.tsx";

const STRIPS_MAX = 4;
/** A longer table is folded, and gets a filter. */
const ROWS_MAX = 12;

function stateOf(cluster: Cluster, { draining, nodeId }: StorageNode): VNode {
  const state = healthOf(cluster, nodeId)?.state ?? "unknown";
  return (
    <>
      {troubleOf(cluster, nodeId) ?? state}
      {draining === true && state !== "left" && ", draining"}
    </>
  );
}

function rangesOf({ unavailableGroups }: Cluster, node: StorageNode): string | undefined {
  return unavailableGroups.length === 0 ? node.rangesOwned : undefined;
}

function addressesOf({ addresses }: StorageNode): string {
  return addresses.join(", ") || "none (worker)";
}

/** One cell for each value, with bars that compare them. */
function bars(values: readonly (string | undefined)[]): (VNode | string)[] {
  const most = Math.max(1, ...values.map((value) => Number(value ?? 0)));
  return values.map((value) =>
    value === undefined ? (
      "–"
    ) : (
      <span class="node">
        <progress aria-hidden="true" max={most} value={Number(value)} />{" "}
        {Number(value).toLocaleString("en")}
      </span>
    ),
  );
}

function labelsOf({ labels }: StorageNode): string {
  return (
    Object.entries(labels)
      .map(([name, value]) => `${name}=${value}`)
      .join(", ") || "–"
  );
}

function matches(cluster: Cluster, node: StorageNode, filter: string): boolean {
  const state = healthOf(cluster, node.nodeId)?.state ?? "unknown";
  const texts = [node.nodeId, state, addressesOf(node), node.zone, labelsOf(node)];
  return texts.some((text) => text.toLowerCase().includes(filter.trim().toLowerCase()));
}

export function NodeTable({ cluster }: { cluster: Cluster }): VNode {
  const [filter, setFilter] = useState("");
  const [showsAll, setShowsAll] = useState(false);
  const isLong = cluster.nodes.length > ROWS_MAX;
  const rankOf = ({ nodeId }: StorageNode): number => {
    if (!isLong || troubleOf(cluster, nodeId) === undefined) return 2;
    return healthOf(cluster, nodeId)?.state === "down" ? 1 : 0;
  };
  const found = cluster.nodes
    .filter((node) => !isLong || matches(cluster, node, filter))
    .toSorted((a, b) => rankOf(a) - rankOf(b) || compareNames(a.nodeId, b.nodeId));
  const healths = found.map(({ nodeId }) => healthOf(cluster, nodeId));
  const ranges = bars(found.map((node) => rangesOf(cluster, node)));
  const loads = bars(healths.map((health) => health?.requestsPerSecond));
  return (
    <section>
      <h2>
        Storage nodes
        {isLong && <small>{count(cluster.nodes.length, "node")}, those with a problem first</small>}
      </h2>
      {isLong && (
        <input
          type="search"
          aria-label="Filter the nodes"
          placeholder="Filter by name, state, address, zone or label"
          value={filter}
          onInput={(event) => setFilter(event.currentTarget.value)}
        />
      )}
      <Table
        head={[
          "Node",
          "State",
          "Ranges",
          "Copies",
          "Requests/s (1 min)",
          "Address",
          "Zone",
          "Labels",
        ]}
        empty={isLong ? "No node matches." : "No storage node has registered."}
        rows={found
          .slice(0, showsAll ? undefined : ROWS_MAX)
          .map((node, at) => [
            <NodeLink cluster={cluster} nodeId={node.nodeId} />,
            stateOf(cluster, node),
            ranges[at],
            Number(healths[at]?.copies) || "–",
            loads[at],
            addressesOf(node),
            node.zone || "–",
            labelsOf(node),
          ])}
      />
      {found.length > ROWS_MAX && (
        <button aria-expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
          {showsAll ? `Show the first ${ROWS_MAX}` : `Show all ${count(found.length, "node")}`}
        </button>
      )}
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
            State: stateOf(cluster, node),
            Ranges: rangesOf(cluster, node) ?? "unknown",
            Incarnation: node.incarnation,
            Zone: node.zone || "–",
            Addresses: addressesOf(node),
            Labels: labelsOf(node),
          }}
        />
        <Command line={commandLine("node can-stop", [nodeId])} />
        <Command
          line={commandLine(node.draining === true ? "node undrain" : "node drain", [nodeId])}
        />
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
