/**
 * What a server does about the leaderships that it holds too many of, on virtual time: the driver
 * alone, and on whole servers.
 */

import { expect, test } from "vitest";
import type { GroupId, ReplicaId, ServerId } from "../../../src/common/base/brands.ts";
import { HANDED_OVER_HOLD_MS } from "../../../src/directory/replica/leader-spread.ts";
import { configurationOf } from "../../../src/directory/raft/configuration.ts";
import type { RaftStatus } from "../../../src/directory/raft/inspect/status.ts";
import {
  LeaderSpreader,
  type SpreadGroup,
} from "../../../src/directory/server/features/cluster/leader-spreader.ts";
import { DutyRunner } from "../../../src/directory/server/groups/duty-runner.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { clusterWith, others } from "../../kit/virtual/calls.ts";
import { ROOT, SHARD, type VirtualCluster, WAIT } from "../../kit/virtual/cluster.ts";
import { QUIET } from "../../kit/values.ts";

const SETTLE_MS = 9_600;
const SELF = 1 as ServerId;

class FakeGroup implements SpreadGroup {
  readonly group: GroupId;
  leaderServerId: ServerId | undefined = SELF;
  term = 1;
  isLeaderReady = true;
  transferTarget: ReplicaId | undefined;
  /** Of servers 2 and 3: how far each is behind. */
  lags = [0, 0];
  mode: "probe" | "replicate" = "replicate";
  configuration = configurationOf([1, 2, 3] as ReplicaId[]);
  /** Servers that it was asked to move to, and what comes of it. */
  readonly asked: number[] = [];
  outcome: "moved" | "aborted" | "never" = "moved";

  constructor(group: number) {
    this.group = group as GroupId;
  }

  get replica(): SpreadGroup["replica"] {
    return {
      core: { term: this.term, status: () => this.#status() } as never,
      transferLeadership: (target) => {
        this.asked.push(target);
        if (this.outcome === "never") return new Promise(() => {});
        if (this.outcome === "moved") this.moveTo(target);
        return Promise.resolve(this.outcome);
      },
    };
  }

  moveTo(server: number): void {
    this.leaderServerId = server as ServerId;
    this.term++;
  }

  #status(): Partial<RaftStatus> {
    const { isLeaderReady, transferTarget, mode, configuration } = this;
    const progress = this.lags.map((lag, at) => ({
      peer: (at + 2) as ReplicaId,
      mode,
      matchIndex: 1_000 - lag,
    }));
    return { isLeaderReady, transferTarget, lastIndex: 1_000, progress, configuration } as never;
  }
}

/** One of three servers, with so many groups, all of which it leads. */
class Fixture {
  readonly clock = new VirtualClock();
  readonly groups: FakeGroup[];
  readonly unreached = new Set<number>();
  readonly slow = new Set<number>();
  readonly drain = new AbortController();
  mayMove = true;
  sessionCount = 0;
  handedOver: GroupId[] = [];
  readonly #runner = new DutyRunner(this.clock);

  constructor(groups: number) {
    this.groups = Array.from({ length: groups }, (_, group) => new FakeGroup(group));
    const { duties } = new LeaderSpreader({
      self: SELF,
      groups: () => this.groups,
      sessionCount: (group) => (group === 0 ? 0 : this.sessionCount),
      host: { takeHandedOver: () => this.handedOver.splice(0) },
      others: () => [2, 3] as ServerId[],
      isReachable: (server) => !this.unreached.has(server),
      wantsNoGroups: (server) => this.slow.has(server),
      clock: this.clock,
      logger: QUIET,
      settleMs: SETTLE_MS,
      mayMove: () => this.mayMove,
      drain: this.drain.signal,
    });
    this.#runner.add(...duties);
  }

  async run(ms: number): Promise<void> {
    const endMs = this.clock.nowMs() + ms;
    while (this.clock.nowMs() < endMs) {
      this.#runner.tick();
      await this.clock.advance(50);
    }
  }

  /** "group>server" in the order of groups. */
  get asked(): string[] {
    return this.groups.flatMap(({ group, asked }) => asked.map((to) => `${group}>${to}`));
  }
}

test("one leadership at a time, with a settling time between, until all lead as many", async () => {
  const server = new Fixture(6);
  await server.run(SETTLE_MS - 100);
  expect(server.asked).toEqual([]);
  await server.run(1_200);
  expect(server.asked).toEqual(["5>2"]);
  await server.run(SETTLE_MS - 1_200);
  expect(server.asked).toEqual(["5>2"]);
  await server.run(10 * SETTLE_MS);
  expect(server.asked).toEqual(["2>3", "3>2", "4>3", "5>2"]);
});

test.each([
  [2, 100, ["1>2"]],
  [2, 101, ["0>2"]],
  [3, 101, ["0>3", "2>2"]],
])("of %i groups with %i sessions a shard, %j move", async (groups, sessionCount, moved) => {
  const server = Object.assign(new Fixture(groups), { sessionCount });
  await server.run(10 * SETTLE_MS);
  expect(server.asked).toEqual(moved);
});

test("a shard with many sessions stays until a root that was handed over may move", async () => {
  const server = Object.assign(new Fixture(2), { sessionCount: 101, handedOver: [0 as GroupId] });
  await server.run(HANDED_OVER_HOLD_MS - 1_000);
  expect(server.asked).toEqual([]);
  await server.run(3_000);
  expect(server.asked).toEqual(["0>2"]);
});

test("while one transfer runs, no other is begun; one that failed waits a minute", async () => {
  const server = new Fixture(4);
  for (const group of server.groups) group.outcome = "never";
  await server.run(3 * SETTLE_MS);
  expect(server.asked).toEqual(["3>2"]);
  const failing = new Fixture(4);
  for (const group of failing.groups) group.outcome = "aborted";
  await failing.run(SETTLE_MS + 59_000);
  expect(failing.asked).toEqual(["3>2"]);
  await failing.run(3_000);
  expect(failing.asked).toEqual(["3>2", "3>2"]);
});

test("a server that was slow gets nothing until it wants groups again", async () => {
  const server = new Fixture(3);
  server.slow.add(2);
  await server.run(5 * SETTLE_MS);
  expect(server.asked).toEqual(["2>3"]);
  server.slow.clear();
  await server.run(2 * SETTLE_MS);
  expect(server.asked).toEqual(["1>2", "2>3"]);
});

test("a server that has just come back gets nothing, nor does a replica that is behind", async () => {
  const server = new Fixture(3);
  server.unreached.add(2);
  await server.run(SETTLE_MS - 1_000);
  server.unreached.delete(2);
  await server.run(3_000);
  expect(server.asked).toEqual(["2>3"]);
  const behind = new Fixture(3);
  for (const group of behind.groups) group.lags = [257, 0];
  await behind.run(SETTLE_MS + 1_100);
  expect(behind.asked).toEqual(["2>3"]);
  const probed = new Fixture(3);
  for (const group of probed.groups) group.mode = "probe";
  await probed.run(3 * SETTLE_MS);
  expect(probed.asked).toEqual([]);
});

test("a group that is not ready, or is moved by somebody already, is left alone", async () => {
  const server = new Fixture(3);
  const [, , last] = server.groups;
  if (last === undefined) throw new Error("there are three groups");
  last.isLeaderReady = false;
  await server.run(SETTLE_MS + 1_100);
  expect(server.asked).toEqual(["1>2"]);
  const moving = new Fixture(3);
  for (const group of moving.groups) group.transferTarget = 3 as ReplicaId;
  await moving.run(3 * SETTLE_MS);
  expect(moving.asked).toEqual([]);
});

test("a learner is given nothing, and nothing moves while voters change", async () => {
  const server = new Fixture(3);
  const [one, two, three] = [1, 2, 3] as [ReplicaId, ReplicaId, ReplicaId];
  for (const group of server.groups) {
    group.configuration = { ...configurationOf([one, three]), learners: [two] };
  }
  await server.run(SETTLE_MS + 1_100);
  expect(server.asked).toEqual(["2>3"]);
  const changing = new Fixture(3);
  for (const group of changing.groups) {
    group.configuration = { ...configurationOf([one, two, three]), outgoing: [one, two] };
  }
  await changing.run(3 * SETTLE_MS);
  expect(changing.asked).toEqual([]);
});

test("what was handed over here stays for five minutes, and goes then", async () => {
  const server = new Fixture(2);
  server.handedOver = [0, 1] as GroupId[];
  await server.run(HANDED_OVER_HOLD_MS);
  expect(server.asked).toEqual([]);
  await server.run(2_000);
  expect(server.asked).toEqual(["1>2"]);
});

test("a new term counts as a change, also of the same leader", async () => {
  const server = new Fixture(3);
  await server.run(SETTLE_MS - 1_000);
  for (const group of server.groups) group.term++;
  await server.run(SETTLE_MS - 1_000);
  expect(server.asked).toEqual([]);
});

test("a server that drains, or is told not to, gives nothing away by itself", async () => {
  const server = new Fixture(3);
  server.mayMove = false;
  await server.run(3 * SETTLE_MS);
  expect(server.asked).toEqual([]);
  server.mayMove = true;
  server.drain.abort();
  await server.run(3 * SETTLE_MS);
  expect(server.asked).toEqual([]);
});

// ---- Whole servers.

async function leaders(cluster: VirtualCluster, groups = 2): Promise<ServerId[]> {
  const found: ServerId[] = [];
  for (let group = 0; group < groups; group++) found.push(await cluster.leader(group as GroupId));
  return found;
}

/** A cluster in which one server was elected by both groups. */
async function unevenCluster(): Promise<VirtualCluster> {
  for (let seed = 0; seed < 50; seed++) {
    const cluster = await clusterWith([], { seed });
    const [root, shard] = await leaders(cluster);
    if (root === shard) return cluster;
  }
  throw new Error("some election gives both to one");
}

test("of two groups that one server leads, the shard goes to another, and then all stays", async () => {
  const cluster = await unevenCluster();
  const [former] = await leaders(cluster);
  await cluster.clock.advance(2 * SETTLE_MS);
  const [root, shard] = await leaders(cluster);
  expect(root).toBe(former);
  expect(shard).not.toBe(former);
  const { term } = cluster.core(former as ServerId).groups.root.replica.core;
  await cluster.clock.advance(10 * SETTLE_MS);
  expect(await leaders(cluster)).toEqual([root, shard]);
  expect(cluster.core(former as ServerId).groups.root.replica.core.term).toBe(term);
});

test("a server that comes back gets its share of five groups, and then nothing moves", async () => {
  const cluster = await clusterWith([], { shards: 4 });
  const gone = await cluster.leader(4 as GroupId);
  cluster.crash(gone);
  await leaders(cluster, 5);
  cluster.restart(gone);
  // Four moves at most, each after a settling time and up to one more for each fuller server.
  await cluster.clock.advance(10 * SETTLE_MS);
  const settled = await leaders(cluster, 5);
  const shares = cluster.ids.map((id) => settled.filter((leader) => leader === id).length);
  expect(shares.toSorted((a, b) => b - a)).toEqual([2, 2, 1]);
  await cluster.clock.advance(2 * SETTLE_MS);
  expect(await leaders(cluster, 5)).toEqual(settled);
});

test("what an operator has moved is not moved back for five minutes", async () => {
  const cluster = await unevenCluster();
  const [both] = (await leaders(cluster)) as [ServerId];
  const [target] = others(cluster, both) as [ServerId];
  for (const group of [ROOT, SHARD]) {
    const request = { group, toServerId: target };
    await cluster.answer(cluster.at(both).cluster.transferLeader(request, WAIT));
  }
  await cluster.clock.advance(HANDED_OVER_HOLD_MS - SETTLE_MS);
  expect(await leaders(cluster)).toEqual([target, target]);
  await cluster.clock.advance(3 * SETTLE_MS);
  const [root, shard] = await leaders(cluster);
  expect([root === target, shard === target]).toEqual([true, false]);
});

test("a dead shard does not stop the spreading of the others, but a dead root does", async () => {
  for (const [dead, asked] of [
    [3, ["1>3", "2>2"]],
    [0, []],
  ] as const) {
    const server = new Fixture(4);
    for (const one of server.groups) if (one.group === dead) one.leaderServerId = undefined;
    await server.run(4 * SETTLE_MS);
    expect(server.asked).toEqual(asked);
  }
});
