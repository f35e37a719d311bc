import * as fc from "fast-check";
import { expect, test } from "vitest";
import { printableLine, printableLines } from "../../../src/common/base/text/printable.ts";

test.each([
  ["a\nb\r\tc", String.raw`a\nb\r\tc`],
  ["\u001b[2J\0\u007f\u009b", String.raw`\u001b[2J\u0000\u007f\u009b`],
  ["\u202eabc\u2066\u200f\u2028", String.raw`\u202eabc\u2066\u200f\u2028`],
])("control characters in %j are escaped", (text, escaped) => {
  expect(printableLine(text)).toBe(escaped);
});

test("letters of any script, joined emoji and backslashes stay", () => {
  const text = "zürich 東京 שלום 👩\u200d🔬 a\\x00";
  expect(printableLine(text)).toBe(text);
});

test("text that is laid out keeps its line feeds and tabs only", () => {
  expect(printableLines("a\tb\r\nc")).toBe("a\tb\\r\nc");
});

test("an escaped JSON document holds the same values", async () => {
  const unit = fc.constantFrom("\\", '"', "\n", "\u007f", "\u0085", "\u202e", "\u2028", "a", "😀");
  await fc.assert(
    fc.property(fc.string({ unit }), (text) => {
      expect(JSON.parse(printableLines(JSON.stringify({ text }, undefined, 2)))).toEqual({ text });
    }),
  );
});
