// The frame of the console: navigation, the connection's state, the verdict and the current page.
// The fragment of the URL says which page that is, so every view can be linked to.
import { render, type VNode } from "preact";
import { useEffect } from "preact/hooks";
import { printableLine } from "../../common/base/text/printable.ts";
import { setToken, usePolled } from "./api.tsx";
import { MovesPage, ServersPage } from "./cluster-pages.tsx";
import { Graphs, type Trends, useTrends } from "./graphs.tsx";
import { MapPage } from "./map-page.tsx";
import { NodePage } from "./node-pages.tsx";
import { linkTo, Missing } from "./parts.tsx";
import { RangePage } from "./range-page.tsx";
import type {
  Cluster,
  Health,
  KeyspaceList,
  NodeList,
  Problem,
  Query,
  Status,
} from "./records.tsx";
import { usePaints, useQuery, useScrolling } from "./remembered.tsx";
import { Inactive, OtherConsoles, Verdict } from "./verdict.tsx";

const TABS = { map: "Map", moves: "Moves", servers: "Servers" };
const FIRST_PAGE = { pageSize: "1000", allowPartial: "true" };
const VERDICT_EVERY_MS = 2_000;

function Page(props: { cluster: Cluster; query: Query; trends: Trends }): VNode {
  const { cluster, query, trends } = props;
  const { page = "map", id = "", keyspace } = query;
  if (id === "" && (page === "range" || page === "node")) return <Missing what={page} name="" />;
  if (page === "range") return <RangePage cluster={cluster} rangeId={id} />;
  if (page === "node") return <NodePage cluster={cluster} nodeId={id} keyspace={keyspace} />;
  if (page === "moves") return <MovesPage cluster={cluster} />;
  if (page === "servers") return <ServersPage cluster={cluster} />;
  if (page !== "map") return <Missing what="page" name={page} />;
  return (
    <>
      {cluster.keyspaces.length > 0 && <Graphs trends={trends} />}
      <MapPage cluster={cluster} query={query} />
    </>
  );
}

/** A searched key may be a secret, so it stays out of the title. */
function titleOf({ end, id = "", keyspace, page = "map", start }: Query): string {
  if (page === "range") return `Range ${id}`;
  if (page === "node") return `Node ${id}`;
  if (page === "map" && keyspace !== undefined) {
    return `${(start ?? end) === undefined ? "Keyspace" : "Part of"} ${keyspace}`;
  }
  return Object.entries(TABS).find(([name]) => name === page)?.[1] ?? "No such page";
}

function Banner({ cluster, problem }: { cluster: Cluster; problem: Problem }): VNode {
  const { status, statusAsOfMs } = cluster;
  // A page that was loaded without TLS is denied once the server requires it.
  const isEncrypted = location.protocol === "https:";
  const signIn = (event: Event): void => {
    event.preventDefault();
    setToken(document.querySelector<HTMLInputElement>("#token")?.value.trim() ?? "");
    location.reload();
  };
  return (
    <div class="banner" role="alert">
      <strong>{printableLine(problem.message)}</strong>
      {problem.reason === "DENIED" && isEncrypted ? (
        <form class="search" onSubmit={signIn}>
          <label for="token">Bearer token</label>
          <input id="token" type="password" autocomplete="off" pattern=" *[!-~]+ *" />
          <button>Sign in</button>
        </form>
      ) : (
        <div>Figures that cannot be read now are missing, or marked as old. Trying again…</div>
      )}
      {status !== undefined && statusAsOfMs !== undefined && problem.reason !== "DENIED" && (
        <div>
          <OtherConsoles status={status} />
        </div>
      )}
    </div>
  );
}

/** `problem` is the first failure among the reads that all pages share. */
function useCluster(): {
  cluster: Cluster;
  trends: Trends;
  problem: Problem | undefined;
  hasLists: boolean;
} {
  const status = usePolled<Status>("v1/cluster/getStatus");
  const spaces = usePolled<KeyspaceList>("v1/keyspaces/listKeyspaces", FIRST_PAGE);
  const nodes = usePolled<NodeList>("v1/directory/listNodes", FIRST_PAGE);
  const health = usePolled<Health>("v1/directory/getVerdict", {}, VERDICT_EVERY_MS);
  const verdict = (status.problem ?? health.problem) ? undefined : health.value;
  const paints = usePaints(nodes.value);
  // The lists may wait for seconds before they fail, when the verdict already says that they will.
  const isRootLost = verdict?.problems.some(
    ({ kind, subject }) => (kind === "noQuorum" || kind === "noLeader") && subject === "0",
  );
  const failure = status.problem ?? spaces.problem ?? nodes.problem;
  const arrivals = [spaces, nodes].flatMap(({ arrivedMs }) => arrivedMs ?? []);
  const isOld = (failure !== undefined || isRootLost === true) && arrivals.length > 0;
  const cluster: Cluster = {
    health: verdict,
    healths: new Map(verdict?.nodes.map((node) => [node.nodeId, node])),
    paints,
    status: status.value,
    statusAsOfMs: status.asOfMs,
    asOfMs: isOld ? Math.min(...arrivals) : undefined,
    keyspaces: spaces.value?.keyspaces ?? [],
    nodes: nodes.value?.nodes ?? [],
    isCut: {
      keyspace: Boolean(spaces.value?.nextPageToken),
      node: Boolean(nodes.value?.nextPageToken),
    },
    unavailableGroups: [spaces, nodes].flatMap(({ value }) => value?.unavailableGroups ?? []),
  };
  const trends = useTrends(cluster, { health, spaces });
  return { cluster, trends, problem: failure ?? health.problem, hasLists: arrivals.length === 2 };
}

function Console(): VNode {
  const query = useQuery();
  useScrolling();
  const { cluster, hasLists, problem, trends } = useCluster();
  const { status } = cluster;
  const isStale = problem !== undefined || cluster.asOfMs !== undefined;
  const abstention = cluster.statusAsOfMs === undefined ? status?.abstention : undefined;
  const isExplained = abstention !== undefined && problem?.reason !== "DENIED";
  const place = status === undefined ? [] : [`${status.clusterName} s${status.header.serverId}`];
  const tabTitle = printableLine([titleOf(query), ...place, "Cadastre"].join(" · "));
  useEffect(() => {
    document.title = tabTitle;
  }, [tabTitle]);
  return (
    <>
      <header>
        <h1>Cadastre</h1>
        <nav>
          {Object.entries(TABS).map(([page, title]) => (
            <a href={linkTo({ page })} aria-current={page === (query["page"] ?? "map") && "page"}>
              {title}
            </a>
          ))}
        </nav>
        {status !== undefined && (
          <span class="quiet">
            {`${printableLine(status.clusterName)} · s${status.header.serverId} · `}
            {isStale ? "stale" : "live"}
          </span>
        )}
      </header>
      <main>
        {status !== undefined &&
          (abstention === undefined ? (
            <Verdict cluster={cluster} isStale={isStale} />
          ) : (
            <Inactive status={status} details={abstention.details} />
          ))}
        {problem !== undefined && !isExplained && <Banner cluster={cluster} problem={problem} />}
        {(hasLists || query["page"] === "servers") && (
          <Page cluster={cluster} query={query} trends={trends} />
        )}
      </main>
    </>
  );
}

render(<Console />, document.body);
