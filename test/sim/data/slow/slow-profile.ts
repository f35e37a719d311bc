/**
 * The profile of law 43. With default settings, one fault lasts for minutes, and the calls are
 * judged while it does.
 */

import { Prng } from "../../../../src/common/base/prng.ts";
import { liveMover } from "../../../../src/directory/machine/shard/moves/in-sync.ts";
import { LEASE_MS_DEFAULT } from "../../../../src/common/wire/limits.ts";
import { there } from "../../../kit/there.ts";
import { must } from "../../properties/must.ts";
import { checkAtRest, checkMembers, notWhole } from "../checks/copy-checks.ts";
import { BOUNDS, KEYS, KEYSPACE, NODE_IDS } from "../layout.ts";
import { Load } from "../load.ts";
import { inSyncOf } from "../checks/map-checks.ts";
import {
  NOBODY_BLAMED,
  RETURNS_LATER,
  SLOW_IS_HARMLESS,
  SLOW_IS_NAMED,
} from "../checks/properties.ts";
import type { DataWorld, Profile } from "../world.ts";
import { sizeOf, SLOW_FAULTS, type SlowFault } from "./slow-faults.ts";

const SETTLE_MS = 12_000;
/** The bounded time in which a fault must have been dealt with. */
const NOTICE_MS = 45_000;
const JUDGED_MS = 60_000;
const STEP_MS = 500;
const DEADLINE_MS = 15_000;
/** What a fault may add to the average call, if it is too mild to be acted on. */
const MEAN_MS_MAX = 500;
/** A link this slow may just be long, so calls may take one more such round trip. */
const DISTANT_MS = 400;
/** Two at the owner, and four each for the bundle that is under way and for the call's own. */
const SYNCS_PER_CALL = 10;
/** What 99 calls in 100 take without the faulty node. */
const QUICK_MS = 100;

export interface SlowCase {
  readonly name: keyof typeof SLOW_FAULTS;
  /** In the unit of the fault's scale. */
  readonly size: number;
  readonly nodeCount: number;
  readonly minInSync: number;
  readonly splitAt: readonly string[];
  /** The fault comes back when the node has its copies again. */
  readonly recurs: boolean;
}

export function slowProfile(seed: number, chosen: Partial<SlowCase> = {}): Profile {
  const prng = Prng.fromSeed(seed + 2 ** 31);
  const names = Object.keys(SLOW_FAULTS) as SlowCase["name"][];
  const name = chosen.name ?? there(names[seed % names.length]);
  const slowCase: SlowCase = {
    name,
    size: sizeOf(SLOW_FAULTS[name], prng.nextInteger(0, 1_000) / 1_000),
    nodeCount: prng.pick([3, 3, 4, 5]),
    minInSync: prng.pick([1, 2, 2]),
    splitAt: prng.pick([BOUNDS, BOUNDS, []]),
    recurs: prng.chance(0.3),
    ...chosen,
  };
  const defaults = { copyTimeoutMs: 2_000, noAnswerMs: DEADLINE_MS };
  return {
    options: { replicas: 3, minInSync: slowCase.minInSync, ...defaults, patienceMs: 300_000 },
    run: (world) => new SlowRun(world, slowCase).run(),
  };
}

class SlowRun {
  readonly #world: DataWorld;
  readonly #case: SlowCase;
  readonly #fault: SlowFault;
  readonly #calls: { readonly startMs: number; tookMs: number }[] = [];
  #isOver = false;

  constructor(world: DataWorld, slowCase: SlowCase) {
    this.#world = world;
    this.#case = slowCase;
    this.#fault = SLOW_FAULTS[slowCase.name];
  }

  async run(): Promise<void> {
    const [world, { name, nodeCount, recurs, size, splitAt }] = [this.#world, this.#case];
    const { cadastre, events, pacer, prng } = world;
    await pacer.wait(Promise.all(NODE_IDS.slice(0, nodeCount).map((id) => world.start(id))));
    const terms = { splitAt, leaseMs: LEASE_MS_DEFAULT };
    const keyspace = await pacer.wait(world.createKeyspace(KEYSPACE, terms));
    const load = new Load(world, keyspace, await pacer.wait(cadastre.routes(KEYSPACE)));
    await pacer.untilNo(STEP_MS, () => notWhole(world, load));
    const clients = Promise.all(KEYS.map((key) => this.#keepCalling(load, key)));
    pacer.inBackground(clients);
    await this.#pass(load, SETTLE_MS + world.between(0, 5_000));
    const holders = world.holdersOf(prng.pick(KEYS));
    const id = prng.pick([there(holders[0]), prng.pick(holders)]);
    const ids = [id, prng.pick(holders.filter((one) => one !== id))] as const;
    events.act(name, `(${ids.join()}, size ${size.toPrecision(3)}, ${nodeCount} nodes)`);
    const waits = [await this.#strike(load, ids)];
    if (recurs && this.#isPlain) {
      events.act("recurring fault");
      waits.push(await this.#strike(load, ids));
      const [first = 0, second = 0] = waits;
      const what = `${id} was trusted again after ${first} ms, and then after ${second} ms`;
      must(second > first + 10_000, RETURNS_LATER, what);
    }
    this.#isOver = true;
    await pacer.wait(clients, "the clients stop", STEP_MS);
    await checkAtRest(world, load);
  }

  get #isPlain(): boolean {
    const [least, most] = this.#fault.plain ?? [Infinity, 0];
    return this.#case.size >= least && this.#case.size <= most;
  }

  /** Returns for how long a node was still blamed after the fault. */
  async #strike(load: Load, ids: readonly [string, string]): Promise<number> {
    const [world, { scope }] = [this.#world, this.#fault];
    const before = this.#layout();
    const end = this.#fault.begin(world, ids, this.#case.size);
    const fromMs = world.nowMs + (scope === "all" ? 0 : NOTICE_MS);
    const toMs = world.nowMs + NOTICE_MS + JUDGED_MS;
    const suspects = scope === "all" ? [] : scope === "two" ? ids : ids.slice(0, 1);
    await this.#pass(load, toMs - world.nowMs + DEADLINE_MS, () => {
      const blamed = this.#blamed().find((id) => !suspects.includes(id));
      must(blamed === undefined, NOBODY_BLAMED, `${blamed} is blamed`);
      if (scope !== "all") return;
      must(this.#layout() === before, NOBODY_BLAMED, `${before} became ${this.#layout()}`);
      must(world.warnings.length === 0, NOBODY_BLAMED, `a node warns: ${world.warnings[0]}`);
    });
    this.#judge(fromMs, toMs);
    if (this.#isPlain) await this.#checkNamed(ids[0]);
    end();
    world.events.say("the fault is over");
    const endMs = world.nowMs;
    await world.pacer.until("nobody is blamed", STEP_MS, () => this.#blamed().length === 0);
    const waitedMs = Math.round(world.nowMs - endMs);
    await world.pacer.untilNo(STEP_MS, () => notWhole(world, load));
    return waitedMs;
  }

  #judge(fromMs: number, toMs: number): void {
    const times = this.#calls
      .filter(({ startMs }) => startMs >= fromMs && startMs < toMs)
      .map(({ tookMs }) => tookMs)
      .toSorted((a, b) => a - b);
    const meanMs = Math.round(times.reduce((sum, ms) => sum + ms, 0) / times.length);
    const tailMs = Math.round(there(times[Math.floor(0.99 * times.length)]));
    const { name, size } = this.#case;
    const what =
      `with ${name} of size ${size.toPrecision(3)}, calls take ${meanMs} ms on average, ` +
      `and one in 100 takes ${tailMs} ms; ${times.filter((ms) => ms === Infinity).length} failed`;
    this.#world.events.say(what);
    const isShared = this.#fault.scope === "all" || this.#fault.scope === "two";
    const distantMs = name.startsWith("slow link") ? DISTANT_MS : 0;
    const limitMs = MEAN_MS_MAX + (isShared ? SYNCS_PER_CALL * size : distantMs);
    must(meanMs <= limitMs, SLOW_IS_HARMLESS, what);
    must(!this.#isPlain || tailMs <= QUICK_MS, SLOW_IS_HARMLESS, what);
  }

  async #checkNamed(id: string): Promise<void> {
    const { cadastre, pacer, warnings } = this.#world;
    const { problems } = await pacer.wait(cadastre.client.directory.getVerdict({}));
    const isTimed = (text: string): boolean => /\d ms.*\d ms|has not answered/.test(text);
    const isNamed = problems.some(({ cause, subject }) => subject === id && isTimed(cause));
    must(isNamed, SLOW_IS_NAMED, `no problem names ${id}: ${JSON.stringify(problems)}`);
    const hasWarned = warnings.some((text) => text.startsWith(`${id}:`) && isTimed(text));
    must(hasWarned, SLOW_IS_NAMED, `${id} has not warned`);
  }

  #blamed(): string[] {
    const { map, nodeIds } = this.#world;
    return nodeIds.filter((id) =>
      [...map.shards.values()].some((one) => liveMover(one, id)?.storeError),
    );
  }

  #layout(): string {
    const ranges = this.#world.map.rangesOf(KEYSPACE);
    return ranges.map((one) => `${one.epoch}:${inSyncOf(one).join("")}`).join(" ");
  }

  async #pass(load: Load, ms: number, check?: () => void): Promise<void> {
    const world = this.#world;
    const endMs = world.nowMs + ms;
    await world.pacer.until("the time is over", STEP_MS, () => {
      checkMembers(world, load);
      check?.();
      return world.nowMs >= endMs;
    });
  }

  /** A slow call delays no other, so the calls are a fair sample of the time. */
  async #keepCalling(load: Load, client: string): Promise<void> {
    const world = this.#world;
    const idle: string[] = [];
    const running: Promise<void>[] = [];
    const call = async (key: string): Promise<void> => {
      const timed = { startMs: world.nowMs, tookMs: Infinity };
      this.#calls.push(timed);
      const isAnswered = await (world.prng.chance(0.5)
        ? load.read(key, DEADLINE_MS)
        : load.write("put", key, { deadlineMs: DEADLINE_MS }));
      if (isAnswered) timed.tookMs = world.nowMs - timed.startMs;
      idle.push(key);
    };
    while (!this.#isOver) {
      running.push(call(idle.pop() ?? `${client}-${running.length}`));
      world.pacer.inBackground(there(running.at(-1)));
      await world.pass(world.between(0, 1_000));
    }
    await Promise.all(running);
  }
}
