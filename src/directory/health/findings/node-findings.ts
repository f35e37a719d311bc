/**
 * What is wrong with storage nodes. Each shard's leader judges the sessions that it has, and the
 * server that gathers their findings gives every node one state.
 */

import { secondsText } from "../../balancer/explain/local-data.ts";
import { nodeTroubles } from "../../balancer/explain/troubles.ts";
import type { ClusterView } from "../../balancer/view/cluster.ts";
import type { ViewSource } from "../../balancer/view/read-cluster.ts";
import type { Fault } from "../../../common/base/text/faults.ts";
import { nodeProfile, type RootState } from "../../machine/root/state.ts";
import { BASE_DURATION_MS, BASE_KEYSPACE_ID, type Session } from "../../machine/shard/state.ts";
import type { Finding, ProblemKind } from "../problems.ts";
import type { NodeHealth } from "../../../common/wire/api.ts";
import type { ShardGroup } from "../../server/groups/cluster-groups.ts";
import { isOfOtherKeyspaces } from "../../balancer/observe/misplaced.ts";
import { OWN_STORE_REMEDY } from "../../server/features/moves/stores.ts";
import { standingReports } from "./unreachable.ts";

const KEEP_THE_DISK = 'keep its disk, and follow "Damaged stores" in docs/reference/replication.md';

/** A node that has a session in one shard, and has not left. */
export interface Presence {
  readonly nodeId: string;
  /** Its first kind in {@link NODE_STATES}. The shard's list of findings may be cut short. */
  readonly trouble: string | undefined;
  readonly copies: number;
  readonly requestsPerSecond: number | undefined;
}

/** The kinds of problem whose subject is a node, and its state under each. The first one wins. */
export const NODE_STATES: ReadonlyMap<string, string> = new Map<ProblemKind, string>([
  ["nodeSilent", "silent"],
  ["nodeUnreachable", "unreachable"],
  ["nodeUnready", "unready"],
  ["nodeCrashing", "unready"],
  ["storeFails", "unready"],
  ["nodeDown", "down"],
]);

export function nodeFindings(
  source: ViewSource,
  cluster: ClusterView,
  shard: ShardGroup,
): { findings: Finding[]; presentIds: string[] } {
  const findings: Finding[] = [];
  const presentIds: string[] = [];
  const renewingIds = new Set<string>();
  const reports = standingReports(shard, source.nowMs);
  for (const {
    hasNewStore,
    health,
    isDraining,
    isLeaving,
    nodeId: subject,
    storeError,
    storeFault,
  } of cluster.nodes.values()) {
    const session = source.shard.sessions.get(subject);
    if (session === undefined || health === "down") continue;
    const count = session.held.toValues().reduce((sum, { size }) => sum + size, 0);
    const isSilent =
      (health === "silent" && isOverdue(source, session)) || hasMissedRenewals(source, session);
    // A node that has left may leave its session open until it expires.
    if (count === 0 && (isLeaving === true || (isSilent && isDraining))) continue;
    presentIds.push(subject);
    if (isSilent) {
      findings.push({
        kind: "nodeSilent",
        subject,
        count,
        cause: "it has stopped renewing its leases",
      });
      continue;
    }
    renewingIds.add(subject);
    if (storeError !== undefined) {
      findings.push({
        kind: "storeFails",
        subject,
        cause: storeError,
        remedy: remedyOf(storeFault),
      });
    } else if (hasNewStore === true) {
      const cause =
        "it started on a store that is empty, older or not its own, and takes no sole copy";
      findings.push({ kind: "storeReplaced", subject, cause });
    }
    const report = reports.get(subject);
    if (report === undefined || count === 0) continue;
    const error = report.why.replace(`${report.address}: `, "");
    const cause = `a client cannot reach it at ${report.address} (${error})`;
    findings.push({ kind: "nodeUnreachable", subject, count, cause });
  }
  for (const { keyspace, nodeId: subject, ranges: count, sinceMs, why } of nodeTroubles(source)) {
    const cause = `${why} (for ${secondsText(sinceMs)})`;
    if (renewingIds.has(subject))
      findings.push({ kind: "nodeUnready", subject, keyspace, count, cause });
  }
  return { findings, presentIds };
}

export function lateFleetFindings(source: ViewSource): Finding[] {
  const { readiness, shard } = source;
  const count = readiness?.lateness.sharedCount(source);
  if (count === undefined) return [];
  const cause = `${count} of ${shard.sessions.size} report answers that came late or not at all`;
  return [{ kind: "nodesLate", subject: String(shard.group), cause }];
}

export function silentFleetFindings({ shard }: ViewSource, { silence }: ShardGroup): Finding[] {
  if (!silence.isTotal) return [];
  const cause = "no node could take a range over, so their leases are kept for up to a minute";
  return [{ kind: "noRenewals", subject: String(shard.group), cause }];
}

function remedyOf(fault: Fault | undefined): string | undefined {
  if (fault === "foreignStore") return OWN_STORE_REMEDY;
  return fault === "lostData" ? KEEP_THE_DISK : undefined;
}

/** Ranges whose owner joined for other keyspaces. It reads the sessions' counts, and no range. */
export function misplacedFindings(source: ViewSource): Finding[] {
  const { nowMs, observations, shard } = source;
  const present = shard.sessions.toValues().flatMap(({ held, nodeId }) =>
    [...held.entries()].flatMap(([keyspaceId, { size: count }]) => {
      const keyspace = shard.keyspaces.get(keyspaceId)?.terms.name;
      if (count === 0 || keyspace === undefined) return [];
      return isOfOtherKeyspaces(source, nodeId, keyspace) ? [{ nodeId, keyspace, count }] : [];
    }),
  );
  const past = observations.misplaced.recent(nowMs).map((one) => ({ ...one, count: 0 }));
  // The caller's credential may not cover the other keyspaces, so they are not named.
  const cause = "it joined for other keyspaces, so it may belong to another service";
  return [...present, ...past].map(({ count, keyspace, nodeId: subject }) => {
    return { kind: "rangesMisplaced", subject, keyspace, count, cause };
  });
}

/**
 * The planner also distrusts a live node between a release and its next renewal. That is no problem
 * for an operator, so the node must have lost a lease or missed two renewals.
 */
function isOverdue(
  { logTimeMs, missingIds, shard }: ViewSource,
  { changes, held, nodeId, standings }: Session,
): boolean {
  if (missingIds?.has(nodeId) === true) return true;
  const base = standings.get(BASE_KEYSPACE_ID);
  if (base === undefined || changes.some(({ kind }) => kind === "expired")) return true;
  const intervals = [...held.entries()].flatMap(([keyspaceId, { size }]) =>
    size === 0 ? [] : (shard.keyspaces.get(keyspaceId)?.terms.renewIntervalMs ?? []),
  );
  const renewedAtMs = base.deadlineMs - BASE_DURATION_MS;
  return logTimeMs - renewedAtMs > 2 * Math.min(BASE_DURATION_MS / 3, ...intervals);
}

/** The planner looks back only ten seconds, so it trusts a dead node whose leases are long. */
export function hasMissedRenewals(
  { logTimeMs, shard }: Pick<ViewSource, "logTimeMs" | "shard">,
  { held, standings }: Session,
): boolean {
  if (standings.has(BASE_KEYSPACE_ID)) return false;
  return [...held.entries()].some(([keyspaceId, { size }]) => {
    const intervalMs = shard.keyspaces.get(keyspaceId)?.terms.renewIntervalMs;
    const last = standings.get(keyspaceId)?.extensions.at(-1);
    if (size === 0 || intervalMs === undefined || last === undefined) return false;
    // A renewal sets the deadline one lease ahead and the cap two, by the terms of that time.
    const renewedAtMs = 2 * last.deadlineMs - last.capMs;
    return logTimeMs - renewedAtMs > 2 * intervalMs;
  });
}

/** Unless every shard has answered, a node without a known session may still have one. */
export function nodeHealths(
  root: RootState,
  seen: { present: readonly Presence[]; isWhole: boolean },
): NodeHealth[] {
  const found = new Set(seen.present.map(({ nodeId, trouble }) => `${trouble} ${nodeId}`));
  // A node reports its whole rate to every shard, so the rates are not added up.
  const rates = new Map<string, number | undefined>();
  const copyCounts = new Map<string, number>();
  for (const { copies, nodeId, requestsPerSecond } of seen.present) {
    copyCounts.set(nodeId, (copyCounts.get(nodeId) ?? 0) + copies);
    rates.set(nodeId, rates.get(nodeId) ?? requestsPerSecond);
  }
  return [...root.nodes.keys()].map((nodeId) => {
    const { isDrained, isLeaving } = nodeProfile(root, nodeId);
    const gone = isDrained || isLeaving ? "left" : "down";
    const absent = seen.isWhole ? gone : "unknown";
    const [, troubled] = [...NODE_STATES].find(([kind]) => found.has(`${kind} ${nodeId}`)) ?? [];
    const state = troubled ?? (rates.has(nodeId) ? "up" : absent);
    const requestsPerSecond = state === "silent" ? undefined : rates.get(nodeId);
    return { nodeId, state, requestsPerSecond, copies: copyCounts.get(nodeId) ?? 0 };
  });
}
