// The latest changes of ownership in all shards, for the first page and for a node's page.
// Each shard gathers its own, and they are merged here by their times.
import type { VNode } from "preact";
import { changeText } from "../../common/base/text/change-text.ts";
import { printableLine } from "../../common/base/text/printable.ts";
import { usePolledAll } from "./api.tsx";
import { concerns, type Subject } from "./model/node-events.tsx";
import { count, Failure, Old, RangeLink, shardsOf, Table, timeText } from "./parts.tsx";
import type { Cluster, RecentEvent } from "./records.tsx";

const EVERY_MS = 3_000;
const SHOWN_MAX = 8;
/** A longer list of nodes is cut to its first name. */
const NAMES_CHARS_MAX = 50;

/** With `of`, the table has only the events that concern that node. */
export function RecentEvents({ cluster, of }: { cluster: Cluster; of?: Subject }): VNode {
  const queries = shardsOf(cluster).map((group) => ({ group }));
  const pages = usePolledAll<{ events: RecentEvent[] }>(
    "v1/directory/listEvents",
    queries,
    EVERY_MS,
  );
  const events = (pages.value ?? [])
    .flatMap((page, at) => page.events.map((event) => ({ ...event, ...queries[at] })))
    .filter((event) => of === undefined || concerns(event, of) !== "no")
    .toSorted((a, b) => Number(b.timeMs) - Number(a.timeMs));
  const none =
    of === undefined
      ? "Nothing has happened yet."
      : "None of the latest events concerns this node. A range's page has its full history.";
  return (
    <section class="events">
      <h2>
        Recent events <small>newest first, times in UTC</small>
        {cluster.unavailableGroups.length > 0 && <small>only of the shards that answer</small>}
        <Old asOf={[cluster.asOfMs, pages.asOfMs]} />
      </h2>
      <Failure of={pages} />
      <Table
        head={["Time", "Keyspace", "Shard", "Ranges", "Event"]}
        empty={pages.value === undefined ? "" : none}
        rows={events.slice(0, SHOWN_MAX).map((event) => [
          event.timeMs === "0" ? "–" : timeText(Number(event.timeMs)),
          event.keyspace,
          event.group,
          rangesOf(event),
          <span class="long">
            {eventText(event)}{" "}
            {event.reason !== "" && <small>({printableLine(event.reason)})</small>}
            {of !== undefined && concerns(event, of) === "perhaps" && (
              <small> – this node may be one of them</small>
            )}
          </span>,
        ])}
      />
    </section>
  );
}

function rangesOf(event: RecentEvent): VNode | string {
  if (event.rangeId === "") return "all";
  if (event.count === 1) return <RangeLink rangeId={event.rangeId} />;
  return `${event.isPartial ? "at least " : ""}${count(event.count, "range")}`;
}

function eventText({ cause, nodeCount, nodeIds }: RecentEvent): string {
  const named = nodeIds.join(", ").length > NAMES_CHARS_MAX ? nodeIds.slice(0, 1) : nodeIds;
  const more = nodeCount > named.length ? ` and ${nodeCount - named.length} more` : "";
  const nodes = named.join(", ") + more || "a node";
  if (cause === "granted") return `granted to ${nodes}`;
  if (cause === "grantedNow") return `granted at once to ${nodes}`;
  if (cause === "split" || cause === "merged") return cause;
  return changeText({ cause, previousOwner: { nodeId: nodes }, fromRangeIds: [], toRangeIds: [] });
}
