// The console prints the bounds that the JSON API sends exactly as the CLI prints them.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import * as cli from "../../../src/cli/render/keys.ts";
import { bytesToHex, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import {
  boundText,
  readingNote,
  searchedKey,
  shortened,
  shortSpanText,
  spanText,
} from "../../../src/directory/console/model/bounds.tsx";

const keys = fc.oneof(
  fc.uint8Array({ minLength: 1, maxLength: 12 }),
  fc.uint8Array({ minLength: 8, maxLength: 8 }),
  fc.constantFrom("a, b", "-inf", "0x10", " a  b ", "<b>", "\u202e", "é\\").map(utf8ToBytes),
);

test("every span and bound reads as in the CLI, in both kinds of keyspace", async () => {
  const bounds = fc.option(keys, { nil: undefined });
  await fc.assert(
    fc.property(bounds, bounds, fc.boolean(), (start, endKey, isHashed) => {
      const kind = isHashed ? "hash" : "range";
      const startKey = start ?? new Uint8Array(0);
      const sent = {
        startKey: { hex: bytesToHex(startKey) },
        ...(endKey && { endKey: { hex: bytesToHex(endKey) } }),
      };
      expect(spanText(sent, isHashed)).toBe(cli.spanText({ startKey, endKey }, kind));
      expect(boundText(sent.endKey, "+inf", isHashed)).toBe(
        endKey ? cli.keyText(endKey, kind) : "+inf",
      );
    }),
  );
});

test("positions are decimal tokens, and an empty end is open", () => {
  const span = { startKey: { hex: "4000000000000000" }, endKey: { hex: "" } };
  expect(spanText(span, true)).toBe("[-4611686018427387904, +inf)");
  expect(spanText(undefined, false)).toBe("[-inf, +inf)");
});

test("a keyspace of given hash tokens is searched by the decimal form that it shows", () => {
  const hexOf = (text: string, hashFunction: string): string => {
    const key = searchedKey(text, { hashFunction });
    return key.ok ? bytesToHex(key.value) : key.error;
  };
  expect(hexOf("-4611686018427387904", "GIVEN")).toBe("4000000000000000");
  expect(hexOf("hex:4000000000000000", "GIVEN")).toBe("4000000000000000");
  expect(hexOf("alice", "GIVEN")).toMatch(/decimal/);
  expect(hexOf("12", "XXH64")).toBe("3132");
  expect(hexOf("0xCAFE", "XXH64")).toBe("307843414645");
});

test("the search says when it has not taken a text as it stands", () => {
  const noteOf = (text: string) => readingNote(text, { hashFunction: "XXH64" });
  expect([noteOf("0xCAFE"), noteOf("é"), noteOf("hex:0")]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
  expect(noteOf("hex:00")).toContain(String.raw`type \x68ex:00`);
  expect(noteOf(String.raw`a\x41`)).toContain(String.raw`type a\\x41`);
  expect(readingNote("12", { hashFunction: "GIVEN" })).toBeUndefined();
});

test("a long text loses its middle and no half of a character, and the longest name stays", () => {
  expect(shortened("n".repeat(64))).toBe("n".repeat(64));
  expect(shortened(`a${"😀".repeat(40)}z`)).toBe(`a${"😀".repeat(9)}…${"😀".repeat(9)}z`);
});

test("each bound of a span is shortened alone, even if it holds a comma", () => {
  const keyOf = (text: string): { hex: string } => ({ hex: bytesToHex(utf8ToBytes(text)) });
  const span = { startKey: keyOf("a, b"), endKey: keyOf(`${"k".repeat(99)}z`) };
  expect(shortSpanText(span, false)).toBe(`[a\\x2c b, ${"k".repeat(20)}…${"k".repeat(19)}z)`);
});
