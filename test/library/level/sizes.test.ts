// The ready store's estimate of a span's size, with the data in its write buffer and in its tables.
import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { middleKey } from "../../../src/library/replication/store/middle.ts";
import { testFolder } from "../../kit/folders.ts";
import { ALL, open } from "./stores.ts";

test.each([
  ["small values in the write buffer", 4_000, 500],
  ["large values in the write buffer", 40, 100_000],
  ["values of which most are flushed", 160, 2 ** 18],
])("%s count once, also after a restart", async (_, count, valueBytes) => {
  const folder = testFolder();
  let store = await open(folder);
  const keys = Array.from({ length: count }, (_one, at) => `row${10_000 + ((at * 37) % count)}`);
  for (let from = 0; from < count; from += count / 20) {
    const entries = keys.slice(from, from + count / 20).map((key) => {
      return { key: utf8ToBytes(key), value: randomBytes(valueBytes) };
    });
    await store.apply([{ namespace: "kv", entries }]);
  }
  for (let round = 0; round < 2; round++) {
    const error = async () => Math.abs((await store.sizeBytes(ALL)) / (count * valueBytes) - 1);
    // While a flush ends, its table and its log exist side by side.
    await expect.poll(error, { timeout: 20_000 }).toBeLessThan(0.15);
    expect(await store.sizeBytes({ ...ALL, namespace: "other" })).toBe(0);
    const middle = Buffer.from((await middleKey(store, ALL, 512)) ?? []).toString();
    expect(Math.abs(keys.filter((key) => key < middle).length / count - 0.5)).toBeLessThan(0.15);
    await store.close();
    store = await open(folder);
  }
});
