// The limits of law 50, from both sides: what hangs is moved, and what is only slow is not.
import { describe, expect, test } from "vitest";
import { bytesToUtf8 } from "../../../../src/common/base/bytes.ts";
import { ProcessClock } from "../../../kit/virtual/process-clock.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { Fault } from "../../../sim/gray/waits/fault.ts";
import type { Kind } from "../../../sim/gray/waits/points.ts";
import { KEYS, Scene } from "../../../sim/gray/waits/scene.ts";
import { there } from "../../../kit/there.ts";

const MINUTE = 60_000;
const SLOW = { timeout: 120_000 };

async function sceneOf(kind: Kind, count = 1): Promise<Scene> {
  const scene = new Scene(kind, { count });
  await scene.create();
  for (const id of "ab") await scene.start(id);
  await scene.pass(30_000);
  scene.outages.length = 0;
  return scene;
}

async function addFaulty(scene: Scene, name: string, way: "hangs" | "fails" = "hangs") {
  const fault = new Fault({ name, way });
  await scene.start("x", fault);
  fault.isOn = true;
  return fault;
}

const secondsOf = ({ outages }: Scene) => outages.map((one) => (one.toMs - one.fromMs) / 1_000);
const causes = async (scene: Scene) =>
  (await scene.verdict()).problems.map(({ cause, summary }) => `${summary}: ${cause}`).join("\n");
const epochsOf = (scene: Scene) => KEYS.map((key) => scene.rangeOf(key).epoch);

describe("a load", () => {
  test("that hangs is named and warned of, and moves after five minutes", SLOW, async () => {
    const scene = await sceneOf("node");
    await addFaulty(scene, "NodeEvents.acquired");
    await scene.pass(70_000);
    expect(await causes(scene)).toMatch(/node x is not ready for 1 range.*an acquired listener/);
    expect(scene.fleet.warnings).toEqual([expect.stringMatching(/^x: range .* for a minute/)]);
    await scene.pass(5 * MINUTE, () => scene.open.size === 0);
    expect(secondsOf(scene)).toEqual([expect.closeTo(304, -1)]);
    expect(scene.fleet.warnings).toHaveLength(1);
  });

  test("that hangs moves although no request waits for it", SLOW, async () => {
    const scene = await sceneOf("node");
    scene.isAsking = false;
    const fault = await addFaulty(scene, "NodeEvents.acquired");
    await scene.pass(MINUTE);
    expect(await causes(scene)).toMatch(/node x is not ready.*an acquired listener/);
    fault.isOn = false;
    await scene.pass(6 * MINUTE);
    scene.isAsking = true;
    await scene.pass(4_000);
    expect([...scene.open.keys()]).toEqual([]);
  });

  test.each(["node", "heartbeat"] as const)(
    "of ten minutes on every %s loses no time",
    SLOW,
    async (kind) => {
      const scene = new Scene(kind);
      // The first range is empty, and the nodes differ by a minute.
      scene.fleet.loadMs = (id, key) => (key.length === 0 ? 0 : (id === "a" ? 9 : 10) * MINUTE);
      for (const id of "abc") await scene.start(id);
      await scene.cluster.clock.advance(4_000);
      await scene.create();
      await scene.pass(10_000);
      const epochs = epochsOf(scene);
      await scene.pass(10 * MINUTE);
      expect([epochsOf(scene), scene.open.size]).toEqual([epochs, 0]);
    },
  );

  test.each([
    ["node", 12, [5, 10, 12]],
    ["heartbeat", 3, [1, 2, 3]],
  ] as const)(
    "on a %s gets twice the time at each try, so one of %d minutes ends",
    SLOW,
    async (kind, minutes, tries) => {
      const scene = new Scene(kind);
      scene.fleet.loadMs = (_id, key) => (bytesToUtf8(key) === "m" ? minutes * MINUTE : 0);
      for (const id of "abc") await scene.start(id);
      await scene.cluster.clock.advance(4_000);
      await scene.create();
      const lookCounts = new Map<number, number>();
      scene.onLook = async () => {
        const { epoch } = scene.rangeOf("m");
        lookCounts.set(epoch, (lookCounts.get(epoch) ?? 0) + 1);
      };
      await scene.pass(10_000);
      await scene.pass(40 * MINUTE, () => scene.open.size === 0);
      expect([...lookCounts.values()].map((count) => Math.round(count / 30))).toEqual(tries);
    },
  );

  test("that is a loop on every node is neither moved nor a problem", SLOW, async () => {
    const scene = new Scene("node");
    scene.isAsking = false;
    await scene.create();
    for (const id of "ab") {
      const node = await scene.run(
        scene.fleet.connect().join({ keyspaces: "all", id, address: `${id}:1`, dataDir: id }),
      );
      node.on("warning", ({ message }) => void scene.fleet.warnings.push(message));
      node.on(
        "acquired",
        // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
        ({ signal }) => new Promise((end) => signal.addEventListener("abort", end)),
      );
      await scene.pass(3 * MINUTE);
    }
    const epochs = epochsOf(scene);
    await scene.pass(20 * MINUTE);
    expect(scene.keysOf("b").length).toBeGreaterThan(3);
    expect([epochsOf(scene), await causes(scene), scene.fleet.warnings]).toEqual([epochs, "", []]);
  });
});

describe("a grant", () => {
  test.each([
    ["node", "EpochMemory.remember"],
    ["heartbeat", "ORDER_TAKE"],
  ] as const)(
    "that a new %s never accepts is its only one, for a minute",
    SLOW,
    async (kind, name) => {
      const scene = await sceneOf(kind);
      await addFaulty(scene, name);
      await scene.pass(40_000);
      expect(await causes(scene)).toMatch(/node x is not ready for 1 range.*has not accepted/);
      const { rangeId } = scene.rangeOf(there(scene.keysOf("x")[0]));
      const why = await scene.run(scene.operator.client.ownership.explainRange({ rangeId }));
      expect(why.message).toMatch(/^x has not accepted it for 3\ds/);
      await scene.pass(34_000);
      expect(secondsOf(scene)).toEqual([expect.closeTo(66, -1)]);
    },
  );

  test("waits three leases if those are longer", SLOW, async () => {
    const scene = new Scene("heartbeat");
    await scene.create({ leaseMs: 40_000 });
    await scene.start("a");
    await scene.pass(10_000);
    scene.outages.length = 0;
    await addFaulty(scene, "ORDER_TAKE");
    await scene.pass(135_000);
    expect(secondsOf(scene)).toEqual([expect.closeTo(127, -1)]);
  });

  test("is not held against its node for the time that the server stood still", SLOW, async () => {
    let server: ProcessClock | undefined;
    const scene = new Scene("heartbeat", { clockOf: (_, at) => (server = new ProcessClock(at)) });
    await scene.create({ leaseMs: 120_000 });
    await scene.start("a");
    await scene.pass(10_000);
    await addFaulty(scene, "ORDER_TAKE");
    await scene.pass(MINUTE, () => scene.keysOf("x").length > 0);
    await scene.cluster.result(there(server).block(40_000));
    await scene.pass(6_000);
    expect(await causes(scene)).not.toContain("has not accepted");
    await scene.pass(30_000);
    expect(await causes(scene)).toContain("has not accepted");
  });

  test("is taken back in time although the shard changes its leader", SLOW, async () => {
    const scene = await sceneOf("heartbeat", 3);
    await addFaulty(scene, "ORDER_TAKE");
    await scene.pass(40_000);
    scene.cluster.crash(await scene.cluster.leader(SHARD));
    await scene.pass(36_000);
    expect(Math.max(...secondsOf(scene))).toBeGreaterThan(60);
    expect(Math.max(...secondsOf(scene))).toBeLessThan(72);
  });

  test("of local data goes elsewhere only if nobody has accepted the range yet", SLOW, async () => {
    const scene = new Scene("sole");
    await scene.start("a");
    await addFaulty(scene, "EpochMemory.remember");
    await scene.cluster.clock.advance(4_000);
    await scene.create();
    await scene.pass(10_000);
    expect(scene.keysOf("x").length).toBeGreaterThan(3);
    await scene.pass(64_000);
    expect([scene.keysOf("x"), scene.open.size]).toEqual([[], 0]);
  });

  test("that a node refuses is followed by few others, and the node is named", SLOW, async () => {
    const scene = await sceneOf("heartbeat");
    const fault = await addFaulty(scene, "ORDER_TAKE", "fails");
    await scene.pass(MINUTE);
    expect(fault.hitCount).toBe(3);
    expect(await causes(scene)).toMatch(/node x is not ready.*refuses the ranges/);
    fault.isOn = false;
    await scene.pass(MINUTE);
    expect([scene.keysOf("x").length, await causes(scene)]).toEqual([3, ""]);
  });
});

test(
  "a library node that hears no renewal loses its ranges, although they arrive",
  SLOW,
  async () => {
    const scene = await sceneOf("node");
    const fault = new Fault({ name: "link.back.renew", way: "hangs" });
    await scene.start("x", fault);
    await scene.pass(20_000);
    expect(scene.keysOf("x")).toHaveLength(3);
    fault.isOn = true;
    await scene.pass(36_000);
    expect([scene.keysOf("x"), scene.open.size]).toEqual([[], 0]);
  },
);

test("a hand-over that keeps a range closed for a minute is named", SLOW, async () => {
  const scene = new Scene("node");
  await scene.create();
  const options = { id: "x", address: "x:1", dataDir: "x", drainMs: 5 * MINUTE };
  const node = await scene.run(scene.fleet.connect().join({ keyspaces: "all", ...options }));
  // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
  node.on("releasing", () => new Promise(() => {}));
  await scene.pass(4_000);
  await scene.start("a");
  await scene.pass(50_000);
  expect(await causes(scene)).toBe("");
  await scene.pass(12_000);
  expect(await causes(scene)).toMatch(/node x is not ready.*releasing listeners have not ended/);
});

test("nodes that all refuse their grants are not offered them without a pause", SLOW, async () => {
  const scene = new Scene("heartbeat");
  const fault = new Fault({ name: "ORDER_TAKE", way: "fails" });
  fault.isOn = true;
  await scene.create();
  for (const id of "ab") await scene.start(id, fault);
  await scene.pass(MINUTE);
  expect(fault.hitCount).toBeLessThan(8 * KEYS.length);
  await scene.pass(20 * MINUTE);
  expect(await causes(scene)).toMatch(
    /no owner for 9 of 9 ranges: every eligible node has refused/,
  );
  fault.isOn = false;
  await scene.pass(34_000);
  expect(scene.open.size).toBe(0);
});

describe("a slow program loses no time", () => {
  async function coldStart(kind: Kind, ids: string, hasEmpty: boolean): Promise<Scene> {
    const scene = new Scene(kind);
    scene.fleet.loadMs = (_id, key) => (hasEmpty && key.length === 0 ? 0 : 10 * MINUTE);
    for (const id of ids) await scene.start(id);
    await scene.cluster.clock.advance(4_000);
    await scene.create();
    await scene.pass(10 * MINUTE + 10_000);
    return scene;
  }

  test("although one node has only an empty range", SLOW, async () => {
    expect((await coldStart("node", "abcdefghi", true)).open.size).toBe(0);
  });

  test("and explain says why its overdue ranges stay", SLOW, async () => {
    const scene = new Scene("heartbeat");
    scene.fleet.loadMs = () => 10 * MINUTE;
    for (const id of "abcdefghij") await scene.start(id);
    await scene.cluster.clock.advance(4_000);
    await scene.create();
    await scene.pass(2 * MINUTE);
    const { rangeId } = scene.rangeOf("m");
    const why = await scene.run(scene.operator.client.ownership.explainRange({ rangeId }));
    expect(why.message).toMatch(/other nodes have long waits too$/);
  });

  test("although one Heartbeat node has no range, nor in a drain an hour later", SLOW, async () => {
    const scene = await coldStart("heartbeat", "abcdefghij", false);
    expect(scene.open.size).toBe(0);
    await scene.pass(60 * MINUTE);
    await scene.drain(there(scene.ownerOf("m")));
    await scene.pass(10 * MINUTE + 10_000);
    expect(scene.open.size).toBe(0);
  });
});

test("a slow load of a process that has left does not lengthen later waits", SLOW, async () => {
  const scene = new Scene("node");
  await scene.create();
  const slow = await scene.run(
    scene.fleet.connect().join({ keyspaces: "all", id: "s", address: "s:1", dataDir: "s" }),
  );
  // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
  slow.on("acquired", () => new Promise<void>((end) => scene.cluster.clock.after(4 * MINUTE, end)));
  await scene.pass(5 * MINUTE);
  await scene.start("a");
  await scene.run(slow.leave());
  await scene.pass(20_000);
  scene.outages.length = 0;
  await addFaulty(scene, "NodeEvents.acquired");
  await scene.pass(5 * MINUTE + 14_000);
  expect([scene.outages.length, scene.open.size]).toEqual([1, 0]);
});

test("loops of which one has ended are no problem", SLOW, async () => {
  const scene = new Scene("node");
  scene.isAsking = false;
  const ends: (() => void)[] = [];
  for (const id of "abc") {
    const node = await scene.run(
      scene.fleet.connect().join({ keyspaces: "all", id, address: `${id}:1`, dataDir: id }),
    );
    // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
    node.on("warning", () => {}).on("acquired", () => new Promise<void>((end) => ends.push(end)));
  }
  await scene.create();
  await scene.pass(MINUTE);
  ends[0]?.();
  const epochs = epochsOf(scene);
  await scene.pass(10 * MINUTE);
  expect([epochsOf(scene), await causes(scene)]).toEqual([epochs, ""]);
});
