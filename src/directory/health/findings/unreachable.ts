/**
 * Clients' reports of owners that they cannot reach (law 39). The shard's leader keeps the newest
 * report about each session in memory. Only the list of problems reads them, and no planner does.
 * They name no sender, so the library makes them only where links.ts is not served.
 */

import type { Revision } from "../../../common/base/brands.ts";
import { ok } from "../../../common/base/result.ts";
import type * as api from "../../../common/wire/api.ts";
import { headerOf, type ShardGroup, shardOf } from "../../server/groups/cluster-groups.ts";
import type { Handler } from "../../server/features/serving.ts";

/** Clients repeat a report about every 10 s, so one lost report does not end the problem. */
const REPORT_LIFE_MS = 25_000;

interface Report extends api.ReportUnreachableRequest {
  /** Identifies the session, so that a restarted node does not inherit the report. */
  readonly openedRevision: Revision;
  readonly atMs: number;
}

const BY_SHARD = new WeakMap<ShardGroup, Map<string, Report>>();

export const reportUnreachable: Handler<"reportUnreachable"> = async (groups, report) => {
  const shard = shardOf(groups, report.group);
  if (!shard.ok) return shard;
  const { isLeader } = shard.value.access;
  const session = shard.value.state.sessions.get(report.nodeId);
  if (isLeader && session?.addresses.includes(report.address) === true) {
    const atMs = groups.clock.nowMs();
    const { openedRevision } = session;
    standingReports(shard.value, atMs).set(report.nodeId, { ...report, openedRevision, atMs });
  }
  return ok({ header: headerOf(groups, report.group), isLeader });
};

/** Returns the reports by node, after dropping those that have expired or are outdated. */
export function standingReports(shard: ShardGroup, nowMs: number): Map<string, Report> {
  const reports = BY_SHARD.get(shard) ?? new Map<string, Report>();
  BY_SHARD.set(shard, reports);
  for (const { address, atMs, nodeId, openedRevision } of reports.values()) {
    const session = shard.state.sessions.get(nodeId);
    const isCurrent =
      session?.openedRevision === openedRevision && session.addresses.includes(address);
    if (!isCurrent || nowMs - atMs > REPORT_LIFE_MS) reports.delete(nodeId);
  }
  return reports;
}
