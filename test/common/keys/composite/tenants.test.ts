// Where a key's tenant begins and ends, and which split keys leave every tenant whole.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { bytesToUtf8, compareBytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { type Span, spanContains } from "../../../../src/common/base/span.ts";
import {
  betweenTenants,
  isWithinTenant,
  partedTenant,
  tenantOf,
} from "../../../../src/common/keys/composite/tenants.ts";
import { tupleSpan, tupleToKey } from "../../../../src/common/keys/composite/tuple.ts";

const SLASH = { tenantSeparator: "/" };

function spanOf(text: string): Span {
  const [start = "", end = ""] = text.split("..");
  return { startKey: utf8ToBytes(start), endKey: end === "" ? undefined : utf8ToBytes(end) };
}

test.each([
  ["..", "b/1", "b/"],
  ["..", "b/1 b/2 b/3 b/4 c/1", "b/ b/ b0 b0 c/"],
  ["b/..", "b/1 b/2", "b0 b0"],
  ["b/5..", "b/7", "b0"],
  ["..b0", "b/1 b/2", "b/ b/"],
  ["b/..b0", "b/1 b/2", ""],
  ["..", "a b/ c/1/x", "a b/ c/"],
])("in %s, the split keys %s become %j", (span, keys, moved) => {
  const found = betweenTenants(SLASH, spanOf(span), keys.split(" ").map(utf8ToBytes));
  expect(found.map(bytesToUtf8).join(" ")).toBe(moved);
});

test("a span is within a tenant only if it reaches no other key", () => {
  const spans = ["b/..b0", "b/1..b/2", "b/..c", "b..b0", "b/..", ".."];
  expect(spans.filter((one) => isWithinTenant(SLASH, spanOf(one)))).toEqual(spans.slice(0, 2));
});

test("a tuple's tenant is its first elements, and a shorter or malformed key has none", () => {
  const settings = { tenantFields: 2 };
  const tenant = ["eu\0", 7];
  expect(tenantOf(settings, tupleToKey([...tenant, "x"]))).toMatchObject(tupleSpan(tenant));
  expect(tenantOf(settings, tupleToKey(["eu"]))).toBeUndefined();
  expect(tenantOf(settings, utf8ToBytes("plain"))).toBeUndefined();
  expect(tenantOf({}, tupleToKey(tenant))).toBeUndefined();
});

test.each([{ tenantSeparator: "\0" }, { tenantFields: 1 }])(
  "with %j, moved keys ascend, and none comes between two keys of a tenant",
  async (settings) => {
    const bytes = fc.array(fc.constantFrom(0, 1, 2, 0x15, 0xff), { minLength: 1, maxLength: 5 });
    const keyLists = fc.uniqueArray(bytes, { selector: String, maxLength: 12 });
    const property = fc.property(keyLists, (lists) => {
      const keys = lists.map((one) => Uint8Array.from(one)).toSorted(compareBytes);
      const moved = betweenTenants(settings, spanOf(".."), keys);
      expect(moved).toEqual(moved.toSorted(compareBytes));
      expect(moved).toHaveLength(keys.length);
      for (const key of moved) {
        expect(partedTenant(settings, key)).toBeUndefined();
        const around = keys
          .flatMap((one) => tenantOf(settings, one) ?? [])
          .filter((tenant) => spanContains(tenant, key));
        for (const { startKey } of around) expect(startKey).toEqual(key);
      }
    });
    await fc.assert(property, { numRuns: 500, seed: 1 });
  },
);
