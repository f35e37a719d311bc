// The ranges that a hash keyspace begins with share its keys evenly.
import { expect, test } from "vitest";
import { floorOfBytes, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { type Span, spanContains, WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { partitionBounds, positionsIn } from "../../../src/common/keys/partitions.ts";
import { positionOf } from "../../../src/common/keys/position.ts";
import { tokenToKey } from "../../../src/common/keys/token.ts";

test("partitions are equal parts of the tokens that the function gives", () => {
  expect(partitionBounds("xxh64", 1)).toEqual([]);
  expect(partitionBounds("xxh64", 4)).toEqual([-(2n ** 62n), 0n, 2n ** 62n].map(tokenToKey));
  expect(partitionBounds("crc16-redis", 3)).toEqual([5461n, 10922n].map(tokenToKey));
  for (const count of [0, 1.5, 10_001]) {
    expect(() => partitionBounds("xxh64", count)).toThrow("give 1 to 10000");
  }
});

test.each(["xxh64", "murmur3-cassandra", "crc16-redis"] as const)(
  "%s spreads keys that count up over all partitions",
  (hashFunction) => {
    const bounds = partitionBounds(hashFunction, 10);
    const places = Array.from(
      { length: 10_000 },
      (_, at) => floorOfBytes(bounds, positionOf(hashFunction, utf8ToBytes(`user:${at}`))) + 1,
    );
    for (let partition = 0; partition < 10; partition++) {
      // Four standard deviations.
      expect(Math.abs(places.filter((one) => one === partition).length - 1_000)).toBeLessThan(120);
    }
  },
);

test.each(["xxh64", "crc16-redis"] as const)("%s spans are halved down to one position", (how) => {
  const key = positionOf(how, "some key");
  let span: Span = WHOLE_SPAN;
  let count = 0;
  for (let [middle] = positionsIn(how, span, 2); middle; [middle] = positionsIn(how, span, 2)) {
    const left = { ...span, endKey: middle };
    span = spanContains(left, key) ? left : { ...span, startKey: middle };
    count++;
  }
  expect([count, span.startKey]).toEqual([how === "xxh64" ? 64 : 14, key]);
});
