/**
 * Granting ranges, and withdrawing a recorded successor.
 */

import { type GroupId, ROOT_GROUP } from "../../../../common/base/brands.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import type { GrantOutcome } from "../../../machine/shard/grants/grants.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { readBarrier, readGroups } from "../../calls/read-barrier.ts";
import { type ClusterGroups, type ShardGroup, shardOf } from "../../groups/cluster-groups.ts";
import { mayHaveState, refuseGranteeWithoutState } from "../keyspaces/key-state.ts";
import { refusePassedCopy } from "../moves/losses.ts";
import { sourceOf } from "../moves/reading.ts";
import { refuseForeignStore } from "../moves/stores.ts";
import type { Handler } from "../serving.ts";
import { refuseWithoutData } from "./placement.ts";
import { slotBytes, toRangeRecord } from "../../calls/records.ts";
import type * as api from "../../../../common/wire/api.ts";
import { ask } from "../../calls/group-calls.ts";
import type { Phrases } from "../../calls/refusals.ts";

/** Records in the answer to one grant, about: below what peers accept as a forwarded result. */
export const GRANT_RECORDS_BYTES_MAX: number = 768 * 1024;
/** Fewer ranges than this stay below that even with the longest keys. */
const ITEMS_ALWAYS_LIGHT = 90;

export const grant: Handler<"grant"> = async (groups, request, context) => {
  const { requestId, items, reason } = request;
  const group = request.group === ROOT_GROUP ? groupOfRange(groups, items[0]) : request.group;
  const found = shardOf(groups, group);
  if (!found.ok) return found;
  const { access, state } = found.value;
  // A range that is not known here is looked for first, so that its weight can be judged.
  if (items.some(({ rangeId }) => !state.rangesById.has(rangeId))) {
    const unread = await readBarrier(access, context);
    if (unread !== undefined) return failed(unread);
  }
  const heavy = items.length < ITEMS_ALWAYS_LIGHT ? undefined : refuseHeavy(found.value, items);
  if (heavy !== undefined) return failed(heavy);
  if (items.some(({ rangeId }) => mayHaveState(groups.rootState, state, rangeId))) {
    const unfit = await refuseGranteeWithoutState(groups, found.value, items, context);
    if (unfit !== undefined) return failed(unfit);
  }
  if (request.requireData === true && !request.reOnboard) {
    const lacking =
      (await readGroups(groups, [group], context)) ??
      refuseWithoutData(groups.rootState, found.value.state, items);
    if (lacking !== undefined) return failed(lacking);
  }
  if (request.reOnboard) {
    const foreign =
      (await readBarrier(access, context)) ??
      refuseForeignStore(found.value.state, items) ??
      refusePassedCopy(sourceOf(groups, group), items);
    if (foreign !== undefined) return failed(foreign);
  }
  const command = grantCommand(request);
  const answered = await ask(groups, group, "grantsDone", { requestId, command, reason }, context);
  if (!answered.ok) return answered;
  const { shard, header, replayed, result } = answered.value;
  const outcomes = result.outcomes.map((outcome) => toGrantOutcome(shard.state, outcome));
  return ok({ header, outcomes, replayed });
};

export function toGrantOutcome(
  state: ShardState,
  { kind, range, leaseDurationMs, waitMs }: GrantOutcome,
): api.GrantOutcome {
  const record = toRangeRecord(state, range);
  // This server may not have applied the grant yet.
  const isBehind = kind === "granted" && record.overlapMs !== waitMs;
  const told = isBehind ? { ...record, overlapMs: waitMs } : record;
  return { rangeId: range.rangeId, kind, range: told, leaseDurationMs, waitMs };
}

/** A range id begins with the group that made it. Any shard can say that there is no such range. */
function groupOfRange({ shards }: ClusterGroups, item: api.GrantItem | undefined): GroupId {
  const named = Number.parseInt(item?.rangeId ?? "", 10) as GroupId;
  return shards.has(named) ? named : (shards.keys().next().value ?? ROOT_GROUP);
}

function grantCommand(request: api.ReceivedGrant): ShardCommand {
  const { handOver, items, nowWhy, onlyUnowned, reOnboard } = request;
  if (reOnboard) return { kind: "reOnboard", items };
  if (nowWhy !== undefined) return { kind: "grantNow", items, why: nowWhy };
  return { kind: "grant", items, onlyUnowned, handOver };
}

/** The answer carries every range, and a leader on another server sends it as one message. */
function refuseHeavy(
  { state }: ShardGroup,
  items: readonly api.GrantItem[],
): api.Refusal | undefined {
  let bytes = 0;
  for (const { rangeId } of items) {
    const slot = state.rangesById.get(rangeId);
    if (slot !== undefined) bytes += slotBytes(slot);
  }
  if (bytes <= GRANT_RECORDS_BYTES_MAX) return undefined;
  const message = `the ranges have ${bytes} bytes of keys; grant fewer of them in one request`;
  return refusal("INVALID", message, { metadata: { bytes: String(bytes) }, field: "items" });
}

export const withdrawSuccessor: Handler<"withdrawSuccessor"> = async (groups, request, context) => {
  const { requestId, group, rangeId, expectedEpoch, expectedDescriptorRevision } = request;
  const command: ShardCommand = {
    kind: "withdrawSuccessor",
    rangeId,
    expectedEpoch,
    expectedDescriptorRevision,
  };
  const call = { requestId, command };
  const answered = await ask(groups, group, "successorWithdrawn", call, context);
  if (!answered.ok) return answered;
  const { shard, header, replayed, result } = answered.value;
  return ok({ header, range: toRangeRecord(shard.state, result.range), replayed });
};

export const SHARD_ERRORS: Phrases<
  | "rangeNotFound"
  | "staleEpoch"
  | "epochAhead"
  | "staleDescriptor"
  | "leaseHeld"
  | "successorRecorded"
  | "noSuccessor"
  | "repeatedRange"
  | "untrusted"
  | "packConflict"
> = {
  rangeNotFound: {
    reason: "NOT_FOUND",
    text: (id) => `there is no range ${id}; it may have been merged, list the ranges again`,
    field: "range_id",
  },
  staleEpoch: {
    reason: "STALE_EPOCH",
    text: (id) => `range ${id} has been granted again since it was read; read it again`,
    field: "expected_epoch",
  },
  epochAhead: {
    reason: "INVALID",
    text: (id) => `range ${id} has never had the epoch that the request expects`,
    field: "expected_epoch",
  },
  staleDescriptor: {
    reason: "STALE_EPOCH",
    text: (id) => `range ${id} has changed since it was read; read it again`,
    field: "expected_descriptor_revision",
  },
  leaseHeld: {
    reason: "LEASE_HELD",
    text: (id) => `range ${id} is owned; without only_unowned a successor would be recorded`,
  },
  successorRecorded: {
    reason: "SUCCESSOR_RECORDED",
    text: (id) => `range ${id} has a successor recorded; withdraw that one first`,
  },
  noSuccessor: {
    reason: "NOT_FOUND",
    text: (id) => `range ${id} has no successor recorded`,
  },
  repeatedRange: {
    reason: "INVALID",
    text: (id) => `range ${id} occurs twice in the request`,
    field: "range_id",
  },
  packConflict: {
    reason: "TRANSIENT",
    text: (id) => `shard ${id} could not run the request together with others; try again`,
  },
  untrusted: {
    reason: "UNTRUSTED",
    text: (id) =>
      `the node gave range ${id} up, because it lacks the data; grant it to a node that has ` +
      "the data, or re-onboard this one",
  },
};
