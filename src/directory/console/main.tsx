// The frame of the console: navigation, the connection's state, the verdict and the current page.
// The fragment of the URL says which page that is, so every view can be linked to.
import { render, type VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { printableLine } from "../../common/base/text/printable.ts";
import { setToken, usePolled } from "./api.tsx";
import { MovesPage, ServersPage } from "./cluster-pages.tsx";
import { Graphs, type Trends, useTrends } from "./graphs.tsx";
import { MapPage } from "./map-page.tsx";
import { NodePage } from "./node-pages.tsx";
import { linkTo } from "./parts.tsx";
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
import { usePaints } from "./remembered.tsx";
import { Verdict } from "./verdict.tsx";

const TABS = { map: "Map", moves: "Moves", servers: "Servers" };
const FIRST_PAGE = { pageSize: "1000", allowPartial: "true" };
const VERDICT_EVERY_MS = 2_000;

function useFragment(): Query {
  const [fragment, setFragment] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => setFragment(location.hash);
    addEventListener("hashchange", follow);
    follow();
    return () => removeEventListener("hashchange", follow);
  }, []);
  return Object.fromEntries(new URLSearchParams(fragment.slice(1)));
}

function Page(props: { cluster: Cluster; query: Query; trends: Trends }): VNode {
  const { cluster, query, trends } = props;
  const { page, id = "", keyspace } = query;
  if (page === "range") return <RangePage cluster={cluster} rangeId={id} />;
  if (page === "node") return <NodePage cluster={cluster} nodeId={id} keyspace={keyspace} />;
  if (page === "moves") return <MovesPage cluster={cluster} />;
  if (page === "servers") return <ServersPage cluster={cluster} />;
  return (
    <>
      {cluster.keyspaces.length > 0 && <Graphs trends={trends} />}
      <MapPage cluster={cluster} query={query} />
    </>
  );
}

function Banner({ problem }: { problem: Problem }): VNode {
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
        <div>The rest of this page may be out of date. Reconnecting…</div>
      )}
    </div>
  );
}

function Console(): VNode {
  const query = useFragment();
  const status = usePolled<Status>("v1/cluster/getStatus");
  const spaces = usePolled<KeyspaceList>("v1/keyspaces/listKeyspaces", FIRST_PAGE);
  const nodes = usePolled<NodeList>("v1/directory/listNodes", FIRST_PAGE);
  const health = usePolled<Health>("v1/directory/getVerdict", {}, VERDICT_EVERY_MS);
  const verdict = (status.problem ?? health.problem) ? undefined : health.value;
  const paints = usePaints(nodes.value);
  const cluster: Cluster = {
    health: verdict,
    healths: new Map(verdict?.nodes.map((node) => [node.nodeId, node])),
    paints,
    status: status.value,
    keyspaces: spaces.value?.keyspaces ?? [],
    nodes: nodes.value?.nodes ?? [],
    unavailableGroups: [spaces, nodes].flatMap(({ value }) => value?.unavailableGroups ?? []),
  };
  const trends = useTrends(cluster, { health, spaces });
  const problem = status.problem ?? spaces.problem ?? nodes.problem ?? health.problem;
  const isLoaded = spaces.value !== undefined || query["page"] === "servers";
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
        {status.value !== undefined && (
          <span class="quiet">
            {`${printableLine(status.value.clusterName)} · s${status.value.header.serverId} · `}
            {problem === undefined ? "live" : "stale"}
          </span>
        )}
      </header>
      <main>
        {status.value !== undefined && (
          <Verdict cluster={cluster} isStale={problem !== undefined} />
        )}
        {problem !== undefined && <Banner problem={problem} />}
        <div class={problem === undefined ? "" : "stale"}>
          {isLoaded && <Page cluster={cluster} query={query} trends={trends} />}
        </div>
      </main>
    </>
  );
}

render(<Console />, document.body);
