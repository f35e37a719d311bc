// What a clean stop leaves behind: no session, no problem in `status`, and in the end no name.
import { expect, test } from "vitest";
import type { MonotonicMs } from "../../../../src/common/base/brands.ts";
import {
  REGISTRY_BYTES_MAX,
  registryBytesOf,
} from "../../../../src/directory/machine/root/nodes.ts";
import type { RootState } from "../../../../src/directory/machine/root/state.ts";
import {
  ABSENT_MS_MIN,
  FORGET_LEFT_AFTER_MS,
  isFull,
} from "../../../../src/directory/server/features/nodes/forgetting.ts";
import { asCoordinationError } from "../../../../src/library/client/errors.ts";
import { backupOf, restore } from "../../backup/support.ts";
import type { VirtualClusterOptions } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";
import { HOLD_MS_MAX } from "../../../../src/common/base/time/lease-timing.ts";

const ONE_SERVER = { count: 1 };

async function nodeIds(placed: VirtualNodes): Promise<string[]> {
  const { nodes } = await placed.run(placed.client.directory.listNodes({}));
  return nodes.map(({ nodeId }) => nodeId);
}

async function status(placed: VirtualNodes): Promise<string[]> {
  const { problems, verdict } = await placed.run(placed.client.directory.getVerdict({}));
  return [verdict, ...new Set(problems.map(({ kind }) => kind))];
}

async function leave(placed: VirtualNodes, nodeId: string): Promise<void> {
  await placed.run(there(placed.nodes.get(nodeId)).leave());
  placed.nodes.delete(nodeId);
}

/** One server whose clock can skip ahead, which is much cheaper than an hour of its ticks. */
function skipping(options: VirtualClusterOptions = {}): {
  placed: VirtualNodes;
  skip: (ms: number) => Promise<void>;
} {
  let skippedMs = 0;
  const placed = new VirtualNodes({
    ...ONE_SERVER,
    ...options,
    clockOf: (_id, clock) => ({
      nowMs: () => (clock.nowMs() + skippedMs) as MonotonicMs,
      after: (ms, run) => clock.after(ms, run),
      afterReading: (run) => clock.afterReading(run),
      soon: (run) => clock.soon(run),
    }),
  });
  const skip = async (ms: number): Promise<void> => {
    await placed.pass(2_000);
    skippedMs += ms - 2_000;
  };
  return { placed, skip };
}

/** Registers large nodes that never open a session. Rejects if one of them is rejected. */
async function register(placed: VirtualNodes, prefix: string, count: number): Promise<void> {
  const labels = Object.fromEntries(
    Array.from({ length: 32 }, (_, at) => [`l${at}`, "x".repeat(256)]),
  );
  const facts = { dataUuid: "0".repeat(32), addresses: [], zone: "", labels, capacity: 0 };
  for (let from = 0; from < count; from += 200) {
    const calls = Array.from({ length: Math.min(200, count - from) }, (_, at) =>
      placed.client.ownership.register({ ...facts, nodeId: `${prefix}${from + at}` }),
    );
    await placed.run(Promise.all(calls));
  }
}

async function isRegistered(placed: VirtualNodes, ...ids: string[]): Promise<boolean[]> {
  const calls = ids.map((nodeId) => placed.client.ownership.describeNode({ nodeId }));
  const answers = await placed.run(Promise.allSettled(calls));
  return answers.map((answer) => answer.status === "fulfilled");
}

test("a node that has left comes back at once with an empty directory", async () => {
  const placed = await VirtualNodes.with(["a"]);

  const { group, owner } = there((await placed.ranges())[0]).descriptor;
  const early = placed.client.ownership.closeSession({ owner: there(owner), group });
  expect((await placed.error(early)).reason).toBe("LEASE_HELD");
  await leave(placed, "a");
  await placed.join("a", { dataDir: "empty" });
  await placed.until({ a: 12 }, 1_000);
});

test("a keyspace is idle after a leave and critical after a crash, also after removal", async () => {
  const placed = await VirtualNodes.with(["a"]);
  await leave(placed, "a");
  expect(await status(placed)).toEqual(["healthy", "keyspaceIdle"]);
  await placed.run(placed.client.ownership.removeNode({ nodeId: "a" }));
  expect(await status(placed)).toEqual(["healthy", "keyspaceIdle"]);
  await placed.join("b");
  await placed.until({ b: 12 });
  await placed.kill("b");
  await placed.pass(HOLD_MS_MAX + 15_000);
  expect(await status(placed)).toEqual(["degraded", "nodeDown", "rangesUnowned"]);
  await placed.run(placed.client.ownership.removeNode({ nodeId: "b" }));
  expect(await status(placed)).toEqual(["degraded", "rangesUnowned"]);
});

test.each([
  { nodes: {}, forgotten: ["left"] },
  { nodes: { expireAfterMs: 0 }, forgotten: [] },
])("an hour after a clean stop, $nodes forgets $forgotten", async ({ forgotten, nodes }) => {
  const { placed, skip } = skipping({ nodes });
  await placed.join("data");
  await placed.create({ data: "local" });
  await placed.until({ data: 12 });
  const all = ["crashed", "data", "drained", "labelled", "left"];
  await placed.create({ partitions: 1 }, "other");
  for (const id of all) if (id !== "data") await placed.join(id, { keyspaces: ["other"] });
  const { ownership } = placed.client;
  await placed.run(ownership.drainNode({ nodeId: "drained" }));
  await placed.run(ownership.updateNode({ nodeId: "labelled", setLabels: { rack: "1" } }));
  await placed.kill("crashed");
  for (const id of all.slice(1)) await leave(placed, id);
  await skip(FORGET_LEFT_AFTER_MS - 40_000);
  await placed.pass(30_000);
  expect(await nodeIds(placed)).toEqual(all);
  await placed.pass(35_000);
  expect(await nodeIds(placed)).toEqual(all.filter((id) => !forgotten.some((one) => one === id)));
});

async function withForgotten(options: VirtualClusterOptions = {}): Promise<VirtualNodes> {
  const { placed, skip } = skipping(options);
  await placed.join("left");
  await leave(placed, "left");
  await skip(FORGET_LEFT_AFTER_MS);
  await placed.pass(25_000);
  expect(await nodeIds(placed)).toEqual([]);
  return placed;
}

function removal(placed: VirtualNodes, nodeId: string): Promise<string> {
  const call = placed.client.ownership.removeNode({ nodeId });
  return placed.run(
    call.then(
      () => "removed",
      (error: unknown) => asCoordinationError(error).reason,
    ),
  );
}

test("a forgotten node is removed, and then unknown", async () => {
  const placed = await withForgotten({});
  expect(await removal(placed, "never")).toBe("NOT_FOUND");
  expect(await removal(placed, "left")).toBe("removed");
  expect(await removal(placed, "left")).toBe("NOT_FOUND");
});

test("a forgotten node can be removed after a restore", async () => {
  const placed = await withForgotten();
  await restore(placed.cluster, await backupOf(placed.cluster));
  expect(await removal(new VirtualNodes({}, placed), "left")).toBe("removed");
});

test("`node remove` takes a forgotten node once, as it does a registered one", async () => {
  const placed = await withForgotten();
  const removed = await placed.cli("node remove left -o json");
  expect([removed.exitCode, JSON.parse(removed.stdout)]).toEqual([
    0,
    { nodeId: "left", removed: true },
  ]);
  const again = await placed.cli("node remove left");
  expect([again.exitCode, again.stderr]).toEqual([
    3,
    expect.stringContaining('no storage node "left"'),
  ]);
});

test("the registry counts as full from 99% of its nodes or its bytes", () => {
  const isFullAt = (size: number, registryBytes: number): boolean =>
    isFull({ nodes: { size }, registryBytes } as RootState);
  const bytes = Math.floor(0.99 * REGISTRY_BYTES_MAX);
  expect([isFullAt(24_750, bytes), isFullAt(24_751, 0), isFullAt(0, bytes + 1)]).toEqual([
    false,
    true,
    true,
  ]);
});

test("a full registry forgets the nodes that are absent longest, and no others", async () => {
  const placed = await VirtualNodes.with(["data"], { data: "local" }, ONE_SERVER);
  await placed.kill("data");
  for (const id of ["live", "recent"]) await placed.join(id);
  await placed.pass(15_000);
  await register(placed, "old", 60);
  await placed.kill("recent");
  await placed.pass(ABSENT_MS_MIN + 15_000);
  const { root } = placed.cluster;
  const fullBytes = 0.99 * REGISTRY_BYTES_MAX;
  const room = Math.floor((fullBytes - root.registryBytes) / registryBytesOf(root, "old0"));
  await register(placed, "young", room);
  await placed.pass(1_000);
  expect(await isRegistered(placed, "old0")).toEqual([true]);
  await register(placed, "new", 1);
  await placed.pass(200);
  expect(await isRegistered(placed, "old0", "old10")).toEqual([false, false]);
  expect(await isRegistered(placed, "old20", "data", "live", "recent")).not.toContain(false);
}, 60_000);

test("a registry full of new nodes is a problem until they have been absent a while", async () => {
  const { placed, skip } = skipping();
  await register(placed, "early", 1_500);
  expect(await status(placed)).toEqual(["healthy", "nodeDown"]);
  await expect(register(placed, "late", 200)).rejects.toThrow(/no room/);
  await skip(ABSENT_MS_MIN - 25_000);
  await placed.pass(21_000);
  expect(await status(placed)).toEqual(["degraded", "nodeDown", "registryFull"]);
  await placed.pass(25_000);
  expect(await status(placed)).toEqual(["healthy", "nodeDown"]);
  await register(placed, "next", 10);
}, 60_000);
