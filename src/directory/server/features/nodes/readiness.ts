/**
 * ReportReadiness, which the shard's leader answers from memory. A follower relays it, because a
 * node behind a load balancer may never reach the leader.
 */

import { type Ask, isOptional } from "../../../balancer/observe/readiness/asks.ts";
import { reportEveryMs } from "../../../balancer/observe/readiness/fitness.ts";
import { keyspaceOf } from "../../../machine/shard/ranges/ranges.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { ok } from "../../../../common/base/result.ts";
import { ITEMS_MAX, UNREADY_RANGES_MAX } from "../../../../common/wire/limits.ts";
import type { IncomingAsk } from "../../../../common/wire/rpcs/readiness.ts";
import { headerOf, shardOf } from "../../groups/cluster-groups.ts";
import { sourceOf } from "../moves/reading.ts";
import type { Handler } from "../serving.ts";

const BUSY_REPORT_MS = 100;
/** A node that reports lapses never rests, so after an overload the whole fleet would not. */
const EXCUSED_REPORT_MS = 3_000;

export const reportReadiness: Handler<"reportReadiness"> = async (groups, report) => {
  const found = shardOf(groups, report.group);
  if (!found.ok) return found;
  const source = sourceOf(groups, report.group);
  const { nowMs, readiness, shard } = source;
  const { incarnation, nodeId } = report.owner;
  const answer = {
    header: headerOf(groups, report.group),
    isLeader: readiness !== undefined,
    nextReportMs: reportEveryMs(found.value.access.isLeader ? shard.sessions.size : 0),
    asks: [],
  };
  if (!readiness || shard.sessions.get(nodeId)?.incarnation !== incarnation) return ok(answer);
  readiness.take(source, report, report.unready.length === UNREADY_RANGES_MAX);
  const { asks, isBusy } = readiness.asks.listFor(nodeId, nowMs);
  const offer = readiness.turns.offerTo(nodeId);
  const incoming = incomingAsks(shard, readiness.asks.incomingAt(nodeId).slice(0, ITEMS_MAX));
  const isWanted = isBusy || offer !== undefined || incoming.length > 0;
  const mayRest = report.mayRest === true && !isWanted;
  const isExcused = readiness.processes.get(nodeId)?.isExcused === true;
  const routineMs = Math.max(answer.nextReportMs, isExcused ? EXCUSED_REPORT_MS : 0);
  return ok({
    ...answer,
    restMs: mayRest ? readiness.grantRest(source, nodeId) : undefined,
    turnTicket: offer?.ticket,
    incoming: incoming.length > 0 ? incoming : undefined,
    nextReportMs: isBusy || offer?.isUsed ? BUSY_REPORT_MS : routineMs,
    asks: asks.slice(0, ITEMS_MAX).map((ask) => {
      const { askId, epoch, rangeId } = ask;
      return { askId, rangeId, epoch, isOptional: isOptional(ask) };
    }),
  });
};

/** The end key is the ask's own, because the range may have been split since the last review. */
function incomingAsks(shard: ShardState, asks: readonly Ask[]): IncomingAsk[] {
  return asks.flatMap(({ askId, endKey, epoch, preparation, rangeId }) => {
    const slot = shard.rangesById.get(rangeId);
    if (slot === undefined || preparation === undefined) return [];
    const { epochFloor, terms } = keyspaceOf(shard, slot);
    const span = { startKey: slot.record.startKey, endKey };
    return {
      askId,
      rangeId,
      epoch,
      keyspace: terms.name,
      span,
      epochFloor,
      limitMs: preparation.limitMs,
    };
  });
}
