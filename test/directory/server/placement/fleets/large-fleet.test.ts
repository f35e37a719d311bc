// What keeps a large fleet from overloading its cluster (decision 0147), on virtual time.
import { expect, onTestFinished, test, vi } from "vitest";
import { AGENDA_TUNING } from "../../../../../src/directory/balancer/view/agenda/agenda.ts";
import { localError } from "../../../../../src/library/client/errors.ts";
import { SHARD } from "../../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../../kit/virtual/nodes.ts";
import { pass } from "../../../../kit/virtual/time.ts";
import { there } from "../../../../kit/there.ts";

async function fleetOf(count: number, capacityOf = (_at: number) => 1) {
  const placed = new VirtualNodes();
  for (let at = 0; at < count; at++) await placed.join(`n${at}`, { capacity: capacityOf(at) });
  await placed.pass(1_000);
  return placed;
}

const servedBy = (placed: VirtualNodes) => placed.events.filter((one) => one.endsWith("+")).length;

test("a new map reaches a large fleet in few batches, and needs no hand-over after", async () => {
  const placed = await fleetOf(40, (at) => 1 + (at % 2));
  const accept = vi.spyOn(placed.client.ownership, "accept");
  await placed.create({ partitions: 4_000, leaseMs: 10_000 });
  await placed.cluster.until(() => servedBy(placed) >= 4_000, 10_000);
  await placed.pass(5_000);
  expect(placed.events).toHaveLength(4_000);
  expect(accept.mock.calls.length).toBeLessThanOrEqual(60);
  for (const [id, count] of Object.entries(placed.counts()))
    expect(Math.abs(count - (4_000 / 60) * (1 + (Number(id.slice(1)) % 2)))).toBeLessThan(1);
  const owners = (await placed.ranges()).map(({ descriptor }) => descriptor.owner?.nodeId);
  expect(new Set(owners.slice(0, 4)).size).toBe(4);
});

test("the nodes of a large fleet renew at a new leader first, and report later", async () => {
  const placed = new VirtualNodes();
  const { ownership } = placed.client;
  const report = ownership.reportReadiness.bind(ownership);
  // As the leader of a thousand nodes answers.
  const reports = vi
    .spyOn(ownership, "reportReadiness")
    .mockImplementation(async (...args) => ({ ...(await report(...args)), nextReportMs: 5_000 }));
  for (const id of ["a", "b", "c"]) await placed.join(id);
  await placed.pass(15_000);
  reports.mockClear();
  placed.cluster.crash(await placed.cluster.leader(SHARD));
  await placed.cluster.leader(SHARD);
  await placed.pass(4_400);
  expect(reports).not.toHaveBeenCalled();
  await placed.pass(5_000);
  expect(new Set(reports.mock.calls.map(([{ owner }]) => owner.nodeId)).size).toBe(3);
});

/** Every renewal is answered so much later. */
function slowRenewals(placed: VirtualNodes, ms: number) {
  const { ownership } = placed.client;
  const renew = ownership.renew.bind(ownership);
  return vi.spyOn(ownership, "renew").mockImplementation(async (...args) => {
    const answer = await renew(...args);
    await pass(placed.cluster.clock, ms);
    return answer;
  });
}

test.each([
  { leaseMs: 10_000, most: 11 },
  { leaseMs: 4_000, most: 22 },
])("slow answers add no renewals (law 51): %j", async ({ leaseMs, most }) => {
  const placed = await VirtualNodes.with(["a"], { leaseMs });
  const renewals = slowRenewals(placed, 1_500);
  await placed.pass(32_000);
  expect(renewals.mock.calls.length).toBeLessThanOrEqual(most);
  expect(placed.events).toEqual([]);
});

test("a node that has never had load sends one empty report, and then rests", async () => {
  const placed = new VirtualNodes();
  const load = vi.spyOn(placed.client.ownership, "reportLoad");
  await placed.pass(30_000);
  await placed.join("a");
  await placed.pass(29_000);
  expect(load).toHaveBeenCalledTimes(1);
});

test.each([
  { answerMs: 0, count: 20 },
  { answerMs: 1_500, count: 4 },
])("empty load reports that fail are not repeated while renewals are late: %j", async (given) => {
  const placed = await VirtualNodes.with(["a"], { leaseMs: 10_000 });
  slowRenewals(placed, given.answerMs);
  const load = vi.spyOn(placed.client.ownership, "reportLoad").mockRejectedValue(new Error("late"));
  await placed.cluster.until(() => load.mock.calls.length > 0, 30_000);
  await placed.pass(5_500);
  load.mockClear();
  await placed.pass(100_000);
  expect(load).toHaveBeenCalledTimes(given.count);
});

test.each([
  { answerMs: 0, least: 50, most: 61 },
  { answerMs: 1_500, least: 5, most: 7 },
])(
  "a node with something to report keeps to its share while renewals are late: %j",
  async (given) => {
    const placed = new VirtualNodes();
    const { ownership } = placed.client;
    const report = ownership.reportReadiness.bind(ownership);
    const reports = vi
      .spyOn(ownership, "reportReadiness")
      .mockImplementation(async (...args) => ({ ...(await report(...args)), restMs: 0 }));
    await placed.join("a");
    slowRenewals(placed, given.answerMs);
    await placed.pass(10_000);
    reports.mockClear();
    await placed.pass(30_000);
    expect(reports.mock.calls.length).toBeGreaterThanOrEqual(given.least);
    expect(reports.mock.calls.length).toBeLessThanOrEqual(given.most);
  },
);

function refuseOneRenewal(placed: VirtualNodes, reason: "TRANSIENT" | "VIEW_TOO_OLD", afterMs = 0) {
  const { ownership } = placed.client;
  const renew = ownership.renew.bind(ownership);
  return vi.spyOn(ownership, "renew").mockImplementationOnce(async (...args) => {
    await renew(...args);
    await pass(placed.cluster.clock, afterMs);
    throw localError(reason, "refused");
  });
}

test("a failed renewal does not end a node's rest", async () => {
  const placed = await VirtualNodes.with(["a"], { leaseMs: 10_000 });
  await placed.pass(10_000);
  const reports = vi.spyOn(placed.client.ownership, "reportReadiness");
  const renewals = refuseOneRenewal(placed, "TRANSIENT");
  await placed.pass(10_000);
  expect(renewals.mock.calls.length).toBeGreaterThan(2);
  expect(reports).not.toHaveBeenCalled();
});

test.each([
  { afterMs: 0, restarts: 1 },
  { afterMs: 1_500, restarts: 0 },
])("a view that is too old waits for a late server's next frame: %j", async (given) => {
  // The refusal is made up, so a watch with sparse progress would see no reason for a frame.
  const placed = await VirtualNodes.with(["a"], { leaseMs: 60_000 });
  await placed.pass(10_000);
  const watches = vi.spyOn(placed.client, "watch");
  refuseOneRenewal(placed, "VIEW_TOO_OLD", given.afterMs);
  await placed.pass(15_000);
  expect(watches).toHaveBeenCalledTimes(given.restarts);
  expect(placed.events).toEqual([]);
});

test.each([
  { asIfSessions: 2, readsMin: 38, readsMax: 41 },
  { asIfSessions: 1_000, readsMin: 8, readsMax: 11 },
])("an idle leader reads its nodes' health less often in a large fleet: %j", async (given) => {
  const { msPerSession } = AGENDA_TUNING;
  Object.assign(AGENDA_TUNING, { msPerSession: given.asIfSessions / 2 });
  onTestFinished(() => void Object.assign(AGENDA_TUNING, { msPerSession }));
  const placed = await VirtualNodes.with(["a", "b"], { leaseMs: 10_000 });
  await placed.pass(20_000);
  const { shards } = placed.cluster.core(await placed.cluster.leader(SHARD)).groups;
  const reads = vi.spyOn(there(shards.get(SHARD)).state.sessions, "toValues");
  await placed.pass(10_000);
  expect(reads.mock.calls.length).toBeGreaterThanOrEqual(given.readsMin);
  expect(reads.mock.calls.length).toBeLessThanOrEqual(given.readsMax);
});
