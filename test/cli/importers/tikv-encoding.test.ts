import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Bytes, compareBytes } from "../../../src/common/base/bytes.ts";
import { areEncoded, decodeBoundary } from "../../../src/cli/importers/tikv/tikv-encoding.ts";

function encode(key: Bytes): Bytes {
  const encoded: number[] = [];
  for (let at = 0; at <= key.length; at += 8) {
    const group = key.subarray(at, at + 8);
    encoded.push(...group, ...new Uint8Array(8 - group.length), 0xf7 + group.length);
  }
  return Uint8Array.from(encoded);
}

// Few distinct bytes, so that keys often differ only in their padding or markers.
const keys = fc
  .array(fc.constantFrom(0, 0, 1, 0xf7, 0xfa, 0xfe, 0xff), { maxLength: 20, size: "max" })
  .map((bytes) => Uint8Array.from(bytes));

test("an encoded key is recognised and decoded", async () => {
  await fc.assert(
    fc.property(keys, (key) => {
      expect(areEncoded([encode(key)])).toBe(true);
      expect(decodeBoundary(encode(key))).toEqual(key);
    }),
  );
});

test("a boundary that is not well-formed still divides the raw keys as it does in TiKV", async () => {
  await fc.assert(
    fc.property(keys, fc.nat({ max: 30 }), keys, (key, length, suffix) => {
      const boundary = Uint8Array.from([...encode(key).subarray(0, length), ...suffix]);
      const decoded = decodeBoundary(boundary);
      for (const probe of [key, decoded, decoded.subarray(0, -1)]) {
        expect(compareBytes(probe, decoded) < 0).toBe(compareBytes(encode(probe), boundary) < 0);
      }
    }),
    { numRuns: 1_000 },
  );
});

test("other boundaries are raw, unless an encoded table key is among them", () => {
  const raw = Buffer.from("user:1000");
  expect(areEncoded([raw, encode(raw)])).toBe(false);
  expect(areEncoded([raw, encode(Buffer.from("74800000000000002d", "hex"))])).toBe(true);
});
