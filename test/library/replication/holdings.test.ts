import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import type { Epoch, Revision } from "../../../src/common/base/brands.ts";
import { type Span, spanContains } from "../../../src/common/base/span.ts";
import { EpochMap } from "../../../src/library/fence/index.ts";
import { type DeletionParts, deleteData } from "../../../src/library/replication/deletion.ts";
import type { Holding } from "../../../src/library/replication/holdings/holding.ts";
import { Holdings } from "../../../src/library/replication/holdings/holdings.ts";
import { Horizon } from "../../../src/library/replication/store/horizon.ts";
import { Tail } from "../../../src/library/replication/store/tail.ts";
import { provenEpoch } from "../../../src/library/replication/store/vouching.ts";
import { MemoryStore, VirtualClock } from "../../../src/testing/index.ts";

const KEYS = [0, 1, 2, 3, 4, 5, 6, 7];

function spanOf(start: number, end: number): Span {
  return { startKey: Uint8Array.of(start), endKey: end > 7 ? undefined : Uint8Array.of(end) };
}

function holding(span: Span, role: Holding["role"], epoch: number, copyId?: number): Holding {
  return { keyspace: "kv", namespace: "kv", span, role, epoch, copyId };
}

test("concurrent writes of any spans leave each key its last holding, also on disk", async () => {
  const spans = fc.tuple(fc.nat(7), fc.nat(7)).map(([at, more]) => spanOf(at, at + 1 + more));
  const property = fc.property(fc.array(spans), fc.nat(5), async (written, settled) => {
    const store = new MemoryStore();
    const holdings = await Holdings.load(store);
    for (const [at, span] of written.entries()) {
      const one = holding(span, "copy", at);
      const writing = holdings.locked(one, () => holdings.write(one));
      if (at < settled) await writing;
    }
    await holdings.whenIdle();
    for (const known of [holdings, await Holdings.load(store)]) {
      for (const key of KEYS) {
        const last = written.findLastIndex((span) => spanContains(span, Uint8Array.of(key)));
        const found = known.all().filter(({ span }) => spanContains(span, Uint8Array.of(key)));
        expect(found.map(({ epoch }) => epoch)).toEqual(last < 0 ? [] : [last]);
      }
    }
  });
  await fc.assert(property);
});

test("holdings that are written together share a batch", async () => {
  const store = new MemoryStore();
  const apply = vi.spyOn(store, "apply");
  const holdings = await Holdings.load(store);
  const all = KEYS.map((key) => holding(spanOf(key, key + 1), "owner", 1));
  await Promise.all(all.map((one) => holdings.locked(one, () => holdings.write(one))));
  expect([apply.mock.calls.length, (await Holdings.load(store)).all().length]).toEqual([1, 8]);
});

test("only a whole copy vouches for an epoch, whatever the node owned before", async () => {
  const holdings = await Holdings.load(new MemoryStore());
  const owned = new EpochMap();
  owned.apply(owned.changeFor([{ keyspace: "kv", span: spanOf(0, 8), epoch: 5 as Epoch }]));
  const roles = ["copy", "partial", "dropping", "dropped"] as const;
  for (const [at, role] of roles.entries())
    await holdings.write(holding(spanOf(at, at + 1), role, 9));
  const epochs = Object.assign(owned, { remember: async () => {} });
  const proven = (span: Span) =>
    provenEpoch({ epochs, holdings, tail: undefined }, {
      descriptor: { keyspace: "kv", span, replicas: [] },
    } as never);
  const marks = [0, 1, 2, 3, 4].map((at) => proven(spanOf(at, at + 1)));
  expect([...marks, proven(spanOf(0, 8))]).toEqual([9, 0, 0, 0, 5, 0]);
});

test("a late deletion spares what was owned, received or granted since it was ordered", async () => {
  const store = new MemoryStore();
  const holdings = await Holdings.load(store);
  const entries = KEYS.map((key) => ({ key: Uint8Array.of(key), value: Uint8Array.of(key) }));
  store.write({ namespace: "kv", entries });
  await holdings.write(holding(spanOf(0, 8), "owner", 10));
  await holdings.write(holding(spanOf(2, 3), "owner", 30));
  await holdings.write(holding(spanOf(3, 4), "partial", 10, 30));
  await holdings.write(holding(spanOf(4, 5), "copy", 10, 5));
  let isBusy = true;
  const parts: Partial<DeletionParts> = {
    store,
    holdings,
    tail: new Tail(
      store,
      holdings,
      await Horizon.load(store, holdings, new VirtualClock()),
      "a",
      () => {},
    ),
    isBusy: () => isBusy,
    isGrantedAfter: ({ span }) => span.startKey[0] === 4,
    endCopies: () => {},
    retire: () => {},
  };
  const order = { rangeId: "r", deletionId: 20 as Revision, retiredEpoch: 10 as Epoch };
  const deletion = { ...order, keyspace: "kv", span: spanOf(1, 7) };
  await expect(deleteData(parts as DeletionParts, deletion)).rejects.toThrow("running request");
  expect([...store.entries("kv")]).toHaveLength(8);
  isBusy = false;
  await deleteData(parts as DeletionParts, deletion);
  expect([...store.entries("kv")].map(({ key }) => key[0])).toEqual([0, 2, 3, 4, 7]);
});
