// The first page: a strip for each keyspace, or one zoomed strip, with search by key.
// The URL names the keyspace, the span and the searched keys, so the back button zooms out.
import type { VNode } from "preact";
import { bytesToHex } from "../../common/base/bytes.ts";
import { commandLine, shellWord } from "../../common/base/text/command-line.ts";
import { usePolled } from "./api.tsx";
import { RecentEvents } from "./events.tsx";
import { KeyspaceHotKeys } from "./hot-keys.tsx";
import { useLoad } from "./load.tsx";
import { readingNote, searchedKey } from "./model/bounds.tsx";
import { NodeTable } from "./node-pages.tsx";
import {
  Command,
  count,
  Failure,
  KeyspaceLink,
  NodeLink,
  Old,
  RangeLink,
  seconds,
  Unlisted,
} from "./parts.tsx";
import type { Cluster, Descriptor, Keyspace, Query } from "./records.tsx";
import { currentQuery, setParameter } from "./remembered.tsx";
import { Strip } from "./strip.tsx";

/** Each strip is one request a second. The other keyspaces are links. */
const STRIPS_MAX = 4;
/** The parameter of a search is this and the name of its keyspace. */
const SEARCH = "key.";
const CREATE_TRIAL = "cadastre keyspace create demo --split-at g,m,t --data none --placement auto";
const TRIAL_KEYSPACE = "demo";
const TRIAL_NODE_IDS = ["n1", "n2", "n3"];

export function MapPage({ cluster, query }: { cluster: Cluster; query: Query }): VNode {
  const { keyspace: chosen } = query;
  const searched = Object.keys(query).flatMap((one) =>
    one.startsWith(SEARCH) ? [one.slice(SEARCH.length)] : [],
  );
  const names = cluster.keyspaces.map(({ name }) => name);
  // A searched keyspace gets a strip even if others have been created ahead of it since.
  const wanted =
    chosen === undefined ? [...new Set([...searched, ...names])].slice(0, STRIPS_MAX) : [chosen];
  const shown = cluster.keyspaces.filter(({ name }) => wanted.includes(name));
  const others = cluster.keyspaces.filter((keyspace) => !shown.includes(keyspace));
  return (
    <>
      {wanted
        .filter((name) => !names.includes(name))
        .map((name) => (
          <Unlisted cluster={cluster} what="keyspace" name={name} />
        ))}
      <FirstSteps cluster={cluster} />
      {shown.map((keyspace) => (
        <KeyspaceMap key={keyspace.name} cluster={cluster} keyspace={keyspace} query={query} />
      ))}
      {others.length > 0 && (
        <p class="legend">
          Other keyspaces:
          {others.map(({ name }) => (
            <KeyspaceLink name={name} />
          ))}
        </p>
      )}
      <NodeTable cluster={cluster} />
      <RecentEvents cluster={cluster} />
    </>
  );
}

/** Leads an empty cluster to ranges that spread and fail over. A command stays until it has run. */
function FirstSteps({ cluster }: { cluster: Cluster }): VNode | null {
  const { keyspaces, nodes, status } = cluster;
  const isEmpty = keyspaces.length === 0;
  const missingIds = TRIAL_NODE_IDS.filter((id) => !nodes.some(({ nodeId }) => nodeId === id));
  if (status === undefined) return null;
  if (!isEmpty && !(isTrial(cluster) && missingIds.length > 0)) return null;
  const endpoints = status.servers.map(({ grpcAddress }) => grpcAddress).join();
  // A node's directory belongs to one cluster, and the next trial may start in the same folder.
  const runLine = (id: string): string => {
    const folder = `${id}-${status.header.clusterId.slice(0, 8)}`;
    return commandLine("node run", [id], { keyspace: TRIAL_KEYSPACE, "data-dir": folder });
  };
  return (
    <section class="steps">
      <h2>
        {isEmpty ? "No keyspace yet" : "Start the nodes"} <Old asOf={[cluster.asOfMs]} />
      </h2>
      <p>
        Point each terminal at this cluster
        {location.protocol === "https:" && ", and set CADASTRE_CREDENTIALS to an admin's file"}:
      </p>
      <Command line={`export CADASTRE_ENDPOINTS=${shellWord(endpoints)}`} />
      {isEmpty && (
        <>
          <p>Create a keyspace of four ranges without data:</p>
          <Command line={CREATE_TRIAL} />
        </>
      )}
      {missingIds.length > 0 && (
        <p>
          Start each node in a terminal of its own. The ranges spread over the nodes, and fail over
          when you kill one.
        </p>
      )}
      {missingIds.map((id) => (
        <Command line={runLine(id)} />
      ))}
    </section>
  );
}

/** These nodes serve nothing, so they are offered to no cluster that has anything else. */
function isTrial({ keyspaces, nodes }: Cluster): boolean {
  return (
    keyspaces.every(({ dataKind, name }) => name === TRIAL_KEYSPACE && dataKind === "NO_DATA") &&
    nodes.every(({ nodeId }) => TRIAL_NODE_IDS.includes(nodeId))
  );
}

function KeyspaceMap(props: { cluster: Cluster; keyspace: Keyspace; query: Query }): VNode {
  const { cluster, keyspace } = props;
  const { keyspace: chosen, start, end } = props.query;
  const load = useLoad(cluster, keyspace.name);
  return (
    <section>
      <h2>
        {keyspace.name}
        <small>
          {keyspace.uncounted ? "ranges unknown" : count(keyspace.rangeCount, "range")} ·{" "}
          {keyspace.placement.toLowerCase()} placement · lease {seconds(keyspace.leaseDurationMs)}
          {keyspace.replicas > 1 && <Replicas keyspace={keyspace} />}
        </small>
        {(start ?? end) !== undefined && <KeyspaceLink name={keyspace.name} text="Zoom out" />}
        <Old asOf={[cluster.asOfMs]} />
      </h2>
      <Strip cluster={cluster} keyspace={keyspace.name} load={load} start={start} end={end} />
      <Search cluster={cluster} keyspace={keyspace} />
      <KeyspaceHotKeys
        cluster={cluster}
        keyspace={keyspace}
        load={load}
        isOpenByDefault={chosen !== undefined}
      />
    </section>
  );
}

function Replicas({
  keyspace: { minInSync, missingCopies, replicas },
}: {
  keyspace: Keyspace;
}): VNode {
  return (
    <>
      {` · ${replicas} copies of each range`}
      {minInSync > 1 && ` · ${minInSync} needed to write`}
      {Number(missingCopies) > 0 && <span class="failure"> · {missingCopies} missing</span>}
    </>
  );
}

function Search({ cluster, keyspace }: { cluster: Cluster; keyspace: Keyspace }): VNode {
  const parameter = SEARCH + keyspace.name;
  const text = currentQuery()[parameter] ?? "";
  const key = searchedKey(text, keyspace);
  const note = readingNote(text, keyspace);
  return (
    <div class="search">
      <input
        type="search"
        aria-label={`Find a key in ${keyspace.name}`}
        placeholder={`Who owns this ${keyspace.hashFunction === "GIVEN" ? "hash token" : "key"}?`}
        value={text}
        onInput={(event) => setParameter(parameter, event.currentTarget.value)}
      />
      <output>
        {!key.ok && text !== "" && <span class="failure">{key.error}</span>}
        {key.ok && text !== "" && (
          <Found cluster={cluster} keyspace={keyspace} hex={bytesToHex(key.value)} />
        )}
      </output>
      {note !== undefined && <small>{note}</small>}
    </div>
  );
}

function Found(props: { cluster: Cluster; keyspace: Keyspace; hex: string }): VNode {
  const { name, kind, hashFunction } = props.keyspace;
  const found = usePolled<{ route: { descriptor: Descriptor } }>("v1/directory/lookup", {
    keyspace: name,
    "key.hex": props.hex,
    hashKey: String(kind === "HASH" && hashFunction !== "GIVEN"),
  });
  if (found.value === undefined || found.problem !== undefined) return <Failure of={found} />;
  const { owner, rangeId, epoch } = found.value.route.descriptor;
  return (
    <>
      <NodeLink cluster={props.cluster} nodeId={owner?.nodeId} /> in range{" "}
      <RangeLink rangeId={rangeId} />, epoch {epoch}
    </>
  );
}
