// The store as handlers use it.
import { expect, onTestFinished, test, vi } from "vitest";
import { positionOf } from "../../../src/common/keys/index.ts";
import { openLevelStore, type ScanOptions } from "../../../src/library/level/index.ts";
import { createTestCluster } from "../../../src/testing/index.ts";
import { there } from "../../kit/there.ts";
import { testFolder } from "../../kit/folders.ts";
import { ALL, at, open } from "./stores.ts";

/** A node that remembers no results, so that every repeat is answered from its receipt. */
async function served() {
  const store = await open();
  const cluster = createTestCluster();
  onTestFinished(() => cluster.close());
  const cadastre = cluster.connect();
  await cadastre.ensureKeyspace("kv", { partitions: 2, replicas: 1 });
  const options = { id: "a", address: "a:80", dataDir: "a", deduplication: { maxBytes: 1 } };
  const node = await cadastre.join({ keyspaces: "all", ...options, mover: store });
  const warnings: string[] = [];
  node.on("warning", ({ message }) => void warnings.push(message));
  return { store, node, warnings, kv: await cadastre.routes("kv") };
}

test("strings, bytes and empty values are kept, and close finishes the writes", async () => {
  const folder = testFolder();
  const store = await open(folder);
  const values = ["grün", Uint8Array.of(0, 255), "", "gone"];
  const writes = values.map((value, key) => store.put(at(String(key)), value));
  await Promise.all([...writes, store.delete(at("3")), store.close()]);
  await expect(store.get(at("0"))).rejects.toThrow("the store is closed");
  await expect(store.put(at("0"), "")).rejects.toThrow("the store is closed");
  const again = await open(folder);
  const read = await Promise.all(values.map((_, key) => again.get(at(String(key)))));
  expect(read).toEqual([Buffer.from("grün"), Buffer.of(0, 255), Buffer.of(), undefined]);
  expect(await again.get(at("0", { epochFloor: 7 }))).toBeUndefined();
});

test("a write ends while a test fakes the timers", async () => {
  const store = await open();
  vi.useFakeTimers({ toFake: ["setImmediate"] });
  onTestFinished(() => void vi.useRealTimers());
  await store.put(at("k"), "v");
  expect(await store.get(at("k"))).toEqual(Buffer.from("v"));
});

test("a repeat answers the result of the write without running the handler", async () => {
  const { kv, node, store } = await served();
  let runs = 0;
  node.http((context, { method }) => {
    runs++;
    if (method === "PUT") return store.put(context, context.body);
    return store.delete(context, { result: { status: 202 } });
  });
  const statuses = [];
  for (const method of ["PUT", "DELETE", "PUT", "DELETE"]) {
    statuses.push((await kv.fetch("apple", { method, operationId: method })).status);
  }
  expect([statuses, runs]).toEqual([[200, 202, 200, 202], 2]);
});

test("a hashed key is stored behind its position once, whoever has hashed it", async () => {
  const { kv, node, store } = await served();
  node.http((context) => store.put(context, context.body));
  await kv.fetch("apple", { method: "PUT", body: "red" });
  const key = Buffer.concat([positionOf("xxh64", "apple"), Buffer.from("apple")]);
  const value = Buffer.from("red");
  expect((await store.snapshot(ALL, 100)).entries).toEqual([{ key, value }]);
  const claim = { keyspace: "kv", key: "apple", epoch: there(kv.peek("apple")).descriptor.epoch };
  const read = await node.run({ ...claim, key }, (one) => store.get(one), { isPosition: true });
  expect(read).toEqual({ ok: true, value });
  expect(await node.run(claim, (one) => store.scan(one))).toMatchObject({
    value: { entries: [{ key: Buffer.from("apple"), value }] },
  });
  expect(await node.run(claim, (one) => store.scan(one, { prefix: "a" }))).toMatchObject({
    error: { reason: "INVALID" },
  });
});

test.each([true, false])(
  "a second write takes the result back (same batch: %s)",
  async (isSame) => {
    const store = await open();
    const context = at("a", { receiptId: "one" });
    const first = store.put(context, "1");
    if (!isSame) await first;
    await expect(store.put(context, "2")).rejects.toThrow("only once");
    await expect(store.put(context, "3")).rejects.toThrow("only once");
    expect((await store.receipt("one"))?.result).toEqual(Uint8Array.of(0));
    expect(String(await store.get(context))).toBe("1");
  },
);

test("a GET cannot write, and a handler that writes twice is not run again", async () => {
  const { kv, node, store, warnings } = await served();
  node.http((context) => store.put(context, "1").then(() => store.put(context, "2")));
  for (const method of ["GET", "PUT"]) {
    expect((await kv.fetch("apple", { method, operationId: "one" })).status).toBe(500);
  }
  await expect(kv.fetch("apple", { method: "PUT", operationId: "one" })).rejects.toMatchObject({
    refusal: { reason: "EXPIRED_ID", metadata: { cause: "partial" } },
  });
  expect(warnings).toEqual([
    expect.stringMatching(/read-only/),
    expect.stringMatching(/only once/),
  ]);
});

test("putAll is one change with one receipt", async () => {
  const store = await open();
  await store.putAll(["a", "b"].map((key) => [at(key, { receiptId: "one" }), key]));
  expect((await store.changes(ALL, 0, 1e6)).changes).toMatchObject([
    { entries: [{}, {}], receipt: { id: "one" } },
  ]);
});

test("concurrent updates lose nothing, and one that throws changes nothing", async () => {
  const store = await open(testFolder(), { logBytes: 128 * 1024 });
  const counts = Array.from({ length: 200 }, (_, count) => count);
  const add = (count: number): Promise<number> =>
    store.update(at("n"), (old) => {
      if (count % 2 === 0) return { value: String(Number(old ?? 0) + 2), result: Number(old ?? 0) };
      old?.fill(0);
      throw new Error("odd");
    });
  const results = await Promise.all(counts.map((count) => add(count).catch(() => -1)));
  expect(results).toEqual(counts.map((count) => (count % 2 === 0 ? count : -1)));
  expect(String(await store.get(at("n")))).toBe("200");
});

test("a scan pages through the admitted range and never leaves it", async () => {
  const store = await open();
  await Promise.all(["a", "b", "ba", "bb", "c", "d"].map((key) => store.put(at(key), key)));
  const span = { startKey: Buffer.from("b"), endKey: Buffer.from("d") };
  const context = at("c", { fenceToken: { ...at("c").fenceToken, span } });
  const scan = async (options: ScanOptions): Promise<string> => {
    const { cursor, entries, nextRangeKey } = await store.scan(context, options);
    return [entries.map(({ key }) => key).join(), cursor, nextRangeKey].join("|");
  };
  expect(await scan({ startKey: "", endKey: "z" })).toBe("b,ba,bb,c||d");
  expect(await scan({ prefix: Buffer.from("b"), limit: 2 })).toBe("b,ba|bb|");
  expect(await scan({ prefix: "b", cursor: Buffer.from("bb") })).toBe("bb||");
  expect(await scan({ prefix: "a" })).toBe("||");
  expect(await scan({ prefix: "d" })).toBe("||d");
  await expect(scan({ cursor: Buffer.from("a") })).rejects.toThrow("outside the range");
  await expect(scan({ limit: 0 })).rejects.toThrow("limit is 0");
});

test("bad input is rejected with its remedy, and writes nothing", async () => {
  const folder = testFolder();
  const store = await open(folder);
  await expect(openLevelStore(folder)).rejects.toThrow("no other store has open");
  await expect(openLevelStore("")).rejects.toThrow("pass a path");
  await expect(store.get("a" as never)).rejects.toThrow("request context");
  await expect(store.put(at("a"), undefined as never)).rejects.toThrow("serialize it first");
  await expect(store.put(at("a"), Buffer.alloc(2 ** 23))).rejects.toThrow("exceeds 8 MiB");
  const entries = [{ key: Buffer.from("a"), value: Buffer.alloc(60 * 2 ** 20) }];
  const huge = store.write({ namespace: ALL.namespace, entries });
  await expect(huge).rejects.toThrow("exceeds 60 MiB");
  const later = (() => Promise.reject(new Error("late"))) as never;
  await expect(store.update(at("a"), later)).rejects.toThrow("synchronously");
  const mixed = ["kv", "other"].map((keyspace) => [at("a", { keyspace }), ""] as const);
  await expect(store.putAll(mixed)).rejects.toThrow("write each separately");
  expect((await store.changes(ALL, 0, 1)).position).toBe(0);
});
