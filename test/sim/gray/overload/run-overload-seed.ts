/**
 * One seed in which a fleet meets an overload, on servers whose work takes time (law 51).
 *
 *   npm run sim -- --overload --seeds 33                                  every scenario once
 *   npm run sim -- --overload --fault kill+slow --severity 0.5 --seed 1   the messages, by kind
 */

import { crc32c } from "../../../../src/common/base/crc32c.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import type { DataRun } from "../../data/run-data-seed.ts";
import { must } from "../../properties/must.ts";
import { SeedFailure } from "../../runner/seed-failure.ts";
import { LEASE_MS } from "../shape.ts";
import { Site } from "./site.ts";
import { lasting, OVERLOADS, stall, type Trigger, TRIGGERS } from "./triggers.ts";

/** Servers treat a fleet of more than 100 as a large one. */
const NODE_COUNT = 120;
/** The first seeds run each trigger alone, and do so in the hardest setting. */
const HARDEST = { load: 0.5, hasTls: true, scale: 4 };
const HARDEST_SEEDS = Object.keys(TRIGGERS).length;
const RECOVERY_MS = 30_000;
/** A fleet that has recovered is watched for so long, since late reports can still move ranges. */
const CALM_MS = 20_000;
/** In any such time, a node sends at most so many times what it sends when idle. */
const BUDGET = { withinMs: 2 * LEASE_MS, factor: 5, watchesMax: 5 };
/** The first two follow from grants and not from lateness, and the last reaches no server. */
const UNBUDGETED = new Set(["accept", "release", "refused"]);
/** The last renewal, and then the expiry, may wait so long for their entries. */
const EXPIRY_MS = 2_000;
const SLOW_NODE = { roundTripMs: 9_000, foundWithinMs: 90_000 };
const BLAMES = new Set(["nodeUnready", "nodeCrashing", "releaseSuspect", "rangeSuspect"]);
const LINE_MS = 2_000;

type Cause = Trigger | "stall";

export interface OverloadOptions {
  /** The scenario's name. By default consecutive seeds take the scenarios in turn. */
  readonly fault?: string | undefined;
  /** The share of its CPU limit that the idle leader uses. */
  readonly severity?: number | undefined;
  readonly print?: ((line: string) => void) | undefined;
}

export async function runOverloadSeed(seed: number, given: OverloadOptions = {}): Promise<DataRun> {
  const prng = Prng.fromSeed(seed * 31 + 5);
  const name = given.fault ?? there(OVERLOADS[seed % OVERLOADS.length]);
  const drawn = {
    load: prng.pick([0.2, 0.35, 0.5, 0.5]),
    hasTls: prng.chance(0.7),
    scale: prng.pick([1, 1, 4]),
    periodMs: prng.pick([100, 100, 10]),
  };
  const setting = { ...drawn, ...(seed < HARDEST_SEEDS && HARDEST), nodeCount: NODE_COUNT };
  // At a higher load a zone's grants saturate the leader, and its late ticks slow log time (law 7).
  if (name === "dead-zone") setting.load = 0.2;
  const [{ hasTls, scale }, load] = [setting, given.severity ?? setting.load];
  const title = `${name} at load ${load}, ${scale * NODE_COUNT} nodes${hasTls ? ", TLS" : ""}`;
  const run = new OverloadRun(new Site(seed, setting), prng);
  try {
    await run.site.start(load);
    await run.suffer(name);
  } catch (error) {
    const { message, stack } = error instanceof Error ? error : new Error(String(error));
    const what = `${title}: ${message.split("\n")[0]}`;
    throw new SeedFailure(
      { seed, what, troubles: [] },
      [...run.lines, stack, what].join("\n"),
      error,
    );
  }
  for (const line of [...run.lines, title]) given.print?.(line);
  const hash = crc32c(Buffer.from(run.lines.join())).toString(16);
  const events = run.site.servers.cluster.clock.eventCount;
  return { hash, events, virtualMs: run.site.nowMs, coverage: { [name]: 1 } };
}

class OverloadRun {
  readonly site: Site;
  /** The state of the fleet and its messages, over time. */
  readonly lines: string[] = [];
  readonly #prng: Prng;
  #beganMs = 0;

  constructor(site: Site, prng: Prng) {
    this.site = site;
    this.#prng = prng;
  }

  async suffer(name: string): Promise<void> {
    const { site } = this;
    this.#beganMs = site.nowMs;
    this.#report();
    await site.pass(LEASE_MS * (0.2 + this.#prng.nextFraction() / 2));
    must(site.lapses.length === 0, 65, "leases lapse before any fault");
    if (name === "dead-zone") await this.#loseZone();
    else if (name === "slow-node") await this.#slowOneNode();
    else await this.#overload(name.split("+") as Cause[]);
  }

  async #overload(triggers: readonly Cause[]): Promise<void> {
    const { site } = this;
    const all = triggers.map(async (trigger, at) => {
      await lasting(site, at * this.#prng.nextFraction() * 30_000);
      this.#say(`${trigger} begins`);
      await (trigger === "stall" ? stall : TRIGGERS[trigger])(site);
      this.#say(`${trigger} is over`);
    });
    await site.servers.cluster.clock.run(() => Promise.all(all), 300_000);
    const endedMs = site.nowMs;
    let unservedAtMs = endedMs;
    const isServed = (): boolean => site.servedCount === site.rangeCount;
    while (!isServed() || site.nowMs - unservedAtMs < CALM_MS) {
      if (!isServed()) unservedAtMs = site.nowMs;
      const what = `${site.servedCount} of ${site.rangeCount} ranges are served`;
      const isBack = isServed() || site.nowMs - endedMs < RECOVERY_MS;
      must(
        isBack,
        64,
        `${what} ${Math.round((site.nowMs - endedMs) / 1_000)} s after the overload`,
      );
      await site.pass(500);
    }
    this.#say(`the fleet was back after ${((unservedAtMs - endedMs) / 1_000).toFixed(1)} s`);
    const isLeaderFault =
      triggers.length === 1 && !["slow", "pause", "stall"].includes(triggers.join());
    must(!isLeaderFault || site.lapses.length === 0, 65, `${site.lapses.length} leases lapsed`);
    const endedCount = site.wires.sent.filter(
      ({ atMs, kind }) => kind === "openSession" && atMs > this.#beganMs,
    ).length;
    // A lone pause is within the hold. With another trigger, a new leader may find it under way.
    const mayEnd =
      triggers.includes("stall") || (triggers.includes("pause") && triggers.length > 1);
    must(mayEnd || endedCount === 0, 65, `${endedCount} sessions ended`);
    const movedCount = site.moves.length;
    must(movedCount === 0, 66, `${movedCount} ranges moved between sound nodes`);
    const blamed = (await site.problems()).filter(({ kind }) => BLAMES.has(kind));
    must(blamed.length === 0, 66, `${blamed.length} sound nodes are blamed: ${blamed[0]?.summary}`);
    this.#judgeMessages();
  }

  #judgeMessages(): void {
    const { idleRate, nodes, wires } = this.site;
    const [double] = wires.doubles;
    must(!double, 67, `${double?.nodeId} has two ${double?.kind} calls open at one server`);
    const sent = wires.sent.filter((one) => one.atMs > this.#beganMs && !UNBUDGETED.has(one.kind));
    let worst: typeof sent = [];
    for (const { id } of nodes) {
      const own = sent.filter(({ nodeId }) => nodeId === id);
      for (const { atMs } of own) {
        const within = own.filter((one) => one.atMs >= atMs && one.atMs < atMs + BUDGET.withinMs);
        if (within.length > worst.length) worst = within;
        const watchCount = within.filter(({ kind }) => kind === "watch").length;
        must(watchCount <= BUDGET.watchesMax, 67, `${id} begins ${watchCount} watches in 20 s`);
      }
    }
    const factor = worst.length / (idleRate * (BUDGET.withinMs / 1_000));
    const from = `from ${this.#secondsAt(worst[0]?.atMs ?? 0)} s`;
    const what = `${worst[0]?.nodeId} sends ${factor.toFixed(1)} times its idle messages ${from}`;
    this.#say(`${what}: ${byKind(worst)}`);
    must(factor <= BUDGET.factor, 67, `${what}: ${byKind(worst)}`);
  }

  async #loseZone(): Promise<void> {
    const { site } = this;
    for (const { clock } of site.nodes.filter((_, at) => at % 3 > 0)) clock.kill();
    this.#say("two thirds of the nodes die");
    const { cluster, leader } = site.servers;
    const { sessions } = there(cluster.core(there(leader)).groups.shards.get(SHARD)).state;
    await site.pass(LEASE_MS + EXPIRY_MS, () => sessions.size === NODE_COUNT / 3);
    this.#say(`${sessions.size} sessions are left`);
    const keptCount = sessions.size - NODE_COUNT / 3;
    must(keptCount === 0, 68, `${keptCount} dead nodes keep their ranges for longer than a lease`);
    await site.pass(LEASE_MS, () => site.servedCount === site.rangeCount);
    const missing = site.rangeCount - site.servedCount;
    must(missing === 0, 68, `${missing} ranges of dead nodes are not served a lease later`);
    this.#say("every range is served");
  }

  async #slowOneNode(): Promise<void> {
    const { site } = this;
    const slow = this.#prng.pick(site.nodes);
    slow.outMs = slow.backMs = SLOW_NODE.roundTripMs / 2;
    const isFound = (): boolean => site.servedCount - slow.served.size === site.rangeCount;
    await site.pass(SLOW_NODE.foundWithinMs, isFound);
    must(isFound(), 68, `${slow.id} is too slow to use its leases, and keeps its ranges`);
    const others = site.moves.filter(({ fromId }) => fromId !== slow.id);
    must(others.length === 0, 66, `${others.length} ranges moved between sound nodes`);
    this.#say("the others serve every range");
  }

  /** Adds a line now and then. Its counts are of the whole fleet, since the last line. */
  #report(): void {
    const { lapses, moves, servers, wires } = this.site;
    const before = { sent: wires.sent.length, lapses: lapses.length, moves: moves.length };
    const warnedCount = servers.cluster.warnings.length;
    const usedMs = new Map([...servers.cpus.values()].map((cpu) => [cpu, cpu.usedMs]));
    servers.cluster.clock.after(LINE_MS, () => {
      const loads = [...servers.cpus].map(([id, cpu]) => {
        const load = (cpu.usedMs - (usedMs.get(cpu) ?? 0)) / LINE_MS / cpu.share;
        return `${id === servers.leader ? "*" : " "}${load.toFixed(2)}`;
      });
      for (const { event, server } of servers.cluster.warnings.slice(warnedCount))
        this.#say(`server ${server} warns: ${event}`);
      const state = [
        `cpu ${loads.join(" ")}`,
        `served ${this.site.servedCount}`,
        `lapsed ${lapses.length - before.lapses}`,
        `moved ${moves.length - before.moves}`,
        `held ${(servers.heldMs / 1_000).toFixed(1)} s`,
      ];
      this.#say(`${state.join(", ")}; ${byKind(wires.sent.slice(before.sent))}`);
      this.#report();
    });
  }

  #say(text: string): void {
    this.lines.push(`${this.#secondsAt(this.site.nowMs).padStart(5)} s  ${text}`);
  }

  #secondsAt(atMs: number): string {
    return ((atMs - this.#beganMs) / 1_000).toFixed(1);
  }
}

function byKind(sent: readonly { readonly kind: string }[]): string {
  const counts = new Map<string, number>();
  for (const { kind } of sent) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  const kinds = [...counts].toSorted(([a], [b]) => a.localeCompare(b));
  return kinds.map(([kind, count]) => `${kind} ${count}`).join(", ");
}
