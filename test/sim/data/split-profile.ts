/**
 * The profile behind `--splits`: one shard becomes four under writes, hand-overs, moves and range
 * splits. At a drawn step of each split, a leader or a storage node is killed or frozen, or the
 * split is abandoned. Every fourth seed has no fault, and then nothing may fail or expire.
 */

import { type GroupId, ROOT_GROUP, type ServerId } from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import type { ShardState } from "../../../src/directory/machine/shard/state.ts";
import { must } from "../properties/must.ts";
import { checkAtRest } from "./checks/copy-checks.ts";
import { BOUNDS, KEYS, KEYSPACE, LEASE_MS, NODE_IDS, PLAIN } from "./layout.ts";
import { Load } from "./load.ts";
import type { MapChecks } from "./checks/map-checks.ts";
import { handOver, lookUp, move, moveShard, reshape } from "./operations.ts";
import type { Pacer } from "./pacer.ts";
import { SPLIT_ENDS, UNNOTICED } from "./checks/properties.ts";
import { rejectionOf } from "./rejection.ts";
import type { DataWorld, Profile } from "./world.ts";

const SPLITS = 3;
const SMALL_LOG = {
  checkpointBytesMin: 1_024,
  logTrailingBytes: 2_048,
  snapshotBytesPerSecond: 1e9,
};

/** What operations that race each other are told, with or without a split. */
const CONFLICTS = [
  "STALE_EPOCH",
  "SUCCESSOR_RECORDED",
  "NO_SUCCESSOR",
  "BOUNDS_STAY",
  "NOT_FOUND",
  "MEMBERS_STAY",
];

type Reached = (parent: ShardState | undefined, child: ShardState | undefined) => unknown;
const STEPS: Record<string, Reached> = {
  plan: () => true,
  seal: (parent) => parent?.seal,
  copy: (_parent, child) => child?.inbound?.ranges,
  fence: (parent) => parent?.outbound,
  switch: (_parent, child) => child?.inbound?.items[0],
  open: (_parent, child) => child?.origin,
};

/** With more than three servers, the shards also move. */
export function splitProfile(seed: number, count: number): Profile {
  const replicas = Prng.fromSeed(seed).nextInteger(1, 2);
  return {
    options: { count, replicas, ...(seed % 2 === 1 && { storage: SMALL_LOG }) },
    run: (world) => new SplitRun(world, seed % 4 === 0).run(),
  };
}

class SplitRun {
  readonly #isCalm: boolean;
  readonly #world: DataWorld;
  readonly #checks: MapChecks;
  readonly #pacer: Pacer;
  #isActive = true;

  constructor(world: DataWorld, isCalm: boolean) {
    this.#isCalm = isCalm;
    this.#world = world;
    this.#checks = world.map;
    this.#pacer = world.pacer;
  }

  async run(): Promise<void> {
    const [world, pacer, checks] = [this.#world, this.#pacer, this.#checks];
    const load = await pacer.wait(this.#setUp());
    await this.#untilServed();
    const append = async (key: string): Promise<void> => {
      must(
        (await load.write("append", key)) || !this.#isCalm,
        UNNOTICED,
        `a write to ${key} failed`,
      );
    };
    const actors = Promise.all([
      ...KEYS.map((key) => this.#repeat(400, () => append(key))),
      this.#repeat(100, () => handOver(world)),
      this.#repeat(400, () => reshape(world, PLAIN)),
      this.#repeat(4_000, () => move(world)),
      ...(world.cluster.ids.length > 3 ? [this.#repeat(2_500, () => moveShard(world))] : []),
    ]);
    pacer.inBackground(actors);
    const opened = (): number => [...checks.shards.values()].filter(({ origin }) => origin).length;
    for (let tries = 0; opened() < SPLITS; tries++) {
      must(tries < 300, SPLIT_ENDS, "no split is accepted");
      await pacer.wait(world.pass(world.between(0, 800)));
      await this.#split();
    }
    await pacer.wait(world.pass(LEASE_MS + 500));
    this.#isActive = false;
    await pacer.wait(actors);
    await this.#untilServed();
    await checkAtRest(world, load);
    await pacer.untilNo(10, () => checks.unfinished);
    if (!this.#isCalm) return;
    must(world.events.coverage["range expired"] === undefined, UNNOTICED, "a lease expired");
    must(checks.laterSnapshots === 0, UNNOTICED, "a watch started over");
  }

  async #setUp(): Promise<Load> {
    const world = this.#world;
    const { cadastre } = world;
    const common = { kind: "range", leaseMs: LEASE_MS } as const;
    const record = await world.createKeyspace(KEYSPACE, common);
    await cadastre.ensureKeyspace(PLAIN, { ...common, data: "none", placement: "manual" });
    for (const keyspace of [KEYSPACE, PLAIN]) {
      await cadastre.client.keyspaces.defineRanges({
        keyspace,
        splitKeys: BOUNDS.map(utf8ToBytes),
      });
      this.#pacer.inBackground(this.#checks.watch(keyspace));
    }
    await Promise.all(NODE_IDS.slice(0, 3).map((id) => world.start(id)));
    return new Load(world, record, await cadastre.routes(KEYSPACE));
  }

  /** Every range that has an owner is served by it, and all with data have one. */
  #untilServed(): Promise<void> {
    const isServed = (keyspace: string, key: string): boolean => {
      const nodeId = this.#checks.rangeOf(keyspace, key)?.owner?.nodeId;
      if (nodeId === undefined) return keyspace === PLAIN;
      return this.#world.processes.get(nodeId)?.node?.seat.isHeld(keyspace, key) === true;
    };
    return this.#pacer.until("all ranges are served", 10, () =>
      KEYS.every((key) => isServed(KEYSPACE, key) && isServed(PLAIN, key)),
    );
  }

  async #split(): Promise<void> {
    const [world, pacer, { shards }] = [this.#world, this.#pacer, this.#checks];
    const { keyspaces } = world.cadastre.client;
    const [keyspace, key] = [world.prng.pick([KEYSPACE, PLAIN]), world.prng.pick(BOUNDS)];
    const parent = (await pacer.wait(this.#attempt(lookUp(world, keyspace, key))))?.group;
    const request = { keyspace, key: utf8ToBytes(key), enable: true };
    const child = (await pacer.wait(this.#attempt(keyspaces.splitShard(request))))?.group;
    if (parent === undefined || child === undefined || child === parent) return;
    const isOver = (): boolean =>
      world.cluster.runningIds.some((id) => {
        const { lastGroup, split } = world.cluster.core(id).groups.rootState;
        return lastGroup >= child && split?.child !== child;
      });
    if (!this.#isCalm) {
      const [step, reached] = world.prng.pick(Object.entries(STEPS));
      await pacer.until(
        `step ${step}`,
        1,
        () => isOver() || Boolean(reached(shards.get(parent), shards.get(child))),
      );
      world.events.act(`fault at ${step}`);
      await this.#strike(parent, child);
    }
    await pacer.until("the split ends", 5, isOver);
    world.events.act(shards.get(child)?.origin ? "split" : "abandoned");
  }

  async #strike(parent: GroupId, child: GroupId): Promise<void> {
    const world = this.#world;
    const { cluster, prng } = world;
    const party = prng.pick(["parent", "child", "root", "servers", "node", "operator"] as const);
    const fault = prng.pick(["killed", "frozen"] as const);
    if (party === "operator") {
      await this.#pacer.wait(
        this.#attempt(world.cadastre.client.keyspaces.abandonShardSplit({ group: child })),
      );
      return;
    }
    if (party === "child" && !(await this.#getsLeader(child))) return;
    world.events.act(`${party} ${fault}`);
    const strike = (id: ServerId) => world.strikeServer(id, fault);
    let undos;
    if (party === "node") undos = [world.strikeNode(prng.pick(world.nodeIds), fault)];
    else if (party === "servers") undos = cluster.ids.map(strike);
    else undos = [strike(await cluster.leader({ parent, child, root: ROOT_GROUP }[party]))];
    await this.#pacer.wait(world.pass(prng.pick([200, 1_500, 2 * LEASE_MS])));
    await this.#pacer.wait(Promise.all(undos.map((undo) => undo())));
  }

  /** False: its split was abandoned before it had one. */
  async #getsLeader(child: GroupId): Promise<boolean> {
    const { cluster } = this.#world;
    const groups = () => cluster.runningIds.map((id) => cluster.core(id).groups);
    const isAbandoned = (): boolean =>
      groups().some(({ rootState }) => rootState.abandonedSplit?.child === child);
    const isLed = (): boolean =>
      groups().some(({ shards }) => shards.get(child)?.access.replica.core.isLeaderReady);
    await cluster.until(() => isLed() || isAbandoned());
    return isLed();
  }

  async #repeat(pauseMsMax: number, operate: () => Promise<unknown>): Promise<void> {
    while (this.#isActive) {
      await this.#attempt(operate());
      await this.#world.pass(this.#world.between(0, pauseMsMax));
    }
  }

  async #attempt<T>(call: Promise<T>): Promise<T | undefined> {
    const error = await rejectionOf(call);
    if (error === undefined) return call;
    const isExpected = !this.#isCalm || CONFLICTS.includes(error.reason);
    must(isExpected, UNNOTICED, `a call failed: ${error.reason}: ${error.message}`);
    return undefined;
  }
}
