/**
 * The history of a key or a range, and a key's owner at an earlier revision or time. Both start
 * from a linearizable read, and undo the changes in the ledger.
 */

import { failed, ok } from "../../../../common/base/result.ts";
import {
  type MomentAnswer,
  MomentQuery,
  PageQuery,
} from "../../../machine/shard/ledger/queries.ts";
import type { PastRange } from "../../../machine/shard/ledger/records.ts";
import type { Change } from "../../../machine/shard/ledger/rewind.ts";
import type * as api from "../../../../common/wire/api.ts";
import { HISTORY_PAGE_MAX } from "../../../../common/wire/limits.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type { Handler } from "../serving.ts";
import { scanLineage } from "./scan.ts";
import { findKey, findRange } from "./subjects.ts";

export const getHistory: Handler<"getHistory"> = async (groups, request, context) => {
  const { rangeId, pageSize, pageToken } = request;
  const token = pageToken ? /^(\d{1,16})-(\d{1,9})$/.exec(pageToken) : undefined;
  if (token === null) {
    const message = "page_token: is not a token of a history; start again without it";
    return failed(refusal("INVALID", message, { field: "page_token" }));
  }
  const subject = await (rangeId === undefined
    ? findKey(groups, request, context)
    : findRange(groups, rangeId, request.keyspace, context));
  if (!subject.ok) return subject;
  const { header, keyspace, rewind } = subject.value;
  const start = token && { revision: Number(token[1]), skipCount: Number(token[2]) };
  const query = new PageQuery(rewind, pageSize || HISTORY_PAGE_MAX, start);
  const floor = await scanLineage(groups, subject.value, query, context);
  if (!floor.ok) return floor;
  const { changes, next } = query;
  return ok({
    header,
    keyspace,
    events: changes.map(toEvent).toReversed(),
    nextPageToken: next === undefined ? "" : `${next.revision}-${next.skipCount}`,
    compactedRevision: next === undefined ? floor.value.revision || undefined : undefined,
  });
};

export const lookupAt: Handler<"lookupAt"> = async (groups, request, context) => {
  const { revision, timeMs = 0 } = request;
  const subject = await findKey(groups, request, context);
  if (!subject.ok) return subject;
  const { header } = subject.value;
  if (revision !== undefined && revision > header.revision) {
    const message = `revision ${revision} is in the future; the shard is at ${header.revision}`;
    return failed(refusal("INVALID", message, { field: "revision" }));
  }
  const query = new MomentQuery(
    subject.value.rewind,
    revision === undefined ? { wallMs: timeMs } : { revision },
  );
  const floor = await scanLineage(groups, subject.value, query, context);
  if (!floor.ok) return floor;
  const answer = query.answer(floor.value);
  if (answer.kind !== "found") return failed(unanswerable(answer));
  const { range, since, until } = answer;
  return ok({
    header,
    range: toRange(range),
    since: since && toEvent(since),
    until: until && toEvent(until),
  });
};

function unanswerable({ kind, limit }: Exclude<MomentAnswer, { kind: "found" }>): api.Refusal {
  const time = limit.wallMs === 0 ? "" : ` (${new Date(limit.wallMs).toISOString()})`;
  const at = `revision ${limit.revision}${time}`;
  const messages = {
    beforeMap: `the key had no owner then: its keyspace's history begins at ${at}`,
    beforeRetention: `that is outside the retention: the history kept begins at ${at}`,
    lostInRestore: `the history between ${at} and the cluster's restore is lost`,
  };
  const metadata = { cause: kind, revision: String(limit.revision) };
  return refusal(kind === "beforeMap" ? "NOT_FOUND" : "COMPACTED", messages[kind], { metadata });
}

function toRange({ rangeId, startKey, endKey, epoch, owner }: PastRange): api.PastRange {
  return { rangeId, span: { startKey, endKey }, epoch, owner };
}

function toEvent({ at, range, ...rest }: Change): api.HistoryEvent {
  const { revision, wallMs, cause, actor, reason } = at;
  return {
    revision,
    timeMs: wallMs || undefined,
    cause,
    actor,
    reason,
    ...toRange(range),
    ...rest,
  };
}
