// The history on a range's page: a timeline of its epochs with their causes, and its lineage.
// A server scans its ledger to answer, so the page asks again only when the range has changed.
import type { VNode } from "preact";
import { commandLine } from "../../common/base/text/command-line.ts";
import { changeText } from "../../common/base/text/change-text.ts";
import { printableLine } from "../../common/base/text/printable.ts";
import { useRead } from "./api.tsx";
import { Command, Failure, NodeLink, Old, RangeLink, Table } from "./parts.tsx";
import type { Cluster } from "./records.tsx";
import { currentQuery, linkWith } from "./remembered.tsx";

const PAGE_SIZE = "25";

interface HistoryEvent {
  readonly revision: string;
  readonly timeMs: string;
  readonly cause: string;
  readonly actor: string;
  readonly reason: string;
  readonly rangeId: string;
  readonly epoch: string;
  readonly owner?: { readonly nodeId: string };
  readonly previousOwner?: { readonly nodeId: string };
  readonly fromRangeIds: readonly string[];
  readonly toRangeIds: readonly string[];
}

interface HistoryPage {
  readonly events: readonly HistoryEvent[];
  readonly nextPageToken: string;
  readonly compactedRevision: string;
}

/** `version` changes whenever the range does, and `asOfMs` is its time if it is old. */
export function History(props: {
  cluster: Cluster;
  rangeId: string;
  version: string;
  asOfMs: number | undefined;
}): VNode {
  const { cluster, rangeId, version } = props;
  const { before: pageToken = "" } = currentQuery();
  const page = useRead<HistoryPage>(
    "v1/directory/getHistory",
    { rangeId, pageSize: PAGE_SIZE, pageToken },
    version,
  );
  const latest = pageToken !== "" && <a href={linkWith("before", "")}>Latest</a>;
  if (page.value === undefined)
    return (
      <>
        <Failure of={page} />
        {page.problem !== undefined && latest}
      </>
    );
  const { nextPageToken, compactedRevision } = page.value;
  const events = page.value.events.toReversed();
  const old = <Old asOf={[props.asOfMs, page.asOfMs]} />;
  return (
    <>
      <section>
        <h2>
          History <small>newest first, times in UTC</small> {old}
        </h2>
        <Failure of={page} />
        <ol class="timeline">
          {events.map((event) => (
            <Moment cluster={cluster} event={event} isOwn={event.rangeId === rangeId} />
          ))}
        </ol>
        {compactedRevision !== "0" && (
          <p class="quiet">Changes up to revision {compactedRevision} are outside the retention.</p>
        )}
        <p class="legend">
          {latest}
          {nextPageToken !== "" && <a href={linkWith("before", nextPageToken)}>Earlier</a>}
        </p>
        <Command line={commandLine("range history", [rangeId])} />
      </section>
      <section>
        <h2>Lineage {old}</h2>
        <Table
          head={["Revision", "Change", "From", "Into"]}
          rows={events
            .filter(({ fromRangeIds }) => fromRangeIds.length > 0)
            .map((one) => [
              one.revision,
              one.cause,
              links(one.fromRangeIds),
              links(one.toRangeIds),
            ])}
          empty="No split or merge among these changes."
        />
      </section>
    </>
  );
}

function Moment(props: { cluster: Cluster; event: HistoryEvent; isOwn: boolean }): VNode {
  const { cluster, event, isOwn } = props;
  const { actor, epoch, owner, rangeId, reason, revision, timeMs } = event;
  const time = new Date(Number(timeMs)).toISOString().slice(0, -1).replace("T", " ");
  return (
    <li>
      <div>
        <NodeLink cluster={cluster} nodeId={owner?.nodeId} />
        <small>epoch {epoch}</small>
      </div>
      <div>
        {changeText(event)}
        {reason !== "" && (
          <>
            : <q>{printableLine(reason)}</q>
          </>
        )}
        <small>
          {timeMs !== "0" && `${time} · `}revision {revision}
          {actor !== "" && ` · asked by ${printableLine(actor)}`}
          {!isOwn && (
            <>
              {" "}
              · in <RangeLink rangeId={rangeId} />
            </>
          )}
        </small>
      </div>
    </li>
  );
}

function links(rangeIds: readonly string[]): VNode[] {
  return rangeIds.map((rangeId, at) => (
    <>
      {at > 0 && " + "}
      <RangeLink rangeId={rangeId} />
    </>
  ));
}
