// The pages of moves, and of servers and their Raft groups.
// Reachability is that seen by the server which serves the page, and that server relays the
// page's requests for the status of the others.
import type { VNode } from "preact";
import { durationToText } from "../../common/base/text/duration-text.ts";
import { type Polled, useAnswers, usePolledAll } from "./api.tsx";
import { shortSpanText } from "./model/bounds.tsx";
import { type ServerFigures, serverFigures, serverState } from "./model/servers.tsx";
import {
  Command,
  Failure,
  NodeLink,
  Old,
  RangeLink,
  seconds,
  shardsOf,
  spansOf,
  Table,
} from "./parts.tsx";
import type { Cluster, Health, Keyspace, Move, Query, Status } from "./records.tsx";

interface Moves {
  readonly moves: readonly Move[];
  readonly hasMore: boolean;
}

/** The first page of moves of every shard that has a keyspace. */
export function useMoves(cluster: Cluster, query: Query = {}): Polled<Moves> {
  const queries = shardsOf(cluster).map((group) => ({ ...query, group }));
  const { value: pages, problem, asOfMs } = usePolledAll<Moves>("v1/moves/listMoves", queries);
  const value = pages && {
    moves: pages.flatMap(({ moves }) => moves),
    hasMore: pages.some(({ hasMore }) => hasMore),
  };
  return { value, problem, asOfMs };
}

export function MovesPage({ cluster }: { cluster: Cluster }): VNode {
  const answer = useMoves(cluster);
  return (
    <section>
      <h2>
        Moves{cluster.unavailableGroups.length > 0 && <small>only of the shards that answer</small>}
        <Old asOf={[cluster.asOfMs, answer.asOfMs]} />
      </h2>
      <Failure of={answer} />
      <Table
        head={["Move", "Range", "From", "To", "Step", "Copied", "Time", "Waiting for, or reason"]}
        empty={answer.value === undefined ? "" : "No range has been moved with its data recently."}
        rows={(answer.value?.moves ?? [])
          .toReversed()
          .map(({ progress, ...move }) => [
            move.moveId,
            <RangeLink rangeId={move.rangeId} />,
            move.fromNodeId ? <NodeLink cluster={cluster} nodeId={move.fromNodeId} /> : "–",
            move.toNodeId ? <NodeLink cluster={cluster} nodeId={move.toNodeId} /> : "–",
            move.step,
            Number(progress?.totalBytes ?? 0) > 0 ? (
              <progress max={Number(progress?.totalBytes)} value={Number(progress?.copiedBytes)} />
            ) : (
              "–"
            ),
            seconds(move.elapsedMs),
            move.waitingFor || move.reason || "–",
          ])}
      />
      {answer.value?.hasMore === true && <p class="quiet">This command lists the others too.</p>}
      <Command line="cadastre move list" />
    </section>
  );
}

export function ServersPage({ cluster }: { cluster: Cluster }): VNode {
  const { status } = cluster;
  const asked = (status?.servers ?? []).filter(({ reachable }) => reachable);
  const queries = asked.map(({ serverId }) => ({ ofServerId: String(serverId) }));
  const figures = serverFigures(useAnswers<Status>("v1/cluster/getStatus", queries));
  if (status === undefined) return <p class="quiet">Waiting for the server.</p>;
  return (
    <>
      <section>
        <h2>
          Servers <Old asOf={[cluster.statusAsOfMs]} />
        </h2>
        <Table
          head={["Server", "State", "Version", "Uptime", "Lag (entries)", "gRPC", "HTTP"]}
          empty="This server knows no servers."
          rows={status.servers.map(({ serverId, reachable, grpcAddress, httpAddress }) => [
            `s${serverId}${serverId === status.header.serverId ? " (this one)" : ""}`,
            stateCell(serverState(cluster, { serverId, reachable })),
            ...figureCells(reachable ? figures.get(serverId) : undefined),
            grpcAddress,
            httpAddress,
          ])}
        />
        <Command line="cadastre status" />
      </section>
      {status.abstention === undefined && <Groups cluster={cluster} status={status} />}
    </>
  );
}

function stateCell(state: string): VNode | string {
  return state === "reachable" || state === "unknown" ? (
    state
  ) : (
    <span class="failure">{state}</span>
  );
}

function Groups({ cluster, status }: { cluster: Cluster; status: Status }): VNode {
  const { health, keyspaces } = cluster;
  return (
    <section>
      <h2>
        Raft groups <Old asOf={[cluster.statusAsOfMs]} />
      </h2>
      <Table
        head={["Group", "Leader", "Voters", "Can lose", "Term", "Revision", "Keyspaces"]}
        empty="This server has no replica."
        rows={status.groups.map((group) => [
          group.group === 0 ? "root" : `shard ${group.group}`,
          group.leaderServerId ? `s${group.leaderServerId}` : "none",
          group.membership?.voterServerIds.map((id) => `s${id}`).join(", "),
          canLose(health, group.group),
          group.term,
          group.revision,
          keyspaces.flatMap((keyspace) => heldBy(group.group, keyspace)).join(", ") || "–",
        ])}
      />
    </section>
  );
}

function figureCells(figures: ServerFigures | undefined): string[] {
  if (figures === undefined) return ["–", "–", "–"];
  const { lag, uptimeMs, version } = figures;
  return [version || "–", durationToText(uptimeMs), lag?.toLocaleString("en") ?? "–"];
}

function canLose(health: Health | undefined, group: number): number | string {
  const found = health?.groups.find((one) => one.group === group);
  if (found === undefined) return "–";
  return found.aliveReplicas < found.quorum ? "no quorum" : found.aliveReplicas - found.quorum;
}

function heldBy(shard: number, keyspace: Keyspace): string[] {
  const { name, kind, spans } = keyspace;
  return spansOf(keyspace)
    .filter(({ group }) => group === shard)
    .map(({ span }) =>
      spans.length === 0 ? name : `${name} ${shortSpanText(span, kind === "HASH")}`,
    );
}
