// The verdict at the top of every page: one line with its leading cause and the number of problems
// of each severity, which opens to the server's list of problems and a few figures.
// Each level has a mark or a word as well as a colour.
import type { VNode } from "preact";
import { printableLine } from "../../common/base/text/printable.ts";
import { headlineCause } from "../health/problems.ts";
import { quarantineFinding, quarantineIn } from "../health/quarantine.ts";
import { nodeOfProblem } from "../health/subjects.ts";
import { freshOf, usePolled } from "./api.tsx";
import { useMoves } from "./cluster-pages.tsx";
import { count, linkTo } from "./parts.tsx";
import type { Cluster, Health, ListedProblem, Status } from "./records.tsx";
import { useSwitch } from "./remembered.tsx";

const METRICS_EVERY_MS = 15_000;
const SEVERITIES = ["critical", "warning", "notice"] as const;
const MARKS = { healthy: "✓", warning: "!", critical: "✕", notice: "?" };
const TITLES = {
  healthy: "Healthy",
  degraded: "Degraded",
  noLeader: "No leader",
  noQuorum: "No quorum",
};

/** `isStale` says that the lists of keyspaces and nodes cannot be read now. */
export function Verdict({ cluster, isStale }: { cluster: Cluster; isStale: boolean }): VNode {
  const { health, status } = cluster;
  const problems = health?.problems ?? [];
  const worstFirst = SEVERITIES.flatMap((one) =>
    problems.filter(({ severity }) => severity === one),
  );
  const level = health?.verdict === "healthy" ? "healthy" : (worstFirst[0]?.severity ?? "notice");
  const isAlone = status?.servers.filter(({ reachable }) => reachable).length === 1;
  const cause = headlineCause(problems);
  const [isOpen, toggle] = useSwitch("cadastre.problemsOpen");
  // The folded line has room for the figures only if it names no cause.
  const hasFigures =
    (isOpen || cause === undefined) && !isStale && cluster.unavailableGroups.length === 0;
  return (
    <section class={`verdict ${level}`}>
      <header>
        <h2 aria-live="polite">
          <i aria-hidden="true">{MARKS[level]}</i>
          {health === undefined ? "Health unknown" : TITLES[health.verdict]}
          {cause !== undefined && (
            <small title={printableLine(cause)}>{printableLine(cause)}</small>
          )}
          {health?.verdict === "noQuorum" && <small>as this server sees it</small>}
        </h2>
        {problems.length > 0 && (
          <button aria-expanded={isOpen} aria-controls="problems" onClick={toggle}>
            <Counts problems={problems} />
          </button>
        )}
        {health !== undefined && hasFigures && <Figures cluster={cluster} health={health} />}
      </header>
      {health?.verdict === "noQuorum" && isAlone && (
        <p>
          Either the other servers are down, or this one is cut off.{" "}
          <OtherConsoles status={status} />
        </p>
      )}
      <Exposure status={status} />
      <ul id="problems" aria-label="Problems" hidden={!isOpen || problems.length === 0}>
        {isOpen && worstFirst.map((problem) => <ProblemRow problem={problem} />)}
      </ul>
    </section>
  );
}

/** An inactive server gives no verdict. The fault is its own, and the cluster may well be sound. */
export function Inactive({ status, details }: { status: Status; details: string }): VNode {
  const cause = quarantineIn(details);
  const remedy = cause && quarantineFinding(String(status.header.serverId), cause).remedy;
  const level = cause === undefined ? "warning" : "critical";
  return (
    <section class={`verdict ${level}`}>
      <header>
        <h2 aria-live="polite">
          <i aria-hidden="true">{MARKS[level]}</i>
          This server is {cause === undefined ? "inactive" : "quarantined"}
        </h2>
      </header>
      <Sentence text={cause ?? details} />
      {remedy !== undefined && <Sentence text={remedy} />}
      <p>
        It does not know the state of the cluster. <OtherConsoles status={status} />
      </p>
      <Exposure status={status} />
    </section>
  );
}

export function OtherConsoles({ status: { header, servers } }: { status: Status }): VNode | null {
  const others = servers.filter(
    (one) => one.serverId !== header.serverId && one.httpAddress !== "",
  );
  if (others.length === 0) return null;
  return (
    <>
      Open this page on another server:
      {others.map(({ httpAddress, serverId }) => (
        <>
          {" "}
          <a href={`${location.protocol}//${httpAddress}/${location.hash}`}>s{serverId}</a>
        </>
      ))}
    </>
  );
}

function Exposure({ status }: { status: Status | undefined }): VNode | null {
  if (status?.exposure !== "open") return null;
  return (
    <p class="exposure">
      <span class="tag warning">open</span> This cluster runs with <code>--insecure</code>. Anybody
      who reaches its ports can read or delete all data.
    </p>
  );
}

function Counts({ problems }: { problems: readonly ListedProblem[] }): VNode {
  const tags = SEVERITIES.map((severity) => {
    const { length } = problems.filter((problem) => problem.severity === severity);
    const text = severity === "critical" ? `${length} critical` : count(length, severity);
    return length > 0 && <span class={`tag ${severity}`}>{text}</span>;
  });
  return <>{tags}</>;
}

function ProblemRow({ problem }: { problem: ListedProblem }): VNode {
  const { cause, remedy, severity, summary } = problem;
  return (
    <li class={severity}>
      <span class="tag">{severity}</span>
      <div>
        <p>
          <a href={detailsOf(problem)}>{sentence(summary)}</a> – {printableLine(cause)}
        </p>
        <Sentence text={remedy} />
      </div>
    </li>
  );
}

function Sentence({ text }: { text: string }): VNode {
  const parts = sentence(text).split("`");
  return (
    <p class="quiet">{parts.map((part, at) => (at % 2 === 1 ? <code>{part}</code> : part))}.</p>
  );
}

function sentence(text: string): string {
  return printableLine(text.charAt(0).toUpperCase() + text.slice(1));
}

function detailsOf({ keyspaces: [keyspace], kind, subject }: ListedProblem): string {
  const nodeId = nodeOfProblem({ kind, subject });
  if (nodeId !== undefined) return linkTo({ page: "node", id: nodeId });
  if (kind === "moveStuck" || kind === "copiesMissing") return linkTo({ page: "moves" });
  return linkTo(keyspace === undefined ? { page: "servers" } : { page: "map", keyspace });
}

function Figures({ cluster, health }: { cluster: Cluster; health: Health }): VNode {
  const moves = freshOf(useMoves(cluster, { unfinishedOnly: "true" }));
  const metrics = freshOf(usePolled<string>("metrics", {}, METRICS_EVERY_MS));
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
