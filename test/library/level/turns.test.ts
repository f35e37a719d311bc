// A request's read and its write are one step on the ready store (law 56).
import { expect, test, vi } from "vitest";
import {
  type Claim,
  failed,
  receiptOf,
  type RequestContext,
  type RouteError,
} from "../../../src/index.ts";
import { Database } from "../../../src/library/level/database.ts";
import { lostLease } from "../../../src/library/node/moving/write-fence.ts";
import { WRITERS } from "../../../src/library/node/writer.ts";
import { there } from "../../kit/there.ts";
import { hasSettled, latch } from "../../kit/virtual/time.ts";
import { LevelWorld } from "./world.ts";

const POST = { method: "POST" };

async function start(ids = "a", terms = {}) {
  const world = await LevelWorld.start(ids, terms);
  const [node, store] = [world.node("a"), world.store("a")];
  const base = await world.claim({ operationId: undefined });
  const claim = (key: string): Claim => ({ ...base, key });
  const read = async (context: RequestContext) => Number((await store.get(context)) ?? 0);
  const add = async (context: RequestContext) =>
    store.put(context, String((await read(context)) + 1));
  /** Reads the key, and writes it when the test lets it. */
  const hold = async (key: string) => {
    const [hasRead, mayWrite] = [latch(), latch()];
    const result = node.run(claim(key), async (context) => {
      const old = await read(context);
      hasRead.open();
      await mayWrite.opened;
      return store.put(context, String(old + 1));
    });
    await hasRead.opened;
    return () => (mayWrite.open(), result);
  };
  return { add, claim, hold, node, read, store, world };
}

test("200 increments by get and put count 200, beside updates, and none runs twice", async () => {
  const { add, node, store, world } = await start("abc", { replicas: 3 });
  let runs = 0;
  node.http((context, { url }) => {
    runs++;
    if (url === "/") return add(context);
    return store.update(context, (old) => ({ value: String(Number(old ?? 0) + 1) }));
  });
  const paths = Array.from({ length: 250 }, (_, at) => (at % 5 === 0 ? "/update" : "/"));
  await Promise.all(paths.map((path) => world.routes.request("n", { ...POST, path })));
  expect([await world.contents("c"), runs]).toEqual([{ n: "250" }, 250]);
});

test("every kind of write waits for a slow holder, and reads and other keys do not", async () => {
  const { claim, hold, node, read, store, world } = await start();
  const finish = await hold("n");
  const entries = [{ key: Buffer.from("n"), value: Buffer.from("7") }];
  const writes = [
    node.run(claim("n"), (context) => store.delete(context)),
    node.run(claim("n"), (context) => store.put(context, "5")),
    store.write({ namespace: "kv", entries }),
  ];
  const settled = writes.map(hasSettled);
  await world.put("other", "1");
  expect(await node.run(claim("n"), read, { readOnly: true })).toEqual({ ok: true, value: 0 });
  await world.pass(30_000);
  expect(settled.map((isOver) => isOver())).toEqual([false, false, false]);
  const batches = vi.spyOn(Database.prototype, "write").mock.calls;
  const before = batches.length;
  expect(await Promise.all([finish(), ...writes])).toMatchObject([
    { ok: true },
    { ok: true },
    { ok: true },
    undefined,
  ]);
  const logged = batches.slice(before).map(([, edit]) => [...edit.put].length);
  expect(logged.filter(Boolean)).toEqual([4]);
});

test("a handler that throws or only reads passes the turn on", async () => {
  const { add, claim, node, read, world } = await start();
  const fail = async (context: RequestContext) =>
    Promise.reject(new Error(`${await read(context)}`));
  await Promise.allSettled(
    [fail, read, add].map((handler) => node.run<unknown>(claim("n"), handler)),
  );
  expect(await world.contents("a")).toEqual({ n: "1" });
});

test("a holder's own change needs no receipt to pass", async () => {
  const { claim, node, read, store, world } = await start();
  await node.run(claim("n"), async (context) => {
    const value = Buffer.from(String((await read(context)) + 1));
    const entries = [{ key: context.keyBytes, value }];
    await store.write({ namespace: "kv", entries, receipt: receiptOf(context, {}) });
  });
  expect(await world.contents("a")).toEqual({ n: "1" });
});

test("transfers in both directions keep the sum, and never deadlock", async () => {
  const { claim, node, read, store, world } = await start();
  const transfer = (keys: string[]) =>
    node.runAll(keys.map(claim), async ([from, to = from]) =>
      store.putAll([
        [from, String((await read(from)) - 1)],
        [to, String((await read(to)) + 1)],
      ]),
    );
  const pairs = ["ab", "ba", "bc", "ca", "ab"];
  await Promise.all(
    Array.from({ length: 100 }, (_, at) => transfer(there(pairs[at % 5]).split(""))),
  );
  expect(await world.contents("a")).toEqual({ a: "0", b: "0", c: "0" });
  await Promise.all(Array.from({ length: 30 }, () => transfer(["a", "b"])));
  expect(await world.contents("a")).toEqual({ a: "-30", b: "30", c: "0" });
});

test("nested runs share the turn of a parent that awaits them, one at a time", async () => {
  const { add, claim, node, read, world } = await start();
  const parent = async (context: RequestContext) => {
    const before = await read(context);
    await Promise.all([node.run(claim("n"), add), node.runAll([claim("n")], ([one]) => add(one))]);
    return (await read(context)) - before;
  };
  const results = await Promise.all(Array.from({ length: 10 }, () => node.run(claim("n"), parent)));
  expect(results).toEqual(results.map(() => ({ ok: true, value: 2 })));
  expect(await world.contents("a")).toEqual({ n: "20" });
});

test("a write that the holder starts and does not await comes after its own", async () => {
  const { add, claim, node, read, store, world } = await start();
  node.http(add);
  const later: Promise<unknown>[] = [];
  await node.run(claim("n"), async (context) => {
    const old = await read(context);
    later.push(node.run(claim("n"), add), world.routes.request("n", POST));
    await world.pass(2_000);
    return store.put(context, String(old + 1));
  });
  await Promise.all(later);
  expect(await world.contents("a")).toEqual({ n: "3" });
});

test("a routed write that its key's holder awaits is refused as a cycle", async () => {
  const { claim, node, read, world } = await start();
  const startMs = world.clock.nowMs();
  const result = await node.run(claim("n"), async (context) => {
    await read(context);
    return await world.put("n", "5").catch(({ refusal }: RouteError) => refusal);
  });
  expect(result).toMatchObject({ value: { reason: "INVALID", metadata: { cause: "cycle" } } });
  expect(world.clock.nowMs() - startMs).toBeLessThan(1_000);
});

test("of two holders that await writes to each other's keys, one is refused", async () => {
  const { add, claim, node, read } = await start();
  const [a, b] = [latch(), latch()];
  const cross = (own: string, other: string, hasRead: () => void) =>
    node.run(claim(own), async (context) => {
      await read(context);
      hasRead();
      await Promise.all([a.opened, b.opened]);
      const result = await node.run(claim(other), add);
      return result.ok || result.error.metadata["cause"];
    });
  // The holder that has read first writes first, and two reads of the disk end in any order.
  const first = cross("a", "b", a.open);
  await a.opened;
  const results = await Promise.all([first, cross("b", "a", b.open)]);
  expect(results).toMatchObject([{ value: true }, { value: "cycle" }]);
});

test.each([2, 3])(
  "a cycle of %i nodes that have each read their key fails one write",
  async (count) => {
    const keys = ["a", "b", "c"].slice(0, count);
    const { world } = await start(keys.join(""));
    for (const key of keys.slice(1)) {
      await world.split(key);
      await world.move(key, key);
    }
    for (const [at, id] of keys.entries()) {
      const store = world.store(id);
      world.node(id).http(async (context, { method }) => {
        const old = String((await store.get(context)) ?? "");
        if (method === "PUT") return store.put(context, `${old}+`);
        await world.pass(100);
        await world.put(there(keys[(at + 1) % count]), "");
        return store.put(context, `${old}-`);
      });
    }
    const startMs = world.clock.nowMs();
    const answers = await Promise.all(keys.map((key) => world.routes.request(key, POST)));
    expect(world.clock.nowMs() - startMs).toBeLessThan(3_000 * (count - 1));
    expect(answers.filter(({ status }) => status !== 200)).toHaveLength(1);
    // Each attempt of the failed request reports its error.
    expect([...new Set(world.warnings)]).toEqual([expect.stringContaining("form a cycle")]);
    const rows = await Promise.all(keys.map(async (id) => (await world.contents(id))[id] ?? ""));
    expect(
      rows
        .join("")
        .split("")
        .toSorted((a, b) => a.charCodeAt(0) - b.charCodeAt(0))
        .join(""),
    ).toBe("+".repeat(count - 1) + "-".repeat(count - 1));
  },
);

test("a write that a holder awaits goes before the requests that only wait", async () => {
  const { add, claim, hold, node, read, world } = await start();
  const [finish, order] = [await hold("n"), [] as string[]];
  const noted = (name: string) => async (context: RequestContext) => (
    await read(context),
    order.push(name),
    add(context)
  );
  const plain = node.run(claim("n"), noted("plain"));
  await world.pass(100);
  const parent = node.run(
    claim("m"),
    async (context) => (await read(context), await node.run(claim("n"), noted("nested"))),
  );
  await world.pass(100);
  await Promise.all([finish(), plain, parent]);
  expect(order).toEqual(["nested", "plain"]);
});

test("a waiting request ends when its caller has gone", async () => {
  const { hold, world } = await start();
  const finish = await hold("n");
  const put = world.routes.request("n", { method: "PUT", body: "5", deadlineMs: 2_000 });
  await expect(put).rejects.toMatchObject({ outcome: "unknown" });
  await world.pass(5_000);
  await finish();
  await world.pass(100);
  expect(await world.contents("a")).toEqual({ n: "1" });
});

test("a holder that has lost its lease blocks nobody, and writes nothing", async () => {
  const { claim, node, read, store, world } = await start();
  const [hasRead, mayWrite] = [latch(), latch()];
  const stuck = node.run(claim("n"), async (context) => {
    await read(context);
    const { admission } = there(WRITERS.get(context.fenceToken));
    vi.spyOn(admission, "assertStillHeld").mockReturnValue(failed(lostLease().refusal));
    hasRead.open();
    await mayWrite.opened;
    return store.put(context, "stale");
  });
  await hasRead.opened;
  await world.put("n", "5");
  mayWrite.open();
  expect([(await stuck).ok, await world.contents("a")]).toEqual([false, { n: "5" }]);
});

test("a receipt refuses another body at the next owner", async () => {
  const { world } = await start("ab");
  const put = (body: string) =>
    world.routes.request("n", { method: "PUT", body, operationId: "op" });
  await put("10");
  await world.move("b", "n");
  await expect(put("99")).rejects.toMatchObject({ refusal: { metadata: { cause: "body" } } });
  expect([(await put("10")).status, await world.contents("b")]).toEqual([200, { n: "10" }]);
});
