// Placement follows readiness (law 39), with whole servers and real nodes on virtual time.
import { describe, expect, test } from "vitest";
import { takeSeat } from "../../../../src/library/fence/seat.ts";
import type { KeyspaceOptions } from "../../../../src/index.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { MemoryEpochs } from "../../../library/fence/support.ts";
import { followerAndLeader } from "../../../kit/virtual/calls.ts";
import { SHARD, WAIT } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";

const EVEN = { a: 4, b: 4, c: 4 };

class Ward extends VirtualNodes {
  fails: (nodeId: string, rangeId: string, keyspace: string) => boolean = () => false;

  static async start(keyspace: KeyspaceOptions = {}, counts: Record<string, number> = EVEN) {
    const ward = new Ward();
    for (const id of ["a", "b", "c"]) await ward.add(id, keyspace.data === "local");
    await ward.create(keyspace);
    await ward.pass(8_000);
    await ward.until(counts);
    ward.events.length = 0;
    return ward;
  }

  add(id: string, hasMover = false) {
    const mover = hasMover ? new MemoryStore() : undefined;
    return this.join(id, {
      mover,
      isHealthy: ({ keyspace, rangeId }) => !this.fails(id, rangeId, keyspace),
    });
  }

  rangeIds(id: string): string[] {
    return there(this.nodes.get(id))
      .ranges()
      .map(({ rangeId }) => rangeId);
  }

  /**
   * Lets time pass. Returns for how long some range lacked a healthy owner, and how many did at
   * most.
   */
  async outage(ms: number) {
    const outage = { ms: 0, ranges: 0 };
    for (let passedMs = 0; passedMs < ms; passedMs += 50) {
      await this.pass(50);
      const served = [...this.nodes.keys()].flatMap((id) =>
        this.rangeIds(id).filter((rangeId) => !this.fails(id, rangeId, "kv")),
      );
      if (served.length < 12) outage.ms += 50;
      outage.ranges = Math.max(outage.ranges, 12 - served.length);
    }
    return outage;
  }

  async epochs() {
    return (await this.ranges()).map(({ descriptor }) => descriptor.epoch);
  }

  /** Asks a follower, which has no reports. */
  async explain(rangeId = "") {
    const { follower } = await followerAndLeader(this.cluster);
    const { ownership } = this.cluster.at(follower);
    return (await this.cluster.answer(ownership.explainRange({ rangeId }, WAIT))).message;
  }
}

describe.each<KeyspaceOptions>([
  { data: "shared" },
  { data: "local" },
  { data: "local", replicas: 2 },
])("%o", (keyspace) => {
  test("a sick node is emptied, tried with one range, and refilled once it is well", async () => {
    const ward = await Ward.start(keyspace);
    ward.fails = (id) => id === "c";
    await ward.pass(6_500);
    expect(ward.rangeIds("a").length + ward.rangeIds("b").length).toBe(12);
    await ward.pass(7_000);
    const outage = await ward.outage(50_000);
    expect(outage.ranges).toBe(1);
    expect(outage.ms).toBeLessThan(2_000);
    expect(await ward.explain(ward.rangeIds("a")[0])).toMatch(
      /c is unready \(.+\), and may be tried again in \d+s/,
    );
    ward.fails = () => false;
    await ward.until(EVEN, 60_000);
  });

  test("ranges stay put when all nodes fall sick and recover a little apart", async () => {
    const ward = await Ward.start(keyspace);
    const before = await ward.epochs();
    for (const [ids, ms] of [
      ["a", 1_000],
      ["abc", 15_000],
      ["bc", 3_000],
      ["c", 3_000],
      ["", 12_000],
    ] as const) {
      ward.fails = (id) => ids.includes(id);
      await ward.pass(ms);
      if (ids === "abc") expect(await ward.reasons()).toEqual(["unready"]);
    }
    expect(await ward.epochs()).toEqual(before);
  });
});

test.each(["count", "load"] as const)(
  "sickness is per keyspace, and a paused balancer by %s still heeds it",
  async (balanceBy) => {
    const ward = await Ward.start();
    await ward.create({}, "other");
    const { keyspaces } = ward.client;
    await ward.run(keyspaces.updateBalancing({ keyspace: "kv", balanceBy }));
    await ward.run(keyspaces.pauseBalancer({ durationMs: 60_000 }));
    ward.fails = (id, _, keyspace) => id === "c" && keyspace === "kv";
    await ward.until({ a: 10, b: 10, c: 4 }, 6_000);
    expect((await ward.run(keyspaces.getBalancer({ keyspace: "kv" }))).message).toContain(
      "c is unready",
    );
  },
);

test("a node that fails one range is given another instead", async () => {
  const ward = await Ward.start();
  const [bad] = ward.rangeIds("c");
  ward.fails = (id, rangeId) => id === "c" && rangeId === bad;
  await ward.pass(30_000);
  expect(ward.counts()).toEqual(EVEN);
  await ward.run(
    there(ward.nodes.get(ward.rangeIds("a").includes(there(bad)) ? "a" : "b")).leave(),
  );
  await ward.pass(500);
  expect(ward.rangeIds("c")).not.toContain(bad);
});

test("a range that fails everywhere slows down, and balancing goes on", async () => {
  const ward = await Ward.start();
  const bad = (await ward.ranges())[0]?.descriptor.rangeId;
  ward.fails = (_, rangeId) => rangeId === bad;
  await ward.pass(30_000);
  const [epoch] = await ward.epochs();
  expect(await ward.explain(bad)).toContain("3 owners in a row have failed it");
  await ward.add("d");
  await ward.pass(30_000);
  expect(ward.rangeIds("d")).toHaveLength(3);
  expect((await ward.epochs())[0]).toBe(epoch);
});

test("ranges that are stuck on sick nodes reach an emptied node that has recovered", async () => {
  const ward = await Ward.start();
  ward.fails = (id) => id === "c";
  await ward.until({ a: 6, b: 6 });
  ward.fails = (id) => id !== "c";
  await ward.cluster.until(() => ward.rangeIds("c").length === 12, 25_000);
  expect((await ward.outage(2_000)).ms).toBe(0);
});

test("a single range finds the one node that has recovered", async () => {
  const ward = await Ward.start({ partitions: 1 }, { a: 1 });
  ward.fails = () => true;
  await ward.pass(30_000);
  ward.fails = (id) => id !== "b";
  await ward.until({ b: 1 }, 200_000);
  expect(ward.events.filter((event) => event.endsWith("+")).length).toBeLessThan(5);
});

test("a new leader gives an emptied node one range, and a leave avoids it while it can", async () => {
  const ward = await Ward.start();
  ward.fails = (id) => id === "c";
  await ward.until({ a: 6, b: 6 });
  ward.cluster.crash(await ward.cluster.leader(SHARD));
  await ward.pass(3_000);
  const outage = await ward.outage(8_000);
  expect(outage.ranges).toBe(1);
  expect(outage.ms).toBeLessThan(1_000);
  await ward.run(there(ward.nodes.get("a")).leave());
  await ward.until({ b: 12 }, 500);
  await ward.run(there(ward.nodes.get("b")).leave());
  expect(
    (await ward.ranges()).filter(({ descriptor }) => descriptor.owner?.nodeId === "c"),
  ).toHaveLength(12);
});

test("a node that makes no reports is sick when it lets its leases expire", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  const {
    client,
    cluster: { clock },
  } = placed;
  let [isHealthy, nonce] = [true, 0];
  const identity = { nodeId: "old", dataUuid: "1".repeat(32), addresses: ["old:1"] };
  const ports = {
    client,
    clock,
    timers: clock,
    epochs: new MemoryEpochs(),
    freshNonce: () => ++nonce,
  };
  await placed.run(
    takeSeat({ keyspaces: "all", ...identity, ...ports, isHealthy: () => isHealthy }),
  );
  await placed.until({ a: 4, b: 4 });
  await placed.pass(2_000);
  isHealthy = false;
  await placed.until({ a: 6, b: 6 });
  placed.cluster.crash(await placed.cluster.leader(SHARD));
  await placed.pass(3_000);
  placed.events.length = 0;
  await placed.pass(60_000);
  expect(placed.events.filter((event) => event.endsWith("-"))).toHaveLength(1);
  isHealthy = true;
  await placed.until({ a: 4, b: 4 }, 60_000);
});

test.each([
  ["abandon", true],
  ["leave", false],
] as const)("a node that ends by %s every 70 s is blamed: %s", async (end, isBlamed) => {
  const placed = await VirtualNodes.with(["a", "b"]);
  for (let run = 0; run < 3; run++) {
    await placed.pass(62_000);
    await placed.run(there(placed.nodes.get("b"))[end]());
    await placed.pass(8_000);
    await placed.join("b");
  }
  await placed.pass(20_000);
  expect(placed.counts()).toEqual(isBlamed ? { a: 12 } : { a: 6, b: 6 });
  await placed.until({ a: 6, b: 6 }, 100_000);
});
