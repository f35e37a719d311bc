/**
 * ReportReadiness, which the shard's leader answers from memory. A follower says that it is not the
 * leader, and its header names the leader.
 */

import { reportEveryMs } from "../../../balancer/readiness/types.ts";
import { ok, type Result } from "../../../base/result.ts";
import type * as api from "../../../wire/api.ts";
import { headerOf, shardOf } from "../common/cluster-groups.ts";
import type { Serving } from "../common/serving.ts";
import { sourceOf } from "../moves/reading.ts";

export async function reportReadiness(
  groups: Serving,
  report: api.ReportReadinessRequest,
): Promise<Result<api.ReportReadinessAnswer, api.Refusal>> {
  const found = shardOf(groups, report.group);
  if (!found.ok) return found;
  const source = sourceOf(groups, report.group);
  source.readiness?.take(source, report);
  return ok({
    header: headerOf(groups, report.group),
    isLeader: source.readiness !== undefined,
    nextReportMs: reportEveryMs(source.shard.sessions.size),
    asks: [],
  });
}
