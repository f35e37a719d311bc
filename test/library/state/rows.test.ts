// A key's rows: one write for each request, turns, snapshots and limits, on both stores.
import { describe, expect, test } from "vitest";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import type { KeyState } from "../../../src/index.ts";
import type { LevelStore } from "../../../src/library/level/index.ts";
import { type MemoryStore, Prng } from "../../../src/testing/index.ts";
import { there } from "../../kit/there.ts";
import { World } from "../../kit/virtual/world.ts";
import { increment, StateWorld, STORES } from "./world.ts";

const MIB = 2 ** 20;

describe.each(STORES)("a request on the %s store", (kind) => {
  test("sees its own changes, and keys that begin alike share nothing", async () => {
    const world = await StateWorld.start(kind, "a", { hashFunction: "crc16-redis" });
    await world.write({ a: "1", b: "2" }, "{t}");
    await world.write({ other: "3" }, "{t}\u0001");
    const { text } = await world.post(async ({ state }) => {
      const before = state.get("a");
      const bytes = Buffer.from("new");
      state.put("a", bytes);
      bytes.fill(0);
      state.delete("b");
      state.put("empty", "");
      const values = [await before, await state.get("a"), await state.get("b")];
      return values.map(String).join();
    }, "{t}");
    expect(text).toBe("1,new,undefined");
    expect(await world.rows("{t}")).toEqual({ a: "new", empty: "" });
    expect(await world.rows("{t}\u0001")).toEqual({ other: "3" });
  });

  test("writes nothing if it throws or answers 500, and does with 499", async () => {
    const world = await StateWorld.start(kind);
    const answering = (status: number) =>
      world.post(({ state }) => (state.put(String(status), "x"), new Response("", { status })));
    const thrown = await world.post(({ state }) => {
      state.put("thrown", "x");
      throw new Error("no");
    });
    expect([thrown, await answering(500), await answering(499)]).toMatchObject(
      [500, 500, 499].map((status) => ({ status })),
    );
    expect(await world.rows()).toEqual({ 499: "x" });
  });

  test("takes its turn, so that concurrent increments all count", async () => {
    const world = await StateWorld.start(kind);
    const slow = async (context: Parameters<typeof increment>[0]) => {
      const count = await increment(context);
      await world.pass(5);
      return count;
    };
    const answers = await Promise.all(Array.from({ length: 30 }, () => world.post(slow)));
    expect(new Set(answers.map(({ text }) => text)).size).toBe(30);
    expect(await world.rows()).toEqual({ count: "30" });
  });

  test("that reads sees one snapshot, waits for no turn, and cannot write", async () => {
    const world = await StateWorld.start(kind);
    await world.write({ a: "1", b: "1" });
    const read = await world.get(async ({ state }) => {
      const a = await state.get("a");
      await world.write({ a: "2", b: "2", c: "2" });
      return [a, await state.get("b"), (await state.list()).rows.length].join();
    });
    expect(read.text).toBe("1,1,2");
    const inTurn = await world.post(async ({ state }) => {
      state.put("a", "3");
      return (await world.rows())["a"];
    });
    expect(inTurn.text).toBe("2");
    expect(await world.get(({ state }) => state.put("a", "4"))).toMatchObject({ status: 500 });
    expect(world.warnings.join()).toContain("a read-only request cannot write");
  });

  test("is answered from its receipt after a failover", async () => {
    const world = await StateWorld.start(kind, "abc", { replicas: 3, placement: "manual" });
    let runs = 0;
    const path = world.pathOf(async (context) => {
      runs++;
      return { status: 201, headers: { "x-n": "7" }, body: await increment(context) };
    });
    const send = () => world.routes.fetch("k", { method: "POST", path, operationId: "op" });
    await send();
    await world.kill("a");
    await world.pass(4_000);
    await world.grant(world.node("b"));
    const again = await send();
    expect([again.status, again.headers.get("x-n"), await again.text()]).toEqual([201, "7", "1"]);
    expect([runs, await world.rows()]).toEqual([1, { count: "1" }]);
  });

  test("is refused if it is part of a cycle, also as a nested run", async () => {
    const world = await StateWorld.start(kind);
    const routed = await world.post(async (context) => {
      await increment(context);
      return await world.post(increment).then(String, (error: Error) => error.message);
    });
    expect(routed.text).toContain("the calls form a cycle");
    const nested = await world.post(async (context) => {
      await increment(context);
      const claim = await world.claim({ key: "k", operationId: undefined });
      const result = await world.node("a").run(claim, increment);
      return result.ok ? "ran" : result.error.metadata["cause"];
    });
    expect([nested.text, await world.rows()]).toEqual(["cycle", { count: "2" }]);
  });

  test("loses its right to the state when it ends", async () => {
    const world = await StateWorld.start(kind);
    let kept: KeyState | undefined;
    await world.post(({ state }) => void (kept = state).put("a", "1"));
    expect(() => there(kept).put("a", "2")).toThrow("the request has ended");
    await expect(there(kept).get("a")).rejects.toThrow("the request has ended");
    expect(await world.rows()).toEqual({ a: "1" });
  });

  test("lists what a model lists, page by page, with its own changes on top", async () => {
    const world = await StateWorld.start(kind);
    const prng = Prng.fromSeed(5);
    const pick = <T>(all: readonly T[]) => there(all[Math.floor(prng.nextFraction() * all.length)]);
    const parts = ["a", "b", "\0", "é", "\uffff", "😀"];
    const model = new Map<string, string>();
    for (let round = 0; round < 60; round++) {
      const [prefix, limit] = [pick(["", ...parts]), pick([1, 2, 3, 100])];
      const { text } = await world.post(async ({ state }) => {
        for (let count = 0; count < 6; count++) {
          const name = pick(parts) + pick(["", ...parts]);
          const value = prng.nextFraction() < 0.4 ? undefined : `${round}`;
          if (value === undefined) state.delete(name);
          else state.put(name, value);
          if (value === undefined) model.delete(name);
          else model.set(name, value);
        }
        const listed = [];
        let after: string | undefined;
        do {
          const { next, rows } = await state.list({ prefix, after, limit });
          if (rows.length > limit) throw new Error("too long a page");
          listed.push(...rows.map(({ name, value }) => [name, String(value)]));
          after = next;
        } while (after !== undefined);
        return JSON.stringify(listed);
      });
      const wanted = [...model]
        .filter(([name]) => name.startsWith(prefix))
        .toSorted(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
      expect(JSON.parse(text)).toEqual(wanted);
    }
  });

  test("ends a page after 4 MiB, and says where to go on", async () => {
    const world = await StateWorld.start(kind);
    for (const name of "abcdef") await world.write({ [name]: "x".repeat(MIB) });
    const { text } = await world.get(async ({ state }) => {
      const first = await state.list();
      const second = await state.list({ after: first.next });
      return [first.rows.length, first.next, second.rows.length, second.next].join();
    });
    expect(text).toBe("4,d,2,");
  });

  test("leaves no entry behind when it deletes the last row", async () => {
    const world = await StateWorld.start(kind);
    const count = async () => {
      const all = { namespace: "kv", span: WHOLE_SPAN };
      return (await there(world.stores.get("a")).snapshot(all, 1e6)).entries.length;
    };
    await world.write({ a: "1", b: "" });
    await world.write({ a: "longer" });
    await world.write({ a: undefined, never: undefined });
    expect(await count()).toBe(2);
    await world.write({ b: undefined });
    expect(await count()).toBe(0);
  });
});

test.each<[string, (state: KeyState) => unknown]>([
  ["a row's name exceeds 1024 bytes", (state) => state.put("é".repeat(513), "")],
  ["a row's name is empty", (state) => state.get("")],
  ["half of a surrogate pair", (state) => state.delete("\ud800")],
  ["a row's value exceeds 1 MiB", (state) => state.put("a", new Uint8Array(MIB + 1))],
  [
    "writes exceeds 4 MiB",
    (state) => ["a", "b", "c", "d"].map((one) => state.put(one, "x".repeat(MIB))),
  ],
  ["over 1000 rows", (state) => Array.from({ length: 1_000 }, (_, n) => state.delete(`r${n}`))],
  ["limit is not a whole number", (state) => state.list({ limit: 1_001 })],
  ["the alarm's time is not valid", (state) => state.setAlarm(NaN)],
])("a request is refused whole: %s", async (message, work) => {
  const world = await StateWorld.start("memory");
  const sent = world.post(async ({ state }) => {
    state.put("first", "1");
    await work(state);
  });
  await expect(sent).rejects.toMatchObject({ reason: "INVALID" });
  await expect(sent).rejects.toThrow(message);
  expect(await world.rows()).toEqual({});
});

test("a result that is too large or cannot be stored commits nothing", async () => {
  const world = await StateWorld.start("memory");
  const large = world.post(({ state }) => (state.put("a", "1"), new Uint8Array(4 * MIB + 1)));
  await expect(large).rejects.toThrow("the response to a change of state exceeds 4 MiB");
  const run = world.node("a").run(await world.claim({ key: "k" }), ({ state }) => {
    state.put("a", "1");
    return () => {};
  });
  await expect(run).rejects.toThrow("the result cannot be stored with the state");
  expect(await world.rows()).toEqual({});
});

test("what a streamed response writes is committed with the rest, or nothing is", async () => {
  const world = await StateWorld.start("memory");
  const transfer = (key: string, last: (stream: ReadableStreamDefaultController) => void) => {
    const path = world.pathOf(({ state }) => {
      state.put("debit", "1");
      const start = async (stream: ReadableStreamDefaultController) => {
        stream.enqueue(Buffer.from("working"));
        await world.pass(100);
        state.put("credit", "1");
        last(stream);
      };
      return new Response(new ReadableStream({ start }));
    });
    return world.routes.fetch(key, { method: "POST", path, stream: true });
  };
  expect(await (await transfer("a", (stream) => stream.close())).text()).toBe("working");
  expect((await transfer("b", (stream) => stream.error(new Error("no")))).status).toBe(500);
  expect([await world.rows("a"), await world.rows("b")]).toEqual([{ debit: "1", credit: "1" }, {}]);
});

test("a key that has reached its size takes no more, and can still shrink", async () => {
  const world = await StateWorld.start("memory");
  await world.write({ a: "12345" });
  const store = there(world.stores.get("a")) as MemoryStore;
  const head = there([...store.entries("kv")].at(-1));
  const value = Buffer.from(there(head.value));
  value.writeUIntBE(1024 * MIB, 0, 6);
  await store.apply([{ namespace: "kv", entries: [{ key: head.key, value }] }]);
  await expect(world.write({ b: "" })).rejects.toThrow("the key's rows exceeds 1024 MiB");
  await world.write({ a: "1234", b: "" });
  expect(await world.rows()).toEqual({ a: "1234", b: "" });
});

test.each([1, 3])("a key that comes back has its new rows, with %i replicas", async (replicas) => {
  const world = await StateWorld.start("level", "abc", replicas === 1 ? {} : { replicas });
  const counts = [(await world.post(increment)).text];
  for (const id of ["b", "a"]) {
    await world.reached(await world.startMove(id, { settleMs: 100 }), "done");
    counts.push((await world.post(increment)).text);
  }
  expect(counts).toEqual(["1", "2", "3"]);
});

test("a replica answers a stale read from its own snapshot", async () => {
  const world = await StateWorld.start("level", "abc", { replicas: 3 });
  await world.write({ a: "1" });
  const path = world.pathOf(async ({ state }, id) => `${id} ${String(await state.get("a"))}`);
  const seen = new Set<string>();
  for (let count = 0; count < 30; count++) {
    const response = await world.routes.fetch("k", { path, maxStalenessMs: 5_000 });
    seen.add(await response.text());
  }
  expect(seen).toEqual(new Set(["a 1", "b 1", "c 1"]));
});

test("a replica shows no rows of a key that an import has written only in part", async () => {
  const world = await StateWorld.start("memory", "abc", { replicas: 3 });
  await world.write({ a: "1" });
  for (const id of ["b", "c"]) {
    const store = there(world.stores.get(id)) as MemoryStore;
    const { key } = there([...store.entries("kv")].at(-1));
    await store.apply([{ namespace: "kv", entries: [{ key, value: undefined }] }]);
  }
  for (let count = 0; count < 20; count++)
    expect((await world.get((_, id) => id, "k", { maxStalenessMs: 5_000 })).text).toBe("a");
});

test("the store's own calls are refused by name", async () => {
  const world = await StateWorld.start("level");
  const store = there(world.stores.get("a")) as LevelStore;
  const { text } = await world.post(async (context) => {
    const results = await Promise.allSettled([
      store.get(context),
      store.put(context, "x"),
      store.update(context, () => ({ value: "x" })),
      store.scan(context),
      store.write({ namespace: "kv", entries: [{ key: context.position, value: Buffer.of() }] }),
    ]);
    return results.map((one) => one.status === "rejected" && String(one.reason)).join("\n");
  });
  expect(text.match(/keyspace kv has state.*use context.state/g)).toHaveLength(5);
});

test("there is no state in another keyspace, for several keys, or on another store", async () => {
  const world = await StateWorld.start("memory");
  const claims = [await world.claim({ key: "x" }), await world.claim({ key: "y" })];
  const both = world.node("a").runAll(claims, ([first]) => increment(first as never));
  await expect(both).rejects.toThrow("give it only one key");
  const byPosition = world.node("a").run(await world.claim(), increment, { isPosition: true });
  await expect(byPosition).rejects.toThrow("and not a position");
  const mover = { position: async () => 0, hasReached: async () => true, drop: async () => {} };
  await expect(world.join("b", { dataDir: "b", mover })).rejects.toThrow(
    "node b has no store that can keep the state of keyspace kv",
  );
  const plain = await World.withNode();
  await expect(plain.node.run(await plain.world.claim(), increment)).rejects.toThrow("state: true");
  expect(() => plain.node.alarm(() => {})).toThrow("node a keeps no state");
});

test("a node of the test cluster needs no store, and finds its state after a restart", async () => {
  const world = new World();
  await world.cadastre.ensureKeyspace("visits", { state: true });
  const routes = await world.cadastre.routes("visits");
  const visit = async () => {
    const node = await world.cadastre.join({ id: "a", address: "a:80" });
    node.http(increment);
    const text = await (await routes.fetch("ada", { method: "POST" })).text();
    await node.abandon();
    return text;
  };
  expect([await visit(), await visit()]).toEqual(["1", "2"]);
});
