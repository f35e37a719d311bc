/**
 * One seed's run of the whole: servers, clients, storage nodes and a fenced store under faults for
 * 30 virtual seconds, checked after every event. Then faults end, and progress is demanded: every
 * range is served by one guard, successors get their ranges, leaders stay, nobody loses anything.
 */

import type { SeatEvent } from "../../src/library/fence/seat-events.ts";
import { Prng } from "../../src/common/base/prng.ts";
import type { OwnerProcess } from "./actors/owner.ts";
import { AUTO } from "./actors/keyspaces.ts";
import type { Coverage } from "./runner/coverage.ts";
import { TABLE_IS_TRUE } from "./data/checks/properties.ts";
import { Faults } from "./faults.ts";
import { REST_WITHIN_MS } from "./heartbeats/nodes.ts";
import { heal, type Healed } from "./properties/healing.ts";
import { laggardsOf, ledByStalled, overgrown, unsettledGroups } from "./properties/convergence.ts";
import { MembershipRun } from "./membership-run.ts";
import { must } from "./properties/must.ts";
import { PlacementRun } from "./placement-run.ts";
import { SeedFailure } from "./runner/seed-failure.ts";
import { type Chosen, drawShape, type Mode, type Shape } from "./shape.ts";
import { Troubles } from "./troubles.ts";
import { SimWorld } from "./world.ts";

const FAULTY_MS = 14_000;
const SETUP_MS = 10_000;
/**
 * From healing to everything served: an earlier incarnation's session and a silent watch each
 * last 10 s, side by side; then an election, a grant, an Accept and a renewal.
 */
const SERVED_WITHIN_MS = 14_000;
/** A copied process serves to its deadlines, stops, and its next one waits for its session. */
const COPIES_RUN_OUT_MS = 20_000;
/** An election or two, in ticks. */
const ELECTION_TICKS = 60;
/** Beyond a lease or a drain: the word to the owner, then a grant, an Accept and a renewal. */
const HAND_OVER_SLACK_MS = 1_500;
const STEADY_MS = 4_000;
const CONVERGED_WITHIN_MS = 3_000;
/** A checkpoint that had failed is taken again, and what it makes superfluous is deleted. */
const SHRUNK_WITHIN_MS = 5_000;
const LOOK_AT_SIZES_MS = 50;
/** What a seed must at least be to count. */
export const EVENTS_MIN = 3_000;

export interface SeedRun {
  readonly seed: number;
  readonly mode: Mode;
  readonly traceHash: string;
  readonly events: number;
  readonly virtualMs: number;
  /** From healing until every range was served. */
  readonly servedAfterMs: number;
  readonly coverage: Coverage;
}

/** When something can be planted: faults begin; all has healed; leaders must stay; all is done. */
export type Moment = "begun" | "healed" | "steady" | "settled";

export interface SeedOptions extends Chosen {
  readonly print?: ((line: string) => void) | undefined;
  /** Does harm behind the run's back, which must accuse it then. */
  readonly plant?: { readonly when: Moment; readonly harm: (world: SimWorld) => void } | undefined;
}

export async function runSeed(seed: number, options: SeedOptions = {}): Promise<SeedRun> {
  return await new SeedSimulation(seed, options).run();
}

class SeedSimulation {
  readonly #seed: number;
  readonly #plant: SeedOptions["plant"];
  readonly #troubles: Troubles;
  readonly #shape: Shape;
  readonly #world: SimWorld;
  readonly #faults: Faults;
  readonly #membership: MembershipRun;
  readonly #placement: PlacementRun;
  /** The last registration of each node. */
  readonly #latest = new Map<string, number>();
  /** The keyspaces are there. */
  #isSetUp = false;
  #isSteady = false;
  /** What was applied somewhere when faults ended, and the servers that work from then on. */
  #healedAtRevision = 0;
  #healed: Healed = { working: [], isChain: false };
  /** Ranges that are to change hands: their lapses are no losses. */
  readonly #handedOver = new Set<string>();
  /** When the planner last handed a range over in the healthy cluster. */
  #handedOverAtMs = -Infinity;

  constructor(seed: number, { print, plant, ...chosen }: SeedOptions) {
    this.#seed = seed;
    this.#plant = plant;
    this.#troubles = new Troubles(chosen.keep);
    this.#shape = this.#troubles.calm(drawShape(Prng.fromSeed(seed), chosen));
    this.#world = new SimWorld({
      seed,
      shape: this.#shape,
      print,
      onServerDown: (server) => this.#faults.onServerDown(server),
      onDue: (server) => this.#faults.onDue(server),
      onJointBegun: (server, group) => this.#faults.onJointBegun(server, group),
      onSnapshot: (server, origin) => this.#faults.onSnapshot(server, origin),
      onSeatEvent: (owner, event) => this.#onSeatEvent(owner, event),
    });
    this.#faults = new Faults(this.#world, this.#troubles, seed);
    this.#membership = new MembershipRun(this.#world, this.#shape.membersEveryMs);
    this.#placement = new PlacementRun(this.#world);
  }

  async run(): Promise<SeedRun> {
    const { clock, trace } = this.#world;
    let servedAfterMs = 0;
    // A promise that nobody waits for must not be lost.
    const { onBug } = this.#world;
    process.on("unhandledRejection", onBug);
    try {
      await this.#setUp();
      this.#startActors();
      await this.#world.runUntil(clock.nowMs() + FAULTY_MS);
      this.#heal();
      await this.#demandTables();
      servedAfterMs = await this.#demandService();
      await this.#membership.demand();
      await this.#placement.demandRest();
      // What was recorded or withdrawn before shows for a lease at most.
      await this.#pass(this.#handOverMs());
      await this.#demandHandOver();
      await this.#demandTables();
      await this.#demandConvergence();
      this.#world.checkEnd();
      must(clock.eventCount >= EVENTS_MIN, 0, `only ${clock.eventCount} events`);
    } catch (error) {
      throw this.#failure(error);
    } finally {
      process.off("unhandledRejection", onBug);
    }
    const { mode } = this.#shape;
    return {
      seed: this.#seed,
      mode,
      traceHash: trace.hash,
      events: clock.eventCount,
      virtualMs: clock.nowMs(),
      servedAfterMs,
      coverage: { ...trace.coverage, ...this.#world.heartbeatCoverage },
    };
  }

  async #setUp(): Promise<void> {
    const { clock, servers, operator, nodes, onBug } = this.#world;
    for (const server of servers.all) servers.start(server);
    operator.createKeyspaces(this.#shape.leaseDurationsMs).then(() => {
      this.#isSetUp = true;
    }, onBug);
    if (!this.#shape.startsInTrouble) {
      await this.#world.runUntil(clock.nowMs() + SETUP_MS, () => this.#isSetUp);
    }
    for (const node of nodes) this.#world.startOwner(node);
    this.#faults.start();
    this.#world.heartbeats?.disturb();
    this.#reach("begun");
    this.#faults.planLast(0.8 * FAULTY_MS);
    this.#faults.planAbsence();
    this.#faults.planStall(0.25 * FAULTY_MS);
  }

  #startActors(): void {
    const { operator, surveyor, importer, readers, watchers, clock, prng, onBug } = this.#world;
    const { operateEveryMs, readEveryMs, requestEveryMs } = this.#shape;
    operator.repeat(operateEveryMs, () =>
      this.#world.isHealed ? operator.grantAll() : operator.act(),
    );
    surveyor.repeat(operateEveryMs, () =>
      this.#world.isHealed ? Promise.resolve() : surveyor.act(),
    );
    importer.repeat(4_000, () => (this.#world.isHealed ? Promise.resolve() : importer.act()));
    this.#membership.start();
    this.#placement.start();
    for (const reader of readers) reader.repeat(readEveryMs, () => reader.act());
    this.#world.router.start();
    for (const watcher of watchers) watcher.start();
    const request = (): void => {
      const [durationMs = 0] = this.#shape.leaseDurationsMs;
      clock.after(requestEveryMs * (0.2 + 1.6 * prng.nextFraction()), () => {
        request();
        const { processes } = this.#world;
        if (processes.length === 0) return;
        try {
          prng.pick(processes).request(2 * durationMs);
        } catch (error) {
          onBug(error);
        }
      });
    };
    request();
  }

  async #pass(ms: number, isEnough?: () => boolean): Promise<boolean> {
    return await this.#world.runUntil(this.#world.clock.nowMs() + ms, isEnough);
  }

  #onSeatEvent(owner: OwnerProcess, event: SeatEvent): void {
    const { clock } = this.#world;
    if (event.kind === "registered") {
      const before = this.#latest.get(owner.nodeId) ?? 0;
      this.#latest.set(owner.nodeId, Math.max(before, event.incarnation));
      if (!owner.isCopy) this.#onRegistered(owner, event);
    }
    if (event.kind === "stopped" && event.reason !== undefined) {
      const isCopy = this.#world.hasCopies && event.reason === "SESSION_CLOSED";
      const isExpected = isCopy || event.reason === "STALE_INCARNATION";
      must(isExpected, 18, `${owner.name} stopped by ${event.reason}`);
      clock.after(0, () => this.#world.endOwner(owner));
      // A registration of an earlier process can be so late that it replaces a later one.
      if (this.#world.isLast(owner)) this.#faults.startOwner(owner.nodeId);
    }
    const isClosed = event.kind === "sessionClosed";
    must(!isClosed || this.#world.hasCopies, 18, `${owner.name} is taken for two processes`);
    if (!this.#isSteady) return;
    // The trials that follow crashes end minutes later, and balancing then goes on (law 44).
    const isHandOver =
      event.kind === "handingOver" || (event.kind === "ended" && event.why === "handedOver");
    if (isHandOver && event.keyspace === AUTO && this.#world.shardOracle.placement.mayHaveTrials) {
      this.#handedOver.add(event.rangeId);
      this.#handedOverAtMs = this.#world.clock.nowMs();
    }
    const isLoss =
      event.kind === "sessionOpened" ||
      ((event.kind === "expired" || event.kind === "ended") &&
        !this.#handedOver.has(event.rangeId));
    must(!isLoss, 27, `${owner.name} in a healthy cluster: ${event.kind}`);
  }

  #onRegistered(
    owner: OwnerProcess,
    { predecessor, proven }: Extract<SeatEvent, { readonly kind: "registered" }>,
  ): void {
    const { nodeId } = owner;
    const isAlive =
      predecessor !== undefined && this.#world.isAlive({ nodeId, incarnation: predecessor });
    must(!proven || !isAlive, 18, `${owner.name} has proven that a living process is dead`);
    this.#faults.onRegistered(owner);
  }

  /** Of a node's processes the directory takes the one that registered last, dead or alive. */
  #isLatest({ nodeId, seat }: OwnerProcess): boolean {
    return seat !== undefined && seat.incarnation === this.#latest.get(nodeId);
  }

  #heal(): void {
    const { shardOracle } = this.#world;
    this.#world.isHealed = true;
    for (const owner of this.#world.processes) owner.isRenewed = false;
    this.#healedAtRevision = shardOracle.revision;
    this.#healed = heal(this.#world, this.#faults, this.#shape, (owner) => this.#isLatest(owner));
    this.#world.heartbeats?.heal();
    this.#membership.heal(this.#healed);
    this.#placement.heal(this.#healed);
    this.#reach("healed");
  }

  #reach(moment: Moment): void {
    if (this.#plant?.when === moment) this.#plant.harm(this.#world);
  }

  /** Replicas that work hold what all hold, and watches have shown what was there to show. */
  async #demandConvergence(): Promise<void> {
    const { watchers } = this.#world;
    this.#reach("settled");
    const stalled = ledByStalled(this.#world, this.#healed.working);
    must(stalled.length === 0, 28, `${stalled.join(", ")}, which stands still`);
    for (const laggards of laggardsOf(this.#world, this.#healed.working)) {
      const most = this.#healed.isChain ? this.#healed.working.length - 1 : 0;
      const hasConverged = await this.#pass(CONVERGED_WITHIN_MS, () => laggards().length <= most);
      must(hasConverged, 25, `${laggards().join(", ")} can't catch up`);
    }
    for (const { name, isSlow, toldTo } of watchers) {
      const isTold = isSlow || toldTo >= this.#healedAtRevision;
      must(isTold, 24, `${name} has been shown ${toldTo}, not ${this.#healedAtRevision}`);
    }
    const unsettled = unsettledGroups(this.#world);
    must(unsettled.length === 0, 26, `what was begun does not end in ${unsettled.join(", ")}`);
    await this.#demandSizes();
  }

  async #demandSizes(): Promise<void> {
    const { clock } = this.#world;
    const look = overgrown(this.#world, this.#healed.working);
    let excess: string[] = [];
    let nextMs = 0;
    const isShrunk = await this.#pass(SHRUNK_WITHIN_MS, () => {
      if (clock.nowMs() < nextMs) return false;
      nextMs = clock.nowMs() + LOOK_AT_SIZES_MS;
      excess = look();
      return excess.length === 0;
    });
    must(isShrunk, 29, `too much is kept: ${excess.join("; ")}`);
  }

  async #demandTables(): Promise<void> {
    const { clock, heartbeats, shardOracle } = this.#world;
    if (heartbeats === undefined) return;
    const endMs = clock.nowMs() + REST_WITHIN_MS;
    for (;;) {
      const wrong = heartbeats.complaint([shardOracle.shard.state]);
      if (wrong === undefined) return;
      must(clock.nowMs() < endMs, TABLE_IS_TRUE, `after a minute, ${wrong}`);
      await this.#pass(50);
    }
  }

  async #demandService(): Promise<number> {
    const { clock } = this.#world;
    const startMs = clock.nowMs();
    const isServed = (): boolean =>
      this.#isSetUp &&
      this.#placement.isSetUp &&
      this.#unserved().length === 0 &&
      this.#world.processes.every(
        (process) => process.hasSession && process.isRenewed && this.#world.hasOpenSession(process),
      );
    const copiesMs = this.#world.hasCopies ? COPIES_RUN_OUT_MS : 0;
    const limitMs = SERVED_WITHIN_MS + ELECTION_TICKS * this.#shape.tickMs + copiesMs;
    let nextMs: number = startMs;
    const look = (): boolean => {
      if (clock.nowMs() < nextMs) return false;
      nextMs = clock.nowMs() + 5;
      return isServed();
    };
    const served = (await this.#pass(limitMs, look)) || (await this.#passSuspicion(look));
    const idle = this.#world.processes.filter((process) => !process.hasSession);
    const unrenewed = this.#world.processes.filter((process) => !process.isRenewed);
    const lacks = [
      ...(this.#isSetUp && this.#placement.isSetUp ? [] : ["there are no keyspaces yet"]),
      ...this.#unserved().map((name) => `${name} is served by nobody`),
      ...idle.map(({ name }) => `${name} has no session`),
      ...unrenewed.map(({ name }) => `${name} has not renewed`),
    ];
    must(served, 24, `all has healed, but ${lacks.slice(0, 5).join(", ")}`);
    return clock.nowMs() - startMs;
  }

  /** A range that is suspected of crashes is owed an owner only at its trial (law 44). */
  async #passSuspicion(isServed: () => boolean): Promise<boolean> {
    const unserved = this.#unserved();
    if (unserved.length === 0 || !unserved.every((name) => name.startsWith(AUTO))) return false;
    let withheldMs = 0;
    await this.#finish(this.#world.steward.withheldMs().then((ms) => void (withheldMs = ms)));
    return withheldMs > 0 && (await this.#pass(withheldMs + SERVED_WITHIN_MS, isServed));
  }

  #unserved(): string[] {
    const served = new Set(this.#world.served().keys());
    for (const process of this.#world.heartbeats?.processes ?? [])
      for (const { name } of process.admitted()) served.add(name);
    return this.#world.samples.all.map(({ name }) => name).filter((name) => !served.has(name));
  }

  /** Three ranges change hands while everything else stays where it is. */
  async #demandHandOver(): Promise<void> {
    const { clock, nodes, operator, prng } = this.#world;
    await this.#finish(operator.list());
    const moved: { readonly rangeId: string; readonly nodeId: string }[] = [];
    for (const range of operator.ranges) {
      if (range.successor !== undefined) this.#handedOver.add(range.descriptor.rangeId);
    }
    this.#isSteady = true;
    // Whether a range is served shows by the sample keys in it.
    const steady = operator.ranges.filter(({ descriptor, successor }) => {
      const { keyspace, span } = descriptor;
      return (
        keyspace !== AUTO &&
        successor === undefined &&
        this.#world.samples.within(keyspace, span).length > 0
      );
    });
    for (const [at, range] of steady.slice(0, 3).entries()) {
      const { owner, rangeId } = range.descriptor;
      const { nodeId } = prng.pick(nodes.filter((node) => node.nodeId !== owner?.nodeId));
      moved.push({ rangeId, nodeId });
      this.#handedOver.add(rangeId);
      await this.#finish(operator.grant(range, nodeId, at === 0 ? "handOver" : "wait"));
      if (at > 0) continue;
      const limitMs = this.#shape.drainMs + HAND_OVER_SLACK_MS;
      const isFast = await this.#pass(limitMs, () => this.#serves(rangeId, nodeId));
      must(isFast, 27, `${rangeId} is not handed over in ${limitMs} ms`);
    }
    const startMs = clock.nowMs();
    const waitMs = this.#handOverMs();
    const hasAll = (): boolean =>
      moved.every(({ rangeId, nodeId }) => this.#serves(rangeId, nodeId));
    const isHandedOver = await this.#pass(waitMs, hasAll);
    must(isHandedOver, 27, "a recorded successor did not get its range when the lease was over");
    const { elections } = this.#world.trace.coverage;
    this.#reach("steady");
    await this.#pass(waitMs + STEADY_MS - (clock.nowMs() - startMs));
    const isStable = this.#world.trace.coverage.elections === elections;
    must(isStable, 23, "a leader changes in a healthy cluster");
    // A hand-over that the planner has just begun gets the time that every hand-over has.
    const leftMs = this.#handedOverAtMs + this.#shape.drainMs + HAND_OVER_SLACK_MS - clock.nowMs();
    if (leftMs > 0) await this.#pass(leftMs, () => this.#unserved().length === 0);
    const lacks = this.#unserved();
    must(lacks.length === 0, 27, `${lacks.join(", ")} is served by nobody in a healthy cluster`);
  }

  async #finish(act: Promise<void>): Promise<void> {
    let isDone = false;
    act.then(() => {
      isDone = true;
    }, this.#world.onBug);
    const isFinished = await this.#pass(20_000, () => isDone);
    must(isFinished, 24, "a call in a healthy cluster is not answered");
  }

  #handOverMs(): number {
    return Math.max(...this.#shape.leaseDurationsMs, 3_000) * 1.01 + HAND_OVER_SLACK_MS;
  }

  #serves(rangeId: string, nodeId: string): boolean {
    return this.#world.processes.some(
      (process) => process.nodeId === nodeId && process.admitted(rangeId).length > 0,
    );
  }

  #failure(error: unknown): SeedFailure {
    const { clock, trace } = this.#world;
    const what = error instanceof Error ? error.message : String(error);
    const stack = error instanceof Error ? (error.stack ?? "") : "";
    const where = `seed ${this.#seed} failed at ${clock.nowMs().toFixed(2)} virtual ms`;
    const shape = JSON.stringify(this.#shape);
    const message = `${trace.lastLines()}\n${shape}\n${stack}\n${where}: ${what}`;
    const [line = what] = what.split("\n");
    const troubles = [...this.#troubles.met];
    return new SeedFailure({ seed: this.#seed, what: line, troubles }, message, error);
  }
}
