/** Summaries of a span: they tile it, count its ranges exactly, and read a bounded sample. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../../src/common/base/bytes.ts";
import { type Span, WHOLE_SPAN } from "../../../../../src/common/base/span.ts";
import { clusterWith, LINEARIZABLE } from "../../../../kit/virtual/calls.ts";
import { SHARD, WAIT } from "../../../../kit/virtual/cluster.ts";

/** Several chunks of the range set. */
const RANGES = 1_000;
const keyOf = (index: number): string => `k${String(index).padStart(5, "0")}`;

test("buckets tile the ranges that overlap any span, and sample at most 16 each", async () => {
  const cluster = await clusterWith(Array.from({ length: RANGES - 1 }, (_, at) => keyOf(at + 1)));
  const { directory } = cluster.at(await cluster.leader(SHARD));
  const check = async (span: Span, buckets: number, covered: Span, count: number) => {
    const request = { keyspace: "demo", span, buckets, read: LINEARIZABLE };
    const answer = await cluster.result(directory.summarizeRanges(request, WAIT));
    if (!answer.ok) throw new Error(answer.error.message);
    const got = answer.value.buckets;
    expect(got).toHaveLength(Math.min(buckets, count));
    expect(got.reduce((sum, { rangeCount }) => sum + rangeCount, 0)).toBe(count);
    const starts = got.map((bucket) => bucket.span.startKey);
    const ends = got.map((bucket) => bucket.span.endKey);
    expect([...starts, covered.endKey]).toEqual([covered.startKey, ...ends]);
    for (const { rangeCount, sampledCount, unownedCount } of got) {
      expect([sampledCount, unownedCount]).toEqual([Math.min(rangeCount, 16), sampledCount]);
    }
  };
  await check(WHOLE_SPAN, 7, WHOLE_SPAN, RANGES);
  const index = fc.integer({ min: 1, max: RANGES - 2 });
  const buckets = fc.integer({ min: 1, max: 128 });
  const spanOf = (start: string, end: string): Span => ({
    startKey: utf8ToBytes(start),
    endKey: utf8ToBytes(end),
  });
  await fc.assert(
    fc.property(index, index, buckets, fc.boolean(), (a, b, count, isInside) => {
      const [first, last] = [Math.min(a, b), Math.max(a, b)];
      const covered = spanOf(keyOf(first), keyOf(last + 1));
      const span = isInside ? spanOf(`${keyOf(first)}a`, `${keyOf(last)}b`) : covered;
      return check(span, count, covered, last - first + 1);
    }),
  );
});
