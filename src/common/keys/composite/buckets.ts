/**
 * Keys `(tenant, bucket, ...object)` for a range keyspace. Buckets spread the writes of one tenant,
 * even those at the newest end of a time series, over several ranges; the price is that an ordered
 * read has to ask every bucket (bucket-scan.ts).
 */

import type { Bytes } from "../../base/bytes.ts";
import { isValidSpan, type Span } from "../../base/span.ts";
import { type OptionCheck, optionCheck } from "../../base/text/unknown-options.ts";
import { Word } from "../hash/word.ts";
import { xxh64 } from "../hash/xxh64.ts";
import { type Tuple, type TupleElement, tupleSpan, tupleToKey } from "./tuple.ts";

const warnOfUnknown: OptionCheck = optionCheck<Buckets & ObjectBounds>("a scan of buckets", {
  tenant: true,
  bucketCount: true,
  start: true,
  end: true,
});

/** A scan has a read open in each. */
export const BUCKETS_MAX = 4_096;

/** A tenant's bucketing. Writers and readers must agree on it: another count gives other keys. */
export interface Buckets {
  readonly tenant: TupleElement;
  /** 1 to 4,096. */
  readonly bucketCount: number;
}

/** The objects from `start` (inclusive) to `end` (exclusive). An absent bound is open. */
export interface ObjectBounds {
  readonly start?: Tuple | undefined;
  readonly end?: Tuple | undefined;
}

export interface BucketAdvice {
  /** The fewest buckets that can take the writes, capped at the maximum fan-out. */
  readonly bucketCount: number;
  /** The mean rate, in the unit of the given rates. */
  readonly ratePerBucket: number;
  /** False if that rate is more than one owner can take. Allow more fan-out. */
  readonly isEnough: boolean;
}

/**
 * The unsigned XXH64 (seed 0) of `tupleToKey(object)`, modulo the count. Throws a RangeError
 * for a count that is not 1 to 4,096, and as `tupleToKey`.
 */
export function bucketOf(object: Tuple, bucketCount: number): number {
  checkCount(bucketCount);
  const { high, low } = xxh64(tupleToKey(object), new Word());
  return (((high >>> 0) % bucketCount) * 2 ** 32 + (low >>> 0)) % bucketCount;
}

/** The key under which an object is routed and stored. Throws as {@link bucketOf}. */
export function bucketKey({ tenant, bucketCount }: Buckets, object: Tuple): Bytes {
  return tupleToKey([tenant, bucketOf(object, bucketCount), ...object]);
}

/**
 * The spans that hold these objects: one per bucket, ascending, or none if the bounds are empty.
 * Without bounds, the spans' start keys are the points at which to split the keyspace. Throws as
 * {@link bucketOf} does.
 */
export function spansOf({ tenant, bucketCount }: Buckets, bounds: ObjectBounds = {}): Span[] {
  warnOfUnknown(bounds);
  checkCount(bucketCount);
  const { start = [], end } = bounds;
  const spans = Array.from({ length: bucketCount }, (_, bucket) => ({
    startKey: tupleToKey([tenant, bucket, ...start]),
    endKey:
      end === undefined ? tupleSpan([tenant, bucket]).endKey : tupleToKey([tenant, bucket, ...end]),
  }));
  return spans.filter(isValidSpan);
}

/**
 * How many buckets a tenant needs, if each has an owner of its own and no single object is hot.
 * Throws a RangeError for an argument outside its bounds.
 *
 * @param writeRate The tenant's writes at their peak, in any unit; finite, 0 or more.
 * @param perOwner What one owner shall take of them, in the same unit; finite, above 0.
 * @param maxFanOut How many reads one scan may cost, 1 to 4,096.
 */
export function bucketsFor(writeRate: number, perOwner: number, maxFanOut: number): BucketAdvice {
  checkCount(maxFanOut);
  if (!(writeRate >= 0 && perOwner > 0 && Number.isFinite(writeRate + perOwner))) {
    throw new RangeError(
      `${writeRate} and ${perOwner} are no rates; give finite writeRate >= 0 and perOwner > 0`,
    );
  }
  const needed = Math.max(1, Math.ceil(writeRate / perOwner));
  const bucketCount = Math.min(needed, maxFanOut);
  return { bucketCount, ratePerBucket: writeRate / bucketCount, isEnough: needed <= maxFanOut };
}

function checkCount(count: number): void {
  if (Number.isInteger(count) && count >= 1 && count <= BUCKETS_MAX) return;
  throw new RangeError(`there cannot be ${count} buckets; give 1 to ${BUCKETS_MAX}`);
}
