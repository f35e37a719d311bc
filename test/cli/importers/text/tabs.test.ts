// Listings whose tabs became spaces, or the reverse, are read alike or refused with that cause.
import { describe, expect, test } from "vitest";
import { fixture, importDetected, kindsOf, rangeTexts } from "../maps.ts";

function tabSeparated(name: string): string {
  const rows = fixture(name)
    .split("\n")
    .filter((line) => line.includes("|"));
  return rows
    .map(
      (row) =>
        `${row
          .replaceAll(/^\||\|$/g, "")
          .trim()
          .replaceAll(/ *\| */g, "\t")}\n`,
    )
    .join("");
}

describe.each(["invented-cockroach-3.txt", "invented-regions-4.txt"])("%s", (name) => {
  const text = tabSeparated(name);

  test.each([" ", "    ", "\u00a0"])("with %j for tabs, the first error says so", (space) => {
    expect(kindsOf(importDetected(text), "error")).toEqual([]);
    const spaced = (part: string) => part.replaceAll("\t", space);
    for (const [part, line] of [
      [/.+/s, 1],
      [/.+/, 1],
      [/\n.+/, 2],
    ] as const) {
      const [first] = importDetected(text.replace(part, spaced)).findings;
      expect(first).toMatchObject({ severity: "error", lines: [line] });
      expect(first?.message).toMatch(/separated by spaces.*tabs/);
    }
  });
});

test("a title that names columns is still skipped", () => {
  const text = `Ranges by start_key and end_key\n${fixture("invented-cockroach-3.txt")}`;
  expect(kindsOf(importDetected(text), "error")).toEqual([]);
});

test.each([
  "invented-ring-2dc-ports.txt",
  "invented-describering-gaps.txt",
  "redis/modes/nodes.txt",
])("%s is read with tabs or spaces", (name) => {
  const text = fixture(name);
  for (const changed of [text.replaceAll("\t", "    "), text.replaceAll(/ {2,}/g, "\t")]) {
    expect(rangeTexts(importDetected(changed))).toEqual(rangeTexts(importDetected(text)));
  }
});
