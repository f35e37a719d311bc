// What a node owns, for its page: its keyspaces, and its ranges in the one that is chosen.
// The strip of that keyspace shows the other owners dimmed.
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { commandLine } from "../../common/base/text/command-line.ts";
import { readOnce } from "./api.tsx";
import { useLoad } from "./load.tsx";
import { type Ask, findHoldings, type Holding, type Holdings } from "./model/holdings.tsx";
import { BUSIEST_MAX, whyUnknown } from "./model/loads.tsx";
import {
  Bounds,
  Command,
  count,
  Failure,
  KeyspaceLink,
  linkTo,
  RangeLink,
  Table,
  wrapOf,
} from "./parts.tsx";
import type { Answer, Cluster, Load, StorageNode } from "./records.tsx";
import { Strip } from "./strip.tsx";

const PAUSE_MS_MIN = 3_000;
/** A long search is repeated less often, so that it averages at most 20 requests a second. */
const PAUSE_MS_PER_REQUEST = 50;
const ROWS_MAX = 8;

/** After a failure, the last result stays. Give the calling component the node's id as its key. */
export function useHoldings(cluster: Cluster, node: StorageNode): Answer<Holdings> {
  const latest = useRef({ cluster, node });
  latest.current = { cluster, node };
  const [state, setState] = useState<Answer<Holdings>>({});
  useEffect(() => {
    let isCurrent = true;
    let timer: number | undefined;
    let before: Holdings | undefined;
    let arrivedMs: number | undefined;
    const poll = async (): Promise<void> => {
      let requestCount = 0;
      const ask: Ask = async (path, query) => {
        requestCount++;
        if (isCurrent) return await readOnce(path, query);
        return { problem: { reason: "CANCELLED", message: "The page was closed." } };
      };
      if (before === undefined || !document.hidden) {
        const { problem, value } = await findHoldings({ ...latest.current, before }, ask);
        if (!isCurrent) return;
        before = value ?? before;
        if (value !== undefined) arrivedMs = Date.now();
        setState({ value: before, problem, asOfMs: value === undefined ? arrivedMs : undefined });
        if (problem?.reason === "DENIED") return;
      }
      const pauseMs = Math.max(PAUSE_MS_MIN, requestCount * PAUSE_MS_PER_REQUEST);
      timer = window.setTimeout(() => void poll(), pauseMs);
    };
    void poll();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, []);
  return state;
}

export function NodeKeyspaces(props: {
  node: StorageNode;
  holdings: Answer<Holdings>;
  chosen: Holding | undefined;
  old: VNode;
}): VNode {
  const { chosen, holdings, node, old } = props;
  const { held = [], skippedCount = 0 } = holdings.value ?? {};
  return (
    <section>
      <h2>
        Its keyspaces {held.length > 1 && <small>select one to see its ranges</small>} {old}
      </h2>
      <Failure of={holdings} />
      <Table
        head={["Keyspace", "Ranges on this node", "Requests/s on this node"]}
        empty={whyEmpty(node, holdings)}
        fold={{ at: ROWS_MAX, name: "keyspaces" }}
        rows={held.map((one) => [
          <a
            href={linkTo({ page: "node", id: node.nodeId, keyspace: one.keyspace.name })}
            class={wrapOf(one.keyspace.name)}
            aria-current={one === chosen}
          >
            {one.keyspace.name}
          </a>,
          `${one.isCut ? "at least " : ""}${one.ranges.length.toLocaleString("en")} of ` +
            Number(one.keyspace.rangeCount).toLocaleString("en"),
          rateText(one.load, node.nodeId),
        ])}
      />
      {skippedCount > 0 && (
        <p class="failure">
          This list leaves out {count(skippedCount, "keyspace")}, because a shard does not answer.
        </p>
      )}
    </section>
  );
}

function whyEmpty(node: StorageNode, { problem, value }: Answer<Holdings>): string {
  if (value === undefined) return problem === undefined ? "Looking for the node's ranges…" : "";
  if (value.skippedCount > 0) return "This node owns no range in the other keyspaces.";
  if (node.rangesOwned !== "0") {
    return "This node's ranges are new, or are in keyspaces that the console does not list.";
  }
  if (!node.sessionOpen) return "This node owns no range, because it has no session.";
  if (node.draining === true) return "This node owns no range, because it is draining.";
  return "This node owns no range, because none is granted to it at present.";
}

/** The leaders report only the busiest ranges, so a full list gives a lower bound. */
function rateText(load: Answer<Load>, nodeId: string): string {
  const { nodes = [], ranges = [] } = load.value ?? {};
  if (whyUnknown(load) !== undefined || !nodes.some((one) => one.nodeId === nodeId)) return "–";
  const rate = ranges
    .filter((range) => range.nodeId === nodeId)
    .reduce((sum, { rates }) => sum + Number(rates?.requests ?? 0), 0);
  return `${ranges.length >= BUSIEST_MAX ? "at least " : ""}${rate.toLocaleString("en")}`;
}

export function NodeRanges(props: {
  cluster: Cluster;
  nodeId: string;
  holding: Holding;
  old: VNode;
}): VNode {
  const { cluster, holding, nodeId } = props;
  const { kind, name } = holding.keyspace;
  const load = useLoad(cluster, name);
  const rates = new Map(load.value?.ranges.map((one) => [one.rangeId, one.rates?.requests]));
  const rateOf = (rangeId: string): number => Number(rates.get(rangeId) ?? -1);
  const ranges = holding.ranges.toSorted((a, b) => rateOf(b.rangeId) - rateOf(a.rangeId));
  return (
    <section>
      <h2>
        Its ranges in {name}
        <small>
          {holding.isCut && `of the first ${count(ranges.length, "range")}, `}busiest first
        </small>
        <KeyspaceLink name={name} text="Open the keyspace" />
        {props.old}
      </h2>
      <Strip cluster={cluster} keyspace={name} nodeId={nodeId} load={load} />
      <Table
        head={["Range", kind === "HASH" ? "Hash tokens" : "Keys", "Epoch", "Requests/s"]}
        empty=""
        fold={{ at: ROWS_MAX, name: "ranges" }}
        rows={ranges.map(({ epoch, rangeId, span }) => [
          <RangeLink rangeId={rangeId} />,
          <Bounds span={span} hashed={kind === "HASH"} />,
          epoch,
          rateOf(rangeId) < 0 ? "–" : rateOf(rangeId).toLocaleString("en"),
        ])}
      />
      <Command line={commandLine("range list", [name], { node: nodeId })} />
    </section>
  );
}
