// Ways to lose an acknowledged write that need more than one unlucky event.
import { expect, test, vi } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { Rejection } from "../../../../src/index.ts";
import { type Frame, fromFrame, REPLY } from "../../../../src/library/replication/messages.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { there } from "../../../kit/there.ts";
import { MoverWorld, SILENCE } from "../world.ts";

const TWO = { replicas: 2 };

async function restart(world: MoverWorld, id: string, options = {}): Promise<void> {
  await world.kill(id);
  const node = await world.start(id, options);
  await world.until(() => node.ranges().length > 0);
}

test("an owner without its mover has no replicas by the time it serves", async () => {
  const world = await MoverWorld.start("ab", TWO);
  await restart(world, "a", { mover: undefined });
  expect((await world.rangeOf()).replicas).toMatchObject([{ nodeId: "a" }]);
});

test("an owner whose first check-in is slow keeps its replicas", async () => {
  const world = await MoverWorld.start("ab", TWO);
  const { replicas } = await world.rangeOf();
  const { moves } = world.cadastre.client;
  const checkIn = moves.checkIn.bind(moves);
  const delayed = world.pass(1_000);
  vi.spyOn(moves, "checkIn").mockImplementation((...args) => delayed.then(() => checkIn(...args)));
  await restart(world, "a");
  expect((await world.rangeOf()).replicas).toEqual(replicas);
});

test("what an owner wrote without its mover reaches the replica that is rebuilt", async () => {
  const world = await MoverWorld.start("ab", TWO);
  await world.append("apple", "1");
  await restart(world, "a", { mover: undefined });
  // A program without a mover keeps no change log.
  const entries = [{ key: utf8ToBytes("apple"), value: utf8ToBytes("12") }];
  await world.store("a").apply([{ namespace: "kv", entries }]);
  await world.inSync(1);
  await restart(world, "a");
  await world.inSync(2);
  await world.kill("a");
  expect(await world.read("apple")).toEqual({ nodeId: "b", value: "12" });
});

test.each(["apple", "zebra"])(
  "a write to two replicated ranges is not acknowledged in part if only %s survives",
  async (lucky) => {
    const world = await MoverWorld.start("ab", TWO);
    await world.split("m");
    await world.pass(200);
    const keys = ["apple", "zebra"];
    const both = async (id: string, readOnly = false) => {
      const claims = keys.map(async (key) => {
        return world.claim({ nodeId: id, key, epoch: (await world.rangeOf(key)).epoch });
      });
      return world
        .node(id)
        .runAll(await Promise.all(claims), (all) => readOnly || world.write(id, all, "1"), {
          readOnly,
        });
    };
    world.fault = ({ request }) => {
      const isLeft = request.kind === "batch" && request.span.endKey !== undefined;
      return isLeft === (lucky === "apple") ? undefined : SILENCE;
    };
    void both("a");
    await world.pass(50);
    await world.kill("a");
    await world.until(() => world.node("b").ranges().length === 2);
    const repeated = await both("b");
    expect(world.contents("b")).toEqual({});
    expect(repeated).toMatchObject({ error: { reason: "INVALID" } });
    expect(await both("b", true)).toEqual({ ok: true, value: true });
  },
);

test("a replica that is dropped during a read does not answer that the key is missing", async () => {
  const world = await MoverWorld.start("ab", TWO);
  await world.start("c");
  await world.append("apple", "1");
  await world.pass(2_500);
  const { open, opened } = latch();
  const read = world.node("b").run(
    await world.claim({ nodeId: "b", maxStalenessMs: 600_000 }),
    async () => {
      await opened;
      if (world.contents("b")["apple"] === undefined) throw new Rejection("NOT_FOUND", "no apple");
    },
    { readOnly: true },
  );
  await world.reached(await world.startMove("c", { fromNodeId: "b", settleMs: 100 }), "done");
  open();
  expect(await read).toMatchObject({ error: { reason: "TRANSIENT" } });
});

test("a move is aborted when its destination is drained meanwhile", async () => {
  const world = await MoverWorld.start("ab");
  await world.fill(20);
  const move = await world.startMove("b", { maxBytesPerSecond: 2_000 });
  await world.reached(move, "copy");
  await world.cadastre.client.ownership.drainNode({ nodeId: "b" });
  expect((await world.reached(move, "aborted")).reason).toBe("b is draining");
});

test.each([1, 2, 3, 4, 5, 6])(
  "a copy that resumes after batch %i was lost has nothing from the sender's earlier tenure",
  async (lost) => {
    const world = await MoverWorld.start("ab", TWO);
    const keys = Array.from({ length: 20 }, (_, at) => `key${(at * 7) % 20}`);
    for (const key of keys) await world.append(key, "x".repeat(500));
    await world.move("b");
    for (const key of keys) await world.append(key, "new");
    await world.move("a");
    const expected = world.contents("a");
    await world.start("c");
    await world.pass(200);
    let batches = 0;
    world.fault = ({ request, to }) =>
      to === "c" && request.kind === "batch" && ++batches === lost
        ? Promise.reject(new Error("connection reset"))
        : undefined;
    await world.reached(await world.startMove("c", { maxBytesPerSecond: 20_000 }), "settle");
    expect(batches).toBeGreaterThan(lost);
    expect(world.contents("c")).toEqual(expected);
  },
);

test("data that arrives after its move was aborted and cleaned up is refused", async () => {
  const world = await MoverWorld.start("ab");
  await world.fill(3);
  const late: (() => Promise<Frame>)[] = [];
  world.fault = ({ deliver, request }) => {
    if (request.kind !== "batch") return undefined;
    late.push(deliver);
    return new Promise(() => {});
  };
  const { moveId } = await world.startMove("b");
  await world.until(() => late.length > 0);
  await world.cadastre.client.moves.abortMove({ moveId });
  await world.pass(5_000);
  expect(fromFrame(REPLY, await there(late[0])())).toMatchObject({ kind: "refused" });
  expect(world.contents("b")).toEqual({});
});
