// The test values that the manual and the protos give to implementers, against the code.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { bytesToHex } from "../../../src/common/base/bytes.ts";
import { positionOf } from "../../../src/common/keys/position.ts";
import { readPage } from "../../docs/pages.ts";

const ROW = /^\| `(\S+)` \| `(.+?)` \| `(\w{16})` \| (-?\d+) \| `(\w{16})` \|$/gm;

function valuesOf(hashFunction: string, key: string): string[] {
  const position = bytesToHex(positionOf(hashFunction as Parameters<typeof positionOf>[0], key));
  const token = BigInt(`0x${position}`) - 2n ** 63n;
  return [BigInt.asUintN(64, token).toString(16).padStart(16, "0"), `${token}`, position];
}

test("the table of positions is right", () => {
  const rows = [...readPage("reference/keys.md").matchAll(ROW)];
  expect(rows).toHaveLength(6);
  for (const [, hashFunction = "", key = "", ...values] of rows) {
    expect(values, key).toEqual(valuesOf(hashFunction, key));
  }
});

test.each(["docs/build/routing-tier.md", "proto/cadastre/v1/directory.proto"])(
  "%s has the hash and the position of abc",
  (file) => {
    const [hash, , position] = valuesOf("xxh64", "abc");
    const text = readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");
    expect(text.match(/\b[\da-f]{16}\b/g)).toEqual([hash, position]);
  },
);
