// Law 45: the planner leaves settled keyspaces alone, and misses nothing by that (decision 0089).
import { afterEach, expect, test, vi } from "vitest";
import { OrderedMap } from "../../../../src/common/base/collections/ordered-map.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import {
  Agenda,
  AGENDA_TUNING,
  type Picture,
} from "../../../../src/directory/balancer/view/agenda/agenda.ts";
import { Settlement } from "../../../../src/directory/balancer/view/agenda/settled.ts";
import { copiesView } from "../../../../src/directory/balancer/view/read-copies.ts";
import { plan } from "../../../../src/directory/balancer/planner.ts";
import {
  clusterView,
  type ViewSource,
} from "../../../../src/directory/balancer/view/read-cluster.ts";
import { keyspaceOf } from "../../../../src/directory/machine/shard/ranges/ranges.ts";
import { DutyRunner } from "../../../../src/directory/server/groups/duty-runner.ts";
import type { KeyspaceOptions } from "../../../../src/index.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { MemoryStore } from "../../../../src/testing/replication/memory-store.ts";
import { LEASE_MS, World } from "../../../kit/virtual/world.ts";
import { there } from "../../../kit/there.ts";

const LONG = { timeout: 120_000 };
const NODE_IDS = ["a", "b", "c", "d"];
const KEYSPACES: Record<string, KeyspaceOptions> = {
  many: { partitions: 7, leaseMs: 10_000 },
  one: { partitions: 1 },
  two: { partitions: 2, reassignAfterMs: 4_000 },
  racked: { partitions: 3, requiredLabels: { rack: "1" } },
  local: { partitions: 3, data: "local" },
  copied: { partitions: 3, data: "local", replicas: 2, minInSync: 1, repairAfterMs: 3_000 },
};
const NAMES = Object.keys(KEYSPACES);

afterEach(() => void vi.restoreAllMocks());

class History extends World {
  readonly #stores = new Map<string, MemoryStore>();
  readonly #failing = new Set<string>();

  async create(name: string, options: KeyspaceOptions): Promise<void> {
    await this.cadastre.ensureKeyspace(name, { data: "none", leaseMs: LEASE_MS, ...options });
  }

  async start(id: string): Promise<void> {
    const mover = this.#stores.get(id) ?? new MemoryStore();
    this.#stores.set(id, mover);
    const node = await this.cadastre.join({
      id,
      keyspaces: "all",
      address: `${id}:80`,
      dataDir: id,
      wait: true,
      mover,
      leaveTimeoutMs: 2_000,
      isHealthy: ({ keyspace }) => !this.#failing.has(`${id} ${keyspace}`),
    });
    this.nodes.set(id, node);
  }

  async end(id: string, how: "abandon" | "leave"): Promise<void> {
    const node = this.node(id);
    this.nodes.delete(id);
    await node[how]();
  }

  /** An operator's act may be refused, as a drain of the last node is. */
  disturb(prng: Prng): Promise<unknown> {
    const [nodeId, keyspace] = [prng.pick(NODE_IDS), prng.pick(NAMES)];
    const { keyspaces, ownership } = this.cadastre.client;
    if (!this.nodes.has(nodeId)) return this.start(nodeId);
    const acts: (() => Promise<unknown>)[] = [
      () => this.end(nodeId, "abandon"),
      () => this.end(nodeId, "leave"),
      () => this.fail(`${nodeId} ${keyspace}`),
      () => this.#drain(nodeId),
      () => ownership.updateNode({ nodeId, capacity: prng.nextInteger(1, 4) }),
      () => ownership.updateNode({ nodeId, setLabels: { rack: prng.pick(["1", "2"]) } }),
      () => keyspaces.pauseBalancer({ durationMs: 3_000 }),
      () => this.#split(keyspace, prng),
    ];
    return prng
      .pick(acts)()
      .catch(() => {});
  }

  async fail(what: string): Promise<void> {
    this.#failing.add(what);
    await this.pass(8_000);
    this.#failing.delete(what);
  }

  async #drain(nodeId: string): Promise<void> {
    await this.cadastre.client.ownership.drainNode({ nodeId });
    await this.pass(3_000);
    await this.cadastre.client.ownership.drainNode({ nodeId, undrain: true });
  }

  async #split(keyspace: string, prng: Prng): Promise<void> {
    const { directory, ownership } = this.cadastre.client;
    const { descriptor } = prng.pick((await directory.listRanges({ keyspace })).ranges);
    const splitKey = Buffer.alloc(8);
    splitKey.set(descriptor.span.startKey);
    splitKey[1] = prng.nextInteger(1, 255);
    const range = expectedOf(descriptor);
    await ownership.splitRange({ group: descriptor.group, range, splitKey, atOnce: false });
  }
}

/** Beside every round, plans from a picture of everything, and notes what the round misses. */
function compareRounds(): { misses: string[]; counts: Record<"rested" | "steps", number> } {
  const [misses, counts] = [[] as string[], { rested: 0, steps: 0 }];
  const open = there(Object.getOwnPropertyDescriptor(Agenda.prototype, "open"))
    .value as Agenda["open"];
  const missedSinceMs = new Map<string, number>();
  vi.spyOn(Agenda.prototype, "open").mockImplementation(function (this: Agenda, real, ...rest) {
    const picture = open.call(this, real, ...rest);
    const source = { ...real, cursors: new Map(), skipsAbsent: false, stamp: NaN };
    const whole = wholePicture(source);
    const shown = new Set(namesIn(picture));
    const { steps } = plan(whole.cluster, { source, copies: whole.copies });
    const missed = new Set<string>();
    for (const { kind, rangeId, reason } of steps) {
      const { terms } = keyspaceOf(source.shard, there(source.shard.rangesById.get(rangeId)));
      if (shown.has(terms.name)) continue;
      // Only the evening out of the nodes' totals may wait for the keyspace's turn.
      const mayWait = reason === "balance" && terms.dataKind !== "local";
      const waitedMs = source.nowMs - (missedSinceMs.get(terms.name) ?? source.nowMs);
      if (!mayWait || waitedMs > 250 * NAMES.length) misses.push(`${kind} ${reason} ${terms.name}`);
      if (!missedSinceMs.has(terms.name)) missedSinceMs.set(terms.name, source.nowMs);
      missed.add(terms.name);
    }
    for (const name of missedSinceMs.keys()) if (!missed.has(name)) missedSinceMs.delete(name);
    if (shown.size > 0 && totalsOf(picture).owners !== totalsOf(whole).owners)
      misses.push("owners");
    if (picture.copies && totalsOf(picture).copies !== totalsOf(whole).copies)
      misses.push("copies");
    counts.rested += new Set(namesIn(whole)).size - shown.size;
    counts.steps += steps.length;
    return picture;
  });
  return { misses, counts };
}

function wholePicture(source: ViewSource): Picture {
  const hasMovers = source.shard.moves.movers.size > 0;
  return { cluster: clusterView(source), copies: hasMovers ? copiesView(source) : undefined };
}

function namesIn(picture: Picture): string[] {
  const local = picture.copies?.keyspaces.map(({ view }) => view) ?? [];
  return [...picture.cluster.keyspaces, ...local].map(({ name }) => name);
}

function totalsOf({ cluster, copies }: Picture): Record<"owners" | "copies", string> {
  const sums = (all: (ReadonlyMap<string, number> | undefined)[]): string =>
    NODE_IDS.map((id) => all.reduce((sum, counts) => sum + (counts?.get(id) ?? 0), 0)).join();
  const copyCounts = copies?.keyspaces.map((one) => one.copyCounts) ?? [];
  return {
    owners: sums([cluster.restingCounts, ...cluster.keyspaces.map((one) => one.counts)]),
    copies: sums([copies?.restingCounts, ...copyCounts]),
  };
}

const SEEDS = Array.from({ length: Number(process.env.RESTING_SEEDS ?? 2) }, (_, at) => at + 1);

test.each(SEEDS)("a planner that looks at everything finds no more (%i)", LONG, async (seed) => {
  // Nothing is found by chance: there is no audit, and one keyspace a round is examined again.
  vi.spyOn(AGENDA_TUNING, "auditCount", "get").mockReturnValue(0);
  vi.spyOn(AGENDA_TUNING, "pairsMax", "get").mockReturnValue(1);
  const { counts, misses } = compareRounds();
  const [world, prng] = [new History(), Prng.fromSeed(seed)];
  for (const [name, options] of Object.entries(KEYSPACES)) await world.create(name, options);
  for (const id of NODE_IDS) await world.start(id);
  await world.pass(6_000);
  // A report is the only cause that is not in the log, so every history has one.
  await world.fail("a many");
  for (let step = 0; step < 12; step++) {
    await world.pass(prng.pick([100, 2_000, 9_000]));
    await world.disturb(prng);
  }
  await world.pass(12_000);
  expect([...new Set(misses)]).toEqual([]);
  expect(counts.rested).toBeGreaterThan(500);
  expect(counts.steps).toBeGreaterThan(30);
});

test("a keyspace that was wrongly put to rest is planned at the next audit", LONG, async () => {
  const world = new History();
  await world.start("a");
  const isSettled = vi.spyOn(Settlement.prototype, "isSettled").mockReturnValue(true);
  await world.create("kv", { partitions: 2 });
  await world.pass(1_000);
  expect(world.node("a").ranges()).toHaveLength(0);
  isSettled.mockRestore();
  await world.pass(AGENDA_TUNING.auditEveryMs);
  expect(world.node("a").ranges()).toHaveLength(2);
});

/** How many entries of the replicated state the server's duties read in ten idle seconds. */
async function idleReads(keyspaceCount: number, leftCount: number): Promise<number> {
  const world = new History();
  for (let at = 0; at < keyspaceCount; at++) await world.create(`k${at}`, { partitions: 2 });
  const leftIds = Array.from({ length: leftCount }, (_, at) => `left${at}`);
  const none = { keyspaces: ["k0"], mover: new MemoryStore() };
  const left = await Promise.all(leftIds.map((id) => world.join(id, { dataDir: id, ...none })));
  await Promise.all(["a", "b"].map((id) => world.start(id)));
  await Promise.all(left.map((node) => node.leave()));
  await world.pass(65_000);
  let [reads, isInDuty] = [0, false];
  around(DutyRunner.prototype, "tick", (_, run) => {
    isInDuty = true;
    run();
    isInDuty = false;
  });
  for (const name of ["get", "entries", "keys", "values", "toValues"] as const) {
    around(OrderedMap.prototype, name, (map, run) => {
      if (isInDuty) reads += name === "get" ? 1 : map.size;
      return run();
    });
  }
  await world.pass(10_000);
  vi.restoreAllMocks();
  await world.cluster.close();
  return reads;
}

function around<T extends object>(
  prototype: T,
  name: keyof T & string,
  wrap: (self: T, run: () => unknown) => unknown,
): void {
  const methods = prototype as Record<string, (...values: unknown[]) => unknown>;
  const original = there(methods[name]);
  vi.spyOn(methods, name).mockImplementation(function (this: T, ...values) {
    return wrap(this, () => original.apply(this, values));
  });
}

test("idle duties read no more for further keyspaces, or nodes that have left", LONG, async () => {
  const few = await idleReads(AGENDA_TUNING.auditCount, 0);
  expect(few).toBeGreaterThan(100);
  expect(await idleReads(3 * AGENDA_TUNING.auditCount, 20)).toBeLessThan(1.1 * few);
});
