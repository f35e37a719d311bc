// A stop is paced like a drain while its successors are slow and it has time (decision 0117).
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { OwnedRange } from "../../../../src/library/fence/participant.ts";
import type { JoinOptions } from "../../../../src/library/node/join-options.ts";
import { StopTime } from "../../../../src/library/node/life/stop-time.ts";
import type { StorageNode } from "../../../../src/library/join/storage-node.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";

const LONG = { timeout: 120_000 };
const LOAD_MS = 1_000;

/** A node waits for what its listeners return, although the type of `on` does not say so. */
function listen(
  node: StorageNode,
  event: "acquired" | "releasing",
  listener: (range: OwnedRange) => unknown,
): void {
  node.on(event, listener);
}

/** Node z is the one that stops. Each node loads one range at a time. */
class Fleet extends VirtualNodes {
  /** The longest time that a range has waited for its load, including that of earlier ranges. */
  longestLoadMs = 0;
  /** The ids of z's ranges in the order of their flushes, and when each ended. */
  readonly flushes = new Map<string, number>();
  #stopStartMs = 0;

  /** `loadMs` has the load time of each node, and `own` the options of z. */
  static async of(
    loadMs: Record<string, number>,
    partitions: number,
    own: Partial<JoinOptions> = {},
  ): Promise<Fleet> {
    const fleet = new Fleet();
    for (const [id, ms] of Object.entries(loadMs)) await fleet.add(id, ms, id === "z" ? own : {});
    await fleet.create({ partitions, leaseMs: 10_000 });
    await fleet.pass(10_000 + partitions * Math.max(...Object.values(loadMs)));
    return Object.assign(fleet, { longestLoadMs: 0 });
  }

  get z(): StorageNode {
    return there(this.nodes.get("z"));
  }

  get lastFlushMs(): number {
    return Math.max(...this.flushes.values());
  }

  async add(id: string, loadMs: number, options: Partial<JoinOptions> = {}): Promise<void> {
    const node = await this.join(id, options);
    const load = this.queue(loadMs);
    listen(node, "acquired", async () => {
      const startMs = this.cluster.clock.nowMs();
      await load();
      this.longestLoadMs = Math.max(this.longestLoadMs, this.cluster.clock.nowMs() - startMs);
    });
  }

  /** Resolves after so much virtual time. */
  after(ms: number): Promise<void> {
    return new Promise((resolve) => void this.cluster.clock.after(ms, resolve));
  }

  /** Returns a job that takes `ms`, and of which one runs at a time. */
  queue(ms: number): () => Promise<void> {
    let last = Promise.resolve();
    return () => (last = last.then(() => (ms === 0 ? undefined : this.after(ms))));
  }

  flushWith(flush: () => Promise<void>): void {
    listen(this.z, "releasing", async ({ rangeId }) => {
      await flush();
      this.flushes.set(rangeId, this.cluster.clock.nowMs() - this.#stopStartMs);
    });
  }

  /** Resolves to how long the stop took. `meanwhile` runs once it has begun. */
  async stop(
    leave: () => Promise<void> = () => this.z.leave(),
    meanwhile?: () => Promise<unknown>,
  ): Promise<number> {
    const { clock } = this.cluster;
    this.#stopStartMs = clock.nowMs();
    let tookMs = -1;
    void leave().then(() => (tookMs = clock.nowMs() - this.#stopStartMs));
    await meanwhile?.();
    await this.cluster.until(() => tookMs >= 0, 120_000);
    return tookMs;
  }
}

const SLOW = { a: LOAD_MS, b: LOAD_MS, z: LOAD_MS };

describe("a stop whose successors are slow", LONG, () => {
  test.each([
    ["is slow too", LOAD_MS],
    ["is quick", 0],
  ])("lets few ranges queue at them, if the node itself %s", async (_, z) => {
    const fleet = await Fleet.of({ ...SLOW, z }, 72);
    expect(await fleet.stop()).toBeLessThan(18_000);
    await fleet.pass(15_000);
    expect(fleet.counts()).toEqual({ a: 36, b: 36 });
    expect(fleet.longestLoadMs).toBeLessThanOrEqual(3 * LOAD_MS);
  });

  test("is paced for a successor that has loaded nothing yet", async () => {
    const fleet = await Fleet.of({ z: LOAD_MS }, 12);
    await fleet.add("a", LOAD_MS);
    await fleet.stop();
    await fleet.pass(15_000);
    expect(fleet.counts()).toEqual({ a: 12 });
    expect(fleet.longestLoadMs).toBeLessThanOrEqual(3 * LOAD_MS);
  });

  test("serves the waiting ranges, and explain says why they wait", async () => {
    const fleet = await Fleet.of(SLOW, 72);
    await fleet.stop(undefined, async () => {
      await fleet.pass(3_500);
      const { epoch, rangeId, span } = there(fleet.z.ranges().at(-1));
      const claim = { keyspace: "kv", key: span.startKey, epoch, operationId: "op" };
      const result = await fleet.run(fleet.z.run(claim, () => 1, { isPosition: true }));
      expect(result).toMatchObject({ ok: true });
      const { message } = await fleet.run(fleet.client.ownership.explainRange({ rangeId }));
      expect(message).toContain("gets no more until");
    });
  });

  test("stays paced under a new leader", async () => {
    const fleet = await Fleet.of(SLOW, 72, { leaveTimeoutMs: 60_000 });
    await fleet.stop(undefined, async () => {
      await fleet.pass(2_500);
      fleet.cluster.crash(await fleet.cluster.leader(SHARD));
    });
    await fleet.pass(15_000);
    expect(fleet.counts()).toEqual({ a: 36, b: 36 });
    // The new leader measures the successors anew. Unpaced, ten ranges would queue at each.
    expect(fleet.longestLoadMs).toBeLessThanOrEqual(5 * LOAD_MS);
  });

  test.each([
    [undefined, 18_000],
    [8_000, 6_000],
    [40_000, 38_000],
  ])("with a timeout of %s ms hands the rest over after %i ms", async (timeoutMs, pacedMs) => {
    const fleet = await Fleet.of({ a: LOAD_MS, z: LOAD_MS }, 120);
    const tookMs = await fleet.stop(() => fleet.z.leave({ timeoutMs }));
    expect(tookMs).toBeGreaterThanOrEqual(pacedMs);
    expect(tookMs).toBeLessThan(pacedMs + 1_000);
    const owners = (await fleet.ranges()).map(({ descriptor }) => descriptor.owner?.nodeId);
    expect(new Set(owners)).toEqual(new Set("a"));
  });

  test("hands over first, and at once, the ranges that the node cannot serve", async () => {
    const sickIds = new Set<string>();
    const isHealthy = ({ rangeId }: { rangeId: string }): boolean => !sickIds.has(rangeId);
    const fleet = await Fleet.of(SLOW, 72, { isHealthy, flushConcurrency: 1 });
    fleet.flushWith(() => fleet.after(10));
    for (const { rangeId } of fleet.z.ranges().slice(-10)) sickIds.add(rangeId);
    fleet.z.checkHealth();
    await fleet.pass(600);
    await fleet.stop();
    const first = [...fleet.flushes].slice(0, 10);
    expect(new Set(first.map(([rangeId]) => rangeId))).toEqual(sickIds);
    expect(Math.max(...first.map(([, atMs]) => atMs))).toBeLessThan(LOAD_MS);
    expect(fleet.lastFlushMs).toBeGreaterThan(4_000);
  });
});

describe("a node that has to flush", LONG, () => {
  const ONE = { a: LOAD_MS, z: LOAD_MS };

  test.each<[string, Partial<JoinOptions>, (z: StorageNode) => Promise<void>, number]>([
    ["by default", {}, (z) => z.leave(), 5_000],
    ["with a long drainMs", { drainMs: 60_000 }, (z) => z.leave(), 5_000],
    ["if its seat leaves", {}, (z) => z.seat.leave(), 5_000],
    ["with leaveTimeoutMs", { leaveTimeoutMs: 30_000 }, (z) => z.leave(), 15_000],
    ["with timeoutMs", {}, (z) => z.leave({ timeoutMs: 30_000 }), 15_000],
  ])("is paced for a limited time %s", async (_, own, leave, pacedMs) => {
    const fleet = await Fleet.of(ONE, 60, own);
    fleet.flushWith(() => Promise.resolve());
    await fleet.stop(() => leave(fleet.z));
    expect(fleet.flushes.size).toBe(30);
    expect(fleet.lastFlushMs).toBeGreaterThanOrEqual(pacedMs);
    expect(fleet.lastFlushMs).toBeLessThan(pacedMs + 500);
  });

  test.each([
    ["in its own queue", undefined, 280, true],
    ["four at a time", 4, 1_050, false],
    ["all at once", 30, 7_000, false],
  ])("ends slow flushes %s before Docker would kill it", async (_, atOnce, ms, isQueued) => {
    const fleet = await Fleet.of(ONE, 60, { flushConcurrency: atOnce });
    fleet.flushWith(isQueued ? fleet.queue(ms) : () => fleet.after(ms));
    expect(await fleet.stop()).toBeLessThan(10_000);
    expect(fleet.flushes.size).toBe(30);
  });
});

describe("a stop is not paced", LONG, () => {
  test("if the nodes load quickly, even for a successor that has no range yet", async () => {
    const fleet = await Fleet.of({ z: 0 }, 72, { flushConcurrency: 72 });
    fleet.flushWith(() => fleet.after(1_000));
    await fleet.add("a", 0);
    expect(await fleet.stop()).toBeLessThan(1_500);
  });

  test("by a successor that has proved to be quick", async () => {
    const fleet = await Fleet.of({ a: 0, z: LOAD_MS }, 72, { flushConcurrency: 72 });
    fleet.flushWith(() => fleet.after(1_000));
    expect(await fleet.stop()).toBeLessThan(1_500);
  });

  test("if the node is of a release that does not offer to wait", async () => {
    const spy = vi.spyOn(StopTime.prototype, "report").mockReturnValue({});
    onTestFinished(() => spy.mockRestore());
    const fleet = await Fleet.of(SLOW, 72);
    expect(await fleet.stop()).toBeLessThan(500);
  });

  test("if the node has finished no load, and so serves nothing", async () => {
    const fleet = new Fleet();
    await fleet.add("a", LOAD_MS);
    listen(await fleet.join("z"), "acquired", ({ signal }) => {
      return new Promise((resolve) => signal.addEventListener("abort", resolve));
    });
    await fleet.create({ partitions: 24, leaseMs: 10_000 });
    await fleet.pass(20_000);
    expect(await fleet.stop()).toBeLessThan(500);
  });

  test("if the node is a worker, which stops all its calls at once", async () => {
    const fleet = await Fleet.of({ a: LOAD_MS }, 24);
    const worker = await fleet.run(
      fleet.cadastre.work(
        "kv",
        ({ stopping }) => new Promise((resolve) => stopping.addEventListener("abort", resolve)),
        { id: "w", dataDir: "w" },
      ),
    );
    await fleet.add("b", LOAD_MS, { keyspaces: ["kv"] });
    await fleet.pass(60_000);
    expect(worker.ranges().length).toBeGreaterThanOrEqual(8);
    expect(await fleet.stop(() => worker.leave())).toBeLessThan(500);
  });

  test("once the node's reports have stopped", async () => {
    const fleet = await Fleet.of({ a: LOAD_MS, z: LOAD_MS }, 120, { leaveTimeoutMs: 60_000 });
    const tookMs = await fleet.stop(undefined, async () => {
      await fleet.pass(1_000);
      const { ownership } = fleet.client;
      const report = ownership.reportReadiness.bind(ownership);
      // The leader ignores a report whose number is old.
      vi.spyOn(ownership, "reportReadiness").mockImplementation((request, options) =>
        report(request.owner.nodeId === "z" ? { ...request, sequence: 0 } : request, options),
      );
      await fleet.pass(7_000);
      const owners = (await fleet.ranges()).map(({ descriptor }) => descriptor.owner?.nodeId);
      expect(new Set(owners)).toEqual(new Set("a"));
    });
    expect(tookMs).toBeLessThan(9_000);
  });
});
