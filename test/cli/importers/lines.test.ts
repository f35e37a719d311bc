import * as fc from "fast-check";
import { expect, test } from "vitest";
import { LINE_CHARS_MAX } from "../../../src/cli/importers/limits.ts";
import { linesOf } from "../../../src/cli/importers/lines.ts";

test("lines are numbered from 1, and lose any kind of line end and a byte order mark", () => {
  expect([...linesOf("\ufeffa\r\n\nb\rc\r\r\n\ufeffd")]).toEqual([
    { number: 1, text: "a", isEnded: true },
    { number: 2, text: "", isEnded: true },
    { number: 3, text: "b", isEnded: true },
    { number: 4, text: "c", isEnded: true },
    { number: 5, text: "d", isEnded: false },
  ]);
  expect([...linesOf("")]).toEqual([]);
  expect([...linesOf("\n")]).toEqual([{ number: 1, text: "", isEnded: true }]);
});

test("only a line above the limit comes in fragments", () => {
  const full = "x".repeat(LINE_CHARS_MAX);
  const lines = [...linesOf(`${full}\n${full}y\nz`)];
  expect(lines.map(({ number, text, isFragment }) => [number, text.length, isFragment])).toEqual([
    [1, LINE_CHARS_MAX, undefined],
    [2, LINE_CHARS_MAX, true],
    [2, 1, true],
    [3, 1, undefined],
  ]);
});

test("chunks may be cut anywhere", async () => {
  const piece = fc.string({ unit: fc.constantFrom("a", "\r", "\n", "é", "\ufeff"), maxLength: 6 });
  await fc.assert(
    fc.property(fc.array(piece), (chunks) => {
      const text = chunks.join("");
      expect([...linesOf(chunks)]).toEqual([...linesOf(text)]);
    }),
  );
});
