/**
 * One seed of the gray-failure simulation: a cluster with default settings, and one fault that
 * lasts for two minutes. Availability is judged while it lasts, and safety as in every seed.
 *
 *   npm run sim -- --gray --seeds 32                    every scenario once
 *   npm run sim -- --gray --fault leader-disk --seeds 8 one scenario, at eight severities
 */

import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import type { Problem } from "../../../src/common/wire/api.ts";
import { keyspaceNamed } from "../actors/administrator.ts";
import { AUTO, SPLIT_KEYS } from "../actors/keyspaces.ts";
import type { DataRun } from "../data/run-data-seed.ts";
import { must } from "../properties/must.ts";
import { SeedFailure } from "../runner/seed-failure.ts";
import type { SimServer } from "../servers/sim-server.ts";
import { SimWorld } from "../world.ts";
import { judgeRun, judgeVerdict, LeaseJudge, NOTICE_MS } from "./judge.ts";
import { MANUAL, Probe } from "./probe.ts";
import { isTooMuch, type Scenario, SCENARIOS } from "./scenarios.ts";
import { defaultShape, LEASE_MS } from "./shape.ts";

const SET_UP_WITHIN_MS = 30_000;
/** Leaders are spread by then, and clients have measured the cluster at its usual speed. */
const WARM_UP_MS = 15_000;
const FAULT_MS = 120_000;
const GROUPS = 2;
const FIVE_SERVERS_SHARE = 0.2;

export interface GrayOptions {
  /** The scenario's name. By default consecutive seeds take the scenarios in turn. */
  readonly fault?: string | undefined;
  readonly severity?: number | undefined;
  readonly print?: ((line: string) => void) | undefined;
  /** Does harm behind the run's back when the fault begins, which must accuse it then. */
  readonly plant?: ((world: SimWorld) => void) | undefined;
}

export async function runGraySeed(seed: number, options: GrayOptions = {}): Promise<DataRun> {
  return await new GraySimulation(seed, options).run();
}

class GraySimulation {
  readonly #seed: number;
  readonly #prng: Prng;
  readonly #scenario: Scenario;
  readonly #severity: number;
  readonly #world: SimWorld;
  readonly #plant: GrayOptions["plant"];
  readonly #leases = new LeaseJudge();

  constructor(seed: number, { fault, severity, print, plant }: GrayOptions) {
    const scenario =
      fault === undefined
        ? SCENARIOS[seed % SCENARIOS.length]
        : SCENARIOS.find(({ name }) => name === fault);
    if (scenario === undefined) throw new Error(`there is no scenario ${fault}`);
    const [least, most] = scenario.scale;
    this.#seed = seed;
    this.#prng = Prng.fromSeed(seed * 23 + 7);
    this.#scenario = scenario;
    const drawn = least * (most / least) ** this.#prng.nextFraction();
    this.#severity = severity ?? Number(drawn.toPrecision(3));
    this.#plant = plant;
    const ignore = (): void => {};
    this.#world = new SimWorld({
      seed,
      shape: defaultShape(this.#prng.chance(FIVE_SERVERS_SHARE) ? 5 : 3),
      print,
      onServerDown: ignore,
      onDue: ignore,
      onJointBegun: ignore,
      onSnapshot: ignore,
      onSeatEvent: (node, event) => this.#leases.onEvent(node, event),
    });
  }

  async run(): Promise<DataRun> {
    const { clock, onBug, trace } = this.#world;
    const { name } = this.#scenario;
    process.on("unhandledRejection", onBug);
    try {
      await this.#setUp();
      await this.#suffer();
      this.#world.checkEnd();
    } catch (error) {
      const { message, stack } = error instanceof Error ? error : new Error(String(error));
      const what = `${name} at ${this.#severity}: ${message.split("\n")[0]}`;
      const log = `${trace.lastLines()}\n${stack}\nat ${clock.nowMs().toFixed(0)} ms, ${what}`;
      throw new SeedFailure({ seed: this.#seed, what, troubles: [] }, log, error);
    } finally {
      process.off("unhandledRejection", onBug);
    }
    const { eventCount: events } = clock;
    return { hash: trace.hash, events, virtualMs: clock.nowMs(), coverage: { [name]: 1 } };
  }

  async #setUp(): Promise<void> {
    const world = this.#world;
    const { operator, servers, nodes, samples } = world;
    for (const server of servers.all) servers.start(server);
    for (const node of nodes) world.startOwner(node);
    let isGranted = false;
    const create = async (): Promise<void> => {
      await operator.createKeyspaces([LEASE_MS]);
      while (!world.processes.every(({ hasSession }) => hasSession)) {
        await operator.clock.passing(100);
      }
      await operator.list();
      for (const [at, range] of operator.ranges.entries()) {
        await operator.grant(range, `n${(at % nodes.length) + 1}`, "onlyUnowned");
      }
      await operator.list();
      const splitKeys = SPLIT_KEYS.map(utf8ToBytes);
      const auto = { ...keyspaceNamed(AUTO, LEASE_MS), splitKeys, placement: "auto" } as const;
      await operator.client.keyspaces.createKeyspace(auto);
      samples.addKeys(AUTO);
      isGranted = true;
    };
    create().catch(world.onBug);
    const isServed = (): boolean => isGranted && world.served().size === samples.all.length;
    must(await this.#pass(SET_UP_WITHIN_MS, isServed), 24, `${MANUAL} or ${AUTO} is not served`);
  }

  async #suffer(): Promise<void> {
    const world = this.#world;
    const { clock, processes, trace } = world;
    const [scenario, severity, prng] = [this.#scenario, this.#severity, this.#prng];
    const node = processes.at(-1);
    must(node !== undefined, 0, "there is no node");
    this.#leases.sound = processes.filter((one) => one !== node || !isTooMuch(scenario, severity));
    const probe = new Probe(world);
    probe.start(processes.slice(0, 2));
    await this.#pass(WARM_UP_MS + prng.nextFraction() * LEASE_MS);
    let server = this.#target();
    const [beganMs, before] = [clock.nowMs(), trace.coverage.elections];
    trace.say(`fault ${scenario.name} at ${severity}: server ${server.id}, node ${node.name}`);
    scenario.inject({ world, prng, severity, server, node, probes: probe.parties });
    this.#plant?.(world);
    if (scenario.killsLeader === true) {
      clock.after(prng.nextFraction() * LEASE_MS, () => {
        server = world.shardLeader() ?? server;
        world.servers.kill(server);
      });
    }
    await this.#pass(NOTICE_MS);
    const noticed = trace.coverage.elections;
    await this.#pass(FAULT_MS - NOTICE_MS);
    const { elections: after } = trace.coverage;
    const elections = { all: after - before, late: after - noticed };
    const { samples, unserved } = probe;
    const times = { beganMs, endedMs: clock.nowMs() };
    judgeRun({ scenario, severity, groups: GROUPS, samples, unserved, elections, ...times });
    judgeVerdict(await this.#problems(server), scenario, { serverId: server.id, severity });
  }

  /** As another server sees them. One that is cut off would blame the rest. */
  async #problems(faulty: SimServer): Promise<readonly Problem[]> {
    const { onBug, servers } = this.#world;
    const directory = servers.all.find((one) => one !== faulty)?.process?.services.directory;
    let problems: readonly Problem[] | undefined;
    directory?.getVerdict({}, { timeoutMs: LEASE_MS }).then((answer) => {
      if (answer.ok) ({ problems } = answer.value);
    }, onBug);
    await this.#pass(LEASE_MS, () => problems !== undefined);
    must(problems !== undefined, 49, "a sound server gives no verdict");
    return problems;
  }

  #target(): SimServer {
    const leader = this.#world.shardLeader();
    must(leader !== undefined, 23, "a healthy shard has no leader");
    if (this.#scenario.at === "leader") return leader;
    return this.#prng.pick(this.#world.servers.all.filter((one) => one !== leader));
  }

  async #pass(ms: number, isEnough?: () => boolean): Promise<boolean> {
    return await this.#world.runUntil(this.#world.clock.nowMs() + ms, isEnough);
  }
}
