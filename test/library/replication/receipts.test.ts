// Receipts that have left the change log: the table that keeps them, and the horizon of a store
// that has none.
import { describe, expect, test } from "vitest";
import { compareStrings } from "../../../src/common/base/collections/ordered-map.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { localRefusal } from "../../../src/library/client/errors.ts";
import { type Claim, failed, type RouteError } from "../../../src/index.ts";
import { ReceiptCopy } from "../../../src/library/replication/owner/copies/receipt-copy.ts";
import { answer as answerQuestion } from "../../../src/library/replication/replica/receiver.ts";
import { checkRangeMover, MemoryStore } from "../../../src/testing/index.ts";
import { there } from "../../kit/there.ts";
import { TabledStore } from "./tabled-store.ts";
import { MoverWorld, SILENCE } from "./world.ts";

const LOG_BYTES = 16_000;

/** Sends a repeat straight to the key's owner. Returns its value, or the reason and the cause. */
async function repeat(world: MoverWorld, operationId: string, sinceMs: number, key = "apple") {
  await world.read(key);
  const { epoch, owner } = await world.rangeOf(key);
  const operationAgeMs = Math.ceil(world.clock.nowMs() - sinceMs);
  const claim = { keyspace: "kv", key, epoch, nodeId: owner?.nodeId, operationId, operationAgeMs };
  const answer = await world.appendAt(claim, "+");
  return answer.ok ? answer.value : `${answer.error.reason} ${answer.error.metadata["cause"]}`;
}

async function restart(world: MoverWorld, id: string) {
  await world.kill(id);
  await world.start(id);
}

/** Node d has a log that is never truncated, so only what it is told can limit its reach. */
async function moveToD(world: MoverWorld) {
  await world.startFrom("d", new MemoryStore());
  await world.move("d");
}

const EVENTS: [string, number | undefined, (world: MoverWorld) => Promise<void>][] = [
  ["a restart", undefined, (world) => restart(world, "a")],
  ["a failover", 3, (world) => world.kill("a")],
  ["two moves", undefined, (world) => world.move("b").then(() => world.move("c"))],
  ["a move to a larger log", undefined, moveToD],
  ["a move and a restart", undefined, (world) => moveToD(world).then(() => restart(world, "d"))],
  [
    "a move, a split and a merge",
    undefined,
    async (world) => {
      await moveToD(world);
      await world.split("b");
      await world.mergeFirstTwo();
    },
  ],
];

describe.each(EVENTS)("after %s", (_, replicas, happen) => {
  test.each([
    ["without a table, a repeat beyond the log is refused", MemoryStore, "EXPIRED_ID age"],
    ["with a table, a repeat beyond the log gets its result", TabledStore, "1"],
  ])("%s, and a recent one runs", async (_name, Store, expected) => {
    const keyspace = replicas ? ({ replicas, placement: "auto" } as const) : {};
    const world = await MoverWorld.start("abc", keyspace, LOG_BYTES, Store);
    const oldMs = world.clock.nowMs();
    await world.append("apple", "1", { operationId: "old" });
    await world.fill(80);
    await world.pass(12_000);
    const recentMs = world.clock.nowMs();
    await happen(world);
    expect(await repeat(world, "old", oldMs)).toBe(expected);
    expect(await repeat(world, "never-arrived", recentMs)).toBe("1+");
  });
});

test("a store that has forgotten nothing runs a repeat of any age", async () => {
  const world = await MoverWorld.start("ab");
  await world.append("apple", "1");
  await world.move("b");
  await restart(world, "b");
  expect(await repeat(world, "new", world.clock.nowMs() - 86_400_000)).toBe("1+");
});

test("the client states the age of its repeats, also when it retries a RouteError's id", async () => {
  const world = await MoverWorld.start("ab", {}, LOG_BYTES);
  const routes = await world.cadastre.routes("kv");
  const ages: unknown[] = [];
  const unheard = async ({ claim }: { claim: Claim }) => {
    if (ages.push(claim.operationAgeMs) === 1) return failed(localRefusal("TRANSIENT", "not yet"));
    await world.appendAt(claim, "1");
    return failed(localRefusal("UNCERTAIN", "the answer was lost"));
  };
  const error: unknown = await routes
    .withOwner("apple", unheard, { deadlineMs: 2_000 })
    .catch((thrown: unknown) => thrown);
  expect(ages.slice(0, 3)).toEqual([undefined, undefined, expect.any(Number)]);
  await world.fill(40);
  await world.move("b");
  const { operationId } = error as RouteError;
  await expect(world.append("apple", "1", { operationId })).rejects.toMatchObject({
    reason: "EXPIRED_ID",
    advice: "check",
  });
  expect((await world.read("apple")).value).toBe("1");
});

test("a handler sees the age of a repeat grow, and a route even without a scope", async () => {
  const world = await MoverWorld.start("a");
  const claim = await world.claim({ operationId: "slow", operationAgeMs: 700 });
  const seen = await world.node("a").run(claim, async (context) => {
    const first = context.operationAgeMs;
    await world.pass(3_000);
    return [first, context.operationAgeMs, context.route];
  });
  expect(seen).toEqual({ ok: true, value: [700, 3_700, ""] });
});

test("a former owner's table loses the receipts of undone writes, and gets those it missed", async () => {
  const world = await MoverWorld.start(
    "abc",
    { replicas: 3, minInSync: 2, placement: "auto" },
    LOG_BYTES,
    TabledStore,
  );
  const startMs = world.clock.nowMs();
  const keys = Array.from({ length: 90 }, (_, at) => `k${at}`);
  for (const key of keys) await world.append(key, "1", { operationId: "shared" });
  world.fault = () => SILENCE;
  const claim = await world.claim({ nodeId: "a", operationId: "undone" });
  for (const key of keys) void world.appendAt({ ...claim, key }, "x");
  await world.until(() => world.contents("a")[there(keys.at(-1))] === "1x");
  await world.kill("a");
  world.fault = () => undefined;
  for (const key of keys) await world.append(key, "2", { operationId: "missed" });
  await world.start("a");
  await world.inSync(3);
  await world.grant(world.node("a"));
  for (const key of keys) {
    const answers = [];
    for (const id of ["shared", "missed", "undone"])
      answers.push(await repeat(world, id, startMs, key));
    expect(answers).toEqual(["1", "12", "12+"]);
  }
});

test.each([
  [LOG_BYTES, 40 * LOG_BYTES],
  [40 * LOG_BYTES, LOG_BYTES],
  [LOG_BYTES, LOG_BYTES],
])(
  "with logs of %i and %i bytes, a comparison sends no receipt that the copy has",
  async (...sizes) => {
    const [ours, theirs] = sizes.map((logBytes) => new TabledStore({ logBytes })) as [
      TabledStore,
      TabledStore,
    ];
    const write = (store: TabledStore, id: string, fill = 0) =>
      store.write({
        namespace: "kv",
        entries: [],
        receipt: { id, key: Buffer.from(id.slice(-1)), result: Buffer.alloc(300, fill) },
      });
    for (let at = 0; at < 200; at++) {
      for (const store of [ours, theirs]) write(store, `both${at}`);
      if (at % 199 !== 0) continue;
      write(ours, `missed${at}`);
      write(theirs, `undone${at}`);
      [ours, theirs].forEach((store, fill) => write(store, `redone${at}`, fill));
    }
    const range = { namespace: "kv", span: WHOLE_SPAN };
    const ask = (question: never) =>
      answerQuestion({ tail: { store: theirs } } as never, range, question);
    const copy = new ReceiptCopy(ours, range, { ask } as never);
    await copy.start(false);
    const ids = [];
    while (!copy.isDone) {
      const { missing, names } = await copy.next(1);
      ids.push(...[...missing, ...names].map(({ id }) => id));
    }
    expect(ids.toSorted(compareStrings).join()).toBe(
      "missed0,missed199,redone0,redone199,undone0,undone199",
    );
  },
);

test("checkRangeMover accepts a table, and finds one that keeps a dropped range", async () => {
  const check = (isBroken: boolean) =>
    checkRangeMover(() => {
      const store = new TabledStore({ logBytes: 128 * 1024 });
      if (isBroken) store.drop = (range) => MemoryStore.prototype.drop.call(store, range);
      return { mover: store, write: (change) => store.write(change) };
    });
  await check(false);
  await expect(check(true)).rejects.toThrow("a receipt table takes over");
});
