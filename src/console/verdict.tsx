// The verdict at the top of every page: quorum, unowned ranges, moves and backups.
// Each finding has a mark as well as a colour, and links to the page with the details.
import type { VNode } from "preact";
import { type Polled, type Query, usePolled, usePolledAll } from "./api.tsx";
import { count, linkTo, spansOf } from "./parts.tsx";
import type { Cluster, Group, Move, Status } from "./records.tsx";

const METRICS_EVERY_MS = 15_000;
const MARKS = { good: "✓", warning: "!", bad: "✕", neutral: "–" };

type Finding = readonly [level: keyof typeof MARKS, title: string, detail: string];

/** How many more voters the group can lose, as this server sees it. Negative: it has no quorum. */
export function spareVoters({ servers, header }: Status, { membership }: Group): number {
  const isUp = (id: number): boolean =>
    id === header.serverId || servers.some((one) => one.serverId === id && one.reachable);
  const spares = [membership?.voterServerIds ?? [], membership?.outgoingServerIds ?? []]
    .filter((voters) => voters.length > 0)
    .map((voters) => voters.filter(isUp).length - Math.floor(voters.length / 2) - 1);
  return spares.length === 0 ? -1 : Math.min(...spares);
}

function quorum(status: Status | undefined): Finding {
  if (status === undefined || status.groups.length === 0) {
    return ["neutral", "Quorum unknown", "no group reports here"];
  }
  const spare = Math.min(...status.groups.map((group) => spareVoters(status, group)));
  if (spare < 0) return ["bad", "No quorum", "as this server sees it"];
  if (status.groups.some((group) => !group.leaderServerId)) {
    return ["bad", "No leader", "a group is holding an election"];
  }
  if (spare === 0) return ["warning", "Quorum", "no server can be lost"];
  return ["good", "Quorum", `${count(spare, "server")} can be lost`];
}

function ownership({ keyspaces }: Cluster): Finding {
  const all = keyspaces.reduce((sum, one) => sum + Number(one.rangeCount), 0);
  const unowned = keyspaces.reduce((sum, one) => sum + Number(one.unownedCount), 0);
  if (all === 0) return ["neutral", "No ranges known", "create a keyspace"];
  if (unowned > 0) return ["bad", count(unowned, "unowned range"), `of ${count(all, "range")}`];
  return [
    "good",
    "All ranges owned",
    `${count(all, "range")}, ${count(keyspaces.length, "keyspace")}`,
  ];
}

interface Moves {
  readonly moves: readonly Move[];
  readonly hasMore: boolean;
}

/** The first page of moves of every shard that has a keyspace. */
export function useMoves({ keyspaces }: Cluster, query: Query = {}): Polled<Moves> {
  const groups = new Set(keyspaces.flatMap(spansOf).map(({ group }) => String(group)));
  const queries = [...groups].map((group) => ({ ...query, group }));
  const { value: pages, problem } = usePolledAll<Moves>("v1/moves/listMoves", queries);
  const value = pages && {
    moves: pages.flatMap(({ moves }) => moves),
    hasMore: pages.some(({ hasMore }) => hasMore),
  };
  return { value, problem };
}

function moving(answer: Moves | undefined): Finding {
  if (answer === undefined) return ["neutral", "Moves unknown", "no answer yet"];
  if (answer.moves.length === 0) return ["good", "No moves", "no data is being moved"];
  const title = `${answer.hasMore ? "Over " : ""}${count(answer.moves.length, "move")}`;
  return ["neutral", title, "in progress"];
}

function backups(metrics: string | undefined): Finding {
  if (metrics === undefined) return ["neutral", "Backups unknown", "no answer yet"];
  const valueOf = (series: string): number =>
    Number(new RegExp(`^cadastre_backup_${series} (.+)$`, "m").exec(metrics)?.[1] ?? 0);
  const every = valueOf("interval_seconds");
  const last = valueOf("last_success_timestamp_seconds");
  if (every === 0) return ["neutral", "No backups", "none scheduled here"];
  if (last === 0) return ["warning", "No backup yet", "on this server"];
  const age = Math.max(0, Date.now() / 1_000 - last);
  const detail = `${count(Math.round(age / 60), "minute")} ago`;
  const isOverdue = age > 2 * every + METRICS_EVERY_MS / 1_000;
  return isOverdue ? ["warning", "Backup overdue", detail] : ["good", "Backed up", detail];
}

export function Verdict({ cluster }: { cluster: Cluster }): VNode {
  const moves = useMoves(cluster, { unfinishedOnly: "true" });
  const metrics = usePolled<string>("metrics", {}, METRICS_EVERY_MS);
  const findings: readonly (readonly [string, Finding])[] = [
    ["servers", quorum(cluster.status)],
    ["map", ownership(cluster)],
    ["moves", moving(moves.value)],
    ["servers", backups(metrics.value)],
  ];
  return (
    <div class="verdict">
      {findings.map(([page, [level, title, detail]]) => (
        <a class={level} href={linkTo({ page })}>
          <i aria-hidden="true">{MARKS[level]}</i>
          <strong>{title}</strong>
          <span>{detail}</span>
        </a>
      ))}
    </div>
  );
}
