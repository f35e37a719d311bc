// A staged patch in a real store, with the largest values and a log that is smaller than one.
import { expect, onTestFinished, test } from "vitest";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { openLevelStore } from "../../../src/library/level/index.ts";
import { Holdings } from "../../../src/library/replication/holdings/holdings.ts";
import { entryOf, isEmpty, PAGE_BYTES } from "../../../src/library/replication/store/reading.ts";
import { StagedPatch } from "../../../src/library/replication/store/staged-patch.ts";
import { testFolder } from "../../kit/folders.ts";

test("a patch of 8 MiB values that broke off is finished when the store reopens", async () => {
  const dir = testFolder();
  const open = async () => {
    const store = await openLevelStore(dir, { logBytes: PAGE_BYTES });
    return { store, holdings: await Holdings.load(store), pageBytes: PAGE_BYTES };
  };
  const changes = [1, 2, 3].map((byte) => {
    const [key, value] = [Uint8Array.of(byte), new Uint8Array(8 * PAGE_BYTES - 100).fill(byte)];
    const receipt = { id: `r${byte}`, key, result: key };
    return { namespace: "kv", entries: [{ key, value }], receipt };
  });
  const version = { nodeId: "a", epoch: 5, from: 7, to: 9 };
  const range = { keyspace: "kv", namespace: "kv", span: WHOLE_SPAN };
  const first = await open();
  const patch = new StagedPatch(first, "1");
  await patch.add(changes);
  expect(await isEmpty(first.store, range)).toBe(true);
  const stop = () => Promise.reject(new Error("stopped"));
  const holding = { ...range, role: "copy", epoch: 5, version } as const;
  await expect(patch.finish(holding, stop)).rejects.toThrow("stopped");
  await first.store.close();

  const second = await open();
  onTestFinished(() => second.store.close());
  expect(second.holdings.all()).toMatchObject([{ role: "partial" }]);
  await StagedPatch.recover(second);
  expect(second.holdings.all()).toMatchObject([{ role: "copy", version }]);
  for (const { entries, receipt } of changes) {
    const { value = Buffer.of() } = await entryOf(second.store, "kv", receipt.key);
    expect(Buffer.compare(value, entries[0]?.value ?? Buffer.of(0))).toBe(0);
    expect(await second.store.receipt(receipt.id)).toBeDefined();
  }
  expect(await isEmpty(second.store, { namespace: "#patches", span: WHOLE_SPAN })).toBe(true);
}, 60_000);
