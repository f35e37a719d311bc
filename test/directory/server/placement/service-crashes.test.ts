// Laws 39 and 44 for a service that crashes or hangs while its node lives, as behind a sidecar.
import { expect, test } from "vitest";
import { BLAME_TUNING } from "../../../../src/directory/balancer/observe/blame/suspects.ts";
import { TUNING } from "../../../../src/directory/balancer/tuning.ts";
import { StorageNode } from "../../../../src/library/join/storage-node.ts";
import { World } from "../../../kit/virtual/world.ts";
import { there } from "../../../kit/there.ts";

const CRASH = { why: "the service exited with code 1", isCrash: true };
const LONG = { timeout: 120_000 };

class Services extends World {
  readonly down = new Set<string>();

  static async of(ids: string): Promise<Services> {
    const world = new Services();
    await world.keyspace({ placement: "auto", partitions: 12, leaseMs: 10_000 });
    for (const id of ids)
      world.nodes.set(id, await world.join(id, { isHealthy: () => !world.down.has(id) }));
    await world.pass(BLAME_TUNING.provenMs + 10_000);
    return world;
  }

  /** Returns the function that says that the service's processes have all ended. */
  beginCrash(id: string): () => void {
    const node = this.node(id);
    this.down.add(id);
    StorageNode.faults(node).set(CRASH);
    node.checkHealth();
    return () => StorageNode.faults(node).onEnded((ids) => node.seat.release(ids));
  }

  restart(id: string): void {
    this.down.delete(id);
    StorageNode.faults(this.node(id)).set(undefined);
    this.node(id).checkHealth();
  }

  /** By range id: the node whose service serves it. */
  layout(): Record<string, string> {
    const up = [...this.nodes].filter(([id]) => !this.down.has(id));
    return Object.fromEntries(
      up.flatMap(([id, node]) => node.ranges().map(({ rangeId }) => [rangeId, id])),
    );
  }

  get servedCount(): number {
    return Object.keys(this.layout()).length;
  }

  async msUntil(check: () => boolean): Promise<number> {
    const startMs = this.clock.nowMs();
    await this.until(check);
    return this.clock.nowMs() - startMs;
  }

  async problems(): Promise<string[]> {
    const { problems } = await this.cadastre.client.directory.getVerdict({});
    return problems.map(({ cause, kind, subject }) => `${kind} ${subject}: ${cause}`);
  }
}

test("ranges leave when the service's last process has ended, and go home after", async () => {
  const world = await Services.of("abc");
  const before = world.layout();
  const end = world.beginCrash("a");
  await world.pass(1_500);
  expect(world.node("a").ranges()).toHaveLength(4);
  end();
  expect(await world.msUntil(() => world.servedCount === 12)).toBeLessThan(1_000);
  await world.pass(30_000);
  expect(world.node("a").ranges()).toEqual([]);
  expect(await world.problems()).toEqual([expect.stringMatching(/^nodeUnready a: .* code 1/)]);

  world.restart("a");
  const homeMs = await world.msUntil(() => world.node("a").ranges().length > 0);
  expect(Math.floor(homeMs / 1_000)).toBe(TUNING.settleMs / 1_000);
  await world.pass(5_000);
  expect(world.layout()).toEqual(before);
  expect(await world.problems()).toEqual([]);
});

test.each(["no change", "a stop", "a drain"])(
  "the leases of a service that may have survivors run out, with %s",
  async (what) => {
    const world = await Services.of("abc");
    world.beginCrash("a");
    if (what === "a stop") void world.node("a").leave({ timeoutMs: 1_000 });
    if (what === "a drain") await world.cadastre.client.ownership.drainNode({ nodeId: "a" });
    const tookMs = await world.msUntil(() => world.servedCount > 8);
    expect(tookMs).toBeGreaterThan(6_000);
    expect(tookMs + (await world.msUntil(() => world.servedCount === 12))).toBeLessThan(12_000);
  },
);

test.each([20, 500, 2_000])(
  "a port that closes %i ms before a crash delays no return",
  async (ms) => {
    const world = await Services.of("abc");
    world.down.add("a");
    world.node("a").checkHealth();
    await world.pass(ms);
    world.beginCrash("a")();
    await world.until(() => world.servedCount === 12);
    world.restart("a");
    const homeMs = await world.msUntil(() => world.node("a").ranges().length > 0);
    expect(Math.floor(homeMs / 1_000)).toBe(TUNING.settleMs / 1_000);
  },
);

test("the only node serves again as soon as its service is back", async () => {
  const world = await Services.of("a");
  for (const downMs of [20, 200, 1_300, 5_000]) {
    world.beginCrash("a")();
    await world.pass(downMs);
    world.restart("a");
    await world.pass(1_000);
    expect(world.servedCount, `after ${downMs} ms`).toBe(12);
    await world.pass(BLAME_TUNING.runMs / 30);
  }
});

test("a service that keeps crashing gets no ranges, however quickly it restarts", async () => {
  const world = await Services.of("abc");
  for (let crashes = 0; crashes < BLAME_TUNING.crashCount; crashes++) {
    await world.until(() => world.node("a").ranges().length === 4);
    world.beginCrash("a")();
    await world.pass(300);
    world.restart("a");
  }
  await world.pass(10_000);
  expect([world.node("a").ranges().length, world.servedCount]).toEqual([0, 12]);
  expect(await world.problems()).toEqual([expect.stringMatching(/^nodeCrashing a/)]);
  await world.until(() => world.node("a").ranges().length > 0);
});

test("a range that crashes every service is parked, and the others are served", LONG, async () => {
  const world = await Services.of("abcd");
  const { rangeId } = there(world.node("a").ranges()[0]);
  let crashCount = 0;
  for (let ms = 0; ms < 150_000; ms += 500) {
    await world.pass(500);
    const id = world.layout()[rangeId];
    if (id === undefined) continue;
    crashCount++;
    world.beginCrash(id)();
    void world.pass(300).then(() => world.restart(id));
  }
  expect(crashCount).toBeLessThan(12);
  expect((await world.cadastre.client.ownership.explainRange({ rangeId })).reason).toBe("parked");
  expect(world.servedCount).toBe(11);
});

test("a service that looks hung is a problem in the verdict, and keeps its ranges", async () => {
  const world = await Services.of("ab");
  const before = world.layout();
  StorageNode.faults(world.node("a")).set({ why: "it reads\u001b nothing", isCrash: false });
  await world.pass(20_000);
  expect(await world.problems()).toEqual([expect.stringMatching(/^nodeUnready a: it reads {2}no/)]);
  expect(world.layout()).toEqual(before);
  StorageNode.faults(world.node("a")).set(undefined);
  await world.pass(2_000);
  expect(await world.problems()).toEqual([]);
});
