// Heartbeat nodes that report what they store: restores, lineages and lost state (laws 31 and 49).
import { expect, test } from "vitest";
import type { Epoch } from "../../../../src/common/base/brands.ts";
import { STORED_SPANS_MAX } from "../../../../src/common/wire/limits.ts";
import { HEARTBEAT } from "../../../../src/common/wire/streams/heartbeat.ts";
import {
  decodeToken,
  encodeToken,
} from "../../../../src/directory/server/features/heartbeat/token.ts";
import { backupOf, restore } from "../../backup/support.ts";
import { CopyingStore } from "../../../kit/copying/store.ts";
import { SHARD, WAIT } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import { CopyingRig } from "./copying-rig.ts";
import { beatOf } from "./rig.ts";

const AUTO = { placement: "auto" } as const;
const UUID = "b".repeat(32);

async function moveAndWrite(rig: CopyingRig): Promise<void> {
  await (await rig.startMove("g", "b")).reaches("settle");
  await rig.write("g1", "at b");
}

function restartNodes(rig: CopyingRig, ids: string): void {
  for (const node of rig.nodes) node.kill();
  for (const id of ids) rig.copier(id);
}

/** A cluster of another lineage that has a keyspace of the same name. */
async function otherCluster(): Promise<CopyingRig> {
  const other = new CopyingRig({ seed: 99, count: 1 });
  await other.until(() => other.root.lineage !== undefined);
  await other.addKeyspace({ dataKind: "local", ...AUTO });
  return other;
}

test.each(["keep running", "restart"])(
  "a restore finds a range that has moved since the backup, if the nodes %s",
  async (how) => {
    const rig = await CopyingRig.withData(AUTO);
    await rig.joined("b");
    const backup = await backupOf(rig);
    await moveAndWrite(rig);
    if (how === "restart") restartNodes(rig, "ab");
    await restore(rig, backup, { ownersStopped: true });
    await rig.pass(7_000);
    await rig.expectAllWrites();
    expect((await rig.rangeAt("g")).epoch).toBeGreaterThan(2 ** 44);
    // The old copy on "a" has lost, and is dropped.
    await rig.until(
      () => there(rig.stores.get("a")).rowCount + there(rig.stores.get("b")).rowCount === 20,
      60_000,
    );
  },
);

test("a restore waits for a receiver that has joined since the backup", async () => {
  const rig = await CopyingRig.withData(AUTO);
  const backup = await backupOf(rig);
  await rig.joined("b");
  await moveAndWrite(rig);
  restartNodes(rig, "a");
  await restore(rig, backup, { ownersStopped: true });
  await rig.pass(30_000);
  const status = await rig.answer(rig.at().cluster.getRestoreStatus({}, WAIT));
  expect([status.awaitedNodeIds, rig.counts("a")]).toEqual([["b"], [0]]);
  expect([...there(rig.stores.get("a")).partnerIds]).toEqual(["b"]);
  rig.copier("b");
  await rig.pass(7_000);
  await rig.expectAllWrites();
});

test("a node is told to forget those of its partners that the cluster does not have", async () => {
  const rig = await CopyingRig.withData(AUTO);
  await rig.joined("b");
  const { partnerIds } = there(rig.stores.get("a"));
  partnerIds.add("b").add("removed");
  await rig.until(() => partnerIds.size === 1, 60_000);
  expect([...partnerIds]).toEqual(["b"]);
});

test("a restore does not take a complete copy of an aborted move for the data", async () => {
  const rig = await CopyingRig.withData(AUTO);
  const backup = await backupOf(rig);
  const { store } = await rig.joined("b");
  rig.beforeDrop = new Promise(() => {});
  await rig.startMove("m", "b");
  await rig.until(() => rig.servingId("m") === "b");
  const a = there(rig.stores.get("a"));
  // The copy back to "a" is complete, and "b" does not hear that.
  rig.carry = (message) => message.kind !== "complete" || !a.complete(message, message.stamp);
  const { moves } = await rig.answer(rig.at().moves.listMoves({ group: SHARD }, WAIT));
  const named = { group: SHARD, moveId: there(moves[0]).moveId };
  await rig.answer(rig.at().moves.reverseMove(named, WAIT));
  await rig.pass(500);
  await rig.write("m1", "after the abort");
  expect([a.spans.filter(({ isCopy }) => isCopy).length, store.rowCount]).toEqual([1, 5]);
  restartNodes(rig, "ab");
  await restore(rig, backup, { ownersStopped: true, waitForNodes: ["b"] });
  await rig.expectAllWrites();
});

test.each([
  ["was not in the backup", false],
  ["was given up by the operator", true],
])(
  "a late node with newer data that %s stops moves, so that none erases it",
  async (_, isKnown) => {
    const rig = await CopyingRig.withData(AUTO);
    if (isKnown) await rig.joined("b");
    const backup = await backupOf(rig);
    if (!isKnown) await rig.joined("b");
    await moveAndWrite(rig);
    // A node need not list its partners.
    there(rig.stores.get("a")).partnerIds.clear();
    restartNodes(rig, "a");
    await restore(rig, backup, { ownersStopped: true, acceptDataLoss: isKnown });
    await rig.until(() => rig.counts("a")[0] === 4);
    const { store } = rig.copier("b");
    await rig.clock.advance(90_000);
    expect(await rig.problems()).toContainEqual(
      expect.stringMatching(/^stateLost: node b came late/),
    );
    expect((await rig.tryMove("g", "b")).ok).toBe(false);
    expect(store.spans).toMatchObject([{ isCopy: false }]);
    const resume = { ownersStopped: false, acceptDataLoss: false, overruledNodeIds: ["b"] };
    await rig.answer(rig.at().cluster.resumeGrants(resume, WAIT));
    await rig.until(() => rig.counts("ab").join() === "2,2", 120_000);
  },
);

test("a late node with an older copy stops nothing, and drops it", async () => {
  const rig = await CopyingRig.withData(AUTO);
  const backup = await backupOf(rig);
  const { store } = await rig.joined("b");
  const move = await rig.startMove("g", "b");
  await move.reaches("settle");
  await rig.answer(rig.at().moves.reverseMove(move.named, WAIT));
  await rig.until(() => rig.servingId("g") === "a");
  there(rig.stores.get("a")).partnerIds.clear();
  restartNodes(rig, "a");
  await restore(rig, backup, { ownersStopped: true });
  await rig.until(() => rig.counts("a")[0] === 4);
  expect(store.rowCount).toBe(5);
  rig.copier("b");
  await rig.until(() => store.rowCount === 0);
  expect(await rig.problems()).toEqual([]);
});

test("a node that waits for the old leases to end reports its spans only once", async () => {
  const rig = await CopyingRig.withData(AUTO);
  const backup = await backupOf(rig);
  await rig.joined("b");
  await moveAndWrite(rig);
  restartNodes(rig, "");
  await restore(rig, backup);
  rig.copier("b");
  await rig.pass(9_000);
  expect(rig.traffic.at(-1)?.answer.wantsStored).toBe(true);
  expect(rig.calls.filter((method) => method === "reportEpochs")).toHaveLength(1);
});

test("a list of spans from before a restore does not end the wait for its node", async () => {
  const rig = await CopyingRig.withData(AUTO);
  await rig.joined("b");
  const { beat } = there(
    rig.traffic.findLast((one) => one.beat.node.nodeId === "b" && one.beat.stored),
  );
  const backup = await backupOf(rig);
  await moveAndWrite(rig);
  restartNodes(rig, "a");
  await restore(rig, backup, { ownersStopped: true });
  await rig.pass(2_000);
  expect(await rig.beatOnce(beat)).toMatchObject({ value: { wantsStored: true } });
  await rig.pass(5_000, () => expect(rig.counts("a")).toEqual([0]));
  rig.copier("b");
  await rig.expectAllWrites();
});

test("a node that is not admitted learns no address, and is sent on to its next server", async () => {
  const store = there((await CopyingRig.withData()).stores.get("a"));
  const other = await otherCluster();
  const { heartbeat } = other.copier("a", { store });
  await other.clock.advance(25_000);
  expect([heartbeat.streamCount, heartbeat.exit]).toEqual([3, undefined]);
  expect(other.traffic.filter(({ answer }) => answer.servers !== undefined)).toEqual([]);
});

test("a node with another cluster's data is not registered, until an operator adopts it", async () => {
  const store = there((await CopyingRig.withData()).stores.get("a"));
  const other = await otherCluster();
  expect(store.lineage).toMatch(/^[\da-f]{32}$/);
  other.copier("a", { store });
  const empty = new CopyingStore(UUID);
  empty.lineage = store.lineage;
  other.copier("e", { store: empty });
  await other.pass(5_000);
  expect(other.root.nodes.size).toBe(0);
  expect(other.traffic.filter(({ answer }) => answer.lineage !== undefined)).toEqual([]);
  expect(other.traffic.at(-1)?.answer.notice).toMatch(/belongs to another cluster/);
  expect(await other.problems()).toContainEqual(expect.stringMatching(/^foreignData/));
  await other.answer(other.at().cluster.adoptNode({ nodeId: "e" }, WAIT));
  await other.until(() => other.counts("ae").join() === "0,4");
  expect([empty.lineage, store.rowCount]).toEqual([other.root.lineage, 20]);
});

test("a node that has waited at another lineage's servers joins its own when they are back", async () => {
  const rig = await CopyingRig.withData(AUTO);
  there(rig.nodes[0]).kill();
  const other = new CopyingRig({ seed: 99, count: 1 });
  other.copier("a", { store: there(rig.stores.get("a")) });
  await other.pass(3_000);
  const { token } = there(other.nodes[0]);
  expect(token.length).toBeGreaterThan(0);
  const { heartbeat } = rig.copier("a");
  // The virtual clusters have one id, so the token is given another.
  heartbeat.token = encodeToken({ ...there(decodeToken(token)), clusterId: "other" });
  await rig.expectAllWrites();
});

test("data without a lineage gets one only from the cluster that lists it", async () => {
  const rig = await CopyingRig.withData(AUTO);
  const store = there(rig.stores.get("a"));
  there(rig.nodes[0]).kill();
  store.lineage = undefined;
  const other = await otherCluster();
  other.copier("a", { store });
  await other.pass(3_000);
  expect([other.root.nodes.size, store.lineage]).toEqual([0, undefined]);
  rig.copier("a");
  await rig.expectAllWrites();
  expect(store.lineage).toBe(rig.root.lineage);
});

test("a running node gets neither a session nor a lineage from another lineage's restore", async () => {
  const rig = await CopyingRig.withData(AUTO);
  const { lineage } = rig.root;
  const other = await CopyingRig.withData(AUTO, { seed: 99 });
  await restore(rig, await backupOf(other), { ownersStopped: true });
  await rig.pass(10_000);
  expect(rig.root.lineage).not.toBe(lineage);
  expect([rig.counts("a"), rig.stores.get("a")?.lineage]).toEqual([[0], lineage]);
  expect(rig.traffic.filter(({ answer }) => answer.lineage === rig.root.lineage)).toEqual([]);
  expect(rig.traffic.at(-1)?.answer.notice).toMatch(/belongs to another cluster/);
});

test("a node proves that the servers have gone back in time, and grants stop", async () => {
  const rig = await CopyingRig.withData(AUTO);
  await rig.joined("b");
  const disks = rig.ids.map((id) => rig.disk(id));
  rig.restartAll();
  // The idle node notices the restart only by its timeout.
  await rig.pass(15_000);
  await moveAndWrite(rig);
  restartNodes(rig, "b");
  for (const id of rig.ids) rig.crash(id);
  rig.ids.forEach((id, at) => rig.startFrom(id, there(disks[at])));
  await rig.pass(15_000);
  rig.copier("a");
  await rig.pass(15_000, () => expect(rig.servingId("g1")).toBeUndefined());
  expect(await rig.problems()).toContainEqual(expect.stringMatching(/^stateLost: .*\bb\b/));
});

test("a node that ignores the request for its spans is told what the server waits for", async () => {
  const rig = await otherCluster();
  rig.copier("a", { amend: (beat) => ({ ...beat, stored: undefined }) });
  await rig.pass(5_000);
  expect(rig.traffic.length).toBeLessThan(8);
  expect(rig.traffic.at(-1)?.answer.notice).toMatch(/stored spans/);
});

test("a beat is read up to its limits, and refused by name beyond them", () => {
  const read = (beat: Parameters<typeof beatOf>[1]) =>
    HEARTBEAT.decodeRequest(HEARTBEAT.encodeRequest(beatOf("a", beat)));
  const epochs = { epoch: (2 ** 45) as Epoch, epochFloor: 0 as Epoch };
  const span = { startKey: new Uint8Array(8), endKey: new Uint8Array(8).fill(1) };
  const withSpans = (length: number) => ({
    stored: {
      clusterId: "",
      spans: Array.from({ length }, () => ({ keyspace: "fruit", span, isCopy: false, ...epochs })),
    },
  });
  expect(read(withSpans(STORED_SPANS_MAX)).ok).toBe(true);
  expect(HEARTBEAT.encodeRequest(beatOf("a", withSpans(STORED_SPANS_MAX))).length).toBeLessThan(
    2 ** 20,
  );
  expect(read(withSpans(STORED_SPANS_MAX + 1))).toMatchObject({ error: { field: "stored.spans" } });
  const unready = [{ id: "", epoch: epochs.epoch, why: `x${"😀".repeat(200)}` }];
  expect(read({ unready })).toMatchObject({
    value: { unready: [{ why: `x${"😀".repeat(127)}` }] },
  });
  const node = { ...beatOf("a").node, copyAddress: "a:2" };
  expect(read({ node })).toMatchObject({ error: { field: "node.data_uuid" } });
  expect(read({ node: { ...node, dataUuid: UUID } }).ok).toBe(true);
});
