/**
 * The application profile: slow handlers, slow and failing listeners, health checks and workers.
 * Any twelve seeds in a row play each of the four scenarios on each of the three kinds of data.
 */

import { Prng } from "../../../../src/common/base/prng.ts";
import { there } from "../../../kit/there.ts";
import { must } from "../../properties/must.ts";
import { show } from "../events.ts";
import { FAULT_MS, FAULTS } from "../faults.ts";
import { BOUNDS, JOBS, KEYS, KEYSPACE, LEASE_MS, NODE_IDS } from "../layout.ts";
import { inSyncOf } from "../checks/map-checks.ts";
import { handOver, insist, move, OPERATIONS, reshape } from "../operations.ts";
import { HEALS, SICK_AVOIDED, STAYS_PUT, UNNOTICED } from "../checks/properties.ts";
import { rejectionOf } from "../rejection.ts";
import type { DataWorld, Profile } from "../world.ts";
import { Activities } from "./activities.ts";
import { Application, type Habits, SAMPLED_KEYS, SICKNESSES, workerIdOf } from "./application.ts";
import { Callers } from "./callers.ts";

const SCENARIOS = [
  "all nodes sick",
  "planned changes",
  "changes and faults",
  "one node sick",
] as const;
const HANDLER_MS = [0, 0, 20, 20, 400, 990, 1_500, 1_500, 4_000, 12_000, 30_000];
/** Longer than two serial handlers and a flush, so it never runs out. */
const LONG_DRAIN_MS = 100_000;
const DEADLINE_MS = 300_000;
const ROUNDS = 4;
const STEP_MS = 100;
const PROBE_MS = 500;
const ONE_SICK_MS = 120_000;
const SERVED_SHARE = 0.9;
/** Health checks and failed listeners are repeated every second. */
const RECOVERY_MS = 1_100;
/** The longest backoff of a worker that throws. */
const WORKER_RECOVERY_MS = 4_100;
/** Longer than balancing leaves a range alone. */
const AT_REST_MS = 8_000;

type Scenario = (typeof SCENARIOS)[number];

/** What a long run must have met. */
export const APP_COVERAGE: readonly string[] = [
  ...SCENARIOS,
  ...SICKNESSES,
  ...["join", "leave", "drain", "split or merge"].map((change) => `planned ${change}`),
  "handler of 30000 ms answered",
  "released before acquired",
];

export function appProfile(seed: number): Profile {
  const prng = Prng.fromSeed(seed + 2 ** 31);
  const scenario = there(SCENARIOS[seed % SCENARIOS.length]);
  const hasFaults = scenario === "changes and faults";
  const hasChanges = hasFaults || scenario === "planned changes";
  const isPatient = hasChanges && prng.chance(0.5);
  const habits: Habits = {
    hasFaults,
    data: seed % 3 === 1 ? "shared" : "local",
    drainMs: isPatient ? LONG_DRAIN_MS : 5_000,
    workerDrainMs: isPatient ? LONG_DRAIN_MS : 15_000,
    prepareMs: hasChanges ? [0, 0, 50, 800, 4_000, prng.pick([8_000, 35_000])] : [0, 50, 300],
    flushMs: hasChanges ? [0, 50, 800, 4_000, prng.pick([2_000, 20_000])] : [0, 50, 300],
  };
  return {
    options: {
      count: hasFaults ? 3 : 1,
      patienceMs: 2 * DEADLINE_MS,
      ...(seed % 3 === 0 && { replicas: 3, minInSync: 2 }),
    },
    run: (world) => new AppRun(world, habits).run(scenario),
  };
}

class AppRun {
  readonly #world: DataWorld;
  readonly #habits: Habits;
  readonly #activities: Activities;
  readonly #application: Application;
  #callers: Callers | undefined;
  #isOver = false;

  constructor(world: DataWorld, habits: Habits) {
    this.#world = world;
    this.#habits = habits;
    this.#activities = new Activities(world, habits);
    this.#application = new Application(world, habits, this.#activities);
    world.program = (...given) => this.#application.start(...given);
  }

  async run(scenario: Scenario): Promise<void> {
    const { events, pacer } = this.#world;
    events.act(scenario, show(this.#habits));
    await pacer.wait(this.#start());
    await this.#untilAtRest();
    // The last two callers compete with the others for their keys.
    const callers = Promise.all([...KEYS, "g", "q"].map((key) => this.#keepCalling(key)));
    pacer.inBackground(callers);
    if (scenario === "one node sick") await this.#wait(this.#oneSick());
    else if (scenario === "all nodes sick") await this.#wait(this.#allSick());
    else for (let round = 0; round < ROUNDS; round++) await this.#wait(this.#round());
    this.#isOver = true;
    await this.#wait(callers);
    await this.#untilAtRest();
    const unserved = await this.#wait(this.#unserved(60_000));
    must(unserved.length === 0, HEALS, `nobody serves ${unserved.join()} at the end`);
    there(this.#callers).checkCopies();
  }

  #wait<T>(work: Promise<T>): Promise<T> {
    return this.#world.pacer.wait(work, "the scenario's step ends", STEP_MS);
  }

  async #start(): Promise<void> {
    const world = this.#world;
    const { cadastre, options } = world;
    await world.createKeyspace(KEYSPACE, { data: this.#habits.data, splitAt: BOUNDS });
    await cadastre.ensureKeyspace(JOBS, { data: "none", splitAt: BOUNDS, leaseMs: LEASE_MS });
    const routes = await cadastre.routes(KEYSPACE);
    this.#callers = new Callers(world, this.#habits, this.#activities, routes);
    const ids = NODE_IDS.slice(0, world.between(options.replicas ?? 2, 4));
    await Promise.all(ids.map((id) => world.start(id)));
  }

  async #keepCalling(key: string): Promise<void> {
    const world = this.#world;
    const { prng } = world;
    const { hasFaults } = this.#habits;
    while (!this.#isOver) {
      const handlerMs = prng.pick(HANDLER_MS);
      const deadlineMs = hasFaults ? prng.pick([2_000, 40_000]) : DEADLINE_MS;
      const kind = { readOnly: prng.chance(0.3), serial: prng.chance(0.6) };
      const error = await there(this.#callers).call({ key, handlerMs, deadlineMs, ...kind });
      must(hasFaults || error === undefined, UNNOTICED, `key ${key}: ${error?.message}`);
      if (error === undefined) world.events.count(`handler of ${handlerMs} ms answered`);
      await world.pass(world.between(0, 3_000));
    }
  }

  /** Only one node at a time leaves or drains, so that its ranges have somewhere to go. */
  async #round(): Promise<void> {
    const world = this.#world;
    const { prng } = world;
    const id = prng.pick(world.nodeIds);
    const faults = this.#habits.hasFaults ? world.between(1, 4) : 0;
    const acts = [
      prng.pick([() => this.#join(), () => this.#leave(id), () => this.#drain(id)]),
      () => this.#reshape(KEYSPACE),
      () => this.#reshape(JOBS),
      ...(prng.chance(0.15)
        ? [() => rejectionOf(there(OPERATIONS["shard split"])(world, ""))]
        : []),
      ...Array.from({ length: faults }, () => () => this.#strike()),
      ...(faults > 0 ? [() => this.#override()] : []),
    ];
    await Promise.all(acts.map((act) => world.pass(world.between(0, 8_000)).then<unknown>(act)));
    await world.pass(world.between(0, 10_000));
  }

  async #join(): Promise<void> {
    const id = NODE_IDS[this.#world.nodeIds.length];
    if (id === undefined) return;
    this.#world.events.act("planned join", id);
    this.#world.pacer.inBackground(this.#world.start(id));
    await this.#world.pass(5_000);
  }

  #leave(id: string): Promise<void> {
    const world = this.#world;
    return world.inTurn(id, async () => {
      const node = world.processes.get(id)?.node;
      if (node === undefined) return;
      world.events.act("planned leave", id);
      const end = this.#activities.drain(id);
      await Promise.all([node.leave(), this.#application.workers.get(id)?.leave()]);
      end();
      const restart = world.strikeNode(id, "killed");
      await world.pass(world.between(0, 5_000));
      world.pacer.inBackground(restart());
    });
  }

  /** A short drain is called off in the middle of its hand-overs. */
  async #drain(id: string): Promise<void> {
    const world = this.#world;
    const set = async (undrain: boolean): Promise<void> => {
      const { ownership } = world.cadastre.client;
      for (const nodeId of [id, workerIdOf(id)]) {
        await insist(world, () => ownership.drainNode({ nodeId, undrain }), "NOT_FOUND");
      }
    };
    const ms = world.prng.pick([1_500, 8_000, 35_000]);
    world.events.act("planned drain", `(${id}, ${ms} ms)`);
    const end = this.#activities.drain(id);
    await set(false);
    await world.pass(ms);
    await set(true);
    end();
  }

  async #reshape(keyspace: string): Promise<void> {
    const world = this.#world;
    const key = world.prng.pick(KEYS.slice(1));
    for (let left = world.between(0, 2); left > 0; left--) {
      world.events.act("planned split or merge", `${keyspace}/${key}`);
      await rejectionOf(reshape(world, keyspace, key));
      await world.pass(world.between(100, 4_000));
    }
  }

  /** An operator's direct grant waits no longer than the lease, so it counts among the faults. */
  async #override(): Promise<void> {
    const world = this.#world;
    world.events.act("direct grant");
    await rejectionOf(handOver(world, JOBS, world.nodeIds.map(workerIdOf)));
    await rejectionOf(this.#habits.data === "local" ? move(world) : handOver(world, KEYSPACE));
  }

  async #strike(): Promise<void> {
    const world = this.#world;
    const { events, prng } = world;
    const id = prng.pick(world.nodeIds);
    const ms = prng.pick(FAULT_MS);
    if (prng.chance(0.3)) return this.#whileSick([id], () => world.pass(2 * ms));
    const [name, fault] = prng.pick(Object.entries(FAULTS));
    events.act(name, `(${id}, ${ms} ms)`);
    await fault(world, id, ms, prng.pick(KEYS));
  }

  async #whileSick(ids: readonly string[], meanwhile: () => Promise<void>): Promise<void> {
    const { events, prng } = this.#world;
    const sickness = prng.pick(SICKNESSES);
    events.act(sickness, ids.join());
    for (const id of ids) this.#application.sick.set(id, sickness);
    await meanwhile();
    for (const id of ids) this.#application.sick.delete(id);
    events.say(`over: ${sickness} (${ids.join()})`);
  }

  /** Either a running node falls sick, or a sick one joins. */
  async #oneSick(): Promise<void> {
    const world = this.#world;
    const isNew = world.prng.chance(0.5);
    const id = isNew ? there(NODE_IDS[world.nodeIds.length]) : world.prng.pick(world.nodeIds);
    const hasOneCopy = this.#habits.data === "local" && world.options.replicas === undefined;
    const probes: Promise<string[]>[] = [];
    await world.pass(world.between(0, 5_000));
    const end = this.#activities.drain(id);
    await this.#whileSick([id], async () => {
      if (isNew) await world.start(id);
      while (probes.length < ONE_SICK_MS / PROBE_MS) {
        // A sole copy cannot leave its node while a handler runs on it.
        const pinned = hasOneCopy ? this.#activities.busyKeysOn(id) : [];
        const unserved = this.#unserved(PROBE_MS);
        probes.push(unserved.then((keys) => keys.filter((key) => !pinned.includes(key))));
        await world.pass(PROBE_MS);
      }
    });
    end();
    const misses = (await Promise.all(probes)).flat();
    for (const key of new Set(misses)) {
      const share = 1 - misses.filter((one) => one === key).length / probes.length;
      const what = `${key} was served ${(100 * share).toFixed(1)} % of the time`;
      world.events.say(what);
      must(share >= SERVED_SHARE, SICK_AVOIDED, what);
    }
  }

  async #allSick(): Promise<void> {
    const world = this.#world;
    await world.pass(world.between(0, 5_000));
    const before = this.#owners();
    await this.#whileSick(world.nodeIds, () => world.pass(world.between(5_000, 60_000)));
    await world.pass(RECOVERY_MS);
    const unanswered = await this.#unanswered(PROBE_MS);
    await world.pass(WORKER_RECOVERY_MS - RECOVERY_MS);
    const after = this.#owners();
    must(before === after, STAYS_PUT, `the owners were ${before}, and are ${after}`);
    const unserved = [...unanswered, ...this.#idleJobs()];
    must(unserved.length === 0, STAYS_PUT, `nobody serves ${unserved.join()} after the recovery`);
  }

  /** The keys that have no healthy worker now, or whose owner does not answer a quick read. */
  async #unserved(deadlineMs: number): Promise<string[]> {
    return [...this.#idleJobs(), ...(await this.#unanswered(deadlineMs))];
  }

  async #unanswered(deadlineMs: number): Promise<string[]> {
    const probe = { handlerMs: 0, deadlineMs, readOnly: true, serial: false };
    const errors = await Promise.all(
      KEYS.map((key) => there(this.#callers).call({ ...probe, key })),
    );
    return KEYS.filter((_, at) => errors[at]).map((key) => `${KEYSPACE}/${key}`);
  }

  #idleJobs(): string[] {
    return SAMPLED_KEYS.map((key) => `${JOBS}/${key}`).filter((key) =>
      this.#activities.workingOn(key).every((id) => this.#application.sick.has(id)),
    );
  }

  #owners(): string {
    const ranges = [KEYSPACE, JOBS].flatMap((name) => this.#world.map.rangesOf(name));
    return ranges.map(({ epoch, owner }) => `${owner?.nodeId}@${epoch}`).join(" ");
  }

  async #untilAtRest(): Promise<void> {
    const world = this.#world;
    const { replicas = 1 } = world.options;
    let last = { owners: "", atMs: 0 };
    await world.pacer.untilNo(STEP_MS, () => {
      const owners = this.#owners();
      const short = world.map.rangesOf(KEYSPACE).find((one) => inSyncOf(one).length !== replicas);
      if (owners !== last.owners || short !== undefined) last = { owners, atMs: world.nowMs };
      if (short !== undefined) return `range ${short.rangeId} lacks an owner or a copy`;
      if (world.nowMs - last.atMs < AT_REST_MS) return "ranges keep changing their owners";
      return this.#idleJobs().map((key) => `nobody works on ${key}`)[0];
    });
  }
}
