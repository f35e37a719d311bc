// The ready store's index of alarms follows their entries, and is made anew after damage.
import { Level } from "level";
import { expect, test } from "vitest";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { openLevelStore, type LevelStore } from "../../../src/library/level/index.ts";
import { StateKeys, stampToValue } from "../../../src/library/node/state/entries.ts";
import { STATE_STORES } from "../../../src/library/node/state/state-store.ts";
import { testFolder } from "../../kit/folders.ts";
import { there } from "../../kit/there.ts";
import { open } from "../level/stores.ts";

function alarmOf(n: number, amount?: number) {
  const { alarm } = new StateKeys({ position: Buffer.alloc(8, n), keyBytes: Buffer.of(n) });
  const value = amount === undefined ? amount : stampToValue({ amount, version: `key${n}` });
  return { namespace: "kv", entries: [{ key: alarm, value }] };
}

async function listed(store: LevelStore): Promise<string[]> {
  const alarms = await there(STATE_STORES.get(store)).alarms("kv", "", 100);
  return alarms.map(({ amount, version }) => `${version} ${amount}`);
}

test("it follows write, apply and drop, and no copy of a range has it", async () => {
  const store = await open();
  await store.write(alarmOf(1, 300));
  await store.apply([alarmOf(2, 500), alarmOf(2, 20), alarmOf(3, 100), alarmOf(4, 1)]);
  await Promise.all([store.write(alarmOf(1, 5)), store.write(alarmOf(1, 40))]);
  await store.apply([alarmOf(4), { ...alarmOf(5, 1), namespace: "kv@7" }]);
  expect(await listed(store)).toEqual(["key2 20", "key1 40", "key3 100"]);
  const { entries } = await store.snapshot({ namespace: "kv", span: WHOLE_SPAN }, 1e6);
  expect(entries).toHaveLength(3);
  await store.drop({ namespace: "kv", span: { startKey: Buffer.of(2), endKey: Buffer.of(3) } });
  expect(await listed(store)).toEqual(["key1 40", "key3 100"]);
});

test("a rotten row of the index loses no alarm", async () => {
  const folder = testFolder();
  const first = await openLevelStore(folder);
  await first.apply([alarmOf(1, 10), alarmOf(2, 20)]);
  await first.close();
  const db = new Level<string, Buffer>(folder, { valueEncoding: "buffer" });
  const [name, row] = there((await db.iterator({ gte: "alarm/", limit: 1 }).all())[0]);
  await db.put(name, Buffer.concat([row, Buffer.of(1)]));
  await db.close();
  expect(await listed(await open(folder))).toEqual(["key1 10", "key2 20"]);
});
