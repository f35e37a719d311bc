/**
 * Heartbeat nodes beside library nodes in the data simulation's world, where shards split, move
 * and are restored. Each round has one such event amid hand-overs and faults, and must then come to
 * rest. At the end, the nodes must keep serving while a shard or a server stays broken.
 */

import type { GroupId, ServerId } from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { CLOCK_RATE_ERROR } from "../../../src/common/base/time/lease-timing.ts";
import type { Forwarder } from "../../../src/directory/replica/ports.ts";
import { createServerCore } from "../../../src/directory/server/process/server-core.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { restore } from "../../directory/backup/support.ts";
import { there } from "../../kit/there.ts";
import { KEEPS_SERVING, TABLE_IS_TRUE } from "../data/checks/properties.ts";
import { FAULT_MS, FAULTS } from "../data/faults.ts";
import { BOUNDS, KEYS } from "../data/layout.ts";
import { SERVERS } from "../data/links.ts";
import { backUp, insist, lookUp, moveShard, reshape } from "../data/operations.ts";
import { rejectionOf } from "../data/rejection.ts";
import type { DataWorld, Profile } from "../data/world.ts";
import { must } from "../properties/must.ts";
import { PART_BYTES } from "../shape.ts";
import { Guards } from "./guards.ts";
import { HEARTBEAT_IDS, HeartbeatNodes, REST_WITHIN_MS } from "./nodes.ts";

const [AUTO, MANUAL] = ["auto", "manual"];
const LIBRARY_IDS = ["a", "b"];
export const RATES = [1 - CLOCK_RATE_ERROR, 1, 1 + CLOCK_RATE_ERROR];
const ROUNDS = 3;
/** Long ticks halve the cost of a seed. */
export const RAFT = {
  tickMs: 100,
  electionTimeoutTicksMin: 10,
  electionTimeoutTicksMax: 16,
  heartbeatTicks: 1,
  leaseReads: false,
};
const STEP_MS = 50;

/** Holds back a report that another server has read, for as long as the promise is pending. */
interface Reports {
  hold?: (group: GroupId) => Promise<unknown> | undefined;
}

export function heartbeatProfile(seed: number): Profile {
  const prng = Prng.fromSeed(seed * 7 + 1);
  const [heartbeatPartBytes, most] = [prng.pick(PART_BYTES), prng.pick([4, 30, 100_000])];
  const reports: Reports = {};
  const create: typeof createServerCore = (options) => {
    const forward: Forwarder["forward"] = async (to, call) => {
      const answer = await options.forwarder.forward(to, call);
      if (call.method?.includes("RenewForNode") === true) await reports.hold?.(call.group);
      return answer;
    };
    return createServerCore({ ...options, heartbeatPartBytes, forwarder: { forward } });
  };
  return {
    options: {
      ...(seed % 3 === 2 && { count: 5, shardReplicas: 3 }),
      raft: RAFT,
      history: { changesMax: most, revisionsMax: most },
      rateOf: () => prng.pick(RATES),
      coreOf: () => create,
    },
    run: (world) => new HeartbeatRun(world, reports).run(),
  };
}

class HeartbeatRun {
  readonly #world: DataWorld;
  readonly #guards: Guards;
  readonly #nodes: HeartbeatNodes;
  readonly #leaseMs: number;
  #held: { readonly group: GroupId; readonly until: Promise<unknown> } | undefined;
  #isActive = false;

  constructor(world: DataWorld, reports: Reports) {
    const { cluster, events, pacer, prng } = world;
    this.#world = world;
    // With a short lease, a node leaves its server before a report can be late enough.
    this.#leaseMs = prng.pick([cluster.ids.length > 3 ? 18_000 : 3_000, 9_000]);
    this.#guards = new Guards(world);
    this.#nodes = new HeartbeatNodes({
      clock: cluster.clock,
      prng,
      events,
      samples: this.#guards.samples,
      rates: RATES,
      serverIds: () => cluster.ids,
      serverAt: (id) =>
        cluster.runningIds.includes(id)
          ? { core: cluster.core(id), clock: world.clockOf(id) }
          : undefined,
      root: () => (cluster.runningIds.length > 0 ? cluster.root : undefined),
      look: (process) => this.#guards.check([process]),
      onBug: pacer.fail,
    });
    reports.hold = (group) => {
      events.count("report from another server");
      return this.#held?.group === group ? this.#held.until : undefined;
    };
  }

  async run(): Promise<void> {
    const { prng } = this.#world;
    await this.#wait(this.#setUp());
    this.#world.pacer.inBackground(this.#keepChecking());
    await this.#rest();
    await this.#wait(this.#attempt(this.#splitWithLateReports()));
    await this.#rest();
    const happenings = [
      () => this.#split(prng.pick([AUTO, MANUAL]), prng.pick(BOUNDS)),
      () => this.#splitWithLateReports(),
      () => this.#moveShard(),
      () => this.#restore(),
    ];
    for (let round = 0; round < ROUNDS; round++) {
      await this.#wait(this.#amidFaults(prng.pick(happenings)));
      await this.#rest();
    }
    await (prng.chance(0.5) ? this.#keepShardDown() : this.#keepServerCutOff());
  }

  async #setUp(): Promise<void> {
    const world = this.#world;
    const { cadastre } = world;
    for (const keyspace of [AUTO, MANUAL]) {
      const [placement, leaseMs] = [
        keyspace === MANUAL ? "manual" : "auto",
        this.#leaseMs,
      ] as const;
      await cadastre.ensureKeyspace(keyspace, { kind: "range", data: "none", placement, leaseMs });
      this.#guards.samples.add(keyspace, [...BOUNDS, ...KEYS]);
      world.pacer.inBackground(world.map.watch(keyspace));
      const splitAt = async (key: string): Promise<void> => {
        const range = await lookUp(world, keyspace, key);
        const split = { group: range.group, range: expectedOf(range), splitKey: utf8ToBytes(key) };
        await cadastre.client.ownership.splitRange({ ...split, atOnce: true });
      };
      for (const key of BOUNDS) await insist(world, () => splitAt(key));
    }
    await Promise.all(LIBRARY_IDS.map((id) => world.start(id)));
    await cadastre.client.keyspaces.enableShards({});
    for (const key of KEYS) await rejectionOf(this.#grant(MANUAL, key));
  }

  async #keepChecking(): Promise<void> {
    for (;;) {
      this.#guards.check([...this.#guards.ofLibrary, ...this.#nodes.processes]);
      await this.#world.pass(STEP_MS);
    }
  }

  async #amidFaults(happening: () => Promise<unknown>): Promise<void> {
    const world = this.#world;
    const { prng } = world;
    const keyspace = (): string => prng.pick([AUTO, MANUAL, MANUAL]);
    this.#isActive = true;
    this.#nodes.disturb();
    const actors = Promise.all([
      this.#repeat(600, () => this.#grant(keyspace(), prng.pick([...KEYS, ...BOUNDS]))),
      this.#repeat(600, () => this.#grantAndWithdraw(keyspace(), prng.pick(KEYS))),
      this.#repeat(600, () =>
        reshape(world, keyspace(), prng.pick(KEYS.slice(1)), prng.chance(0.8)),
      ),
      this.#repeat(6_000, () => this.#grantAllOf(keyspace())),
      this.#repeat(6_000, () => this.#fault(prng.pick(FAULT_MS))),
    ]);
    world.pacer.inBackground(actors);
    await world.pass(world.between(500, 3_000));
    await this.#attempt(happening());
    await world.pass(world.between(500, 4_000));
    this.#isActive = false;
    this.#nodes.heal();
    await actors;
  }

  async #repeat(pauseMsMax: number, act: () => Promise<unknown>): Promise<void> {
    for (;;) {
      await this.#world.pass(this.#world.between(0, pauseMsMax));
      if (!this.#isActive) return;
      await rejectionOf(act());
    }
  }

  async #grant(keyspace: string, key: string, to?: string): Promise<void> {
    const { cadastre, prng } = this.#world;
    const range = await lookUp(this.#world, keyspace, key);
    const nodeId = to ?? prng.pick([...HEARTBEAT_IDS, ...LIBRARY_IDS]);
    const items = [{ ...expectedOf(range), nodeId, incarnation: undefined }];
    const how = { onlyUnowned: false, handOver: to !== undefined || prng.chance(0.9) };
    await cadastre.client.ownership.grant({ group: range.group, items, ...how });
  }

  /** More changes at once than a small report has room for. */
  async #grantAllOf(keyspace: string): Promise<void> {
    const to = this.#world.prng.pick(HEARTBEAT_IDS);
    await Promise.all(KEYS.map((key) => rejectionOf(this.#grant(keyspace, key, to))));
  }

  async #grantAndWithdraw(keyspace: string, key: string): Promise<void> {
    const { cadastre, prng } = this.#world;
    await rejectionOf(this.#grant(keyspace, key));
    await this.#world.pass(prng.pick([0, 10, 50, 400]));
    const range = await lookUp(this.#world, keyspace, key);
    await cadastre.client.ownership.withdrawSuccessor({ group: range.group, ...expectedOf(range) });
  }

  async #fault(ms: number): Promise<void> {
    const world = this.#world;
    const { cluster, events, map, prng } = world;
    const ofLibrary = prng.pick(["kill", "pause", "leave", "one-way cut from servers"]);
    const name = prng.pick([ofLibrary, "server fault", "shard down", "server cut off"]);
    events.act(name, `for ${ms} ms`);
    const common = FAULTS[name];
    if (common !== undefined) return await common(world, prng.pick(LIBRARY_IDS), ms, "");
    const group = world.between(1, map.shards.size + 1) as GroupId;
    const undo = name === "shard down" ? this.#stall(group) : this.#cutOff(prng.pick(cluster.ids));
    await world.pass(ms);
    undo();
  }

  #stall(group: GroupId): () => void {
    const { cluster } = this.#world;
    for (const id of cluster.ids) cluster.stall(id, group);
    return () => cluster.ids.forEach((id) => cluster.unstall(id, group));
  }

  #cutOff(id: ServerId): () => void {
    this.#world.cluster.cutOff(id);
    return () => this.#world.cluster.rejoin(id);
  }

  async #split(keyspace: string, key: string): Promise<void> {
    const { cadastre, events, map, prng } = this.#world;
    const { keyspaces } = cadastre.client;
    const { group } = await keyspaces.splitShard({ keyspace, key: utf8ToBytes(key), enable: true });
    if (!(await this.#soon(() => map.shards.get(group)?.origin !== undefined))) return;
    events.act("shard split");
    if (this.#held !== undefined || prng.chance(0.5)) return;
    // The parent goes on renewing while the child cannot.
    const undo = this.#stall(group);
    await this.#world.pass(this.#leaseMs / 2);
    undo();
  }

  /** A report that the parent has read before its split arrives after the child's first one. */
  async #splitWithLateReports(): Promise<void> {
    const world = this.#world;
    const { cadastre, cluster, prng } = world;
    const at = world.between(0, BOUNDS.length - 1);
    const [bound, key] = [there(BOUNDS[at]), there(KEYS[at + 1])];
    if (cluster.ids.length === 3) return await this.#split(MANUAL, bound);
    // A server answers without the parent only if another shard works.
    if (this.#shards.length === 1) await this.#split(AUTO, bound);
    const { group } = await lookUp(world, MANUAL, bound);
    const process = prng.pick(this.#nodes.processes);
    const serverIds = cluster.ids.filter((id) => id !== process.server).slice(0, 3);
    await rejectionOf(cadastre.client.keyspaces.moveShard({ group, serverIds }));
    await rejectionOf(this.#grant(MANUAL, key, process.machine.nodeId));
    await this.#soon(() => !cluster.holders(group).some((id) => id === process.server));
    await world.pass(1_500);
    const race = async (): Promise<void> => {
      await rejectionOf(reshape(world, MANUAL, key, true));
      await this.#split(MANUAL, bound);
      const to = prng.pick(LIBRARY_IDS);
      await this.#grant(MANUAL, bound, to);
      if (await this.#soon(() => world.map.rangeOf(MANUAL, bound)?.owner?.nodeId === to))
        world.events.act("shard split with late reports");
      // The child's report of the release must not share an answer with the parent's.
      await world.pass(500);
    };
    this.#held = { group, until: rejectionOf(race()) };
    await this.#held.until;
    this.#held = undefined;
  }

  async #moveShard(): Promise<void> {
    if (this.#world.cluster.ids.length === 3) return;
    await moveShard(this.#world);
    this.#world.events.act("shard move");
  }

  /** The servers are back at once, while the nodes still serve under their old leases. */
  #restore(): Promise<void> {
    const world = this.#world;
    return world.inTurn(SERVERS, async () => {
      const backup = await backUp(world);
      if (backup === undefined) return;
      await world.pass(world.between(0, 2_000));
      if (world.prng.chance(0.3)) await rejectionOf(this.#split(MANUAL, world.prng.pick(BOUNDS)));
      world.events.act("restore");
      this.#guards.onRestore();
      const waits = { ownersStopped: true, runningLeasesMs: this.#leaseMs };
      await restore(world.cluster, backup, { generation: this.#guards.generation, ...waits });
      await world.pass(this.#leaseMs);
    });
  }

  async #keepShardDown(): Promise<void> {
    const world = this.#world;
    const down = world.prng.pick(this.#shards).group;
    await this.#wait(world.pass(this.#leaseMs));
    await this.#rest();
    world.events.act("shard stays down", String(down));
    this.#stall(down);
    const endMs = world.nowMs + 2 * this.#leaseMs;
    await world.pacer.until("the time has passed", STEP_MS, () => {
      for (const { name, node } of this.#nodes.processes) {
        const lapsed = node.ranges.find((range) => {
          const isOfOther = range.lease !== "" && !range.lease.startsWith(`${down}.`);
          return isOfOther && !node.serves(range);
        });
        must(
          !lapsed,
          KEEPS_SERVING,
          `${name} loses lease ${lapsed?.lease} as shard ${down} is down`,
        );
      }
      return world.nowMs >= endMs;
    });
  }

  async #keepServerCutOff(): Promise<void> {
    const { events, prng } = this.#world;
    const { server } = prng.pick(this.#nodes.processes);
    events.act("server stays cut off", String(server));
    this.#cutOff(server as ServerId);
    await this.#wait(this.#world.pass(this.#leaseMs));
    await this.#rest(KEEPS_SERVING);
  }

  get #shards() {
    const { cluster, map } = this.#world;
    return (cluster.root.cluster?.shardGroups ?? []).flatMap((one) => map.shards.get(one) ?? []);
  }

  #rest(property: number = TABLE_IS_TRUE): Promise<void> {
    const world = this.#world;
    const endMs = world.nowMs + REST_WITHIN_MS;
    world.events.say("the nodes must come to rest");
    return world.pacer.untilNo(STEP_MS, () => {
      const isPlaced = world.map.rangesOf(AUTO).every(({ owner }) => owner !== undefined);
      const wrong =
        this.#nodes.complaint(this.#shards) ?? (isPlaced ? undefined : "a range has no owner");
      must(wrong === undefined || world.nowMs < endMs, property, `after a minute, ${wrong}`);
      return wrong;
    });
  }

  async #attempt(happening: Promise<unknown>): Promise<void> {
    const rejection = await rejectionOf(happening);
    if (rejection !== undefined) this.#world.events.say(`rejected: ${rejection.message}`);
  }

  /** Waits a few seconds at most, because a fault may keep it from happening. */
  async #soon(hasHappened: () => boolean): Promise<boolean> {
    for (let left = 500; left > 0 && !hasHappened(); left--) await this.#world.pass(10);
    return hasHappened();
  }

  #wait(work: Promise<unknown>): Promise<unknown> {
    return this.#world.pacer.wait(work, "the operator's calls end", STEP_MS);
  }
}
