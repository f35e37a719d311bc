// Moves of nodes that copy with their store's own tool (law 53).
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import type { Beat } from "../../../../src/common/wire/streams/heartbeat.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { freshId, SETTINGS } from "../../../kit/virtual/calls.ts";
import { SHARD, WAIT } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { there } from "../../../kit/there.ts";
import { CopyingRig } from "./copying-rig.ts";
import { Rig } from "./rig.ts";

const NEVER = new Promise<boolean>(() => {});
const AUTO = { placement: "auto" } as const;

/** The node "a" never gets a copy across, and says this about it at each second. */
async function slowMove(statusAt: (seconds: number) => object | undefined) {
  const amend = (beat: Beat): Beat => {
    const status = statusAt(Math.floor((beat.clockMs % 1_000_000) / 1_000));
    const copies = beat.copies?.map(({ ticket }) => ({ ticket, totalBytes: 500, ...status }));
    return { ...beat, copies: status && copies };
  };
  const rig = await CopyingRig.withData(
    { leaseDurationMs: 120_000, renewIntervalMs: 40_000 },
    { count: 1, a: { amend } },
  );
  await rig.joined("b");
  rig.carry = () => NEVER;
  const move = await rig.startMove("g", "b");
  await rig.clock.advance(50_000);
  return await move.now();
}

async function withLibraryNode(rig: CopyingRig): Promise<void> {
  const options = { dataDir: "lib", mover: new MemoryStore(), keyspaces: ["demo"] };
  await new VirtualNodes(rig).join("lib", options);
  await rig.pass(1_500);
}

async function purge(rig: CopyingRig): Promise<void> {
  const keyspaceId = there(rig.root.keyspaceIds.get("demo"));
  const deletion = {
    requestId: freshId(),
    keyspace: "demo",
    keyspaceId,
    force: true,
    purgeData: true,
  };
  await rig.answer(rig.at().keyspaces.deleteKeyspace(deletion, WAIT));
  await rig.until(() => rig.root.keyspaces.size === 0);
}

test.each([
  ["its server holds the shard", {}],
  ["its server has no replica of the shard", { count: 5 }],
])(
  "a range moves with its data, and is dropped after the settle time, if %s",
  async (_, options) => {
    const rig = await CopyingRig.withData({}, options);
    if (rig.ids.length === 5) {
      await rig.answer(rig.move(1, [3, 4, 5]));
      await rig.settled();
    }
    const b = await rig.joined("b");
    const move = await rig.startMove("g", "b");
    await move.reaches("settle", 300);
    await rig.write("g1", "second");
    expect([rig.servingId("g1"), rig.servingId("m1")]).toEqual(["b", "a"]);
    expect(rig.stores.get("a")?.rowCount).toBe(20);
    expect(await move.reaches("done")).toMatchObject({ reason: "" });
    expect([rig.stores.get("a")?.rowCount, b.store.rowCount]).toEqual([15, 5]);
    await rig.expectAllWrites();
  },
);

test("a write during the copy arrives, and the range is not handed over before it has", async () => {
  const rig = await CopyingRig.withData();
  await rig.joined("b");
  const [rows, complete] = [latch(), latch()];
  rig.carry = async ({ kind }) => {
    if (kind !== "open") await (kind === "rows" ? rows : complete).opened;
    return true;
  };
  const move = await rig.startMove("g", "b", { maxBytesPerSecond: 77 });
  await move.reaches("copy");
  const [a] = rig.nodes;
  expect(a?.rangeOf("demo", utf8ToBytes("g"))?.copy).toMatchObject({
    nodeId: "b",
    address: "b:2",
    maxBytesPerSecond: 77,
  });
  await rig.write("g1", "during");
  rows.open();
  await move.reaches("handOver");
  await rig.pass(1_500, () => expect(rig.counts("b")).toEqual([0]));
  complete.open();
  await move.reaches("settle");
  await rig.expectAllWrites();
});

test.each(["rows", "complete"])(
  "a copy that fails at its %s leaves the range where it was",
  async (step) => {
    const rig = await CopyingRig.withData();
    const b = await rig.joined("b");
    const { epoch } = await rig.rangeAt("g");
    rig.carry = ({ kind }) => kind !== step;
    const move = await rig.startMove("g", "b");
    expect((await move.reaches("aborted", 300)).reason).toBe(
      "the copy failed: b has not taken the data",
    );
    await rig.write("g1", "after");
    expect(await rig.rangeAt("g")).toMatchObject({ epoch, owner: { nodeId: "a" } });
    await rig.until(() => b.store.spans.length === 0);
  },
);

test("a confirmation that arrives after an abort hands nothing over, not even to a later move", async () => {
  const withheld: Uint8Array[] = [];
  const replayed: Uint8Array[] = [];
  const amend = (beat: Beat): Beat => {
    const release = rig?.nodes[0]?.ranges.find(({ order }) => order === "release");
    if (release === undefined) return beat;
    withheld.push(...beat.done);
    return { ...beat, done: replayed };
  };
  let rig: CopyingRig | undefined = undefined;
  rig = await CopyingRig.withData({}, { a: { amend } });
  const b = await rig.joined("b");
  const first = await rig.startMove("g", "b");
  await rig.until(() => withheld.length > 0);
  await rig.answer(rig.at().moves.abortMove(first.named, WAIT));
  await rig.write("g1", "after the abort");
  await rig.until(() => b.store.spans.length === 0);
  await rig.pass(200);
  replayed.push(...withheld);
  const second = await rig.startMove("g", "b");
  await second.reaches("handOver");
  await rig.pass(2_000);
  expect(await second.now()).toMatchObject({ step: "handOver" });
});

test("a reversal brings back the writes that followed the cutover", async () => {
  const rig = await CopyingRig.withData();
  const b = await rig.joined("b");
  const move = await rig.startMove("g", "b");
  await move.reaches("settle");
  await rig.write("g1", "at b");
  await rig.answer(rig.at().moves.reverseMove(move.named, WAIT));
  await rig.until(() => b.store.rowCount === 0);
  expect(rig.counts("ab")).toEqual([4, 0]);
  await rig.expectAllWrites();
});

test("a range that its receiver refuses at the cutover goes back to the source", async () => {
  const rig = await CopyingRig.withData(AUTO);
  const { store } = await rig.joined("b");
  store.take = () => false;
  await rig.startMove("g", "b");
  await rig.pass(15_000);
  expect([rig.servingId("g"), rig.stores.get("a")?.rowCount]).toEqual(["a", 20]);
  await rig.expectAllWrites();
});

test("new nodes are filled, and a drained node ends with nothing", async () => {
  const rig = await CopyingRig.withData(AUTO);
  for (const id of "bcd") rig.copier(id);
  await rig.until(() => rig.counts("abcd").join() === "1,1,1,1", 120_000);
  await rig.drainNode("a");
  await rig.until(() => rig.stores.get("a")?.rowCount === 0, 60_000);
  await rig.pass(200);
  const described = rig.at().ownership.describeNode({ nodeId: "a", countOldCopies: true }, WAIT);
  expect(await rig.answer(described)).toMatchObject({ rangesMovable: 0, rangesLocal: 0 });
  expect((await rig.answer(described)).oldCopies ?? 0).toBe(0);
  await rig.expectAllWrites();
});

test("a purge drops the deleted keyspace, and not the next one with its name", async () => {
  const drops = latch();
  const rig = await CopyingRig.withData(AUTO);
  rig.beforeDrop = drops.opened;
  await purge(rig);
  await rig.addKeyspace({ dataKind: "local", ...AUTO });
  await rig.pass(3_000);
  rig.written.clear();
  await rig.write("g1", "new");
  drops.open();
  await rig.until(() => rig.stores.get("a")?.rowCount === 1);
  await rig.expectAllWrites();
  await purge(rig);
  await rig.until(() => rig.stores.get("a")?.rowCount === 0);
});

test.each([
  ["grows", (seconds: number) => ({ copiedBytes: seconds }), "copy", ""],
  ["is not counted", () => ({}), "copy", ""],
  ["is counted late", (s: number) => (s < 10 ? {} : { copiedBytes: s }), "copy", ""],
  ["stands still", () => ({ copiedBytes: 1 }), "aborted", "step copy made no progress for 30s"],
  ["is not listed", () => undefined, "aborted", "step prepare made no progress for 30s"],
  [
    "has a shrinking backlog",
    (s: number) => ({ copiedBytes: s, backlogBytes: 900 - s }),
    "catchUp",
    "",
  ],
  [
    "has a growing backlog",
    (s: number) => ({ copiedBytes: s, backlogBytes: s }),
    "aborted",
    "converge",
  ],
])("under a long lease, a copy that %s", async (_, statusAt, step, reason) => {
  const move = await slowMove(statusAt);
  expect(move.step).toBe(step);
  expect(move.reason).toContain(reason);
});

test("a move between the two kinds of node is refused by name, and is never planned", async () => {
  const rig = await CopyingRig.withData(AUTO);
  await withLibraryNode(rig);
  const mismatch =
    "a is on Heartbeat and copies with its store's own tool, and lib uses the library's mover";
  expect(await rig.tryMove("g", "lib")).toMatchObject({
    error: {
      reason: "NO_SUCCESSOR",
      metadata: { cause: "otherMover" },
      message: `${mismatch}, so no range can move between them; name another node`,
    },
  });
  expect(await rig.explain("g")).toContain("within its share");
  await rig.drainNode("a");
  const described = await rig.answer(rig.at().ownership.describeNode({ nodeId: "a" }, WAIT));
  expect(described).toMatchObject({ rangesMovable: 0, rangesWithoutTarget: 4 });
  expect(await rig.explain("g")).toContain(mismatch);
  await rig.clock.advance(90_000);
  const listed = await rig.answer(rig.at().moves.listMoves({ group: SHARD }, WAIT));
  expect(listed.moves).toEqual([]);
  await rig.joined("b");
  await rig.until(() => rig.counts("ab").join() === "0,4");
});

test("with several replicas, a problem says that writes are acknowledged on one copy", async () => {
  const rig = await CopyingRig.withData({ ...AUTO, replicas: 3, minInSync: 1 });
  await rig.joined("b");
  await withLibraryNode(rig);
  expect(await rig.problems()).toContainEqual(
    expect.stringMatching(/^copiesMissing: .*a acknowledges writes on one copy/),
  );
  await rig.clock.advance(60_000);
  expect((await rig.answer(rig.at().moves.listMoves({ group: SHARD }, WAIT))).moves).toEqual([]);
  const update = { requestId: freshId(), keyspace: "demo", ...SETTINGS, minInSync: 2 };
  await expect(rig.answer(rig.at().keyspaces.updateKeyspace(update, WAIT))).rejects.toThrow(
    /node a serves demo on Heartbeat/,
  );
});

test("with several replicas, a drained node still drops its old copies", async () => {
  const rig = await CopyingRig.withData({ ...AUTO, replicas: 3, minInSync: 1 });
  await rig.joined("b");
  await rig.drainNode("a");
  await rig.until(() => rig.stores.get("a")?.rowCount === 0, 30_000);
  await rig.expectAllWrites();
});

test("a node without a copy address is told what it lacks, and what that costs", async () => {
  const a = { identity: { copyAddress: undefined } };
  const rig = await CopyingRig.withData({ ...AUTO, replicas: 3, minInSync: 1 }, { a });
  await rig.joined("b");
  expect(await rig.problems()).toContainEqual(
    expect.stringMatching(/^copiesMissing: .*acknowledges writes on one copy/),
  );
  const { obstacles } = await rig.answer(rig.at().moves.canStop({ nodeIds: ["a"] }, WAIT));
  expect(obstacles.map(({ message }) => message)).toEqual([
    expect.stringMatching(/cannot send its data.*copy_address/),
  ]);
  await expect(rig.startMove("g", "b")).rejects.toThrow("copy_address");
});

test("a check of the map does not wait for such a node, and an export is refused by name", async () => {
  const rig = await CopyingRig.withData();
  const group = SHARD;
  const { nodes } = await rig.answer(rig.at().moves.startCheck({ group }, WAIT));
  expect(nodes).toMatchObject([{ nodeId: "a", state: "unsupported" }]);
  const request = { group, nodeId: "a", keyspace: "demo", mayImport: false };
  await expect(rig.answer(rig.at().cluster.issueDataPass(request, WAIT))).rejects.toThrow(
    /a is on Heartbeat/,
  );
});

test("an idle beat and its answer do not grow with the ranges", async () => {
  const idleBytes = async (splitKeys: Uint8Array[]): Promise<number> => {
    const rig = new CopyingRig({ count: 1 });
    await rig.until(() => rig.root.version > 1);
    await rig.addKeyspace({ dataKind: "local", ...AUTO, splitKeys });
    const { heartbeat } = rig.copier("a");
    await rig.until(() => heartbeat.served.length === splitKeys.length + 1);
    await rig.clock.advance(5_000);
    return there(rig.traffic.at(-1)).bytes;
  };
  const many = Array.from({ length: 200 }, (_, at) => Uint8Array.of(at + 1));
  expect(Math.abs((await idleBytes(many)) - (await idleBytes([])))).toBeLessThanOrEqual(4);
});

test.each([
  [{ copies: [{ ticket: Uint8Array.of(2), totalBytes: 0 }] }, "copies[0].ticket"],
  [{ done: [Uint8Array.of(3, 0, 0, 0, 0)] }, "done[0]"],
])("a damaged ticket of a copy or a drop is refused by name", async (fields, field) => {
  const rig = await Rig.start({ count: 1 });
  expect(await rig.beatOnce(fields)).toMatchObject({ error: { reason: "INVALID", field } });
});
