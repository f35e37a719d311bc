// Law 44 on real servers and nodes. test/sim/data/fleet runs whole deploys with default settings.
import { expect, test } from "vitest";
import type { JoinOptions, KeyspaceOptions } from "../../../../src/index.ts";
import { BLAME_TUNING } from "../../../../src/directory/balancer/observe/blame/suspects.ts";
import { STEP_WAITS } from "../../../../src/common/base/time/step-waits.ts";
import { MemoryStore } from "../../../../src/testing/replication/memory-store.ts";
import { LEASE_MS, World } from "../../../kit/virtual/world.ts";
import { there } from "../../../kit/there.ts";

class Deployment extends World {
  readonly #stores = new Map<string, MemoryStore>();
  #isReplicated = false;

  static async of(ids: string, keyspace: KeyspaceOptions = {}): Promise<Deployment> {
    const world = new Deployment();
    world.#isReplicated = keyspace.replicas !== undefined;
    await world.keyspace({ placement: "auto", partitions: 12, ...keyspace });
    for (const id of ids) await world.start(id);
    await world.pass(BLAME_TUNING.provenMs + 10_000);
    return world;
  }

  async start(id: string, more: Partial<JoinOptions> = {}): Promise<void> {
    const mover = this.#stores.get(id) ?? new MemoryStore();
    this.#stores.set(id, mover);
    const data = this.#isReplicated && { mover };
    this.nodes.set(id, await this.join(id, { dataDir: id, wait: true, ...data, ...more }));
  }

  async end(id: string, how: "abandon" | "leave"): Promise<void> {
    const node = this.node(id);
    this.nodes.delete(id);
    await node[how]();
  }

  /** By range id: the node that serves it. */
  layout(): Record<string, string> {
    const pairs = [...this.nodes].flatMap(([id, node]) =>
      node.ranges().map(({ rangeId }) => [rangeId, id] as const),
    );
    return Object.fromEntries(pairs);
  }

  get servedCount(): number {
    return Object.keys(this.layout()).length;
  }

  /** Each owner of the range crashes, and restarts after the delay. Returns the times. */
  async poison(rangeId: string, forMs: number, restartMs: number): Promise<number[]> {
    const crashes: number[] = [];
    for (const endMs = this.clock.nowMs() + forMs; this.clock.nowMs() < endMs;) {
      await this.pass(500);
      const id = this.layout()[rangeId];
      if (id === undefined) continue;
      crashes.push(this.clock.nowMs());
      await this.end(id, "abandon");
      void this.pass(restartMs).then(() => this.start(id));
    }
    return crashes;
  }

  explain(rangeId: string) {
    return this.cadastre.client.ownership.explainRange({ rangeId });
  }

  async problems(): Promise<string[]> {
    const { problems } = await this.cadastre.client.directory.getVerdict({});
    return problems.map(({ kind, subject }) => `${kind} ${subject}`);
  }
}

const LONG = { timeout: 120_000 };
const REPLICATED = { data: "local", replicas: 3, minInSync: 2 } as const;

test("a poison range is parked for ever longer, until a deploy brings the fix", LONG, async () => {
  const world = await Deployment.of("abcd");
  const { rangeId } = there(world.node("a").ranges()[0]);
  const crashes = await world.poison(rangeId, 220_000, 300);
  const gaps = crashes.slice(1).map((atMs, at) => Math.round((atMs - there(crashes[at])) / 1e4));
  expect(gaps.slice(-2)).toEqual([3, 8]);
  expect(world.servedCount).toBe(11);
  const { message, reason } = await world.explain(rangeId);
  expect(reason).toBe("parked");
  expect(message).toContain(`cadastre grant --range ${rangeId} --to NODE`);
  expect(await world.problems()).toEqual(["rangeSuspect kv", "rangesUnowned kv"]);
  await world.start("e");
  await world.until(() => world.node("e").ranges().length === 2);

  await world.end("b", "leave");
  const deployedAtMs = world.clock.nowMs();
  await world.until(() => world.servedCount === 12);
  expect(world.clock.nowMs() - deployedAtMs).toBeLessThan(BLAME_TUNING.doubtfulTrialMsMax);
  await world.pass(BLAME_TUNING.provenMs + 15_000);
  expect(await world.problems()).toEqual([]);
  expect([...world.nodes.values()].map((node) => node.ranges().length)).toEqual([3, 3, 3, 3]);
});

test.each([
  ["another service", ["other"], 2],
  ["an autoscaler", undefined, 4],
])("the stops of %s do not end a poison range's back-off", LONG, async (_, keyspaces, most) => {
  const world = await Deployment.of("abcd");
  const { rangeId } = there(world.node("a").ranges()[0]);
  await world.cadastre.ensureKeyspace("other", { partitions: 1, data: "none" });
  await world.poison(rangeId, 100_000, 300);
  const poisoned = world.poison(rangeId, 400_000, 300);
  for (let stop = 0; stop < 10; stop++) {
    await world.start("x", keyspaces && { keyspaces });
    await world.pass(1_000);
    await world.end("x", "leave");
    await world.pass(39_000);
  }
  const crashes = await poisoned;
  expect(crashes.length).toBeLessThanOrEqual(most);
  expect(world.servedCount).toBe(11);

  for (const id of "abcd") {
    await world.end(id, "leave");
    await world.start(id);
  }
  await world.pass(BLAME_TUNING.doubtfulTrialMsMax + 10_000);
  expect(world.servedCount).toBe(12);
});

test("the sound nodes of another service do not hide a bad release", LONG, async () => {
  const world = new Deployment();
  await world.keyspace({ placement: "auto", partitions: 12 });
  await world.cadastre.ensureKeyspace("mail", { placement: "auto", partitions: 4, data: "none" });
  for (const id of "abc") await world.start(id, { keyspaces: ["kv"] });
  for (const id of "wxyz") await world.start(id, { keyspaces: ["mail"] });
  await world.pass(BLAME_TUNING.provenMs + 10_000);
  for (const id of "abcabc") {
    await world.end(id, "abandon");
    await world.start(id, { keyspaces: ["kv"] });
    await world.pass(4_000);
  }
  expect(await world.problems()).toContain("releaseSuspect release");
});

test.each([
  ["all nodes in turn blame none", "abc", []],
  ["all nodes but one blame those", "ab", ["nodeCrashing a", "nodeCrashing b"]],
])("deploys that kill %s", LONG, async (_, ids, blamed) => {
  const world = await Deployment.of("abc");
  for (let deploy = 0; deploy < 3; deploy++) {
    await world.pass(25_000);
    for (const id of ids) {
      await world.end(id, "abandon");
      await world.start(id);
      await world.pass(5_000);
    }
  }
  expect((await world.problems()).filter((one) => one.startsWith("node"))).toEqual(blamed);
  // The two ranges that went from a to b were present at both crashes, and are kept apart.
  expect(world.node("c").ranges()).toHaveLength(blamed.length === 0 ? 4 : 10);
});

test("a poison range with replicas is found among its copies, and parked", LONG, async () => {
  const world = await Deployment.of("abcd", REPLICATED);
  const { rangeId } = there(world.node("a").ranges()[0]);
  await world.poison(rangeId, 90_000, 5_000);
  await world.until(async () => (await world.explain(rangeId)).reason === "parked");
  await world.until(() => world.servedCount === 11);
});

test("two crashes in turn delay no failover, and empty no node", async () => {
  const world = await Deployment.of("abcd");
  for (const id of "ab") {
    await world.end(id, "abandon");
    await world.pass(LEASE_MS + 500);
    expect(world.servedCount).toBe(12);
  }
  await world.pass(8_000);
  expect(["c", "d"].map((id) => world.node(id).ranges().length)).toEqual([6, 6]);
  expect(await world.problems()).toEqual(["nodeDown a", "nodeDown b"]);
});

test("a node that restarts at once keeps its ranges twice, and loses them the third time", async () => {
  const world = await Deployment.of("ab");
  const counts: number[] = [];
  for (let crash = 0; crash < 3; crash++) {
    await world.end("b", "abandon");
    await world.start("b");
    await world.pass(1_000);
    counts.push(world.node("b").ranges().length);
  }
  expect([...counts, world.servedCount]).toEqual([6, 6, 0, 12]);
  expect(await world.problems()).toEqual(["nodeCrashing b"]);
  await world.pass(STEP_WAITS.crashTrial.firstMs + 2_000);
  expect(world.node("b").ranges()).toHaveLength(1);
  await world.until(() => world.node("b").ranges().length === 6);
});

test("the only node keeps its ranges however often it crashes, and is named", async () => {
  const world = await Deployment.of("a");
  for (let crash = 0; crash < 6; crash++) {
    await world.end("a", "abandon");
    await world.start("a");
    await world.pass(1_000);
    expect(world.servedCount).toBe(12);
  }
  expect(await world.problems()).toEqual(["nodeCrashing a"]);
  const { rangeId } = there(world.node("a").ranges()[0]);
  expect(await world.explain(rangeId)).toMatchObject({ reason: "ownerCrashing" });
});

test.each([
  ["without data", {}],
  ["with replicas", REPLICATED],
])("ranges %s end a rolling restart where they began", LONG, async (_, keyspace) => {
  const world = await Deployment.of("abcde", keyspace);
  const before = world.layout();
  for (const id of "abcde") {
    await world.end(id, "leave");
    await world.pass(500);
    await world.start(id);
    await world.pass(4_000);
  }
  await world.pass(5_000);
  expect(world.layout()).toEqual(before);
});

test.each([
  ["its own name", "a", 4],
  ["a new name", "z", 12],
])(
  "after an outage, the first node to come under %s (%s) serves %i ranges",
  async (_, id, count) => {
    const world = await Deployment.of("abc", { reassignAfterMs: 20_000 });
    for (const one of "abc") await world.end(one, "abandon");
    await world.pass(40_000);
    await world.start(id);
    await world.pass(19_000);
    expect(world.servedCount).toBe(count);
    await world.pass(2_000);
    expect(world.servedCount).toBe(12);
  },
);

test("nodes that join one with thousands of ranges get their shares in seconds", LONG, async () => {
  const world = await Deployment.of("a", { partitions: 6_000, leaseMs: 10_000 });
  for (const id of "bcd") await world.start(id);
  await world.pass(8_000);
  expect([...world.nodes.values()].map((node) => node.ranges().length)).toEqual(
    Array(4).fill(1_500),
  );
});
