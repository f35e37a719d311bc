/**
 * What clients see when a storage node dies or is drained. Three `demo http-node` processes share
 * one store. Each range has a prober that reads one of its keys through `routes.fetch`, so every
 * change of owner delays a request that is measured.
 */

import type { Fleet } from "../../../src/cli/verbs/demo/tour/fleet.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import type { Cadastre, Routes } from "../../../src/index.ts";
import { there } from "../../kit/there.ts";
import type { Finding, Scenario, Setting, Sizes } from "../bench.ts";
import { SHARD } from "../clusters/our-cluster.ts";
import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { freeBasePort } from "../../kit/processes/ports.ts";
import { delay, eventually } from "../../kit/processes/waiting.ts";
import { atMost, overRounds } from "../report/results.ts";
import { spreadOf } from "../statistics.ts";
import { type Contestant, PAUSE_ROW, pauseFinding, withContestants } from "./contestants.ts";

export const KEYSPACE = "kv";
const RANGES = 24;
/** With 24 probers, at most 240 requests a second. */
const PROBE_PAUSE_MS = 100;
const GIVE_UP_MS = 60_000;

export const nodeFailover: Scenario = {
  name: "node-failover",
  rows: [
    {
      name: "node-failover",
      what: "storage node killed until all its ranges are served elsewhere, less one lease; worst",
      unit: "s",
      floor: atMost(2),
      aim: atMost(0.3),
    },
  ],
  runAlone: (setting) =>
    withContestants(
      { ...setting, withRelease: false },
      (one) => prepare(one, setting),
      ([ours]) => measureFailover(there(ours)),
    ),
};

export const nodeDrain: Scenario = {
  name: "node-drain",
  rows: [
    {
      name: "node-drain",
      what: "storage node drained under light load: requests that failed",
      unit: "requests",
      floor: atMost(0),
    },
    {
      name: "node-drain-pause",
      what: "the same: the longest request to a range while it moved, p99 over the ranges",
      ...PAUSE_ROW,
    },
  ],
  runAlone: (setting) => withContestants(setting, (one) => prepare(one, setting), measureDrain),
};

export interface Rig {
  readonly sizes: Sizes;
  readonly cadastre: Cadastre;
  readonly fleet: Fleet;
  readonly routes: Routes;
  readonly ids: readonly string[];
  /** One in each range. */
  readonly keys: readonly string[];
}

interface Shape {
  readonly ids: readonly string[];
  readonly ranges: number;
  /** undefined: the default. */
  readonly leaseMs: number | undefined;
}

interface Probe {
  readonly key: string;
  readonly startMs: number;
  readonly endMs: number;
  readonly isServed: boolean;
}

async function measureFailover(rig: Rig): Promise<readonly Finding[]> {
  const { fleet, ids, sizes } = rig;
  const { ownerLeaseMs } = sizes;
  const rounds = Math.min(sizes.rounds, ids.length);
  const seconds: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const victim = ids[round % ids.length] ?? "";
    // The rounds are spread over the renewal interval, on whose phase the outage depends.
    await delay((round * ownerLeaseMs) / 3 / rounds);
    let killedMs = 0;
    const { moved } = await probeWhile(rig, victim, () => {
      killedMs = performance.now();
      return fleet.end(victim, "SIGKILL");
    });
    // A range is back with the end of the request that waited for it.
    const servedMs = Math.max(...moved.map((probes) => slowest(probes).endMs));
    seconds.push((servedMs - killedMs - ownerLeaseMs) / 1_000);
    if (round + 1 < rounds) await fleet.start(victim).then(() => fleet.balanced(ids));
  }
  const ours = { value: Math.max(...seconds), spread: spreadOf(seconds) };
  const note =
    `${methodOf(rig)}; ${rounds} kills; the lease counts from the last renewal, ` +
    "up to a third of a lease before the kill, so the figure can be negative";
  return [{ ours, peer: undefined, note }];
}

async function measureDrain(rigs: readonly Rig[]): Promise<readonly Finding[]> {
  const ours = there(rigs[0]);
  const { ids, sizes } = ours;
  const failures: number[] = [];
  const pausesMs = rigs.map((): number[] => []);
  let requests = 0;
  for (let round = -Math.min(1, sizes.warmUpRounds); round < sizes.rounds; round++) {
    const nodeId = there(ids.at(round % ids.length));
    for (const [at, rig] of rigs.entries()) {
      const { ownership } = rig.cadastre.client;
      const { all, moved } = await probeWhile(rig, nodeId, () => ownership.drainNode({ nodeId }));
      await ownership.drainNode({ nodeId, undrain: true });
      await spread(rig);
      if (round < 0) continue;
      pausesMs[at]?.push(...moved.map(slowest).map(({ endMs, startMs }) => endMs - startMs));
      if (rig !== ours) continue;
      requests += all.length;
      failures.push(all.filter(({ isServed }) => !isServed).length);
    }
  }
  const failed = { ...overRounds(failures), value: failures.reduce((sum, count) => sum + count) };
  const note = `${methodOf(ours)}; ${sizes.rounds} drains, ${requests} reads`;
  const method = `with one request every ${PROBE_PAUSE_MS} ms, each meets only part of a pause`;
  return [{ ours: failed, peer: undefined, note }, pauseFinding(pausesMs, method)];
}

/** Gives each node the same share. The planner would first wait out the ranges' residence time. */
async function spread({ cadastre: { client }, ids }: Pick<Rig, "cadastre" | "ids">): Promise<void> {
  await eventually("the ranges are spread evenly", GIVE_UP_MS, async () => {
    const { ranges } = await client.directory.listRanges({ keyspace: KEYSPACE });
    const isSettled = ranges.every(
      (one) => !one.successor && one.acceptedEpoch === one.descriptor.epoch,
    );
    if (!isSettled) return undefined;
    const items = ranges.flatMap(({ descriptor }, at) => {
      const nodeId = there(ids[at % ids.length]);
      if (descriptor.owner?.nodeId === nodeId) return [];
      return [{ ...expectedOf(descriptor), nodeId, incarnation: undefined }];
    });
    if (items.length === 0) return true;
    // The planner may have been quicker, or a node may have no session yet.
    await client.ownership
      .grant({ group: SHARD, items, onlyUnowned: false, handOver: true })
      .catch(() => {});
    return undefined;
  });
}

/** Probes every range, from before `act` until others serve all that the node had. */
async function probeWhile(
  { keys, routes }: Rig,
  nodeId: string,
  act: () => Promise<unknown>,
): Promise<{ readonly all: readonly Probe[]; readonly moved: readonly (readonly Probe[])[] }> {
  const all: Probe[] = [];
  let isOver = false;
  const probers = keys.map(async (key, at) => {
    await delay((at * PROBE_PAUSE_MS) / keys.length);
    for (let isLast = false; !isLast; await delay(PROBE_PAUSE_MS)) {
      isLast = isOver;
      const startMs = performance.now();
      const response = await routes.fetch(key).catch(() => undefined);
      all.push({ key, startMs, endMs: performance.now(), isServed: response?.status === 404 });
    }
  });
  await delay(10 * PROBE_PAUSE_MS);
  const owned = keys.filter((key) => routes.peek(key)?.nodeId === nodeId);
  const actedMs = performance.now();
  try {
    await act();
    await eventually(`the ranges of ${nodeId} have moved`, GIVE_UP_MS, () =>
      owned.every((key) => (routes.peek(key)?.nodeId ?? nodeId) !== nodeId) ? true : undefined,
    );
  } finally {
    isOver = true;
    await Promise.all(probers);
  }
  const served = all.filter(({ endMs, isServed }) => isServed && endMs >= actedMs);
  return { all, moved: owned.map((key) => served.filter((probe) => probe.key === key)) };
}

function slowest(probes: readonly Probe[]): Probe {
  const [probe] = probes.toSorted((a, b) => b.endMs - b.startMs - (a.endMs - a.startMs));
  if (probe === undefined) throw new Error("a range was never served again");
  return probe;
}

function methodOf({ sizes }: Rig): string {
  return (
    `3 node processes on one shared store, ${RANGES} ranges, leases of ` +
    `${sizes.ownerLeaseMs} ms, each range read by routes.fetch every ${PROBE_PAUSE_MS} ms`
  );
}

function prepare(contestant: Contestant, setting: Setting): Promise<Rig> {
  const shape = { ids: ["a", "b", "c"], ranges: RANGES, leaseMs: setting.sizes.ownerLeaseMs };
  return prepareFleet(contestant, setting, shape);
}

/** Starts the nodes, and gives each the same share of the ranges. */
export async function prepareFleet(
  contestant: Contestant,
  { cleanups, sizes }: Setting,
  { ids, leaseMs, ranges }: Shape,
): Promise<Rig> {
  const { connect, endpoints, onEnd } = contestant;
  const keyspace = KEYSPACE;
  const cadastre = connect(endpoints);
  const folder = temporaryFolder(keyspace, cleanups);
  const firstPort = await freeBasePort([0, ...ids.map((_, at) => at + 1)]);
  const fleet = new contestant.Fleet({
    client: cadastre.client,
    endpoints,
    keyspace,
    folder,
    firstPort,
  });
  onEnd(() => cadastre.close().then(() => fleet.close()));
  await cadastre.ensureKeyspace(keyspace, { partitions: ranges, data: "shared", leaseMs });
  await fleet.start(...ids);
  await spread({ cadastre, ids });
  const routes = await cadastre.routes(keyspace);
  const byRange = new Map<string | undefined, string>();
  for (let at = 0; at < 100 * ranges; at++) {
    byRange.set(routes.peek(`key-${at}`)?.descriptor.rangeId, `key-${at}`);
  }
  return { sizes, cadastre, fleet, routes, ids, keys: [...byRange.values()] };
}
