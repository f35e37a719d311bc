// The verdict at the top of every page: the server's list of problems, and a line of figures.
// Each level has a mark or a word as well as a colour.
import type { VNode } from "preact";
import { printableLine } from "../../common/base/text/printable.ts";
import { leadingCause } from "../../common/base/verdict.ts";
import { usePolled } from "./api.tsx";
import { useMoves } from "./cluster-pages.tsx";
import { count, linkTo } from "./parts.tsx";
import type { Cluster, Health, ListedProblem } from "./records.tsx";

const METRICS_EVERY_MS = 15_000;
const UNFOLDED_MAX = 5;
const SEVERITIES = ["critical", "warning"] as const;
const MARKS = { healthy: "✓", warning: "!", critical: "✕", notice: "?" };
const TITLES = {
  healthy: "Healthy",
  degraded: "Degraded",
  noLeader: "No leader",
  noQuorum: "No quorum",
};

/** `isStale` says that the lists of keyspaces and nodes cannot be read now. */
export function Verdict({ cluster, isStale }: { cluster: Cluster; isStale: boolean }): VNode {
  const { health } = cluster;
  const problems = health?.problems ?? [];
  const worst = SEVERITIES.find((one) => problems.some(({ severity }) => severity === one));
  const level = health?.verdict === "healthy" ? "healthy" : (worst ?? "notice");
  const cause = leadingCause(problems);
  const rows = problems.map((problem) => <ProblemRow problem={problem} />);
  return (
    <section class={`verdict ${level}`}>
      <header>
        <h2 aria-live="polite">
          <i aria-hidden="true">{MARKS[level]}</i>
          {health === undefined ? "Health unknown" : TITLES[health.verdict]}
          {cause !== undefined && <small>{printableLine(cause)}</small>}
          {health?.verdict === "noQuorum" && <small>as this server sees it</small>}
        </h2>
        {health !== undefined && !isStale && cluster.unavailableGroups.length === 0 && (
          <Figures cluster={cluster} health={health} />
        )}
      </header>
      <ul>{rows.slice(0, UNFOLDED_MAX)}</ul>
      {rows.length > UNFOLDED_MAX && (
        <details>
          <summary>{count(rows.length - UNFOLDED_MAX, "more problem")}</summary>
          <ul>{rows.slice(UNFOLDED_MAX)}</ul>
        </details>
      )}
    </section>
  );
}

function ProblemRow({ problem }: { problem: ListedProblem }): VNode {
  const { cause, remedy, severity, summary } = problem;
  const parts = sentence(remedy).split("`");
  return (
    <li class={severity}>
      <span class="tag">{severity}</span>
      <div>
        <p>
          <a href={detailsOf(problem)}>{sentence(summary)}</a> – {printableLine(cause)}
        </p>
        <p class="quiet">{parts.map((part, at) => (at % 2 === 1 ? <code>{part}</code> : part))}.</p>
      </div>
    </li>
  );
}

function sentence(text: string): string {
  return printableLine(text.charAt(0).toUpperCase() + text.slice(1));
}

function detailsOf({ keyspaces: [keyspace], kind, subject }: ListedProblem): string {
  if (kind.startsWith("node") || kind.startsWith("store"))
    return linkTo({ page: "node", id: subject });
  if (kind === "moveStuck" || kind === "copiesMissing") return linkTo({ page: "moves" });
  return linkTo(keyspace === undefined ? { page: "servers" } : { page: "map", keyspace });
}

function Figures({ cluster, health }: { cluster: Cluster; health: Health }): VNode {
  const moves = useMoves(cluster, { unfinishedOnly: "true" }).value;
  const metrics = usePolled<string>("metrics", {}, METRICS_EVERY_MS).value;
  const spare = Math.min(...health.groups.map((one) => one.aliveReplicas - one.quorum));
  const unowned = cluster.keyspaces.reduce((sum, one) => sum + Number(one.unownedCount), 0);
  const moving = moves?.moves.length ? count(moves.moves.length, "move") : "No moves";
  return (
    <p class="legend">
      <a href={linkTo({ page: "servers" })}>
        {spare > 0 ? count(spare, "server") : "No server"} can be lost
      </a>
      {cluster.keyspaces.length > 0 && (
        <a href={linkTo({ page: "map" })}>
          {unowned > 0 ? count(unowned, "unowned range") : "All ranges owned"}
        </a>
      )}
      {moves && <a href={linkTo({ page: "moves" })}>{moves.hasMore ? `Over ${moving}` : moving}</a>}
      {metrics !== undefined && <a href={linkTo({ page: "servers" })}>{backups(metrics)}</a>}
    </p>
  );
}

function backups(metrics: string): VNode | string {
  const valueOf = (series: string): number =>
    Number(new RegExp(`^cadastre_backup_${series} (.+)$`, "m").exec(metrics)?.[1] ?? 0);
  const every = valueOf("interval_seconds");
  const last = valueOf("last_success_timestamp_seconds");
  if (every === 0) return "No backups scheduled here";
  if (last === 0) return <span class="failure">No backup here yet</span>;
  const age = Math.max(0, Date.now() / 1_000 - last);
  const text = `Backed up ${count(Math.round(age / 60), "minute")} ago`;
  const isOverdue = age > 2 * every + METRICS_EVERY_MS / 1_000;
  return isOverdue ? <span class="failure">{text}, overdue</span> : text;
}
