// The status screen: the verdict first, then groups, servers, keyspaces and storage nodes; and the
// same as JSON.
import { styleText } from "node:util";
import { ROOT_GROUP } from "../../../common/base/brands.ts";
import { holdText } from "../../../common/base/cluster-version.ts";
import { printableLine } from "../../../common/base/text/printable.ts";
import type { Verdict } from "../../../common/base/verdict.ts";
import { headlineCause } from "../../../directory/health/problems.ts";
import type {
  ClusterStatus,
  ExplainRangeAnswer,
  KeyspaceRecord,
  NodeRecord,
  PartialAnswer,
  Problem,
  RestoreStatus,
} from "../../../common/wire/api.ts";
import { waitLines } from "../backup/waits.ts";
import { type Fleet, fleetLines, fleetOf } from "../cluster/fleet-version.ts";
import type { JsonValue } from "../../context.ts";
import { countCell, unavailableText } from "../directory/partial.ts";
import { durationToText } from "../../render/duration.ts";
import { keyspaceJson } from "../../render/json.ts";
import { problemJson, problemLines } from "../../render/problems.ts";
import { type Column, countText, groupDigits, tableLines, textWidth } from "../../render/table.ts";
import {
  type ClusterHealth,
  type GroupHealth,
  groupText,
  type ServerHealth,
} from "../../../directory/health/cluster-health.ts";
import { feasiblePart } from "../../../directory/health/feasible-remedies.ts";
import { isFounding } from "../../../directory/health/no-members.ts";

const COLUMNS = 80;
const GAP = "...";
/** A shortened name keeps at least this many characters at each end. */
const KEPT_MIN = 6;

const IDS_SHOWN_MAX = 5;

/** What the directory holds, or why that is not known. */
export type ContentsView =
  | {
      readonly keyspaces: readonly KeyspaceRecord[];
      readonly nodes: readonly NodeRecord[];
      readonly unserved: readonly Unserved[];
      /** What grants wait for, if the cluster was restored. */
      readonly restore: RestoreStatus | undefined;
      readonly unavailableGroups?: PartialAnswer["unavailableGroups"];
    }
  | string;

/** An auto keyspace with ranges that have no owner, and why the first of them has none. */
export interface Unserved {
  readonly keyspace: KeyspaceRecord;
  readonly why: ExplainRangeAnswer | undefined;
}

const VERDICT_TEXT: Readonly<Record<Verdict, string>> = {
  healthy: "healthy",
  degraded: "degraded",
  noLeader: "no leader",
  noQuorum: "no quorum",
};
const VERDICT_COLOR = {
  healthy: "green",
  degraded: "yellow",
  noLeader: "red",
  noQuorum: "red",
} as const;

const GROUP_COLUMNS: readonly Column[] = [
  { title: "GROUP" },
  { title: "LEADER" },
  { title: "TERM", align: "right" },
  { title: "COMMIT", align: "right" },
  { title: "APPLIED", align: "right" },
  { title: "REPLICAS" },
];
const SERVER_COLUMNS: readonly Column[] = [
  { title: "SERVER" },
  { title: "ADDRESS" },
  { title: "ROLE" },
  { title: "LAG", align: "right" },
  { title: "UP", align: "right" },
  { title: "VERSION" },
  { title: "ANSWER" },
];
const KEYSPACE_COLUMNS: readonly Column[] = [
  { title: "KEYSPACE" },
  { title: "RANGES", align: "right" },
  { title: "UNOWNED", align: "right" },
];

export function statusText(
  health: ClusterHealth,
  cluster: ClusterStatus | undefined,
  contents: ContentsView,
  color: boolean,
): string {
  const fleet = fleetIn(cluster, contents);
  const blocks = [[...headLines(health, cluster, color), ...(fleet ? fleetLines(fleet) : [])]];
  if (health.groups.length > 0) {
    blocks.push(tableLines(GROUP_COLUMNS, health.groups.map(groupRow), { color }));
  }
  const serverRows = health.servers.map((server) => serverRow(server, health));
  blocks.push(tableLines(SERVER_COLUMNS, serverRows, { color }));
  blocks.push(contentsLines(contents, color));
  return blocks.map((lines) => lines.join("\n")).join("\n\n");
}

export function statusJson(
  health: ClusterHealth,
  cluster: ClusterStatus | undefined,
  contents: ContentsView,
): JsonValue {
  const isKnown = typeof contents !== "string";
  const fleet = fleetIn(cluster, contents);
  const waits = isKnown && contents.restore ? waitLines(contents.restore) : [];
  return {
    verdict: health.verdict,
    verdictKnown: health.groups.length > 0,
    cause: unknownCause(health)?.summary ?? headlineCause(health.problems) ?? null,
    problems: health.problems.map(problemJson),
    open: openServers(health.servers).length > 0,
    tlsWarnings: tlsWarnings(health.servers),
    canLose: health.canLose,
    clusterName: cluster?.clusterName ?? null,
    clusterId: cluster?.header.clusterId ?? null,
    productVersion: cluster?.productVersion ?? null,
    clusterVersion: cluster === undefined ? null : health.clusterVersion,
    fleetVersion: fleet?.version ?? null,
    fleetHeldBy: fleet?.heldBy.map(({ nodeId }) => nodeId) ?? null,
    groups: health.groups.map(groupJson),
    servers: health.servers.map((server) => ({
      serverId: server.serverId ?? null,
      address: server.address,
      reachable: server.error === undefined,
      error: server.error ?? null,
      abstention: server.abstention ?? null,
      answerMs: server.answerMs ?? null,
      leads: server.leads ?? null,
      uptimeMs: server.uptimeMs === undefined ? null : String(server.uptimeMs),
      appliedLag: server.appliedLag === undefined ? null : String(server.appliedLag),
      productVersion: server.productVersion ?? null,
      supportedVersion: server.supportedVersion ?? null,
      maxClusterVersion:
        health.versionHolds.find((one) => one.serverId === server.serverId)?.maxClusterVersion ??
        null,
      running: server.isRunning,
      relayedBy: server.relay?.serverId ?? null,
      syncMs: server.vitals?.syncMs || null,
      tls: tlsJson(server),
    })),
    keyspaces: isKnown ? contents.keyspaces.map(keyspaceJson) : null,
    unserved: isKnown
      ? contents.unserved.map(({ keyspace, why }) => ({
          keyspace: keyspace.name,
          unownedCount: String(keyspace.unownedCount),
          reason: why?.reason ?? null,
          message: why?.message ?? null,
        }))
      : null,
    restoreWaits: waits.length > 0 ? waits : undefined,
    missingCopies: isKnown
      ? contents.keyspaces.filter(lacksCopies).map(({ missingCopies, name }) => ({
          keyspace: name,
          missingCount: String(missingCopies),
        }))
      : null,
    nodeCount: isKnown ? contents.nodes.length : null,
    nodesWithoutSession: isKnown ? contents.nodes.filter((one) => !one.sessionOpen).length : null,
    nodesForAllKeyspaces: isKnown ? idsForAllKeyspaces(contents.nodes) : null,
    rangesUntrusted:
      isKnown && !contents.unavailableGroups ? String(untrustedCount(contents.nodes)) : null,
    contentsError: isKnown ? (unavailableText(contents) ?? null) : contents,
  };
}

function fleetIn(cluster: ClusterStatus | undefined, contents: ContentsView): Fleet | undefined {
  const isKnown = cluster?.clusterVersion !== undefined && typeof contents !== "string";
  return isKnown ? fleetOf(cluster, contents.nodes) : undefined;
}

function groupJson(group: GroupHealth): JsonValue {
  return {
    group: group.group,
    leaderServerId: group.leaderServerId ?? null,
    term: String(group.term),
    commitIndex: String(group.commitIndex),
    appliedIndex: String(group.appliedIndex),
    replicas: group.replicas,
    aliveReplicas: group.aliveReplicas,
    quorum: group.quorum,
  };
}

/** Given up by nodes that don't remember their data, and served by nobody since. */
function untrustedCount(nodes: readonly NodeRecord[]): number {
  return nodes.reduce((sum, node) => sum + node.rangesUntrusted, 0);
}

/** Why there is no verdict; undefined: an active member has answered. */
function unknownCause({ groups, problems }: ClusterHealth): Problem | undefined {
  return groups.length === 0 ? problems.find(({ kind }) => kind === "noQuorum") : undefined;
}

function headLines(
  health: ClusterHealth,
  cluster: ClusterStatus | undefined,
  color: boolean,
): string[] {
  const { verdict } = health;
  const unknown = unknownCause(health);
  const running = health.servers.filter(({ isRunning }) => isRunning);
  const unknownWord = running.length > 0 && running.every(isFounding) ? "starting" : "unknown";
  const word = unknown === undefined ? VERDICT_TEXT[verdict] : unknownWord;
  const shown = color
    ? styleText([VERDICT_COLOR[verdict], "bold"], word, { validateStream: false })
    : word;
  const cause = unknown?.summary ?? headlineCause(health.problems);
  const margin = unknown === undefined ? `; ${consequence(health)}` : "";
  const servers = answeringText(health) + margin;
  const lines = [headline(shown, cause ?? servers)];
  if (cause !== undefined && cluster !== undefined) lines.push(servers);
  if (unknown !== undefined) lines.push(...problemLines([unknown]));
  if (cluster === undefined) return lines;
  const { clusterName, productVersion, header } = cluster;
  // An inactive server does not know the cluster version.
  const version = unknown === undefined ? `, ${versionText(health)}` : "";
  return [
    ...lines,
    ...problemLines(health.problems.filter((one) => one !== unknown)),
    ...tlsWarnings(health.servers).map((warning) => printableLine(`warning: ${warning}`)),
    `cluster ${clusterName} (${header.clusterId}), version ${productVersion}${version}`,
  ];
}

function answeringText({ answering, members, serverCount }: ClusterHealth): string {
  const inactiveCount = members.filter(({ abstention }) => abstention !== undefined).length;
  const inactive = inactiveCount === 0 ? "" : ` (${inactiveCount} inactive)`;
  const verb = answering === 1 ? "answers" : "answer";
  return `${answering} of ${countText(serverCount, "server")} ${verb}${inactive}`;
}

export function lacksCopies({ deleting, missingCopies = 0 }: KeyspaceRecord): boolean {
  return missingCopies > 0 && deleting !== true;
}

function versionText({ clusterVersion, members, versionHolds }: ClusterHealth): string {
  const isAhead = ({ supportedVersion = 0 }: ServerHealth): boolean =>
    supportedVersion > clusterVersion;
  const awaited = members
    .filter((server) => !isAhead(server))
    .map(({ address, serverId }) => serverId ?? address);
  const waits = members.some(isAhead) && awaited.length > 0;
  const holding = versionHolds.filter((one) => one.maxClusterVersion >= clusterVersion);
  const held = holdText(holding, clusterVersion + 1);
  const passed = holdText(versionHolds, clusterVersion);
  const notes = [
    ...(held === undefined ? [] : [`held by ${held}`]),
    ...(passed === undefined ? [] : [`already above ${passed}`]),
    ...(waits ? [`the next waits for server ${awaited.join(", ")}`] : []),
  ];
  return `cluster version ${clusterVersion}${notes.length > 0 ? ` (${notes.join("; ")})` : ""}`;
}

/** The root and one shard are enough to serve that shard's keys (law 41). */
export function hasLiveShard({ groups }: ClusterHealth): boolean {
  const live = groups.filter(
    (one) => one.leaderServerId !== undefined && one.aliveReplicas >= one.quorum,
  );
  return live.length > 1 && live.some(({ group }) => group === ROOT_GROUP);
}

function consequence(health: ClusterHealth): string {
  const { canLose, verdict } = health;
  const working = hasLiveShard(health) ? "the shards with a quorum" : "local reads";
  if (verdict === "noQuorum") return `only ${working} work until more servers are back`;
  if (health.problems.some(({ kind }) => kind === "clusterTooOld")) return "it serves nobody";
  if (verdict === "noLeader") return "an election is in progress";
  return canLose === 0
    ? "it cannot lose another server"
    : `it can lose ${countText(canLose, "more server")}`;
}

function groupRow(group: GroupHealth): string[] {
  return [
    groupText(group.group),
    group.leaderServerId === undefined ? "none" : `server ${group.leaderServerId}`,
    String(group.term),
    groupDigits(group.commitIndex),
    groupDigits(group.appliedIndex),
    `${group.aliveReplicas} of ${group.replicas}, quorum ${group.quorum}`,
  ];
}

function serverRow(server: ServerHealth, health: ClusterHealth): string[] {
  const { serverId, address, appliedLag, uptimeMs, productVersion, supportedVersion } = server;
  return [
    serverId === undefined ? "?" : String(serverId),
    address,
    roleText(server),
    appliedLag === undefined ? "-" : groupDigits(appliedLag),
    uptimeMs === undefined ? "-" : durationToText(uptimeMs),
    productVersion === undefined ? "-" : `${productVersion} (${supportedVersion})`,
    feasiblePart(answerText(server, health.members.includes(server)), health.problems),
  ];
}

function roleText({ leads, abstention }: ServerHealth): string {
  if (abstention !== undefined) return "none";
  if (leads === undefined) return "-";
  return leads.length === 0 ? "follower" : `leads ${leads.join(", ")}`;
}

function answerText(server: ServerHealth, isMember: boolean): string {
  const { abstention, address, answerMs, error, isRunning, relay } = server;
  // Its own advice is to start the peers that it has not met, which may be running.
  if (isFounding(server)) return "INACTIVE, notAdmitted: it waits for its peers";
  // The list of problems has the cause and the remedy of a member's quarantine.
  if (server.quarantine !== undefined && isMember) {
    return `INACTIVE, quarantined (${server.quarantine.split(":")[0]})`;
  }
  if (abstention !== undefined) return `INACTIVE, ${abstention}`;
  const through = relay === undefined ? "" : `, through server ${relay.serverId}`;
  if (error === undefined) return `ok, ${durationToText(answerMs ?? 0)}${through}`;
  if (isRunning) return "ok, as other servers report";
  return `ERROR ${error.startsWith(`${address}: `) ? error.slice(address.length + 2) : error}`;
}

function contentsLines(contents: ContentsView, color: boolean): string[] {
  if (typeof contents === "string") return [`keyspaces unknown: ${contents}`];
  const { keyspaces, nodes } = contents;
  const rows = keyspaces.map((keyspace) => [
    keyspace.name,
    countCell(keyspace.rangeCount, keyspace.uncounted),
    countCell(keyspace.unownedCount, keyspace.uncounted),
  ]);
  const away = nodes.filter((node) => !node.sessionOpen).length;
  const without = away === 0 ? "" : `, ${away} without a session`;
  const untrusted = untrustedCount(nodes);
  const unserved = untrusted === 0 ? "" : `; ${countText(untrusted, "range")} untrusted`;
  const nodesLine = `${countText(nodes.length, "storage node")}${without}${unserved}`;
  const nodeLines = [nodesLine, ...allKeyspacesLines(nodes)];
  if (rows.length === 0) return ["no keyspaces", ...nodeLines];
  return [...tableLines(KEYSPACE_COLUMNS, rows, { color }), "", ...nodeLines];
}

// The storage nodes that are registered for all keyspaces (law 55). They are no problem of the
// verdict, because the registry cannot tell a choice from the default of an earlier release.

function idsForAllKeyspaces(nodes: readonly NodeRecord[]): string[] {
  return nodes.filter(({ keyspaces = [] }) => keyspaces.length === 0).map(({ nodeId }) => nodeId);
}

function allKeyspacesLines(nodes: readonly NodeRecord[]): string[] {
  const ids = idsForAllKeyspaces(nodes);
  if (ids.length === 0) return [];
  const more = ids.length > IDS_SHOWN_MAX ? ` and ${ids.length - IDS_SHOWN_MAX} more` : "";
  return [
    `serving every keyspace: ${ids.slice(0, IDS_SHOWN_MAX).join(", ")}${more} ` +
      "(to limit a node, restart it with `keyspaces` or --keyspace)",
  ];
}

// The first line of `status`: the verdict and its leading cause, within the width of a terminal.
// The lines below it repeat the cause in full, so long names are shortened here.

/** `verdict` may be coloured. */
export function headline(verdict: string, cause: string): string {
  const lead = `${verdict}: `;
  const columns = COLUMNS - textWidth(lead);
  const words = printableLine(cause).split(" ");
  let excess = textWidth(words.join(" ")) - columns;
  const widestFirst = [...words.entries()].toSorted(([, a], [, b]) => textWidth(b) - textWidth(a));
  for (const [at, word] of widestFirst) {
    if (excess <= 0) break;
    const shortened = withoutMiddle(word, textWidth(word) - excess);
    excess -= textWidth(word) - textWidth(shortened);
    words[at] = shortened;
  }
  const text = words.join(" ");
  return lead + (excess > 0 ? firstColumns(text, columns - GAP.length) + GAP : text);
}

/** Names of one fleet often differ only at their ends, so both ends stay. */
function withoutMiddle(word: string, columns: number): string {
  const half = Math.max(KEPT_MIN, Math.floor((columns - GAP.length) / 2));
  if (textWidth(word) <= 2 * half + GAP.length) return word;
  return firstColumns(word, half) + GAP + reversed(firstColumns(reversed(word), half));
}

function firstColumns(text: string, columns: number): string {
  let kept = "";
  let width = 0;
  for (const character of text) {
    width += textWidth(character);
    if (width > columns) break;
    kept += character;
  }
  return kept;
}

function reversed(text: string): string {
  return Array.from(text).toReversed().join("");
}

// The warnings of `cadastre status` for an open cluster, and while TLS is being turned on or off.
// They are no problems of the verdict, because what an operator has chosen must raise no alert.

function openServers(servers: readonly ServerHealth[]): readonly ServerHealth[] {
  return servers.filter(({ exposure }) => exposure === "open");
}

function tlsWarnings(servers: readonly ServerHealth[]): string[] {
  const ids = openServers(servers).map(({ serverId }) => serverId);
  const which = ids.length === 1 ? `server ${ids[0]} has` : `servers ${ids.join(", ")} have`;
  const open =
    `the cluster is open: ${which} --insecure, so anybody who reaches a port can read or delete ` +
    "all data; see docs/operate/secure.md";
  return [...(ids.length === 0 ? [] : [open]), ...modeWarnings(servers)];
}

function modeWarnings(servers: readonly ServerHealth[]): string[] {
  const warnings = servers.flatMap(({ serverId, tls }) => {
    if (tls === undefined || tls.mode === "require") return [];
    const open = tls.plainConnections.map((one) => `${one.port} ${one.open}`).join(", ");
    const rights = `a caller without TLS has every right (open plain connections: ${open})`;
    const problem = tls.certificateProblem;
    return [
      `server ${serverId} has tls.mode ${tls.mode}, so ${rights}`,
      ...(problem ? [`TLS callers will reject server ${serverId}: ${problem}`] : []),
    ];
  });
  const unusable = servers.flatMap(({ serverId, tls }) =>
    tls?.mode === "require" && tls.certificateProblem
      ? [`server ${serverId} cannot use its certificate: ${tls.certificateProblem}`]
      : [],
  );
  if (warnings.length === 0) return unusable;
  return [...unusable, ...warnings, `to turn TLS on, ${nextStep(servers)}`];
}

function nextStep(servers: readonly ServerHealth[]): string {
  if (servers.some(({ tls }) => tls?.certificateProblem)) {
    return "replace the rejected certificates before any process gets tls.mode prefer";
  }
  const modes = new Set(servers.map(({ tls }) => tls?.mode));
  if (modes.has("accept") && modes.has("require")) {
    return "give tls.mode prefer to the servers with accept, which cannot dial those with require";
  }
  if (servers.some(({ error }) => error !== undefined)) {
    return "wait until every server answers before the next change of tls.mode";
  }
  if (servers.some(({ tls }) => tls === undefined)) {
    return "give every process a certificate and tls.mode accept before any gets prefer";
  }
  return servers.some(({ tls }) => tls?.mode === "accept")
    ? "set tls.mode prefer once every server, router, node and client has accept"
    : "set tls.mode require once no plain connection is open and no new ones arrive";
}

function tlsJson({ tls }: ServerHealth): JsonValue {
  if (tls === undefined) return null;
  return {
    mode: tls.mode,
    plainConnections: tls.plainConnections.map((one) => ({ ...one, total: String(one.total) })),
    certificateProblem: tls.certificateProblem || null,
  };
}
