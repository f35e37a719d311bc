/**
 * The profile with everything on. A seed is several rounds under load. In each, faults and
 * operations overlap, and most of them aim at the copies of one range. A round damages at most one
 * disk, and the next round then waits until every copy is whole again.
 */

import { Prng } from "../../../src/common/base/prng.ts";
import { there } from "../../kit/there.ts";
import { checkAtRest, checkMembers, notPurged, notWhole, orphanOf } from "./checks/copy-checks.ts";
import { cut, DISK_FAULTS, type Fault, FAULT_MS, FAULTS } from "./faults.ts";
import { BOUNDS, KEYS, KEYSPACE, NODE_IDS, SCRATCH } from "./layout.ts";
import { MISHAPS } from "./links.ts";
import { Load } from "./load.ts";
import { backUp, chooseDeletedKeyspace, insist, OPERATIONS, restoreFrom } from "./operations.ts";
import { rejectionOf } from "./rejection.ts";
import type { DataWorld, Profile, WorldOptions } from "./world.ts";

const ROUNDS = 5;
const STEP_MS = 20;
const KEYS_PER_CLIENT = 8;
/** Copies must look whole for this long, because a node finishes a copy after its last key. */
const WHOLE_FOR_MS = 1_500;
const BURST_KEYS = 24;
/** MUTANTS.md names earlier seeds. */
const SHRUNKEN_FROM = 9;

/** What a long run must have met. */
export const MIXED_COVERAGE: readonly string[] = [
  ...[FAULTS, DISK_FAULTS, OPERATIONS].flatMap((table) => Object.keys(table)),
  ...MISHAPS.map((mishap) => `frame ${mishap}`),
  ...["append", "put", "delete", "read", "repeat"].map((call) => `${call} answered`),
  ...["done", "aborted", "reversed"].map((step) => `move ${step}`),
  ...["split", "merged", "expired"].map((cause) => `range ${cause}`),
  "call given up",
  "idle round",
  "burst",
  "fault during a catch-up",
  "deletion",
  "purge",
  "restore",
];

export function mixedProfile(seed: number): Profile {
  const prng = Prng.fromSeed(seed + 2 ** 31);
  const minInSync = seed % 4 === 0 ? 1 : 2;
  return {
    options: {
      minInSync,
      replicas: minInSync === 1 ? prng.nextInteger(1, 3) : 3,
      count: prng.pick([3, 3, 4]),
      logBytes: prng.pick([undefined, undefined, undefined, 8_000, 40_000]),
      pageBytes: prng.pick([200, 600, 2_000]),
      copyTimeoutMs: prng.pick([500, 500, 2_000]),
      hasTable: prng.chance(0.5),
      ...(seed % 3 === 0 && seed >= SHRUNKEN_FROM && shrunken(prng)),
    },
    run: (world) => new MixedRun(world).run(),
  };
}

/** Sizes that a handful of writes exceed. The smallest log and page are smaller than one value. */
function shrunken(prng: Prng): WorldOptions {
  return {
    logBytes: prng.pick([300, 2_000, 8_000]),
    limits: {
      pageBytes: prng.pick([100, 300, 900]),
      patchBytes: prng.pick([100, 300, 900]),
      bundleBytes: prng.pick([100, 600]),
      outboxBytes: prng.pick([300, 2_000]),
      trailBytes: prng.pick([500, 5_000, 100_000]),
    },
  };
}

class MixedRun {
  readonly #world: DataWorld;
  /** By keyspace. */
  readonly #loads = new Map<string, Load>();
  readonly #purged: Load[] = [];
  /** The key whose range this round aims at. */
  #focus = "";
  /** The clients that make calls now, each named by the start of its keys. */
  #active: readonly string[] = [];
  #isOver = false;
  #generation = 0;

  constructor(world: DataWorld) {
    this.#world = world;
  }

  async run(): Promise<void> {
    const world = this.#world;
    const { map, pacer, prng } = world;
    const ids = NODE_IDS.slice(0, prng.pick([3, 4, 4, 5, 5]));
    await pacer.wait(Promise.all(ids.map((id) => world.start(id))));
    await pacer.wait(Promise.all([this.#create(KEYSPACE), this.#create(SCRATCH)]));
    pacer.inBackground(map.watch(KEYSPACE));
    await this.#untilWhole();
    const clients = Promise.all(KEYS.map((key) => this.#keepCalling(key)));
    pacer.inBackground(clients);
    pacer.inBackground(this.#keepChecking());
    for (let round = 0; round < ROUNDS; round++) await this.#round();
    this.#isOver = true;
    world.events.say("all faults have healed");
    await pacer.wait(clients);
    await this.#untilWhole();
    for (const load of this.#loads.values()) await checkAtRest(world, load);
    await pacer.untilNo(100, () =>
      [
        ...[...this.#loads.values()].map((load) => notWhole(world, load) ?? orphanOf(world, load)),
        ...this.#purged.map((load) => notPurged(world, load)),
        map.unfinished,
      ].find(Boolean),
    );
  }

  async #round(): Promise<void> {
    const world = this.#world;
    const { events, options, pacer, prng } = world;
    if (this.#focus === "" || prng.chance(0.5)) this.#focus = prng.pick(KEYS);
    const isIdle = prng.chance(0.15);
    this.#active = isIdle ? [] : KEYS.filter((key) => key === this.#focus || prng.chance(0.4));
    events.act(isIdle ? "idle round" : "round", `at key ${this.#focus}`);
    const backup = prng.chance(0.08) ? await pacer.wait(backUp(world)) : undefined;
    const scratch = there(this.#loads.get(SCRATCH));
    const hasDiskFault = !backup && options.minInSync === 2 && prng.chance(0.6);
    // A new range has one copy at first, which must not be on a disk that is about to be lost.
    const hasDeletion = !hasDiskFault && prng.chance(backup ? 0.4 : 0.15);
    const hasBurst = options.limits !== undefined && prng.chance(0.6);
    if (hasBurst) await this.#together([() => this.#burst(hasDiskFault)]);
    await this.#together([
      ...this.#someFaults(5),
      ...Array.from({ length: world.between(1, 3) }, () => () => this.#operate()),
      ...(hasDiskFault && !hasBurst ? [() => this.#strike(DISK_FAULTS)] : []),
      ...(hasDeletion ? [() => this.#recreate(scratch, !backup && prng.chance(0.6))] : []),
    ]);
    if (backup !== undefined) {
      const restore = () => restoreFrom(world, backup, ++this.#generation);
      await this.#together([restore, ...this.#someFaults(2)]);
      // The restore undoes a deletion, so the earlier data must be served again.
      if (hasDeletion) await pacer.wait(chooseDeletedKeyspace(world));
      await pacer.wait(this.#reopen(scratch));
    }
    if (backup || hasDiskFault || hasDeletion || prng.chance(0.3)) await this.#untilWhole();
  }

  async #together(acts: readonly (() => Promise<void>)[]): Promise<void> {
    const world = this.#world;
    const spreadMs = world.prng.pick([300, 2_000, 4_000]);
    const running = acts.map((act) => world.pass(world.between(0, spreadMs)).then(act));
    await world.pacer.wait(Promise.all(running), "the round's operations end", STEP_MS);
  }

  #someFaults(most: number): (() => Promise<void>)[] {
    return Array.from({ length: this.#world.between(1, most) }, () => () => this.#strike(FAULTS));
  }

  async #strike(faults: Readonly<Record<string, Fault>>): Promise<void> {
    const world = this.#world;
    const { events, prng } = world;
    const [name, fault] = prng.pick(Object.entries(faults));
    const holders = world.holdersOf(this.#focus);
    const id = prng.pick(prng.pick([holders.slice(0, 1), holders, world.nodeIds]));
    const ms = prng.pick(FAULT_MS);
    if (faults === DISK_FAULTS) world.damagedId = id;
    events.act(name, `(${id}, ${ms} ms)`);
    await fault(world, id, ms, this.#focus);
    events.say(`over: ${name} (${id})`);
  }

  /**
   * Writes pile up at an owner that is cut off. While its copies catch up, one of them or the owner
   * is killed, or the owner's disk is lost.
   */
  async #burst(losesDisk: boolean): Promise<void> {
    const [world, load, key] = [this.#world, there(this.#loads.get(KEYSPACE)), this.#focus];
    const { events, prng } = world;
    const [owner = "", ...others] = world.holdersOf(key);
    events.act("burst", `(${owner})`);
    const writes = Array.from({ length: BURST_KEYS }, async (_, at) => {
      await world.pass(10 * at);
      const name = `${key}-burst-${at}`;
      const padding = load.keys.includes(name) ? 0 : 200;
      await load.write("put", name, { deadlineMs: 1_000, padding });
    });
    await cut(world, 10 * BURST_KEYS, [{ from: [owner], to: others }]);
    await Promise.race([world.links.nextBatchFrom(owner), world.pass(3_000)]);
    await world.pass(world.between(0, prng.pick([30, 300])));
    const id = losesDisk ? owner : prng.pick([owner, ...others]);
    const fault = losesDisk
      ? DISK_FAULTS[prng.pick(["lost disk", "emptied store"])]
      : FAULTS["kill"];
    if (losesDisk) world.damagedId = id;
    events.act("fault during a catch-up", `(${id})`);
    await Promise.all([...writes, there(fault)(world, id, prng.pick(FAULT_MS), key)]);
  }

  async #operate(): Promise<void> {
    const { events, prng } = this.#world;
    const [name, operate] = prng.pick(Object.entries(OPERATIONS));
    const key = prng.chance(0.7) ? this.#focus : prng.pick(KEYS);
    events.say(`* ${name} at key ${key}`);
    const rejection = await rejectionOf(operate(this.#world, key));
    if (rejection === undefined) events.count(name);
    else events.say(`rejected: ${name}: ${rejection.message}`);
  }

  async #untilWhole(): Promise<void> {
    const world = this.#world;
    let last = { atMs: world.nowMs, complaint: "" };
    await world.pacer.untilNo(100, () => {
      const absent = world.nodeIds.find((id) => world.processes.get(id)?.node === undefined);
      const complaints = [...this.#loads.values()].map((load) => notWhole(world, load));
      const complaint = absent ? `${absent} has not joined` : complaints.find(Boolean);
      if (complaint !== undefined) last = { atMs: world.nowMs, complaint };
      return world.nowMs - last.atMs < WHOLE_FOR_MS ? last.complaint : undefined;
    });
    world.damagedId = undefined;
    world.events.say("all copies are whole");
  }

  /** The first writes do not wait for the copies to be built. */
  async #create(name: string): Promise<void> {
    const world = this.#world;
    const { cadastre, prng } = world;
    const splitAt = BOUNDS.filter(() => prng.chance(0.6));
    const options = {
      ...(name === SCRATCH ? { partitions: 2 } : { splitAt }),
      repairAfterMs: prng.pick([1_000, 4_000, undefined]),
    };
    await insist(world, async () => {
      const keyspace = await world.createKeyspace(name, options);
      this.#loads.set(name, new Load(world, keyspace, await cadastre.routes(name)));
    });
    const load = there(this.#loads.get(name));
    const fill = async (key: string): Promise<void> => {
      for (const one of keysOf(key)) await load.write("put", one, { padding: 150 });
    };
    await Promise.all((name === SCRATCH ? ["s"] : KEYS).map(fill));
  }

  async #recreate(old: Load, purgeData: boolean): Promise<void> {
    const world = this.#world;
    world.events.act(purgeData ? "purge" : "deletion", old.namespace);
    await old.routes.close();
    const { keyspaceId } = old.keyspace;
    const request = { keyspace: SCRATCH, keyspaceId, force: true, purgeData };
    await insist(world, () => world.cadastre.client.keyspaces.deleteKeyspace(request), "NOT_FOUND");
    if (purgeData) this.#purged.push(old);
    await this.#create(SCRATCH);
  }

  async #reopen(load: Load): Promise<void> {
    const world = this.#world;
    await this.#loads.get(SCRATCH)?.routes.close();
    await insist(world, async () => (load.routes = await world.cadastre.routes(SCRATCH)));
    this.#loads.set(SCRATCH, load);
  }

  async #keepChecking(): Promise<void> {
    while (!this.#isOver) {
      checkMembers(this.#world, there(this.#loads.get(KEYSPACE)));
      await this.#world.pass(200);
    }
  }

  /** After a call that it has given up, a client tends to stay with the key. */
  async #keepCalling(client: string): Promise<void> {
    const [world, load] = [this.#world, there(this.#loads.get(KEYSPACE))];
    const { prng } = world;
    let doubtful: string | undefined;
    while (!this.#isOver) {
      await world.pass(world.between(0, client === this.#focus ? 200 : 800));
      if (!this.#active.includes(client)) continue;
      const key = doubtful ?? prng.pick(keysOf(client));
      const kind = prng.pick(
        doubtful === undefined
          ? (["append", "append", "put", "put", "delete", "read", "repeat"] as const)
          : (["read", "repeat"] as const),
      );
      const deadlineMs = prng.pick([8, 100, 300, 1_000, 4_000]);
      const isAnswered = await (kind === "read" || kind === "repeat"
        ? load[kind](key, deadlineMs)
        : load.write(kind, key, { deadlineMs }));
      doubtful = !isAnswered && prng.chance(0.6) ? key : undefined;
    }
  }
}

/** Half of a client's keys lie on each side of the key at which its range may be split. */
export function keysOf(client: string): string[] {
  return Array.from(
    { length: KEYS_PER_CLIENT },
    (_, at) => `${String.fromCharCode(client.charCodeAt(0) - (at % 2))}-${at}`,
  );
}
