/** One run of a fleet: its start, and what the events demand of it. */

import { SHARD } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import { must } from "../../properties/must.ts";
import { FLEET_SETTLES, NO_FAILED_REQUEST, SUSPECT_NAMED } from "../checks/properties.ts";
import { KEYSPACE } from "../layout.ts";
import { Load } from "../load.ts";
import type { DataWorld } from "../world.ts";
import { Availability } from "./availability.ts";
import { Fleet, type FleetOptions, type Release, SOUND } from "./fleet.ts";
import { Application, type ApplicationOptions } from "./incoming/application.ts";

/** The reassignment delay, which only a cold start sets. */
const GATHER_MS = 60_000;
const WARM_UP_MS = 30_000;
const DEADLINE_MS = 20_000;

export interface FleetCase extends FleetOptions, ApplicationOptions {
  readonly name: string;
  readonly nodeCount: number;
  readonly rangeCount: number;
  /** The time between two steps of a deploy. */
  readonly stepMs: number;
  /** How long a faulty process lives with the cause of its crash. */
  readonly killMs: number;
  readonly isByLoad: boolean;
  readonly killsLeader: boolean;
  /** Most processes have an `incoming` listener. */
  readonly prepares: boolean;
}

export interface FleetEvent {
  readonly mayReplicate?: boolean;
  readonly mayBeByLoad?: boolean;
  /** The keyspace has a reassignment delay. */
  readonly gathers?: boolean;
  readonly nodeCountMin?: number;
  readonly firstRelease?: (run: FleetRun) => Release;
  readonly run: (run: FleetRun) => Promise<void>;
}

export class FleetRun {
  readonly world: DataWorld;
  readonly case: FleetCase;
  readonly fleet: Fleet;
  readonly availability: Availability;
  /** undefined: the nodes have no listeners. */
  readonly application: Application | undefined;
  #load: Load | undefined;

  constructor(world: DataWorld, drawn: FleetCase) {
    this.world = world;
    this.case = drawn;
    this.fleet = new Fleet(world, drawn);
    const keys = Array.from({ length: drawn.rangeCount }, (_, at) => `k${100 + at}`);
    this.availability = new Availability(world, keys);
    this.application = drawn.prepares ? new Application(world, keys, drawn) : undefined;
    this.fleet.onJoined = (process, node) => this.application?.attach(process, node);
  }

  get load(): Load {
    return there(this.#load);
  }

  async run(event: FleetEvent): Promise<void> {
    const { application, availability, case: drawn, fleet, world } = this;
    const { cadastre, events, pacer } = world;
    events.act(drawn.name, JSON.stringify(drawn));
    const keyspace = await pacer.wait(
      world.createKeyspace(KEYSPACE, {
        splitAt: availability.keys.slice(1),
        data: drawn.isReplicated ? "local" : "shared",
        leaseMs: undefined,
        ...(event.gathers === true && { reassignAfterMs: GATHER_MS }),
      }),
    );
    const routes = await pacer.wait(cadastre.routes(KEYSPACE));
    this.#load = new Load(world, keyspace, routes, application);
    if (application !== undefined) pacer.inBackground(application.checks.watch());
    const release = event.firstRelease?.(this) ?? SOUND;
    await availability.during(
      Promise.all(Array.from({ length: drawn.nodeCount }, () => fleet.start(release))),
    );
    await availability.watch(WARM_UP_MS);
    if (fleet.crashes.length === 0) await this.demandEven();
    const balancing = { keyspace: KEYSPACE, balanceBy: "load" } as const;
    if (drawn.isByLoad) await pacer.wait(cadastre.client.keyspaces.updateBalancing(balancing));
    if (drawn.killsLeader) pacer.inBackground(this.#killLeader());
    availability.begin();
    await event.run(this);
  }

  /** Property 57. */
  async demandEven(withinMs = 60_000): Promise<void> {
    const { availability, fleet } = this;
    const isEven = (): boolean => {
      const counts = availability.counts(fleet.ids);
      const isWhole = counts.reduce((a, b) => a + b) === availability.keys.length;
      return isWhole && (this.case.isByLoad || Math.max(...counts) - Math.min(...counts) <= 1);
    };
    const isSo = await availability.watch(withinMs, isEven);
    must(isSo, FLEET_SETTLES, `the nodes serve ${availability.counts(fleet.ids).join()} ranges`);
  }

  /** Property 54. */
  withoutFailure(work: () => Promise<void>): Promise<void> {
    return this.whileCalling(work, (key) => {
      must(false, NO_FAILED_REQUEST, `a request for ${key} has failed`);
    });
  }

  /** Clients call for as long as the work takes. */
  async whileCalling(work: () => Promise<void>, onFailed?: (key: string) => void): Promise<void> {
    const { availability, load, world } = this;
    let isOver = false;
    const keepCalling = async (keys: readonly string[]): Promise<void> => {
      while (!isOver) {
        const key = this.#nextKey(keys);
        const isAnswered = await (this.case.isReplicated || this.case.prepares
          ? load.write("put", key, { deadlineMs: DEADLINE_MS })
          : load.read(key, DEADLINE_MS));
        if (!isAnswered) onFailed?.(key);
        await world.pass(world.between(0, 200));
      }
    };
    const shares = [0, 1].map((half) => availability.keys.filter((_, at) => at % 2 === half));
    const clients = Promise.all(shares.map(keepCalling));
    world.pacer.inBackground(clients);
    await work();
    isOver = true;
    await availability.during(clients);
  }

  /** The problems of `status`, each as its kind, its subject and its cause. */
  async problems(): Promise<string[]> {
    const verdict = this.world.cadastre.client.directory.getVerdict({});
    const { problems } = await this.availability.during(verdict);
    return problems.map(({ cause, kind, subject }) => `${kind} ${subject}: ${cause}`);
  }

  /** Property 58. */
  async demandNamed(pattern: RegExp, withinMs: number): Promise<void> {
    const endMs = this.world.nowMs + withinMs;
    for (;;) {
      const problems = await this.problems();
      if (problems.some((one) => pattern.test(one))) return;
      must(this.world.nowMs < endMs, SUSPECT_NAMED, `no ${pattern} in: ${problems.join("; ")}`);
      await this.availability.watch(2_000);
    }
  }

  /** Half of the calls are for ranges that are being prepared, so that the copies become stale. */
  #nextKey(keys: readonly string[]): string {
    const { application, world } = this;
    const copied = application?.checks.pending.flatMap(({ range }) =>
      application.keysIn(range.span),
    );
    const wanted = keys.filter((key) => copied?.includes(key));
    return world.prng.pick(wanted.length > 0 && world.prng.chance(0.5) ? wanted : keys);
  }

  /** Its successor has seen the same as a follower. The server that restarts has forgotten it. */
  async #killLeader(): Promise<void> {
    const { world } = this;
    await world.pass(world.between(0, 40_000));
    const leader = world.cluster.runningIds.find(
      (id) => world.cluster.core(id).groups.shards.get(SHARD)?.access.isLeader,
    );
    if (leader === undefined) return;
    world.events.count("leader killed");
    world.strikeServer(leader, "killed");
  }
}
