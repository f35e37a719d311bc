/**
 * The stage that follows ranges which a shard split has moved, as the RPC's `onSplit` says.
 */

import { type GroupId, ROOT_GROUP } from "../../../common/base/brands.ts";
import { failed } from "../../../common/base/result.ts";
import type * as api from "../../../common/wire/api.ts";
import { type CallContext, methodOf, type Unary } from "../../../common/wire/api-services.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import { movedTo } from "../../../common/wire/spans.ts";
import type { CallHost, Run, Stage, UnaryRpc } from "./call-host.ts";
import { openShard, isOpen } from "./open-shard.ts";
import { searchRange } from "./range-search.ts";

interface RangeMutation {
  readonly group: GroupId;
  readonly requestId: api.RequestId | undefined;
}

export const followSplit: Stage = (next, rpc, host) => {
  const send: Run = (request, context) => methodOf(host.services(), rpc)(request, context);
  if (rpc.row.onSplit === "parentFirst") return parentFirst(host, rpc, { next, send }) as Run;
  if (rpc.row.onSplit !== "searchById") return next;
  return (given, context) => {
    const request = given as api.ShardChoice & { readonly rangeId: string };
    if (request.group !== undefined) return next(request, context);
    return searchRange(host, request.rangeId, (group) => send({ ...request, group }, context));
  };
};

/**
 * The parent keeps its answers, so it is always asked first: it replays a request that it ran, or
 * finds no range and so can never run it.
 */
function parentFirst(
  groups: CallHost,
  named: UnaryRpc,
  { next: handle, send }: Readonly<Record<"next" | "send", Run>>,
): Unary<RangeMutation, unknown> {
  return async (request, context) => {
    const { group, requestId } = request;
    if (group !== ROOT_GROUP && !isOpen(groups, group)) {
      const open = await openShard(groups, group, context);
      if (!open.ok) return open;
    }
    const origin = groups.shards.get(group)?.state.origin;
    if (origin && requestId && requestId.seenRevision <= origin.revision) {
      // The mark is this group's, and must drop no answers of the parent.
      const there = { group: origin.group, requestId: { ...requestId, acknowledgedBelow: 0 } };
      const earlier = await send({ ...request, ...there }, context);
      if (earlier.ok || !(movedTo(earlier.error) ?? missingRange(earlier.error))) return earlier;
    }
    const answer = await handle(request, context);
    if (answer.ok) return answer;
    const first = named.row.scope?.(request).ranges?.[0]?.rangeId ?? "";
    // An id that was made for a child is ahead of its parent.
    const isAhead = answer.error.field === "request_id.seen_revision" && group !== ROOT_GROUP;
    const missing = isAhead ? first : missingRange(answer.error);
    const moved = missing && (await refuseMoved(groups, group, { first, missing }, context));
    if (!moved) return answer;
    // A caller that names no group has left the choice to the server.
    const next = group === ROOT_GROUP ? movedTo(moved) : undefined;
    return next === undefined ? failed(moved) : send({ ...request, group: next }, context);
  };
}

function missingRange({ field, metadata, reason }: api.Refusal): string | undefined {
  return reason === "NOT_FOUND" && field?.endsWith("range_id") ? metadata["subject"] : undefined;
}

/** undefined: the range is nowhere else, so the shard's own error stands. */
async function refuseMoved(
  groups: CallHost,
  asked: GroupId,
  { first, missing }: Readonly<Record<"first" | "missing", string>>,
  context: CallContext,
): Promise<api.Refusal | undefined> {
  const read = { kind: "linearizable" } as const;
  const found = await groups.services().directory.getRange({ rangeId: missing, read }, context);
  if (!found.ok)
    return ["NOT_FOUND", "INVALID"].includes(found.error.reason) ? undefined : found.error;
  const { group } = found.value.header;
  if (group === asked) return undefined;
  // A shard checks a request's ranges in order, so it has those before the missing one.
  if (missing !== first) {
    const message =
      `ranges ${first} and ${missing} lie in different metadata shards, and one request ` +
      "changes one shard; nothing was changed, read them again and group them by shard";
    return refusal("WRONG_GROUP", message, {
      metadata: { cause: "severalShards", subject: missing },
    });
  }
  const message = `range ${missing} is in metadata shard ${group}; send the request there`;
  return refusal("WRONG_GROUP", message, {
    metadata: { moved_to: String(group), subject: missing },
    field: "group",
  });
}
