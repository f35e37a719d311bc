// CockroachDB's printed keys keep their order as bytes, and can be printed again.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  type Bytes,
  bytesToHex,
  compareBytes,
  utf8ToBytes,
} from "../../../src/common/base/bytes.ts";
import { cockroachKey, cockroachKeyToText } from "../../../src/common/keys/cockroach.ts";
import { there } from "../../kit/there.ts";

function keyOf(text: string): Bytes {
  const key = there(cockroachKey(text));
  expect(cockroachKey(there(cockroachKeyToText(key)))).toEqual(key);
  return key;
}

const order = (a: string, b: string): number => Math.sign(compareBytes(keyOf(a), keyOf(b)));
const quoted = (bytes: Bytes): string => `/"${bytesToHex(bytes).replaceAll(/../g, "\\x$&")}"`;

test.each([
  "/NULL /!NULL /-10 /-1.5 /-1 /0 /0.05 /9 /9/1 /25 /5E+1 /75 /9007199254740992 /9007199254740993",
  String.raw`/"a" /"a"/7 /"a"/PrefixEnd /"a\x00" /"a\n" /"a\"/" /"a\x90" /"a\u008f" /"a語" /"a\xff"`,
  '/System/NodeLiveness /System/tsd /System/"tse" /Table/9 /NamespaceTable/30 /Table/32 /Tenant/2',
  "/2024-01-01T00:00:00Z /2024-01-01T00:00:00.5Z /2024-01-01T00:00:01Z",
])("%s ascend", (line) => {
  const texts = line.split(" ");
  expect(texts.toReversed().toSorted(order)).toEqual(texts);
});

test("numbers sort by value, and strings by their bytes", async () => {
  const number = fc.oneof(fc.integer(), fc.double({ noNaN: true, noDefaultInfinity: true }));
  const bytes = fc
    .array(fc.constantFrom(0, 34, 47, 92, 126, 255))
    .map((all) => Uint8Array.from(all));
  await fc.assert(
    fc.property(number, number, bytes, bytes, (a, b, x, y) => {
      expect(order(`/${a}/1`, `/${b}/1`)).toBe(Number(a > b) - Number(a < b));
      expect(order(`${quoted(x)}/1`, `${quoted(y)}/1`)).toBe(Math.sign(compareBytes(x, y)));
    }),
  );
});

test("the encoding is fixed, because keyspaces store it", () => {
  expect(keyOf('/"a"/50/-7/PrefixEnd')).toEqual(utf8ToBytes('/"a\0/#P5025\0/#N4982:\0~'));
  expect(cockroachKeyToText(utf8ToBytes('/"a"/50'))).toBeUndefined();
});

test.each([
  "",
  "/",
  '"a"',
  '/"a',
  '/"\\x1"',
  '/"\\ud800"',
  '/"\\U00110000"',
  "/1e999",
  "/PrefixEnd",
])("%s is no key", (text) => expect(cockroachKey(text)).toBeUndefined());
