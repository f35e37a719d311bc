// The limits of an import are exact. test/integration/import/limits.test.ts has the heap caps.
import { expect, test } from "vitest";
import { importMap } from "../../../src/cli/importers/import-map.ts";
import { isImportable, MAP_FORMATS } from "../../../src/cli/importers/imported-map.ts";
import { BOUNDARY_BYTES_MAX, MapSize } from "../../../src/cli/importers/limits.ts";
import { KEY_BYTES_MAX } from "../../../src/common/wire/limits.ts";
import { kindsOf } from "./maps.ts";

test("a boundary may be as long as a key on the wire, and no longer", () => {
  expect(BOUNDARY_BYTES_MAX).toBe(KEY_BYTES_MAX);
  for (const length of [KEY_BYTES_MAX, KEY_BYTES_MAX + 1]) {
    const hex = "61".repeat(length);
    const regions = JSON.stringify([
      { id: 1, start_key: "", end_key: hex },
      { id: 2, start_key: hex, end_key: "" },
    ]);
    const jsonl = `{"end":"hex:${hex}"}\n{"start":"hex:${hex}"}`;
    for (const map of [importMap("jsonl", jsonl), importMap("tikv-regions", regions)]) {
      expect(isImportable(map)).toBe(length === KEY_BYTES_MAX);
      expect(kindsOf(map, "error")).toEqual(length === KEY_BYTES_MAX ? [] : ["limitExceeded"]);
    }
  }
});

test("the size of a map and the bytes of its keys are limited", () => {
  const many = new MapSize();
  for (let line = 1; line <= 2_485_513; line++) many.add(line);
  expect(() => many.add(7)).toThrow(/^line 7: too many ranges, .*; the limit is 268,435,456/);
  const long = new MapSize();
  const span = { startKey: new Uint8Array(0), endKey: new Uint8Array(4_096) };
  for (let line = 1; line <= 131_072; line++) long.add(line, span);
  expect(() => long.add(7, span)).toThrow("too many bytes of keys in all");
});

function* endless(start: string, chunk: string): Generator<string> {
  yield start;
  for (;;) yield chunk.repeat(1_000);
}

test.each(MAP_FORMATS)("%s stops reading an endless line, and endless nonsense", (format) => {
  for (const chunks of [
    endless("", "xxxxxxxx"),
    endless("", "x\n"),
    endless("[\n{", '"a":[1,\n'),
  ]) {
    expect(kindsOf(importMap(format, chunks), "error")).toContain("limitExceeded");
  }
});

// This takes milliseconds, and a minute with a pattern that backtracks.
test("lines of bars before a listing are skipped as titles", { timeout: 10_000 }, () => {
  const bars = `${"|".repeat(1_000)}\n`.repeat(199);
  const map = importMap("tikv-regions", `${bars}[{"id":1,"start_key":"","end_key":""}]`);
  expect([isImportable(map), kindsOf(map, "warning")]).toEqual([
    true,
    expect.arrayContaining(["skippedText"]),
  ]);
});
