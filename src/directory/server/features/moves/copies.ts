/**
 * The calls of storage nodes that send and receive copies.
 */

import type { Incarnation, Revision } from "../../../../common/base/brands.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { storedText } from "../../../../common/base/text/faults.ts";
import { isBelowMinInSync } from "../../../balancer/view/rules/urgency.ts";
import { copyOf } from "../../../machine/shard/moves/copies.ts";
import { keepsMinimum, usesOwnTool } from "../../../machine/shard/moves/in-sync.ts";
import { moverSession } from "../../../machine/shard/moves/moves.ts";
import { movesOwner } from "../../../machine/shard/moves/records.ts";
import { ownerOf } from "../../../machine/shard/ranges/ranges.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { ask } from "../../calls/group-calls.ts";
import { toRangeRecord } from "../../calls/records.ts";
import type { Handler } from "../serving.ts";
import { readShard } from "./reading.ts";

const REFUSALS = {
  notFound: "NOT_FOUND",
  notHere: "WRONG_GROUP",
  staleEpoch: "STALE_EPOCH",
  notOwner: "NOT_OWNER",
  sessionClosed: "SESSION_CLOSED",
  noSuccessor: "NO_SUCCESSOR",
} as const;

export const getCopy: Handler<"getCopy"> = async (
  groups,
  { copyId, group, nodeId, rangeId },
  context,
) => {
  const read = await readShard(groups, group, context);
  if (!read.ok) return read;
  const { shard } = read.value;
  const record = shard.rangesById.get(rangeId)?.record;
  if (record === undefined && shard.handedOn.length > 0) {
    const { directory, moves } = groups.services();
    const found = await directory.getRange({ rangeId, read: { kind: "linearizable" } }, context);
    if (!found.ok) return found;
    return moves.getCopy({ copyId, nodeId, rangeId, group: found.value.header.group }, context);
  }
  if (record === undefined || copyOf(record, nodeId)?.copyId !== copyId) {
    const message = `range ${rangeId} has no copy ${copyId} on ${nodeId}; read the range again`;
    const metadata = { range_id: rangeId, copy_id: String(copyId), node_id: nodeId };
    return failed(refusal("NOT_FOUND", message, { metadata }));
  }
  const isAlike = usesOwnTool(shard, nodeId) === usesOwnTool(shard, record.owner?.nodeId ?? nodeId);
  const isAble = isAlike && keepsMinimum(shard, record.keyspaceId, nodeId);
  const session = isAble ? moverSession(shard, nodeId) : undefined;
  const move = shard.moves.active.get(rangeId);
  const isHandedOver = move?.moveId === copyId && movesOwner(move);
  const isUrgent = move?.moveId === copyId && isBelowMinInSync(read.value, record);
  return ok({
    header: headerOf(groups, group),
    range: toRangeRecord(shard, record),
    holder: session && ownerOf(session),
    address: (session && shard.moves.movers.get(nodeId)?.address) ?? "",
    maxBytesPerSecond: move?.moveId === copyId ? move.options.maxBytesPerSecond : 0,
    ...(move?.moveId === copyId && { moveCause: move.cause }),
    ...(shard.moves.emptyMoves.get(rangeId) === copyId && { isOfEmptyRange: true }),
    ...(isUrgent && { isBelowMinInSync: true }),
    ...(isHandedOver && { handOverCause: move.cause }),
  });
};

export const reportCopies: Handler<"reportCopies"> = async (groups, request, context) => {
  const reports = request.reports.map(({ fault, position, progress, ...report }) => ({
    ...report,
    position,
    progress,
    handOverRevision: report.handOverRevision ?? (0 as Revision),
    incarnation: report.incarnation ?? (0 as Incarnation),
    why: storedText(report.why ?? "no cause was given", fault),
  }));
  const command = { kind: "reportCopies", ...request.owner, reports } as const;
  const answered = await ask(groups, request.group, "rangesJudged", { command }, context);
  if (!answered.ok) return answered;
  const { header, result } = answered.value;
  return ok({
    header,
    refused: result.outcomes.map(({ refused }) => refused && REFUSALS[refused]),
  });
};
