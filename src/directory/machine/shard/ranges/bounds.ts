/**
 * Other bounds for ranges: a split and a merge are one entry each, and no key changes hands (laws
 * 3, 4, 24). The left side keeps its id, and the id of the right side is new or gone for good.
 *
 * The owner comes first (decision 0018): what is asked of an owned range becomes a wish in its
 * record. The owner answers it with the change itself or with a refusal; the caller may also make
 * the change without it.
 */

import { defined } from "../../../../common/base/assert.ts";
import type { Epoch, Incarnation, Revision } from "../../../../common/base/brands.ts";
import { type Bytes, bytesEqual } from "../../../../common/base/bytes.ts";
import { bool, byteString, list, struct, text } from "../../../../common/base/codec.ts";
import { spanContains } from "../../../../common/base/span.ts";
import { type Refused, refused, type ShardResult } from "../answers.ts";
import { judgeExpected } from "../grants/grants.ts";
import { addOverlap } from "../grants/overlaps.ts";
import { joinLeases, resumeLease, sessionOf } from "../leases/leases.ts";
import { afterMerge, afterSplit, judgeUnsettled, mergedCopies } from "../moves/hooks.ts";
import type { EntryScope, ShardFeature, ShardState } from "../state.ts";
import { rangeRecordCodec } from "./record-codec.ts";
import {
  type BoundsWish,
  epochCodec,
  EXPECTED_FIELDS,
  type ExpectedRange,
  OWNER_FIELDS,
  type RangeRecord,
  type RangeSlot,
  recordBytes,
  revisionCodec,
  sameHolder,
  sameOwner,
  withoutWish,
} from "../types.ts";
import { addRange } from "./by-node.ts";
import { MERGED_TABLE, noteMerge } from "./numbering.ts";
import { forgetIntended, keyspaceOf, noteHold, unknownHolder } from "./ranges.ts";
import { changeSlot } from "./slots.ts";
import { judgeSealedMerge } from "../split/seal.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    bounds: { command: SplitRange | MergeRanges | RefuseWish; result: BoundsAnswered };
  }
}

/** Makes two ranges of one: `[start, splitKey)`, which keeps the id, and `[splitKey, end)`. */
export interface SplitRange extends ExpectedRange {
  readonly kind: "splitRange";
  readonly splitKey: Bytes;
  /** Else an owned range gets a wish in its record, for the owner to answer. */
  readonly atOnce: boolean;
}

/** Makes one range of two neighbours; the left one's id stays, the right one's is retired. */
export interface MergeRanges {
  readonly kind: "mergeRanges";
  readonly left: ExpectedRange;
  readonly right: ExpectedRange;
  /** As for {@link SplitRange}. */
  readonly atOnce: boolean;
}

/** The owner will not change the bounds. Without effect if the wish is over. */
export interface RefuseWish {
  readonly kind: "refuseWish";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly wishRevision: Revision;
  /** For the operator who wished it. */
  readonly why: string;
}

/** To a split or a merge. */
export interface BoundsAnswered {
  readonly kind: "boundsAnswered";
  /** Nothing has changed yet: the first range's owner is to answer the wish in its record. */
  readonly isWished: boolean;
  /** The ranges in the place of those that were named, in key order. */
  readonly ranges: readonly RangeRecord[];
}

const expectedRange = struct<ExpectedRange>(EXPECTED_FIELDS);

export const BOUNDS: ShardFeature<"bounds"> = {
  commands: {
    splitRange: {
      tag: 13,
      fields: struct({ ...EXPECTED_FIELDS, splitKey: byteString, atOnce: bool }),
      apply: splitRange,
    },
    mergeRanges: {
      tag: 14,
      fields: struct({ left: expectedRange, right: expectedRange, atOnce: bool }),
      apply: mergeRanges,
    },
    refuseWish: {
      tag: 15,
      fields: struct({
        ...OWNER_FIELDS,
        rangeId: text,
        epoch: epochCodec,
        wishRevision: revisionCodec,
        why: text,
      }),
      apply: refuseWish,
    },
  },
  results: {
    boundsAnswered: {
      tag: 13,
      fields: struct({ isWished: bool, ranges: list(rangeRecordCodec) }),
      bytes: ({ ranges }) => ranges.reduce((sum, range) => sum + recordBytes(range), 0),
    },
  },
  tables: [MERGED_TABLE],
};

function splitRange(state: ShardState, scope: EntryScope, command: SplitRange): ShardResult {
  const { rangeId, splitKey } = command;
  const slot = judgeRange(state, command);
  if ("reason" in slot) return slot;
  const { record } = slot;
  if (bytesEqual(splitKey, record.startKey)) {
    return refused("splitKeyAtBound", rangeId, { range: record });
  }
  if (!spanContains(record, splitKey)) {
    const holder = keyspaceOf(state, slot).ranges.containing(splitKey) ?? slot;
    return refused("splitKeyOutside", rangeId, { range: holder.record });
  }
  const isWish = record.owner !== undefined && !command.atOnce;
  const ranges = isWish
    ? wish(state, scope, slot, splitKey)
    : carryOutSplit(state, scope, slot, splitKey);
  return { kind: "boundsAnswered", isWished: isWish, ranges };
}

/** `ordinal` tells apart the ranges that one entry makes. */
export function carryOutSplit(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  splitKey: RangeRecord["startKey"],
  ordinal = 0,
): RangeRecord[] {
  const before = slot.record;
  const owner = withoutWish(before.owner);
  const left = { ...before, owner, endKey: splitKey, descriptorRevision: scope.revision };
  changeSlot(state, slot, { record: left });
  // The lease is the same on both sides: nothing was taken from its keys, and nothing given.
  const keyspace = keyspaceOf(state, slot);
  const id = { prefix: `${state.group}.${scope.revision}.`, ordinal };
  const rightSlot = keyspace.ranges.split(state.rangesById, slot, splitKey, id);
  const right = rightSlot.record;
  const { rangeId } = right;
  const overlap = state.overlaps.get(left.rangeId);
  if (overlap !== undefined) addOverlap(state, rangeId, overlap);
  if (owner === undefined) {
    keyspace.unownedCount++;
    if (right.intendedNodeId !== undefined) {
      addRange(state.intended, right.intendedNodeId, rightSlot);
    }
  } else {
    const session = sessionOf(state, slot);
    resumeLease(state, session, rightSlot);
    noteHold(session, scope, "reshaped", left);
    noteHold(session, scope, "reshaped", right);
  }
  afterSplit(state, left, right);
  scope.emit("split", left.keyspaceId, [
    { before, after: left },
    { before: undefined, after: right },
  ]);
  return [left, right];
}

function mergeRanges(state: ShardState, scope: EntryScope, command: MergeRanges): ShardResult {
  const left = judgeRange(state, command.left);
  if ("reason" in left) return { ...left, item: 0 };
  const right = judgeRange(state, command.right);
  if ("reason" in right) return { ...right, item: 1 };
  const unfit = judgeNeighbours(left.record, right.record) ?? judgeSealedMerge(state, right.record);
  if (unfit !== undefined) return unfit;
  if (mergedCopies(left, right) === undefined) {
    return refused("copiesDiffer", left.record.rangeId, { range: right.record });
  }
  const isWish = left.record.owner !== undefined && !command.atOnce;
  const ranges = isWish
    ? [...wish(state, scope, left, undefined), right.record]
    : carryOutMerge(state, scope, left, right);
  return { kind: "boundsAnswered", isWished: isWish, ranges };
}

function judgeNeighbours(left: RangeRecord, right: RangeRecord): Refused | undefined {
  const meet = left.endKey !== undefined && bytesEqual(left.endKey, right.startKey);
  if (!meet || left.keyspaceId !== right.keyspaceId) {
    return refused("notNeighbours", left.rangeId, { range: right });
  }
  if (!sameOwner(left.owner, right.owner)) {
    return refused("ownersDiffer", left.rangeId, { range: right });
  }
  return undefined;
}

function carryOutMerge(
  state: ShardState,
  scope: EntryScope,
  left: RangeSlot,
  right: RangeSlot,
): RangeRecord[] {
  const before = left.record;
  const retired = right.record;
  const { keyspaceId, intendedNodeId } = before;
  const isMeantAlike = intendedNodeId === retired.intendedNodeId;
  const isHeldAlike = sameHolder(left.holder, right.holder);
  const after: RangeRecord = {
    ...before,
    endKey: retired.endKey,
    owner: withoutWish(before.owner),
    epoch: larger(before.epoch, retired.epoch),
    replicas: defined(mergedCopies(left, right), "both sides are on the same nodes"),
    acceptedEpoch: acceptedOf(before, retired, isHeldAlike),
    // Nobody is meant for the whole of it: whoever holds one part lacks the other.
    intendedNodeId: isMeantAlike ? intendedNodeId : undefined,
    descriptorRevision: scope.revision,
  };
  forgetIntended(state, right);
  if (!isMeantAlike) forgetIntended(state, left);
  if (!isHeldAlike) {
    const hasData = !isMeantAlike || left.holder !== undefined || right.holder !== undefined;
    changeSlot(state, left, { holder: hasData ? unknownHolder(state, left) : undefined });
  }
  const keyspace = keyspaceOf(state, left);
  const overlap = state.overlaps.get(retired.rangeId);
  state.overlaps.delete(retired.rangeId);
  if (overlap !== undefined) addOverlap(state, before.rangeId, overlap);
  if (before.owner === undefined) {
    keyspace.unownedCount--;
    changeSlot(state, left, { record: after });
  } else {
    const session = sessionOf(state, left);
    joinLeases(state, session, { slot: left, neighbour: right, record: after });
    noteHold(session, scope, "retired", retired);
    noteHold(session, scope, "reshaped", after);
  }
  noteMerge(state, retired);
  afterMerge(state, after, retired);
  keyspace.ranges.merge(state.rangesById, left, right);
  scope.emit("merged", keyspaceId, [
    { before: retired, after: undefined },
    { before, after },
  ]);
  return [after];
}

/**
 * Of two ranges that become one. Who holds both has each part's own epoch durable, and the larger
 * one for all of it only when it says so: it may restart before. Nobody else can have both.
 */
function acceptedOf(
  left: RangeRecord,
  right: RangeRecord,
  isHeldAlike: boolean,
): RangeRecord["acceptedEpoch"] {
  const [a, b] = [left.acceptedEpoch, right.acceptedEpoch];
  return a < b === (isHeldAlike || isOfOneNode(left, right)) ? a : b;
}

/** Whether one node was the last to hold and accept both: their owner, or whom they wait for. */
function isOfOneNode(left: RangeRecord, right: RangeRecord): boolean {
  if (left.owner !== undefined) return true;
  const isAccepted = [left, right].every(({ acceptedEpoch, epoch }) => {
    return epoch !== 0 && acceptedEpoch === epoch;
  });
  const { intendedNodeId } = left;
  return isAccepted && intendedNodeId !== undefined && intendedNodeId === right.intendedNodeId;
}

/** A wish that is recorded and not refused stays as it is: the owner is not asked twice. */
function wish(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  splitKey: BoundsWish["splitKey"],
): RangeRecord[] {
  const known = slot.record.owner?.wish;
  const isKnown = known?.refusal === undefined && known !== undefined && isSameKey(known, splitKey);
  if (!isKnown) {
    changeWish(state, scope, slot, { revision: scope.revision, splitKey, refusal: undefined });
  }
  return [slot.record];
}

function refuseWish(state: ShardState, scope: EntryScope, command: RefuseWish): ShardResult {
  const { epoch, rangeId, wishRevision, why } = command;
  const slot = state.rangesById.get(rangeId);
  if (slot === undefined || slot.record.epoch !== epoch) return { kind: "done" };
  const { owner } = slot.record;
  const isOpen = owner?.wish?.revision === wishRevision && owner.wish.refusal === undefined;
  if (isOpen && sameOwner(owner, command)) {
    changeWish(state, scope, slot, { ...owner.wish, refusal: why });
  }
  return { kind: "done" };
}

function changeWish(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  changed: BoundsWish,
): void {
  const before = slot.record;
  const owner = { ...defined(before.owner, "only an owner is asked"), wish: changed };
  changeSlot(state, slot, { record: { ...before, owner } });
  scope.emit("boundsWished", before.keyspaceId, [{ before, after: slot.record }]);
}

/** A range whose bounds may change, if it is the one that the caller knows. */
function judgeRange(state: ShardState, expected: ExpectedRange): RangeSlot | Refused {
  const slot = state.rangesById.get(expected.rangeId);
  if (slot === undefined) return refused("rangeNotFound", expected.rangeId);
  const unexpected = judgeExpected(slot, expected);
  if (unexpected !== undefined) return unexpected;
  const unsettled = judgeUnsettled(state, slot.record);
  if (unsettled !== undefined) return unsettled;
  const { acceptedEpoch, epoch, owner, rangeId, successor } = slot.record;
  if (successor !== undefined) return refused("successorRecorded", rangeId, { range: slot.record });
  // An Accept that is under way would count for a part only, and the owner take it for the whole.
  const isTakenOver = owner === undefined || acceptedEpoch === epoch;
  return isTakenOver ? slot : refused("notAccepted", rangeId, { range: slot.record });
}

function isSameKey({ splitKey: known }: BoundsWish, splitKey: BoundsWish["splitKey"]): boolean {
  if (known === undefined || splitKey === undefined) return known === splitKey;
  return bytesEqual(known, splitKey);
}

function larger<T extends number>(a: T, b: T): T {
  return a > b ? a : b;
}
