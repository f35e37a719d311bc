// Tuples: FoundationDB's bytes, and an order that is stated here without any encoding.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { bytesToHex, compareBytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { ok } from "../../../../src/common/base/result.ts";
import { spanContains } from "../../../../src/common/base/span.ts";
import {
  keyToTuple,
  type Tuple,
  type TupleElement,
  tupleSpan,
  tupleToKey,
} from "../../../../src/common/keys/index.ts";

const nearPowers = fc
  .tuple(fc.nat(10), fc.bigInt(-2n, 2n), fc.constantFrom(1n, -1n))
  .map(([bytes, offset, sign]) => sign * (256n ** BigInt(bytes) + offset));
const SCALARS: fc.Arbitrary<TupleElement>[] = [
  fc.constantFrom(null, false, true),
  fc.array(fc.constantFrom(0, 1, 255), { maxLength: 3 }).map((bytes) => Uint8Array.from(bytes)),
  fc.string({ unit: fc.constantFrom("\0", "a", "\ufeff", "\u{10000}"), maxLength: 3 }),
  fc.oneof(nearPowers, fc.bigInt()).map((n) => (Number.isSafeInteger(Number(n)) ? Number(n) : n)),
  fc.float({ noNaN: true }).map((value) => ({ kind: "float", value })),
  fc.double({ noNaN: true }).map((value) => ({ kind: "double", value })),
  fc.uint8Array({ minLength: 16, maxLength: 16 }).map((bytes) => ({ kind: "uuid", bytes })),
  fc.uint8Array({ minLength: 12, maxLength: 12 }).map((bytes) => ({ kind: "versionstamp", bytes })),
];

function tuplesOf(scalar: fc.Arbitrary<TupleElement>, depth = 2): fc.Arbitrary<Tuple> {
  const element = depth === 0 ? scalar : fc.oneof(scalar, scalar, tuplesOf(scalar, depth - 1));
  return fc.array(element, { maxLength: 3 });
}

/** Mostly of one type, or the types alone would decide. */
const pairs = fc.oneof(
  ...[...SCALARS, fc.oneof(...SCALARS)].map((one) => fc.tuple(tuplesOf(one), tuplesOf(one))),
);

type Rank = number | bigint | Rank[];

/** The place of the type, then the value. */
function rankOf(one: TupleElement): Rank {
  if (one === null) return [0];
  if (one instanceof Uint8Array) return [1, ...one];
  if (typeof one === "string") return [2, ...Array.from(one, (char) => char.codePointAt(0) ?? 0)];
  if (typeof one === "boolean") return [7, Number(one)];
  if (typeof one !== "object") return [4, one];
  // The reciprocal puts -0 before 0.
  if ("value" in one) return [one.kind === "float" ? 5 : 6, one.value, 1 / one.value];
  if ("bytes" in one) return [one.kind === "uuid" ? 8 : 9, ...one.bytes];
  return [3, ...one.map(rankOf)];
}

function compare(a: Rank, b: Rank | undefined): number {
  if (b === undefined) return 1;
  if (!Array.isArray(a) || !Array.isArray(b)) return Number(a > b) - Number(a < b);
  const orders = a.map((one, at) => compare(one, b[at]));
  return orders.find((order) => order !== 0) ?? Math.sign(a.length - b.length);
}

// The first six are the cases of FoundationDB's design/tuple.md; the others follow its rules.
test.each<[string, TupleElement]>([
  ["01666f6f00ff62617200", utf8ToBytes("foo\0bar")],
  ["0246c3944f00ff62617200", "F\u00d4O\0bar"],
  ["0501666f6f00ff6261720000ff050000", [utf8ToBytes("foo\0bar"), null, []]],
  ["11ab4b93", -5551212],
  ["13fe", -1],
  ["203dd7ffff", { kind: "float", value: -42 }],
  ["21bff0000000000000", { kind: "double", value: 1 }],
  ["00", null],
  ["14", 0],
  ["26", false],
  ["27", true],
  ["1c8000000000000000", 2n ** 63n],
  ["1d09010000000000000000", 2n ** 64n],
  ["0bf6feffffffffffffffff", -(2n ** 64n)],
  [`30${"00".repeat(16)}`, { kind: "uuid", bytes: new Uint8Array(16) }],
  [`33${"00".repeat(12)}`, { kind: "versionstamp", bytes: new Uint8Array(12) }],
])("%s is written and read as FoundationDB does", (hex, element) => {
  expect(bytesToHex(tupleToKey([element]))).toBe(hex);
  expect(keyToTuple(Buffer.from(hex, "hex"))).toEqual(ok([element]));
});

test("keys are ordered as their tuples are, and give them back", async () => {
  await fc.assert(
    fc.property(pairs, ([a, b]) => {
      const order = Math.sign(compareBytes(tupleToKey(a), tupleToKey(b)));
      expect(order).toBe(compare(rankOf(a), rankOf(b)));
      expect(keyToTuple(tupleToKey(a))).toEqual(ok(a));
    }),
    { numRuns: 3_000 },
  );
});

test("a tuple's span holds what begins with its elements, and nothing else", async () => {
  expect(spanContains(tupleSpan(["a"]), tupleToKey(["a\0"]))).toBe(false);
  await fc.assert(
    fc.property(pairs, ([a, b]) => {
      expect(spanContains(tupleSpan(a), tupleToKey([...a, ...b]))).toBe(true);
      const begins = compare(rankOf(a), rankOf(b.slice(0, a.length))) === 0;
      expect(spanContains(tupleSpan(a), tupleToKey(b))).toBe(begins);
    }),
    { numRuns: 1_000 },
  );
});

test("what would not come back as it was is refused", () => {
  const endless: TupleElement[] = [];
  endless.push(endless);
  const unfit: Tuple = [
    1.5,
    2 ** 53,
    256n ** 255n,
    "\ud800",
    { kind: "double", value: NaN },
    { kind: "uuid", bytes: new Uint8Array(15) },
    endless,
  ];
  for (const element of unfit) expect(() => tupleToKey([element])).toThrow("a tuple cannot hold");
});

test("bytes that are no tuple are an answer, not an exception", async () => {
  for (const hex of ["0261", "02ff00", "1601", "1d", "0500ff", "03", "ff", "05".repeat(50_000)]) {
    expect(keyToTuple(Buffer.from(hex, "hex")).ok).toBe(false);
  }
  await fc.assert(fc.property(fc.uint8Array({ max: 0x34 }), (key) => void keyToTuple(key)));
});
