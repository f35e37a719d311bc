/**
 * Serves Ownership.GrantEach with one command. A grant that would need a read or another shard is
 * left for the caller to repeat alone, so that it cannot delay the answers of the others.
 */

import { failed, ok } from "../../../../common/base/result.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { RootState } from "../../../machine/root/state.ts";
import type { ShardAnswer } from "../../../machine/shard/answers.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { ask, unexpected } from "../../calls/group-calls.ts";
import { isOpen, openShard } from "../../calls/open-shard.ts";
import { shardHeader, slotBytes, toDescriptor } from "../../calls/records.ts";
import { type ErrorTexts, refuseByShard } from "../../calls/refusals.ts";
import { shardOf } from "../../groups/cluster-groups.ts";
import { mayHaveState } from "../keyspaces/key-state.ts";
import type { Handler } from "../serving.ts";
import { GRANT_RECORDS_BYTES_MAX, toGrantOutcome } from "./grants.ts";

const ALONE: api.SingleGrantResult = {};
/** Ownership.Grant follows the first two to another shard, and runs the last in a later entry. */
const REPEATED_ALONE = new Set(["rangeNotFound", "seenRevisionAhead", "packConflict"]);

export const grantEach: Handler<"grantEach"> = async (groups, request, context) => {
  const { acknowledgedBelow, clientId, group, handOver, onlyUnowned, seenRevision } = request;
  const found = isOpen(groups, group)
    ? shardOf(groups, group)
    : await openShard(groups, group, context);
  if (!found.ok) return found;
  const grants = sharedGrants(groups.rootState, found.value.state, request);
  if (grants.length === 0) {
    const results = request.grants.map(() => ALONE);
    return ok({ header: shardHeader(groups, found.value), results });
  }
  const ids = { clientId, seenRevision, acknowledgedBelow };
  const command = { kind: "grantEach", ...ids, grants, onlyUnowned, handOver } as const;
  const call = { command, reason: request.reason };
  const answered = await ask(groups, group, "packDone", call, context);
  if (!answered.ok) return answered;
  const { header, result, shard } = answered.value;
  if (result.answers.length !== grants.length) return failed(unexpected(result.kind));
  let next = 0;
  const results = request.grants.map((one) => {
    const answer = one === grants[next] ? result.answers[next++] : undefined;
    return answer === undefined ? ALONE : toResult(groups.errors, shard.state, answer);
  });
  return ok({ header, results });
};

/**
 * The grants whose ranges this server knows, as far as their records fit in one forwarded answer.
 * An id from before a split may have its answer in the parent, which only Ownership.Grant asks.
 */
function sharedGrants(
  root: RootState,
  state: ShardState,
  request: api.GrantEachRequest,
): api.SingleGrant[] {
  if (state.origin !== undefined && request.seenRevision <= state.origin.revision) return [];
  let bytes = 0;
  return request.grants.filter(({ item }) => {
    const slot = state.rangesById.get(item.rangeId);
    if (slot === undefined || mayHaveState(root, state, item.rangeId)) return false;
    return (bytes += slotBytes(slot)) <= GRANT_RECORDS_BYTES_MAX;
  });
}

function toResult(
  errors: ErrorTexts,
  state: ShardState,
  { replayed, result, revision }: ShardAnswer,
): api.SingleGrantResult {
  if (result.kind === "refused") {
    if (REPEATED_ALONE.has(result.reason)) return ALONE;
    const error = refuseByShard(errors, result, revision, (range) => toDescriptor(state, range));
    return { outcome: undefined, error, replayedRevision: undefined };
  }
  const outcome = result.kind === "grantsDone" ? result.outcomes[0] : undefined;
  return {
    outcome: outcome && toGrantOutcome(state, outcome),
    error: undefined,
    replayedRevision: replayed ? revision : undefined,
  };
}
