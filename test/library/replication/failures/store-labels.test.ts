// How a data directory judges a store, also one of an earlier release, a clone, or after a crash.
import { expect, test } from "vitest";
import type { Epoch } from "../../../../src/common/base/brands.ts";
import { openStore } from "../../../../src/library/replication/store/open-store.ts";
import { Holdings } from "../../../../src/library/replication/holdings/holdings.ts";
import { WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import { MemoryStore, VirtualClock } from "../../../../src/testing/index.ts";
import { MemoryNodeData } from "../../../../src/testing/memory/memory-node-data.ts";

class Machines {
  readonly directories = new MemoryNodeData();
  isOld = false;
  #lastEpoch = 0;

  /** Returns the node's verdict on the store. */
  async start(
    nodeId: string,
    store: MemoryStore,
    { dir = nodeId, accepts = false, crashes = false } = {},
  ) {
    const opened = await this.directories.open(dir);
    const data = {
      ...opened,
      predatesStoreSerial: this.isOld,
      ...(crashes && { noteStore: undefined }),
    };
    const { identity } = await openStore(
      store,
      { nodeId, data, epochs: data, isLocal: () => true },
      new VirtualClock(),
    );
    if (accepts && identity.kind === "unaccepted") await identity.accept();
    await data.close();
    return identity.kind;
  }

  /** A node of that release, which has owned a range for each letter of `keys`. */
  async released(
    id: string,
    release: string,
    { hasMarks = true, keys = id } = {},
  ): Promise<MemoryStore> {
    const [store, data] = [new MemoryStore(), await this.directories.open(id)];
    for (const key of keys) {
      const span = { startKey: Buffer.from(key), endKey: Buffer.from(`${key}~`) };
      const range = { keyspace: "kv", namespace: "kv", span, epoch: ++this.#lastEpoch as Epoch };
      if (hasMarks) await data.remember([range]);
      await (await Holdings.load(store)).write({ ...range, role: "owner" });
    }
    this.isOld = release === "0.3.0";
    if (release === "0.4.0") {
      const entries = [{ key: Buffer.alloc(0), value: Buffer.of(1, 0) }];
      await store.apply([{ namespace: "#serial", entries }]);
      await data.noteStore?.(1);
    }
    await data.close();
    return store;
  }
}

test.each(["0.3.0", "0.4.0"])(
  "stores of %s get their identity at the first start",
  async (release) => {
    const on = new Machines();
    const [a, b] = [await on.released("a", release), await on.released("b", release)];
    expect([await on.start("a", a), await on.start("b", a)]).toEqual(["own", "foreign"]);
    expect([await on.start("b", b), await on.start("a", b)]).toEqual(["own", "foreign"]);
    expect([await on.start("a", a), await on.start("b", b)]).toEqual(["own", "own"]);
  },
);

test.each(["0.3.0", "0.4.0"])(
  "stores of %s that are swapped at the upgrade are not claimed",
  async (release) => {
    const on = new Machines();
    const [a, b] = [await on.released("a", release), await on.released("b", release)];
    for (const [ofA, ofB] of [
      [b, a],
      [b, a],
      [a, b],
    ])
      expect([await on.start("a", ofA), await on.start("b", ofB)]).toEqual([
        "unaccepted",
        "unaccepted",
      ]);
  },
);

test.each(["0.3.0", "0.4.0"])(
  "an empty store is noticed at the upgrade from %s, and afterwards",
  async (release) => {
    const [on, blank] = [new Machines(), new MemoryStore()];
    await on.released("a", release);
    expect(await on.start("a", blank, { crashes: true })).toBe("unaccepted");
    expect([await on.start("a", blank), await on.start("a", blank)]).toEqual([
      "unaccepted",
      "unaccepted",
    ]);
  },
);

test("a crash between the store's record and the directory's changes no verdict", async () => {
  const [on, own, blank] = [new Machines(), new MemoryStore(), new MemoryStore()];
  for (const [store, kind] of [
    [own, "own"],
    [blank, "unaccepted"],
    [own, "own"],
  ] as const)
    for (const crashes of [true, false]) expect(await on.start("a", store, { crashes })).toBe(kind);
});

test("a start with a wrong id or without the data directory does not cost the store", async () => {
  const [on, store] = [new Machines(), new MemoryStore()];
  await on.start("a", store);
  for (const [id, dir] of [
    ["typo", "a"],
    ["a", "mount point"],
  ]) {
    await on.start(id, store, { dir });
    expect(await on.start("a", store)).toBe("own");
  }
});

test("two clones of one store are told apart", async () => {
  const [on, a, b] = [new Machines(), new MemoryStore(), new MemoryStore()];
  await on.start("a", a);
  const namespace = "#serial";
  await b.apply([{ namespace, ...(await a.snapshot({ namespace, span: WHOLE_SPAN }, 1e6)) }]);
  for (const accepts of [false, true])
    expect(await on.start("b", b, { accepts })).toBe("unaccepted");
  expect([await on.start("a", b), await on.start("b", a)]).toEqual(["foreign", "foreign"]);
  expect([await on.start("a", a), await on.start("b", b)]).toEqual(["own", "own"]);
});

test.each([
  ["have owned one range in turn", { keys: "ax" }, { keys: "bx" }],
  ["of which one has owned nothing", {}, { keys: "" }],
  ["keep their epochs elsewhere", { hasMarks: false }, { hasMarks: false }],
])("nodes that %s get their stores back after a swap at the upgrade", async (_, ofA, ofB) => {
  const on = new Machines();
  const [a, b] = [await on.released("a", "0.4.0", ofA), await on.released("b", "0.4.0", ofB)];
  // Marks that are kept in the store leave with it, so they cannot vouch for the wrong one.
  expect(await on.start("a", b)).toBe("hasMarks" in ofA ? "own" : "unaccepted");
  await on.start("b", a);
  for (const [id, store] of Object.entries({ a, b })) {
    expect(await on.start(id, store, { accepts: true })).toBe("unaccepted");
    expect(await on.start(id, store)).toBe("own");
  }
});

test("a node of 0.3.0 that gets its first mover keeps the data that it has", async () => {
  const [on, store] = [new Machines(), new MemoryStore()];
  await on.released("a", "0.3.0");
  store.write({ namespace: "kv", entries: [{ key: Buffer.from("a"), value: Buffer.of(1) }] });
  expect(await on.start("a", store)).toBe("own");
});

test("a new node does not claim another's store without an operator", async () => {
  const [on, store] = [new Machines(), new MemoryStore()];
  const kinds = [];
  for (const id of "acca") kinds.push(await on.start(id, store));
  expect(kinds).toEqual(["own", "unaccepted", "unaccepted", "own"]);
});
