/**
 * `npm run chaos -- --routed`: the whole way of a request. Clients with route caches of every kind,
 * two routers, reference nodes and their shared fenced store, over real servers. Storage nodes fail
 * all the time, and in every other round servers and routers, too.
 *
 * Clients and store live in this process, which so sees both ends of every write.
 */

import path from "node:path";
import { Prng } from "../../../src/common/base/prng.ts";
import type { Client, RouteCache } from "../../../src/library/client/index.ts";
import { DemoClient, NodeStubs } from "../../../src/cli/demo/client.ts";
import { FencedTable } from "../../../src/cli/demo/fenced-table.ts";
import { type HistoryEntry, keyOfRank, recorded, runLoad } from "../../../src/cli/demo/load.ts";
import { type KeyValueService, serveKeyValue } from "../../../src/cli/demo/wire.ts";
import { type Cleanups, temporaryFolder } from "../../kit/processes/cleanups.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { freeAddresses } from "../../kit/processes/ports.ts";
import { delay } from "../../kit/processes/waiting.ts";
import type { RunOptions } from "../chaos.ts";
import { ChaosCluster } from "../chaos-cluster.ts";
import type { Disturbance } from "../faults/disturbance.ts";
import { MemberChanges } from "../faults/member-changes.ts";
import { scheduleOf, type ScheduleOptions } from "../faults/schedule.ts";
import type { Violation } from "../checks/violation.ts";
import { NodeFaults, KEYSPACE } from "./node-faults.ts";
import { judgeHistory, type StoredWrite } from "./judge.ts";
import { startMovingData } from "./moving-data.ts";
import { LEASE_MS, Operator } from "./operator.ts";
import { PinWatch } from "./pin-watch.ts";
import type { PinsReport } from "./pins.ts";
import { Tier } from "./tier.ts";

export interface RoutedReport extends PinsReport {
  readonly minutes: number;
  readonly seed: number;
  readonly operations: number;
  /** The machine did not run the harness for so long, which no pin includes. */
  readonly starvedMs: number;
  readonly outcomes: Readonly<Record<string, number>>;
  readonly faults: Readonly<Record<string, number>>;
  /** By the kind of cache. */
  readonly misroutes: Readonly<Record<string, number>>;
  readonly lookups: Readonly<Record<string, number>>;
  readonly violations: readonly Violation[];
}

type Options = RunOptions & { readonly cleanups: Cleanups };

const ROUND_MS = 30_000;
/** Of the usual schedule: a node must stay dead for longer than a client may be pinned to it. */
const STRETCH = 2;
/** So far apart, two schedules of a round are not in step. */
const OTHER_SEEDS = 1_000_000;
const PIN_MS_MAX = LEASE_MS + 2_000;
const CLIENTS_PER_CACHE = 8;
/** As many again give up so soon, and keep the other nodes busy while one is dead. */
const HASTY_MS = 200;
/** Below what two slow cores serve: the hasty do not wait, so more only makes queues longer. */
const LOAD = { keys: 1_000, skew: 0.8, writeShare: 0.5, perSecond: 150 };
const CACHES = [
  { name: "watch", watch: true, isBehindRouter: false },
  { name: "demand", watch: false, isBehindRouter: false },
  { name: "watch-at-router", watch: true, isBehindRouter: true },
  { name: "demand-at-router", watch: false, isBehindRouter: true },
];

export async function runRouted(options: Options): Promise<RoutedReport> {
  const cluster = await ChaosCluster.start({ ...options, prng: Prng.fromSeed(options.seed) });
  options.cleanups.add(() => cluster.stop());
  const [store = "", ...routers] = await freeAddresses(3);
  return new RoutedRun(options, cluster, { store, routers }).run();
}

/** For people. */
export function routedTablesOf(report: RoutedReport): string {
  const { longestPinMs, operations, pins, seed, violations } = report;
  const { faults, longestPinMsBeside, lookups, misroutes, outcomes } = report;
  const all = {
    outcomes,
    faults,
    misroutes,
    lookups,
    "longest pin beside, ms": longestPinMsBeside,
  };
  const tables = Object.entries(all).flatMap(([title, figures]) => {
    const rows = Object.entries(figures).toSorted(([a], [b]) => (a < b ? -1 : 1));
    return [title, ...rows.map(([name, count]) => `  ${name.padEnd(24)}${`${count}`.padStart(9)}`)];
  });
  return [
    ...tables,
    `${operations} operations; ${pins} times a client called a dead node, for at most` +
      ` ${longestPinMs} ms (bound ${PIN_MS_MAX}); seed ${seed}`,
    `the machine held up the harness for ${report.starvedMs} ms, in which recovery was not judged`,
    ...violations.map(({ check, what }) => `VIOLATION of ${check}: ${what}`),
    "",
  ].join("\n");
}

class RoutedRun {
  readonly #options: Options;
  readonly #cluster: ChaosCluster;
  readonly #store: string;
  readonly #folder: string;
  readonly #fleet: NodeFaults;
  readonly #tier: Tier;
  readonly #watch: PinWatch;
  readonly #caches = new Map<string, RouteCache>();
  readonly #stubs = new NodeStubs();
  readonly #history: HistoryEntry[] = [];
  readonly #stored: StoredWrite[] = [];
  readonly #faults: Record<string, number> = {};
  readonly #violations: Violation[] = [];

  constructor(options: Options, cluster: ChaosCluster, at: { store: string; routers: string[] }) {
    this.#options = options;
    this.#cluster = cluster;
    this.#store = at.store;
    this.#folder = temporaryFolder("routed", options.cleanups);
    this.#fleet = new NodeFaults({
      endpoints: cluster.endpoints,
      folder: this.#folder,
      store: at.store,
    });
    options.cleanups.add(() => this.#fleet.close());
    this.#tier = new Tier({ ...options, addresses: at.routers, endpoints: cluster.endpoints });
    this.#watch = new PinWatch(cluster, this.#fleet);
  }

  async run(): Promise<RoutedReport> {
    const { cleanups, minutes, seed } = this.#options;
    const prng = Prng.fromSeed(seed);
    const operator = new Operator(this.#client("operator"), this.#fleet, Prng.fromSeed(seed + 1));
    await operator.prepare();
    await Promise.all([this.#startStore(), this.#fleet.start(), this.#tier.start()]);
    const { endpoints } = this.#cluster;
    const moving = await startMovingData({
      endpoints,
      folder: this.#folder,
      prng: Prng.fromSeed(seed + 2),
      cleanups,
    });
    const { hasty, patient } = await this.#startClients();
    const clients = [...patient, ...hasty];
    const [operating, loading] = [new AbortController(), new AbortController()];
    for (const work of [operating, loading]) cleanups.add(() => work.abort());
    void operator.run(operating.signal);
    void this.#watch.run(operating.signal);
    const record = (entry: HistoryEntry): void => void this.#history.push(entry);
    const random = (): number => prng.nextFraction();
    const load = runLoad({ ...LOAD, clients, random, record, signal: loading.signal });
    const rounds = Math.max(2, Math.round((minutes * 60_000) / ROUND_MS));
    for (let round = 0; round < rounds; round++)
      await this.#disturb(round, (minutes * 60_000) / rounds);
    loading.abort();
    await load;
    await this.#readAll(patient);
    const moved = await moving.finish();
    this.#violations.push(...moved.violations);
    return this.#report({ ...operator.acts, ...moved.acts });
  }

  /** Storage nodes have a schedule of their own, so that their deaths meet all other faults. */
  async #disturb(round: number, durationMs: number): Promise<void> {
    const { disturbances, say, seed } = this.#options;
    const cluster = this.#cluster;
    const freeze: Disturbance["inject"] = (_, prng) => Promise.resolve(this.#fleet.freeze(prng));
    const all: readonly Disturbance[] = [
      ...disturbances.filter(({ needsSpare }) => needsSpare !== true),
      { name: "owner-frozen", kind: "fault", inject: freeze },
      ...this.#tier.disturbances,
    ];
    const isCalm = round % 2 === 0;
    const ofOwners = all.filter(isOfOwners);
    const ofOthers = all.filter((one) => !isOfOwners(one));
    say(`round ${round + 1}, after ${this.#history.length} operations`);
    await Promise.all([
      this.#deal(ofOwners, { seed: seed + round, durationMs, first: ["owner-frozen"] }),
      isCalm || this.#deal(ofOthers, { seed: seed + round + OTHER_SEEDS, durationMs }),
      delay(durationMs),
    ]);
    if (!isCalm) await cluster.processes.waitReady(cluster.ids);
  }

  async #deal(deck: readonly Disturbance[], plan: Omit<ScheduleOptions, "names">): Promise<void> {
    const { say } = this.#options;
    const cluster = this.#cluster;
    const members = new MemberChanges({ cluster, healedAtMs: 0, say });
    const field = { cluster, owners: this.#fleet, members };
    const names = deck.map(({ name }) => name);
    const schedule = scheduleOf({ ...plan, names, durationMs: plan.durationMs / STRETCH });
    const steps = schedule.map(async ({ atMs, forMs, name, seed }) => {
      await delay(STRETCH * atMs);
      const injected = await deck[names.indexOf(name)]?.inject(field, Prng.fromSeed(seed));
      if (injected === undefined) return;
      const noteHealed = isOfOwners({ name }) ? undefined : this.#watch.noteFault(name, injected);
      say(`${name} for ${STRETCH * forMs} ms: ${injected.what}`);
      await delay(STRETCH * forMs);
      await injected.heal();
      await noteHealed?.();
      if (injected.hasBitten?.() === false) return say(`${name} has not bitten`);
      this.#faults[name] = (this.#faults[name] ?? 0) + 1;
    });
    await Promise.all(steps);
  }

  /** All is healed: every client is served, and the last write to each key is still there. */
  async #readAll(clients: readonly DemoClient[]): Promise<void> {
    const reads = clients.map(async (client, first) => {
      for (let rank = first; rank < LOAD.keys; rank += clients.length) {
        const entry = await recorded(client, keyOfRank(rank));
        this.#history.push(entry);
        if (entry.outcome === "done") continue;
        const what = `${client.clientId} is not served: ${entry.failures.at(-1)?.message}`;
        this.#violations.push({ check: "recovery", what });
        return;
      }
    });
    await Promise.all(reads);
  }

  #report(acts: Readonly<Record<string, number>>): RoutedReport {
    const { minutes, seed } = this.#options;
    const outcomes: Record<string, number> = {};
    for (const { kind, outcome } of this.#history) {
      outcomes[`${kind} ${outcome}`] = (outcomes[`${kind} ${outcome}`] ?? 0) + 1;
    }
    const byCache = (figure: "misroutes" | "lookups") =>
      Object.fromEntries([...this.#caches].map(([name, cache]) => [name, cache.stats()[figure]]));
    const { violations: pinned, ...pins } = this.#watch.pins.report(PIN_MS_MAX);
    const judged = judgeHistory(this.#history, this.#stored);
    const ofProcesses = [...this.#tier.violations, ...this.#cluster.violations];
    return {
      minutes,
      seed,
      operations: this.#history.length,
      outcomes,
      faults: { ...this.#faults, ...acts },
      misroutes: byCache("misroutes"),
      lookups: byCache("lookups"),
      ...pins,
      starvedMs: this.#watch.starvedMs,
      violations: [...judged, ...pinned, ...this.#violations, ...ofProcesses],
    };
  }

  async #startClients(): Promise<Record<"patient" | "hasty", readonly DemoClient[]>> {
    const patient: DemoClient[] = [];
    const hasty: DemoClient[] = [];
    for (const { isBehindRouter, name, watch } of CACHES) {
      const client = this.#client(name, isBehindRouter ? this.#tier.addresses : undefined);
      const lookups = isBehindRouter ? "local" : "linearizable";
      const routes = await client.routes(
        { keyspace: KEYSPACE, watch, lookups },
        { deadlineMs: 30_000 },
      );
      this.#caches.set(name, routes);
      for (let number = 1; number <= CLIENTS_PER_CACHE; number++) {
        const clientId = `${name}-${number}`;
        const tier = isBehindRouter ? this.#tier : undefined;
        const nodes = this.#watch.nodesFor({ clientId, routes, stubs: this.#stubs, tier });
        patient.push(new DemoClient({ routes, nodes, clientId }));
        const haste = { clientId: `${clientId}-hasty`, deadlineMs: HASTY_MS };
        hasty.push(new DemoClient({ routes, nodes: this.#stubs, ...haste }));
      }
    }
    return { patient, hasty };
  }

  async #startStore(): Promise<void> {
    const table = await FencedTable.open(path.join(this.#folder, "store"));
    const service: KeyValueService = {
      get: (claim, key) => table.get(claim, key),
      put: async (claim, write) => {
        const answer = await table.put(claim, write);
        const { epoch, nodeId } = claim;
        const stored = { key: textOf(write.key), value: textOf(write.value), nodeId, epoch };
        const isNew = answer.ok && !answer.value.replayed;
        if (isNew) this.#stored.push({ ...stored, atMs: performance.now() });
        return answer;
      },
    };
    const server = await serveKeyValue(service, this.#store);
    this.#options.cleanups.add(() => server.forceShutdown());
  }

  #client(name: string, endpoints = this.#cluster.endpoints): Client {
    const client = realClient(endpoints, name);
    this.#options.cleanups.add(() => client.close());
    return client;
  }
}

function isOfOwners({ name }: Pick<Disturbance, "name">): boolean {
  return name.startsWith("owner-");
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}
