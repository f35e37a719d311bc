// A Heartbeat node that sends the list of its stored spans in pages.
import { expect, onTestFinished, test, vi } from "vitest";
import type { GroupId } from "../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { STORED_SPANS_MAX } from "../../../../src/common/wire/limits.ts";
import type { ReportEpochsRequest } from "../../../../src/common/wire/rpcs/cluster/backups.ts";
import { RenewalBatcher } from "../../../../src/directory/server/features/leases/renewal-batcher.ts";
import { backupOf, restore } from "../../backup/support.ts";
import { WAIT } from "../../../kit/virtual/cluster.ts";
import { pass } from "../../../kit/virtual/time.ts";
import { there } from "../../../kit/there.ts";
import { CopyingRig } from "./copying-rig.ts";
import { HOLD_MS_MAX } from "../../../../src/common/base/time/lease-timing.ts";

const AUTO = { placement: "auto" } as const;
const PAGED = { pageSpans: 1 };

/** The range at "g" moves to "b" after the backup. It is neither node's first or last page. */
async function restoredAfterMove(): Promise<CopyingRig> {
  const rig = await CopyingRig.withData(AUTO);
  await rig.joined("b");
  const backup = await backupOf(rig);
  for (const key of "agm") await (await rig.startMove(key, "b")).reaches("settle");
  await rig.write("g1", "at b");
  for (const node of rig.nodes) node.kill();
  await restore(rig, backup, { ownersStopped: true });
  return rig;
}

function offsetsOf(rig: CopyingRig, nodeId: string): number[] {
  const beats = rig.traffic.filter(({ beat }) => beat.node.nodeId === nodeId);
  return beats.flatMap(({ beat }) => beat.storedPage?.offset ?? []);
}

test("a node with more spans than a beat holds registers, and is served at once", async () => {
  const rig = await CopyingRig.withData(AUTO);
  const store = there(rig.stores.get("a"));
  there(rig.nodes[0]).kill();
  await rig.pass(HOLD_MS_MAX + 15_000);
  const own = store.spans;
  const gone = Array.from({ length: STORED_SPANS_MAX + 5_000 }, (_, at) => {
    const span = { startKey: utf8ToBytes(`${1e6 + at}`), endKey: utf8ToBytes(`${1e6 + at + 1}`) };
    return { ...there(own[0]), keyspace: "gone", span };
  });
  Object.defineProperty(store, "spans", { value: [...gone, ...own] });
  const { heartbeat } = rig.copier("a", { pageSpans: 10_000 });
  await rig.until(() => heartbeat.served.length === 4, 1_500);
  expect(offsetsOf(rig, "a")).toEqual([0, 10_000, 20_000, 0, 10_000, 20_000]);
});

test("a restored shard gets every page, and finds data that has moved", async () => {
  const rig = await restoredAfterMove();
  for (const id of "ab") rig.copier(id, PAGED);
  await rig.pass(7_000);
  await rig.expectAllWrites();
  expect(["a", "g", "m", "t"].map((key) => rig.servingId(key))).toEqual(["b", "b", "b", "a"]);
});

test("a restore waits for a node's last page, and a lost page is asked for again", async () => {
  const rig = await restoredAfterMove();
  let losesPage = true;
  rig.copier("a", PAGED);
  rig.copier("b", {
    ...PAGED,
    amend: (beat) => {
      const isLost = losesPage && rig.root.nodes.size > 0 && beat.storedPage?.offset === 1;
      return isLost ? { ...beat, storedPage: undefined } : beat;
    },
  });
  await rig.pass(7_000, () => expect(rig.counts("ab")).toEqual([0, 0]));
  expect(rig.traffic.length).toBeLessThan(400);
  losesPage = false;
  await rig.pass(7_000);
  await rig.expectAllWrites();
});

test("a shard that has missed a page does not take the rest for the whole list", async () => {
  const rig = await restoredAfterMove();
  let missed = 0;
  rig.failsCall = (method, request) => {
    const { marks, owner } = request as ReportEpochsRequest;
    if (method !== "reportEpochs" || owner.nodeId !== "b") return false;
    return marks[0]?.span.startKey[0] === "g".charCodeAt(0) && ++missed <= 2;
  };
  for (const id of "ab") rig.copier(id, PAGED);
  await rig.pass(12_000);
  expect(missed).toBe(3);
  // A node may forget its list at an offset of 0, so no answer within a pass has that.
  const own = rig.traffic.filter(
    ({ beat }) => beat.node.nodeId === "b" && beat.storedPage?.hasMore,
  );
  expect(own.filter(({ answer }) => answer.storedOffset === undefined)).toEqual([]);
  await rig.expectAllWrites();
});

test("a page that does not continue this stream's list is not read", async () => {
  const rig = await CopyingRig.withData(AUTO);
  there(rig.nodes[0]).kill();
  await rig.pass(15_000);
  const { heartbeat } = rig.copier("a", {
    ...PAGED,
    amend: ({ storedPage: page, ...beat }) => ({
      ...beat,
      storedPage: page && { ...page, offset: 3, hasMore: false },
    }),
  });
  await rig.pass(5_000);
  expect(heartbeat.served).toEqual([]);
  expect(rig.traffic.at(-1)?.answer).toMatchObject({ wantsStored: true, storedOffset: undefined });
});

test("a node with another cluster's data gets one notice, and is sent on", async () => {
  const store = there((await CopyingRig.withData()).stores.get("a"));
  const other = new CopyingRig({ seed: 99, count: 1 });
  await other.until(() => other.root.lineage !== undefined);
  const { heartbeat } = other.copier("a", { store, ...PAGED });
  await other.clock.advance(8_000);
  const notices = other.traffic.map(({ answer }) => answer.notice);
  const later = notices.slice(notices.findIndex((one) => one.includes("another cluster")));
  expect([later.length > 8, new Set(later).size]).toEqual([true, 1]);
  await other.clock.advance(17_000);
  expect([heartbeat.streamCount, other.root.nodes.size]).toEqual([3, 0]);
});

test("a node that waits for its session sends at most four pages a second", async () => {
  const rig = await CopyingRig.withData({ ...AUTO, leaseDurationMs: 60_000 });
  there(rig.nodes[0]).kill();
  const store = there(rig.stores.get("a"));
  Object.defineProperty(store, "spans", { value: Array(10).fill(store.spans).flat() });
  const { heartbeat } = rig.copier("a", PAGED);
  await rig.pass(5_000);
  const before = offsetsOf(rig, "a").length;
  await rig.pass(30_000);
  expect(offsetsOf(rig, "a").length - before).toBeLessThanOrEqual(4 * 30);
  await rig.until(() => heartbeat.served.length === 4, 45_000);
});

test("a list whose last page comes during a slow shard's round is kept for the next", async () => {
  const terms = { ...AUTO, leaseDurationMs: 30_000, renewIntervalMs: 10_000 };
  const rig = await CopyingRig.withData(terms, { shards: 2 });
  await rig.answer(rig.at().keyspaces.enableShards({}, WAIT));
  await rig.addKeyspace({ name: "slow", shard: 2 as GroupId, dataKind: "local", ...terms });
  await rig.until(() => there(rig.nodes[0]).served.length === 8);
  there(rig.nodes[0]).kill();
  await rig.pass(35_000);
  const { renew } = RenewalBatcher.prototype as Pick<RenewalBatcher, "renew">;
  const spy = vi.spyOn(RenewalBatcher.prototype, "renew");
  onTestFinished(() => spy.mockRestore());
  // A stream asks its shards in ascending order, so the first caller is the first shard's.
  spy.mockImplementation(async function (this: RenewalBatcher, ...given) {
    if (this !== spy.mock.contexts[0]) await pass(rig.clock, 1_500);
    return await renew.apply(this, given);
  });
  const { heartbeat } = rig.copier("a", { pageSpans: 2 });
  await rig.until(() => heartbeat.served.length === 8, 60_000);
});
