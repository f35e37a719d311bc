// Law 38: when a copy leaves the in-sync set, and when the owner has to go instead.
import { expect, test, vi } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { receiptOf } from "../../../src/index.ts";
import { latch } from "../../kit/virtual/time.ts";
import { MoverWorld, SILENCE } from "./world.ts";

const SAFE = { replicas: 3, minInSync: 2 };

test("silence on an idle range removes nothing, and reads go on", async () => {
  const world = await MoverWorld.start("abc", { replicas: 3 });
  await world.append("apple", "1");
  const { replicas } = await world.rangeOf();
  world.fault = () => SILENCE;
  await world.pass(10_000);
  expect(await world.read("apple")).toEqual({ nodeId: "a", value: "1" });
  expect((await world.rangeOf()).replicas).toEqual(replicas);
});

test("at the minimum, writes are refused before their handler, and no read shows a lone one", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  await world.append("apple", "1");
  world.fault = () => SILENCE;
  expect(await world.appendAt(await world.claim({ nodeId: "a" }), "2")).toMatchObject({
    error: { reason: "UNCERTAIN" },
  });
  const refused = await world.appendAt(
    await world.claim({ nodeId: "a", operationId: "next" }),
    "3",
  );
  expect(refused).toMatchObject({ error: { reason: "TRANSIENT" } });
  expect(JSON.stringify(refused)).toContain("--min-in-sync");
  await expect(world.read("apple", { deadlineMs: 5_000 })).rejects.toThrow("not confirmed");
  expect([world.contents("a"), (await world.members()).length]).toEqual([{ apple: "12" }, 2]);
  world.fault = () => undefined;
  expect(await world.append("apple", "4")).toBe("124");
  await world.inSync(3);
});

test("a silent member that cannot be removed is swapped for a spare node", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2, minInSync: 2 });
  await world.start("c");
  world.fault = ({ from, to }) => ([from, to].includes("b") ? SILENCE : undefined);
  expect(await world.append("apple", "1")).toBe("1");
  expect([await world.members(), world.contents("c")]).toEqual(["ac", { apple: "1" }]);
});

test("a raised minimum reaches a running owner", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2 });
  await world.kill("b");
  await world.append("apple", "1");
  const ensured = world.cadastre.ensureKeyspace("kv", { replicas: 2, minInSync: 2 });
  await expect(ensured).rejects.toThrow("keyspace update kv --min-in-sync 2");
  await world.cadastre.client.keyspaces.updateKeyspace({ keyspace: "kv", minInSync: 2 });
  await world.pass(1_100);
  await expect(world.append("apple", "2", { deadlineMs: 3_000 })).rejects.toThrow("--min-in-sync");
});

test.each([1, 2])(
  "an owner that reaches no replica gives way, with a minimum of %i",
  async (minInSync) => {
    const world = await MoverWorld.start("abc", { replicas: 3, minInSync });
    world.fault = ({ from, to }) => ([from, to].includes("a") ? SILENCE : undefined);
    expect(await world.append("apple", "1")).toBe("1");
    expect(await world.members()).toBe("bc");
  },
);

test.each([
  ["throws", () => Promise.reject(new Error("ENOSPC"))],
  ["hangs", () => SILENCE],
])("an owner whose store %s gives its idle range to a healthy replica", async (_, apply) => {
  const world = await MoverWorld.start("abc", SAFE);
  await world.append("apple", "1");
  const warnings: string[] = [];
  world.node("a").on("warning", ({ message }) => warnings.push(message));
  const spy = vi.spyOn(world.store("a"), "apply").mockImplementationOnce(apply);
  spy.mockRejectedValue(new Error("ENOSPC"));
  await world.until(async () => (await world.read("apple")).nodeId !== "a");
  expect(await world.append("apple", "2")).toBe("12");
  expect([await world.members(), warnings.length]).toEqual(["bc", 1]);
});

test("an heir with a full disk passes the range on", async () => {
  const world = await MoverWorld.start("abc", { replicas: 3, minInSync: 1 });
  await world.append("apple", "1");
  world.node("b").on("warning", () => {});
  vi.spyOn(world.store("b"), "apply").mockRejectedValue(new Error("ENOSPC"));
  await world.kill("a");
  await world.ask(world.node("b"), "a is dead");
  expect(await world.read("apple")).toEqual({ nodeId: "c", value: "1" });
});

test("a write that a replica's store rejected but kept does not outlive a failover", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  await world.append("apple", "1");
  const store = world.store("c");
  const apply = store.apply.bind(store);
  world.fault = ({ from, request, to }) =>
    from === "a" && (to === "b" || request.kind === "open") ? SILENCE : undefined;
  vi.spyOn(store, "apply").mockImplementationOnce((changes) =>
    apply(changes).then(() => Promise.reject(new Error("fsync failed"))),
  );
  void world.appendAt(await world.claim({ nodeId: "a" }), "2");
  await world.until(() => world.contents("c")["apple"] === "12");
  await world.kill("a");
  await world.grant(world.node("b"), "a is dead");
  await world.append("zebra", "1");
  expect(world.contents("c")).toEqual({ apple: "1", zebra: "1" });
});

test("an owner does not blame its replicas for its own slow store", async () => {
  const world = await MoverWorld.start("abc", { replicas: 3 });
  const { replicas } = await world.rangeOf();
  const store = world.store("a");
  const changes = store.changes.bind(store);
  vi.spyOn(store, "changes").mockImplementation((...args) =>
    world.pass(900).then(() => changes(...args)),
  );
  let batches = 0;
  world.fault = ({ request }) =>
    request.kind === "batch" && batches++ === 0 ? Promise.reject(new Error("reset")) : undefined;
  await world.append("apple", "1", { attemptMs: 20_000 });
  expect((await world.rangeOf()).replicas).toEqual(replicas);
});

test("a member that is slower than the timeout still acknowledges when it cannot be spared", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2, minInSync: 2 });
  const store = world.store("b");
  const apply = store.apply.bind(store);
  vi.spyOn(store, "apply").mockImplementation((changes) =>
    world.pass(1_200).then(() => apply(changes)),
  );
  for (const mark of "123") await world.append("apple", mark);
  expect(world.contents("b")).toEqual({ apple: "123" });
});

test("a hand-over that a slow handler calls off keeps the successor's copy", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2 });
  await world.kill("a");
  await world.start("a", { drainMs: 200 });
  await world.append("apple", "1");
  const { replicas } = await world.rangeOf();
  const { open, opened } = latch();
  const stuck = world.node("a").run(await world.claim(), () => opened);
  await world.reached(await world.startMove("b"), "aborted");
  open();
  await stuck;
  expect((await world.rangeOf()).replicas).toEqual(replicas);
});

test.each([1, 3])(
  "an entry outside the admitted range is never acknowledged, with %i copies",
  async (replicas) => {
    const world = await MoverWorld.start("abc", {
      splitAt: ["m"],
      ...(replicas > 1 && { replicas }),
    });
    const write = async (id: string) => {
      const node = world.node(id).on("warning", () => {});
      return node.run(await world.claim(), (context) => {
        const entries = [{ key: utf8ToBytes("zebra"), value: utf8ToBytes("1") }];
        world.store(id).write({ namespace: "kv", entries, receipt: receiptOf(context, "done") });
      });
    };
    const answers = [await write("a"), await write("a")];
    await world.move("b");
    for (const answer of [...answers, await write("b")]) {
      // The store has the entry, so the reason must be one whose outcome is unknown.
      expect(answer).toMatchObject({ error: { reason: "INTERNAL" } });
      expect(JSON.stringify(answer)).toContain("context.position");
    }
  },
);

test("an HTTP client is told to check a write that has crossed a boundary", async () => {
  const world = await MoverWorld.start("a", { splitAt: ["m"] });
  const node = world.node("a").on("warning", () => {});
  node.http((context) => {
    const entries = ["apple", "zebra"].map((key) => ({
      key: utf8ToBytes(key),
      value: context.body,
    }));
    world.store("a").write({ namespace: "kv", entries, receipt: receiptOf(context, {}) });
    return {};
  });
  const put = (await world.cadastre.routes("kv")).request("apple", { method: "PUT", body: "1" });
  await expect(put).rejects.toMatchObject({ reason: "INTERNAL", advice: "check" });
  expect(world.contents("a")).toEqual({ apple: "1", zebra: "1" });
});

test("an owner's failed write that shows up when its store recovers is taken back", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  await world.append("apple", "1");
  const store = world.store("a");
  const apply = store.apply.bind(store);
  vi.spyOn(store, "apply").mockImplementationOnce((changes) => {
    store.write({
      namespace: "kv",
      entries: [{ key: utf8ToBytes("ghost"), value: utf8ToBytes("?") }],
    });
    return apply(changes);
  });
  await world.move("b");
  expect(world.contents("a")).toEqual({ apple: "1" });
});
