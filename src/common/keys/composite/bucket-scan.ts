/**
 * A tenant's objects in their own order, merged from one ordered read of each bucket. The reads
 * are the caller's: they go to storage nodes, by whatever protocol those speak.
 */

import { type Bytes, bytesToHex, compareBytes, floorOfBytes } from "../../base/bytes.ts";
import { type Span, spanContains } from "../../base/span.ts";
import { type Buckets, type ObjectBounds, spansOf } from "./buckets.ts";
import { tupleToKey } from "./tuple.ts";

export interface KeyedRow {
  /** The key, as returned by `bucketKey`. */
  readonly key: Bytes;
}

/** The rows of a span, keys strictly ascending. It must stop waiting when the signal aborts. */
export type SpanReader<Row> = (span: Span, signal: AbortSignal) => AsyncIterable<Row>;

export interface BucketScan<Row> {
  /** The number of reads that the scan needs, known before any starts. */
  readonly fanOut: number;
  /** Can be iterated only once. */
  readonly rows: AsyncIterable<Row>;
}

/**
 * Reads all buckets concurrently and merges their rows, buffering one row per bucket. The result is
 * not a snapshot across buckets. `rows` throws what a read throws, or a RangeError if a read
 * returns a key outside its span or out of order. All reads are cancelled when the iteration ends.
 * The call itself throws as `spansOf` does.
 */
export function scanBuckets<Row extends KeyedRow>(
  input: Buckets & ObjectBounds,
  read: SpanReader<Row>,
): BucketScan<Row> {
  const spans = spansOf(input, input);
  const sources = spans.map(
    (span, bucket) => (signal: AbortSignal) =>
      entriesOf(() => read(span, signal), span, tupleToKey([input.tenant, bucket]).length),
  );
  return { fanOut: spans.length, rows: merge(sources) };
}

/** Rows, each with what follows the bucket in its key. */
type Entries<Row> = AsyncGenerator<{ readonly object: Bytes; readonly row: Row }, void>;

async function* entriesOf<Row extends KeyedRow>(
  open: () => AsyncIterable<Row>,
  span: Span,
  prefixBytes: number,
): Entries<Row> {
  let last: Bytes | undefined;
  for await (const row of open()) {
    if (!spanContains(span, row.key) || (last !== undefined && compareBytes(last, row.key) >= 0)) {
      const key = bytesToHex(row.key);
      throw new RangeError(`key 0x${key} is out of place; a read gives its span's keys, ascending`);
    }
    last = row.key;
    yield { object: row.key.subarray(prefixBytes), row };
  }
}

async function* merge<Row>(
  sources: readonly ((signal: AbortSignal) => Entries<Row>)[],
): AsyncGenerator<Row, void> {
  // A signal for each: Node takes many listeners of one for a leak.
  const reads = sources.map((open) => {
    const ending = new AbortController();
    return { ending, entries: open(ending.signal) };
  });
  // The next row of every read that has one, and beside them their objects, ascending.
  const heads: { readonly row: Row; readonly entries: Entries<Row> }[] = [];
  const objects: Bytes[] = [];
  const advance = async (entries: Entries<Row>): Promise<void> => {
    const next = await entries.next();
    if (next.done === true) return;
    const at = floorOfBytes(objects, next.value.object) + 1;
    objects.splice(at, 0, next.value.object);
    heads.splice(at, 0, { row: next.value.row, entries });
  };
  try {
    await Promise.all(reads.map(({ entries }) => advance(entries)));
    for (let head = heads.shift(); head !== undefined; head = heads.shift()) {
      objects.shift();
      yield head.row;
      await advance(head.entries);
    }
  } finally {
    for (const { ending } of reads) ending.abort();
    await Promise.allSettled(reads.map(({ entries }) => entries.return()));
  }
}
