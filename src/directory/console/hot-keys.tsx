// The hot keys of a keyspace or of a node, which are those that `cadastre top keys` shows.
// Keys are users' text, so they are shown escaped, and only to operators.
import type { VNode } from "preact";
import { commandLine } from "../../common/base/text/command-line.ts";
import { printableLine } from "../../common/base/text/printable.ts";
import { shortened } from "./model/bounds.tsx";
import type { Holding } from "./model/holdings.tsx";
import { type HotKey, hotKeys, whyNoHotKeys, whyUnknown } from "./model/loads.tsx";
import { Command, count, KeyspaceLink, Long, NodeLink, RangeLink, Table } from "./parts.tsx";
import type { Answer, Cluster, Keyspace, Load } from "./records.tsx";
import { currentQuery, setParameter } from "./remembered.tsx";

const SHOWN_MAX = 10;

/** The folded line names the hottest key, so that a map of several keyspaces stays short. */
export function KeyspaceHotKeys(props: {
  cluster: Cluster;
  keyspace: Keyspace;
  load: Answer<Load>;
  isOpenByDefault: boolean;
}): VNode {
  const { cluster, isOpenByDefault, keyspace, load } = props;
  const parameter = `hot.${keyspace.name}`;
  const isOpen = (currentQuery()[parameter] ?? String(isOpenByDefault)) === "true";
  const follow = (opens: boolean): void => {
    if (opens !== isOpen) setParameter(parameter, opens === isOpenByDefault ? "" : String(opens));
  };
  const keys = hotKeys([{ keyspace, load }]).slice(0, SHOWN_MAX);
  const [hottest] = keys;
  const none = whyUnknown(load) === undefined ? "none" : "unknown";
  return (
    <details open={isOpen} onToggle={(event) => follow(event.currentTarget.open)}>
      <summary>
        Hot keys{" "}
        <small>
          {hottest === undefined
            ? none
            : `${shortened(printableLine(hottest.text))} has ${hottest.percent}% of the requests`}
        </small>
      </summary>
      <Table
        head={["Key", "Range", "Owner", "Requests/s", "Share"]}
        empty={printableLine(whyNoHotKeys([load]))}
        rows={keys.map((key) =>
          cells(key, <NodeLink cluster={cluster} nodeId={key.nodeId || undefined} />),
        )}
      />
      {hottest !== undefined && (
        <p class="quiet">
          The keyspace has {count(load.value?.requestsPerSecond ?? 0, "request")}/s. The rates of
          keys are {basisOf([load])}.
        </p>
      )}
      <Command line={commandLine("top keys", [], { keyspace: keyspace.name })} />
    </details>
  );
}

export function NodeHotKeys({
  held,
  nodeId,
  old,
}: {
  held: readonly Holding[];
  nodeId: string;
  old: VNode;
}): VNode {
  const keys = hotKeys(held).filter((key) => key.nodeId === nodeId);
  const loads = held.map(({ load }) => load);
  const unknown = held.filter(({ load }) => whyUnknown(load) !== undefined);
  return (
    <section>
      <h2>
        Hot keys {keys.length > 0 && <small>{basisOf(loads)}</small>} {old}
      </h2>
      <Table
        head={["Key", "Range", "Keyspace", "Requests/s", "Share of keyspace"]}
        empty={printableLine(whyNoHotKeys(loads, nodeId))}
        rows={keys
          .slice(0, SHOWN_MAX)
          .map((key) => cells(key, <KeyspaceLink name={key.keyspace} />))}
      />
      {keys.length > 0 && unknown.length > 0 && (
        <p class="quiet">The load of {count(unknown.length, "keyspace")} is unknown.</p>
      )}
    </section>
  );
}

function cells(key: HotKey, place: VNode): (VNode | string)[] {
  return [
    <code>
      <Long text={key.text} />
    </code>,
    <RangeLink rangeId={key.rangeId} />,
    place,
    key.requestsPerSecond.toLocaleString("en"),
    `${key.percent}%`,
  ];
}

function basisOf(loads: readonly Answer<Load>[]): string {
  const isWarm = loads.every(({ value }) => value?.isWarm !== false);
  return `estimated from samples of ${isWarm ? "the last minute" : "less than a minute"}`;
}
