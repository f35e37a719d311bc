/**
 * The public entry point `cadastre/keys`: positions in hash keyspaces, and tuples and buckets as
 * keys of range keyspaces. Nothing here talks to anybody.
 */

export type { Bytes } from "../base/bytes.ts";
export type { Result } from "../base/result.ts";
export type { Span } from "../base/span.ts";
export { cockroachKey } from "./cockroach.ts";
export {
  type BucketScan,
  type KeyedRow,
  scanBuckets,
  type SpanReader,
} from "./composite/bucket-scan.ts";
export {
  type BucketAdvice,
  bucketKey,
  type Buckets,
  bucketsFor,
  type ObjectBounds,
  spansOf,
} from "./composite/buckets.ts";
export { keyToTuple } from "./composite/tuple-reader.ts";
export { type Tuple, type TupleElement, tupleSpan, tupleToKey } from "./composite/tuple.ts";
export { type HashFunction, positionOf } from "./position.ts";
export { tidbKey } from "./tidb.ts";
export { keyToToken } from "./token.ts";
