/**
 * Summaries of a key span. The ranges are divided into buckets of equal count, and only a fixed
 * number of each bucket is read, so a million ranges take about as long as two thousand.
 */

import { defined } from "../../../../common/base/assert.ts";
import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import { ok, failed } from "../../../../common/base/result.ts";
import type { RangeSlot } from "../../../machine/shard/types.ts";
import type * as api from "../../../../common/wire/api.ts";
import { costOfRecords } from "../../groups/read-slices.ts";
import { presentKeyspace, readableKeyspace, readAnswer } from "../../calls/reading.ts";
import { refusalTest } from "../../../health/findings/range-findings.ts";
import type { Handler } from "../serving.ts";
import { summarizeAcross } from "./spanning-reads.ts";
import { heldSpan, refuseForeign } from "./held-span.ts";
import { spanning } from "./top-level.ts";

const SAMPLES_PER_BUCKET = 16;
const GOLDEN_RATIO = 0.618_033_988_75;

const summarizeShard: Handler<"summarizeRanges"> = async (groups, request, context) => {
  const cost = costOfRecords(request.buckets * SAMPLES_PER_BUCKET);
  const place = await readableKeyspace(groups, request, context, cost);
  if (!place.ok) return place;
  const present = presentKeyspace(place.value);
  if (!present.ok) return present;
  const held = heldSpan(place.value.shard.state, present.value);
  const foreign = refuseForeign(held, [request.span.startKey]);
  if (foreign !== undefined) return failed(foreign);
  const { count, at } = present.value.ranges.indexed(request.span);
  const bucketCount = Math.min(request.buckets, count);
  const boundary = (bucket: number): number => Math.floor((bucket * count) / bucketCount);
  const source = groups.views.get(place.value.shard.access.group)?.();
  const refuses = source && refusalTest(source, present.value);
  const buckets = Array.from({ length: bucketCount }, (_, bucket) =>
    bucketOf(at, boundary(bucket), boundary(bucket + 1), refuses),
  );
  return ok({ ...readAnswer(groups, place.value.shard, request.read), buckets });
};

export const summarizeRanges: Handler<"summarizeRanges"> = spanning(
  "summarizeRanges",
  summarizeAcross,
  summarizeShard,
);

function bucketOf(
  at: (index: number) => RangeSlot,
  from: number,
  to: number,
  refuses: ((slot: RangeSlot) => boolean) | undefined,
): api.RangeBucket {
  const rangeCount = to - from;
  const sampledCount = Math.min(rangeCount, SAMPLES_PER_BUCKET);
  const boundary = (sample: number): number => Math.floor((sample * rangeCount) / sampledCount);
  const counts = new Map<string, number>();
  const refusing = new Map<string, number>();
  let unownedCount = 0;
  for (let sample = 0; sample < sampledCount; sample++) {
    // With even steps, ranges that were granted round-robin could all seem to have one owner.
    const width = boundary(sample + 1) - boundary(sample);
    const offset = Math.floor((((from + sample) * GOLDEN_RATIO) % 1) * width);
    const slot = at(from + boundary(sample) + offset);
    const { owner } = slot.record;
    if (owner === undefined) unownedCount++;
    else counts.set(owner.nodeId, (counts.get(owner.nodeId) ?? 0) + 1);
    if (owner !== undefined && refuses?.(slot) === true)
      refusing.set(owner.nodeId, (refusing.get(owner.nodeId) ?? 0) + 1);
  }
  const owners = [...counts.keys()].toSorted(compareStrings).map((nodeId) => ({
    nodeId,
    rangeCount: defined(counts.get(nodeId), "it was counted"),
    ...(refusing.has(nodeId) && { refusingCount: refusing.get(nodeId) }),
  }));
  const { startKey, rangeId: firstRangeId } = at(from).record;
  const span = { startKey, endKey: at(to - 1).record.endKey };
  return { span, rangeCount, sampledCount, unownedCount, owners, firstRangeId };
}
