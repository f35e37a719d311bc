// The table of storage nodes, and the page of one node.
// A node's page shows what the node owns, its load, its hot keys and its recent events.
import type { VNode } from "preact";
import { commandLine } from "../../common/base/text/command-line.ts";
import { printableLine } from "../../common/base/text/printable.ts";
import { RecentEvents } from "./events.tsx";
import { NodeKeyspaces, NodeRanges, useHoldings } from "./holdings.tsx";
import { NodeHotKeys } from "./hot-keys.tsx";
import type { Holding } from "./model/holdings.tsx";
import { compareNames } from "./model/paints.tsx";
import {
  Command,
  count,
  Facts,
  healthOf,
  Long,
  NodeLink,
  Old,
  Table,
  troubleOf,
  Unlisted,
} from "./parts.tsx";
import type { Cluster, StorageNode } from "./records.tsx";
import { currentQuery, setParameter } from "./remembered.tsx";

/** A longer table is folded, and gets a filter. */
const ROWS_MAX = 12;

function stateOf(cluster: Cluster, { draining, nodeId, sessionOpen }: StorageNode): VNode {
  // Without a verdict, the list of nodes still shows which have left, as it does in the CLI.
  const seemsGone = cluster.unavailableGroups.length === 0 && !sessionOpen && draining === true;
  const state = healthOf(cluster, nodeId)?.state ?? (seemsGone ? "left" : "unknown");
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
  const { filter = "" } = currentQuery();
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
        <Old asOf={[cluster.asOfMs]} />
      </h2>
      {isLong && (
        <input
          type="search"
          aria-label="Filter the nodes"
          placeholder="Filter by name, state, address, zone or label"
          value={filter}
          onInput={(event) => setParameter("filter", event.currentTarget.value)}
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
        fold={{ at: ROWS_MAX, name: "nodes" }}
        rows={found.map((node, at) => [
          <NodeLink cluster={cluster} nodeId={node.nodeId} />,
          stateOf(cluster, node),
          ranges[at],
          Number(healths[at]?.copies) || "–",
          loads[at],
          <Long text={addressesOf(node)} />,
          node.zone || "–",
          <Long text={labelsOf(node)} />,
        ])}
      />
    </section>
  );
}

interface PageProps {
  readonly cluster: Cluster;
  readonly nodeId: string;
  /** The page shows the ranges of this keyspace, or else those of the node's first. */
  readonly keyspace: string | undefined;
}

export function NodePage(props: PageProps): VNode {
  const { cluster, nodeId } = props;
  const node = cluster.nodes.find((one) => one.nodeId === nodeId);
  if (node === undefined) return <Unlisted cluster={cluster} what="node" name={nodeId} />;
  return <ListedNode key={nodeId} {...props} node={node} />;
}

function ListedNode({ cluster, keyspace, node, nodeId }: PageProps & { node: StorageNode }): VNode {
  const holdings = useHoldings(cluster, node);
  const held = holdings.value?.held ?? [];
  const chosen = held.find((one) => one.keyspace.name === (keyspace ?? one.keyspace.name));
  const linked = cluster.keyspaces.find(({ name }) => name === keyspace);
  const old = <Old asOf={[cluster.asOfMs, holdings.asOfMs]} />;
  const ownedCount = rangesOf(cluster, node);
  const rangeIds = new Set(held.flatMap(({ ranges }) => ranges.map(({ rangeId }) => rangeId)));
  return (
    <>
      <section>
        <h2>
          Node {printableLine(nodeId)} <Old asOf={[cluster.asOfMs]} />
        </h2>
        <Facts
          of={{
            State: stateOf(cluster, node),
            Ranges: ownedCount === undefined ? "unknown" : Number(ownedCount).toLocaleString("en"),
            Copies: Number(healthOf(cluster, nodeId)?.copies) || "–",
            "Load (1 min)": loadOf(cluster, nodeId, held),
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
      {keyspace !== undefined && linked === undefined && (
        <Unlisted cluster={cluster} what="keyspace" name={keyspace} />
      )}
      {linked?.uncounted === false && holdings.value !== undefined && chosen === undefined && (
        <section role="status">
          <h2>
            This node owns no range in {keyspace}. {old}
          </h2>
        </section>
      )}
      <NodeKeyspaces node={node} holdings={holdings} chosen={chosen} old={old} />
      {chosen !== undefined && (
        <NodeRanges cluster={cluster} nodeId={nodeId} holding={chosen} old={old} />
      )}
      {held.length > 0 && <NodeHotKeys held={held} nodeId={nodeId} old={old} />}
      <RecentEvents cluster={cluster} of={{ nodeId, rangeIds }} />
    </>
  );
}

/** The rate covers all keyspaces. The most that the node can serve is known only to operators. */
function loadOf(cluster: Cluster, nodeId: string, held: readonly Holding[]): string {
  const health = healthOf(cluster, nodeId);
  if (health === undefined || health.state === "unknown") return "unknown";
  if (health.requestsPerSecond === undefined) return "not reported";
  const nodes = held.flatMap(({ load }) => load.value?.nodes ?? []);
  const most = Number(nodes.find((one) => one.nodeId === nodeId)?.maxRequestsPerSecond ?? 0);
  const rate = `${count(health.requestsPerSecond, "request")}/s`;
  return most === 0 ? rate : `${rate} of at most ${most.toLocaleString("en")}`;
}
