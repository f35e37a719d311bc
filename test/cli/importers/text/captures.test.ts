// Maps as people capture them give the same ranges as the clean listing, in every format.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type ImportedMap, isImportable } from "../../../../src/cli/importers/imported-map.ts";
import { decodeText, NotTextError } from "../../../../src/common/text/decode.ts";
import { generateMap } from "../../../fixtures/generate-map.ts";
import { findingsOf, fixture, importDetected } from "../maps.ts";

const JSONL = generateMap({ ranges: 3, owners: 2, seed: 1 });
const LISTINGS = [
  "invented-ring-min-token.txt",
  "invented-regions-4.txt",
  "invented-pd-regions-4.json",
  "redis/modes/nodes.conf",
  "redis/modes/check.txt",
  "redis/modes/slots-resp2-raw.txt",
  "redis/modes/slots-resp3-json.txt",
  "redis/modes/shards-resp3-no-raw.txt",
];

type Capture = readonly [string, (text: string) => string | Uint8Array];

const PROMPTS = [
  "me@db:~$",
  "[me@db ~]#",
  "me@mac maps %",
  String.raw`PS C:\Users\Me>`,
  "MySQL [db]>",
];
const eachLine = (before: string, after: string) => (text: string) =>
  text.replaceAll(/^.+$/gm, (line) => before + line + after);

const CAPTURES: readonly Capture[] = [
  ["UTF-16LE with a mark", (text) => Buffer.from(`\ufeff${text}`, "utf16le")],
  ["UTF-16BE with a mark", (text) => Buffer.from(`\ufeff${text}`, "utf16le").swap16()],
  ["a Latin-1 prompt", (text) => Buffer.from(`jörg@db:~$ cat map\n${text}`, "latin1")],
  ["a zero byte from a terminal", (text) => `${text.trimEnd()}\n\0\n`],
  ["CR line ends", (text) => text.replaceAll("\n", "\r")],
  ["CR CR LF line ends", (text) => text.replaceAll("\n", "\r\r\n")],
  ["indentation and trailing spaces", eachLine("    ", "  ")],
  ["colours", eachLine("\x1b[1;32m", "\x1b[0m\x1b[K")],
  ["invisible characters", eachLine("\u200b\ufeff", "\u00a0\u200e")],
  ["a quoted mail", eachLine("> ", "")],
  ["a code fence", (text) => `\`\`\`text\n${text}\n\`\`\`\n`],
  ["zsh's mark and Ctrl-Z", (text) => `${text.trimEnd()}%\n\x1a`],
  ["prompts", (text) => `${PROMPTS.join(" ssh db\n")} cat map\n${text}\n${PROMPTS.join("\n")}`],
];
/** These would change a key of a JSONL file, or hide a damaged first row. */
const LISTING_CAPTURES: readonly Capture[] = [
  ["no-break spaces", (text) => text.replaceAll(" ", "\u00a0")],
  ["Latin-1 no-break spaces", (text) => Buffer.from(text.replaceAll(" ", "\u00a0"), "latin1")],
  [
    "a word processor's dashes and quotes",
    (text) => text.replaceAll("-", "–").replaceAll('"', "”"),
  ],
  [
    "a title",
    (text) => `Last login: Mon Mar 2 09:14:07 2026\nProduction, before the move\n${text}`,
  ],
];

function ownership(map: ImportedMap): unknown {
  return map.ranges.map(({ span, owner }) => ({ span, owner }));
}

describe.each([
  ["jsonl", JSONL, CAPTURES] as const,
  ...LISTINGS.map((name) => [name, fixture(name), [...CAPTURES, ...LISTING_CAPTURES]] as const),
])("%s", (_name, text, captures) => {
  test.each(captures)("is read with %s", (_, capture) => {
    const map = importDetected(capture(text));
    expect(map.findings.filter(({ severity }) => severity === "error")).toEqual([]);
    expect(ownership(map)).toEqual(ownership(importDetected(text)));
  });
});

test("JSONL's objects are read from an indented list, and odd characters in keys are kept", () => {
  const key = "a\u00a0–\u200b";
  const rows = [{ end: key, owner: "n1" }, { start: key }];
  const map = importDetected(JSON.stringify(rows, undefined, 2));
  expect(isImportable(map)).toBe(true);
  expect(Buffer.from(map.ranges[1]?.span.startKey ?? []).toString()).toBe(key);
  expect(map.ranges.map(({ source }) => source.line)).toEqual([2, 6]);
});

test("skipped titles are reported, and a damaged line is not also reported as a gap", () => {
  const text = `Production\n${fixture("redis/modes/nodes.txt").replace("0-99", "0-9O")}`;
  const map = importDetected(text);
  expect(findingsOf(map, "skippedText")).toMatchObject([{ severity: "warning", lines: [1] }]);
  expect(findingsOf(map, "malformedLine")).toMatchObject([{ lines: [4] }]);
  expect(findingsOf(map, "gap")).toEqual([]);
});

test.each([
  ["invented-ring-min-token.txt", " "],
  ["invented-ring-min-token.txt", "\u00a0"],
  ["redis/modes/nodes.txt", " "],
])("%s with the dashes of Windows-1252 and %j is refused", (name, space) => {
  const text = fixture(name)
    .replaceAll(/-(?=\d)/g, "\u0096")
    .replaceAll(" ", space);
  expect(() => importDetected(Buffer.from(text, "latin1"))).toThrow(/not UTF-8 before a number/);
});

test("bytes may be cut into chunks anywhere", async () => {
  const texts = fc.string({ unit: fc.constantFrom("a", "é", "語", "😀") });
  const encodings = fc.constantFrom<BufferEncoding>("utf8", "utf16le");
  await fc.assert(
    fc.property(texts, encodings, fc.integer({ min: 1, max: 7 }), (text, encoding, size) => {
      const bytes = Buffer.from(`\ufeffab${text}`, encoding);
      const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
        bytes.subarray(at * size, (at + 1) * size),
      );
      expect([...decodeText(chunks)].join("")).toBe(`ab${text}`);
    }),
  );
});

test.each([
  ["UTF-16LE without a mark", "6100".repeat(20)],
  ["UTF-16BE without a mark", "00610062"],
  ["gzip", "1f8b0800"],
  ["UTF-32", "fffe000061000000"],
  ["a program", "7f454c460200ff00"],
])("%s is not taken for text", (_, hex) => {
  expect(() => [...decodeText([Buffer.from(hex, "hex")])]).toThrow(NotTextError);
});
