// The encoding of stored results, which needs no database.
import { expect, test, vi } from "vitest";
import { resultToText, textToResult } from "../../../src/library/postgres/results.ts";

const MIB = 2 ** 20;

test("a Buffer that is too large is refused before it is expanded", () => {
  const bytes = Buffer.alloc(2 * MIB);
  const toJSON = vi.spyOn(bytes, "toJSON");
  for (const result of [bytes, [bytes], { rows: [{ bytes }] }]) {
    expect(() => resultToText(result).length).toThrow("exceeds 1 MiB");
  }
  expect(toJSON).not.toHaveBeenCalled();
});

test("encoding stops once the rows exceed the limit", () => {
  const toJSON = vi.fn(() => "x".repeat(MIB / 4));
  const rows = Array.from({ length: 100 }, () => ({ toJSON }));
  expect(() => resultToText(rows).length).toThrow("exceeds 1 MiB");
  expect(toJSON.mock.calls.length).toBeLessThan(6);
});

test("results within the limit are kept", () => {
  expect(resultToText("x".repeat(MIB - 2))).toHaveLength(MIB);
  const bytes = Buffer.alloc(700_000, 1);
  expect(bytes.equals(textToResult(resultToText(bytes)) as Buffer)).toBe(true);
});

test.each([
  ["dates", new Date(0)],
  ["invalid dates", new Date(NaN)],
  ["big integers", 1n],
  ["buffers", Buffer.alloc(3)],
  ["empty strings", ""],
  ["numbers", 1],
])("as many %s as fit are kept, and far more get the database's code", (_, value) => {
  const count = Math.floor((MIB - 1) / (resultToText([value]).length - 1));
  expect(resultToText(Array<unknown>(count).fill(value)).length).toBeGreaterThan(MIB - 100);
  const tooMany = () => resultToText([value, "x".repeat(MIB)]);
  expect(tooMany).toThrow(expect.objectContaining({ code: "54000" }));
});
