// Buckets: where objects go, how many buckets it takes, and the scan that puts them in order again.
import { once } from "node:events";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { bytesToHex, compareBytes } from "../../../../src/common/base/bytes.ts";
import { spanContains } from "../../../../src/common/base/span.ts";
import {
  bucketKey,
  type Buckets,
  bucketsFor,
  type Bytes,
  positionOf,
  scanBuckets,
  type Span,
  spansOf,
  tupleToKey,
} from "../../../../src/common/keys/index.ts";
import { bucketOf } from "../../../../src/common/keys/composite/buckets.ts";

interface Row {
  readonly key: Bytes;
  readonly id: number;
}

const FOUR: Buckets = { tenant: "acme", bucketCount: 4 };
const HUNDRED = Array.from({ length: 100 }, (_, id) => id);

/** The same objects of the tenant, and of one whose keys begin with the same bytes. */
class Store {
  readonly rows: Row[];
  openCount = 0;
  readCount = 0;

  constructor(buckets: Buckets, ids: readonly number[]) {
    this.rows = [buckets, { ...buckets, tenant: "acme\0" }]
      .flatMap((one) => ids.map((id) => ({ key: bucketKey(one, [id, "x"]), id })))
      .toSorted((a, b) => compareBytes(a.key, b.key));
  }

  async *read(span: Span): AsyncGenerator<Row> {
    this.openCount++;
    try {
      for (const row of this.rows.filter(({ key }) => spanContains(span, key))) {
        this.readCount++;
        yield row;
      }
    } finally {
      this.openCount--;
    }
  }
}

async function idsOf(rows: AsyncIterable<Row>): Promise<number[]> {
  const ids = [];
  for await (const { id } of rows) ids.push(id);
  return ids;
}

test("an object's bucket is its unsigned hash modulo the count", async () => {
  await fc.assert(
    fc.property(fc.string(), fc.integer({ min: 1, max: 4_096 }), (name, count) => {
      const hash = BigInt(`0x${bytesToHex(positionOf("xxh64", tupleToKey([name])))}`) ^ (1n << 63n);
      expect(bucketOf([name], count)).toBe(Number(hash % BigInt(count)));
    }),
  );
});

test("a scan gives the tenant's objects within the bounds, in order, at the fan-out it names", async () => {
  const id = fc.integer({ min: -300, max: 300 });
  const bound = fc.option(fc.tuple(id), { nil: undefined, freq: 2 });
  const cases = fc.record({ bucketCount: fc.constantFrom(1, 2, 7, 300), start: bound, end: bound });
  await fc.assert(
    fc.property(fc.uniqueArray(id, { size: "medium" }), cases, async (ids, one) => {
      const input = { tenant: "acme", ...one };
      const store = new Store(input, ids);
      let readCount = 0;
      const { fanOut, rows } = scanBuckets(input, (span) => {
        readCount++;
        return store.read(span);
      });
      expect(readCount).toBe(0);
      const [start, end] = [one.start?.[0] ?? -Infinity, one.end?.[0] ?? Infinity];
      expect(await idsOf(rows)).toEqual(
        ids.filter((n) => n >= start && n < end).toSorted((a, b) => a - b),
      );
      expect(fanOut).toBe(start < end ? one.bucketCount : 0);
      expect(readCount).toBe(fanOut);
    }),
  );
});

test("a scan that is left has read one row ahead in each other bucket, and ends all reads", async () => {
  const store = new Store(FOUR, HUNDRED);
  for await (const { id } of scanBuckets(FOUR, (span) => store.read(span)).rows) {
    if (id === 9) break;
  }
  expect(store).toMatchObject({ readCount: 10 + 3, openCount: 0 });
});

test("a read that fails ends the scan, and the reads that still wait", async () => {
  const store = new Store(FOUR, HUNDRED);
  let begun = 0;
  const { rows } = scanBuckets(FOUR, async function* (span, signal) {
    if (++begun === 4) throw new Error("the owner is away");
    await once(signal, "abort");
    yield* store.read(span);
  });
  await expect(idsOf(rows)).rejects.toThrow("the owner is away");
  expect(store.openCount).toBe(0);
});

test("a read beyond its span or out of order is found out", async () => {
  const store = new Store(FOUR, HUNDRED);
  const beyond = scanBuckets(FOUR, (span) => store.read({ ...span, endKey: undefined }));
  await expect(idsOf(beyond.rows)).rejects.toThrow("out of place");
  store.rows.reverse();
  const reversed = scanBuckets(FOUR, (span) => store.read(span));
  await expect(idsOf(reversed.rows)).rejects.toThrow("out of place");
});

test("the fewest buckets that carry the writes are advised, and too small a fan-out is told", () => {
  expect(bucketsFor(0, 100, 8)).toEqual({ bucketCount: 1, ratePerBucket: 0, isEnough: true });
  expect(bucketsFor(210, 100, 3)).toEqual({ bucketCount: 3, ratePerBucket: 70, isEnough: true });
  expect(bucketsFor(210, 100, 2)).toEqual({ bucketCount: 2, ratePerBucket: 105, isEnough: false });
  expect(() => bucketsFor(1, 0, 2)).toThrow(RangeError);
  expect(() => bucketsFor(NaN, 1, 2)).toThrow(RangeError);
  expect(() => bucketOf([1], 0)).toThrow(RangeError);
  expect(() => spansOf({ tenant: 1, bucketCount: 4_097 })).toThrow(RangeError);
});
