// The binary under a heap cap: input far larger than the heap is streamed, or refused by name.
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { expect, test } from "vitest";
import { generateMapLines } from "../../fixtures/generate-map.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { startProgram } from "../../kit/processes/child.ts";

const MEGABYTE = "a".repeat(1024 * 1024);

async function dryRun(
  heapMb: number,
  input: Iterable<string>,
  words = "import - --keyspace k",
): Promise<{ code: unknown; output: string }> {
  const argv = [`--max-old-space-size=${heapMb}`, BINARY, ...words.split(" ")];
  const { child, ended, output } = startProgram(process.execPath, argv, { hasInput: true });
  // The child closes the pipe when it stops at a limit.
  const fed = pipeline(Readable.from(input), child.stdin ?? expect.fail()).catch(() => undefined);
  const { code } = await ended;
  await fed;
  return { code, output: output() };
}

function* endlessAfter(start: string): Generator<string> {
  yield start;
  for (;;) yield MEGABYTE;
}

test.each([
  ["a JSONL key", '{"end":"'],
  ["a region's key", '{"regions":[{"start_key":"'],
  ["a row of a table", "REGION_ID\tSTART_KEY\tEND_KEY\tLEADER_STORE_ID\n1\t"],
  ["a row of a ring", "Address  Rack  Status State  Load  Owns  Token\n"],
  ["a Redis reply", `0,99,"h",1,"${"a".repeat(40)}","`],
])("%s without an end is refused in 64 MB", async (_, start) => {
  const { code, output } = await dryRun(64, endlessAfter(start));
  expect(output).toMatch(/too many characters in one .*the limit is 1,048,576/);
  expect(code).toBe(1);
});

test("a --split-file without an end is refused in 64 MB", async () => {
  const { code, output } = await dryRun(64, endlessAfter(""), "keyspace create k --split-file -");
  expect(output).toContain("--split-file: line 1: too many characters in one line");
  expect(code).toBe(2);
});

test("150 MB of PD's JSON on one line is imported in 64 MB", async () => {
  const count = 3_000;
  const key = (at: number): string => (at % count === 0 ? "" : at.toString(16).padStart(4, "0"));
  function* regions(): Generator<string> {
    yield `{"count":${count},"regions":[`;
    for (let at = 0; at < count; at++) {
      const region = { id: at + 1, start_key: key(at), end_key: key(at + 1) };
      yield (at === 0 ? "" : ",") + JSON.stringify({ ...region, note: MEGABYTE.slice(0, 50_000) });
    }
    yield "]}";
  }
  const { code, output } = await dryRun(64, regions());
  expect(output).toContain("tikv-regions: 3000 ranges");
  expect(code).toBe(0);
});

test("the range that exceeds the size limit is refused in 1,280 MB", async () => {
  const text = [...generateMapLines({ ranges: 2_700_000, owners: 4, seed: 1 })].join("");
  const { code, output } = await dryRun(1_280, [text]);
  expect(output).toMatch(/line 2\d{6}: too many ranges, .*; the limit is 268,435,456/);
  expect(code).toBe(1);
}, 180_000);
