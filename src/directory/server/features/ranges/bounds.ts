/**
 * Splitting and merging ranges, and an owner's rejection of either.
 */

import type { GroupId } from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { ShardRequest } from "../../../machine/shard/commands.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { toRangeRecord } from "../../calls/records.ts";
import { ask } from "../../calls/group-calls.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { shardOf } from "../../groups/cluster-groups.ts";
import { mayHaveState, mayPartKey, refuseLongBoundary } from "../keyspaces/key-state.ts";
import type { Phrases } from "../../calls/refusals.ts";
import type { Handler, Serving } from "../serving.ts";

export const splitRange: Handler<"splitRange"> = async (
  groups,
  { requestId, group, range, splitKey, atOnce, reason },
  context,
) => {
  const unfit = mayPartKey(splitKey) && (await refuseParting(groups, group, range, context));
  if (unfit) return failed(unfit);
  const command = { kind: "splitRange", ...range, splitKey, atOnce } as const;
  return await changeBounds(groups, group, { requestId, command, reason }, context);
};

/** Only a range that may have state needs a read of the root, which other splits do without. */
async function refuseParting(
  groups: Serving,
  group: GroupId,
  { rangeId }: { readonly rangeId: string },
  context: CallContext,
): Promise<api.Refusal | undefined> {
  const found = shardOf(groups, group);
  if (!found.ok) return found.error;
  const { access, state } = found.value;
  const behind = state.rangesById.has(rangeId) ? undefined : await readBarrier(access, context);
  if (behind !== undefined || !mayHaveState(groups.rootState, state, rangeId)) return behind;
  const unread = await readBarrier(groups.root, context);
  if (unread !== undefined || !mayHaveState(groups.rootState, state, rangeId)) return unread;
  return refuseLongBoundary("split_key");
}

export const mergeRanges: Handler<"mergeRanges"> = (
  groups,
  { requestId, group, left, right, atOnce, reason },
  context,
) => {
  const command = { kind: "mergeRanges", left, right, atOnce } as const;
  return changeBounds(groups, group, { requestId, command, reason }, context);
};

export const refuseBounds: Handler<"refuseBounds"> = async (
  groups,
  { owner, group, rangeId, epoch, wishRevision, why },
  context,
) => {
  const command = { kind: "refuseWish", ...owner, rangeId, epoch, wishRevision, why } as const;
  const answered = await ask(groups, group, "done", { command }, context);
  return answered.ok ? ok({ header: answered.value.header }) : answered;
};

async function changeBounds(
  groups: Serving,
  group: GroupId,
  call: ShardRequest,
  context: CallContext,
): Promise<Result<api.BoundsAnswer, api.Refusal>> {
  const answered = await ask(groups, group, "boundsAnswered", call, context);
  if (!answered.ok) return answered;
  const { shard, header, replayed, result } = answered.value;
  const ranges = result.ranges.map((range) => toRangeRecord(shard.state, range));
  return ok({ header, isWished: result.isWished, ranges, replayed });
}

export const SHARD_ERRORS: Phrases<
  "splitKeyAtBound" | "splitKeyOutside" | "notNeighbours" | "ownersDiffer" | "notAccepted"
> = {
  splitKeyAtBound: {
    reason: "INVALID",
    text: (id) => `range ${id} already begins at the split key; there is nothing to split`,
    field: "split_key",
  },
  splitKeyOutside: {
    reason: "INVALID",
    text: (id) => `the split key is not in range ${id}; split the range that holds it`,
    field: "split_key",
  },
  notNeighbours: {
    reason: "INVALID",
    text: (id) => `the other range does not begin where range ${id} ends; name two adjacent ranges`,
    field: "right.range_id",
  },
  ownersDiffer: {
    reason: "BOUNDS_STAY",
    text: (id) => `range ${id} and the one after it have different owners; move one of them first`,
  },
  notAccepted: {
    reason: "BOUNDS_STAY",
    text: (id) => `range ${id} is being taken over by its owner; try again in a moment`,
  },
};
