/**
 * Overload: unary grants are offered at three times the rate that the cluster has just sustained,
 * whatever it answers, each with a deadline of one second and no retry. Meanwhile a real storage
 * node with default leases, which has nothing to do with those grants, must go on serving.
 */

import * as grpc from "../../../src/client/grpc/index.ts";
import * as fence from "../../../src/fence/index.ts";
import type { GrantItem } from "../../../src/wire/api.ts";
import { LEASE_MS_DEFAULT, renewMsMax } from "../../../src/wire/limits.ts";
import { METHODS } from "../../../src/wire/methods.ts";
import { type Bench, cpuText, type Finding, type Scenario, watchedPids } from "../bench.ts";
import { holdRanges, isServed } from "../leases/bench-seat.ts";
import { importRanges } from "../leases/owned-ranges.ts";
import { coresBetween, readCpu } from "../load/load.ts";
import { Pacer } from "../load/pacer.ts";
import { openRawPipe, StatusError } from "../load/raw-pipe.ts";
import { delay } from "../processes.ts";
import { atLeast, atMost, overRounds } from "../report/results.ts";
import { median, percentile } from "../statistics.ts";
import { type GrantPool, grantProblem } from "./grant-pool.ts";
import { GrantRounds, RAW_GRANTS } from "./grants.ts";

const FACTOR = 3;
const DEADLINE_MS = 1_000;
const CONNECTIONS = 8;
/** A server takes 8,192 streams on one connection. A call beyond that counts as timed out. */
const OPEN_CALLS_MAX = 8_000;
const RESOURCE_EXHAUSTED = 8;
const PROBE_MS = 20;
const OWNER = "bystander";
const OWNER_RANGES = 16;

export const overload: Scenario = {
  name: "overload",
  rows: [
    {
      name: "overload",
      what: `unary grants offered at ${FACTOR} x capacity with 1 s deadlines, for 20 s: goodput`,
      unit: "% of capacity",
      floor: atLeast(50),
      aim: atLeast(90),
    },
    {
      name: "overload-lapses",
      what: "meanwhile: time in which an owner with 10 s leases could not serve",
      unit: "s",
      floor: atMost(0),
    },
    { name: "overload-elections", what: "meanwhile", unit: "elections", floor: atMost(0) },
  ],
  run: measure,
};

async function measure(bench: Bench): Promise<readonly Finding[]> {
  const { ours, sizes } = bench;
  const pool = await bench.pool();
  const capacity = await capacityOf(bench, pool);
  await pool.growTo(Math.ceil((1.3 * capacity * sizes.overloadMs) / 1_000));
  const terms = {
    leaseDurationMs: LEASE_MS_DEFAULT,
    renewIntervalMs: renewMsMax(LEASE_MS_DEFAULT),
  };
  await importRanges(ours, { name: OWNER, nodeIds: [OWNER], ranges: OWNER_RANGES, ...terms });
  const endpoints = ours.servers.map((server) => server.grpc);
  const owner = await holdRanges({ ...grpc, ...fence }, endpoints, OWNER, OWNER_RANGES);
  bench.cleanups.add(owner.close);
  await pool.refill();
  const termsBefore = await ours.terms();
  let lapsedMs = 0;
  const probe = setInterval(() => {
    if (!owner.requests.every((request) => isServed(owner.seat, request))) lapsedMs += PROBE_MS;
  }, PROBE_MS);
  const offered = bench.profiles.during("overload", ours, () => offer(bench, pool, capacity));
  const { goodput, note } = await offered.finally(() => clearInterval(probe));
  bench.say(`overload: ${note}`);
  const elections = (await ours.terms()) - termsBefore;
  return [(100 * goodput) / capacity, lapsedMs / 1_000, elections].map((value, at) => ({
    ours: overRounds([value]),
    peer: undefined,
    note: at === 0 ? note : "",
  }));
}

/** The rate of `grants-256-raw`. */
async function capacityOf(bench: Bench, pool: GrantPool): Promise<number> {
  const { warmUpRounds, rounds } = bench.sizes;
  const grants = new GrantRounds(bench, pool, RAW_GRANTS);
  const rates: number[] = [];
  for (let round = 0; round < warmUpRounds + Math.min(3, rounds); round++) {
    await grants.prepare();
    rates.push((await grants.run()).perSecond);
  }
  bench.say(`overload: capacity ${rates.map((rate) => rate.toFixed(0)).join(", ")} grants/s`);
  return median(rates.slice(warmUpRounds));
}

async function offer(
  { ours, sizes }: Bench,
  pool: GrantPool,
  capacity: number,
): Promise<{ readonly goodput: number; readonly note: string }> {
  const leader = await ours.leader();
  const open = () => openRawPipe(leader.grpc, METHODS.ownership.grant.path, DEADLINE_MS);
  const pipes = await Promise.all(Array.from({ length: CONNECTIONS }, open));
  const lanes = pipes.map((pipe) => ({ pipe, openCalls: 0 }));
  const rate = Math.ceil(FACTOR * capacity);
  const requests = new Requests(pool, 2 * rate);
  const tally = { offered: 0, refused: 0, late: 0, answers: [] as Buffer[], ms: [] as number[] };
  const pacer = new Pacer(rate, 1_000, () => {
    const lane = lanes[tally.offered++ % CONNECTIONS];
    if (lane === undefined || lane.openCalls >= OPEN_CALLS_MAX) return;
    const request = requests.take();
    const sentAtMs = performance.now();
    lane.openCalls++;
    lane.pipe.call(request, (error, answer) => {
      lane.openCalls--;
      const tookMs = performance.now() - sentAtMs;
      if (error instanceof StatusError && error.status === RESOURCE_EXHAUSTED) {
        tally.refused++;
        requests.giveBack(request);
      } else if (error === undefined && tookMs > DEADLINE_MS) tally.late++;
      else if (error === undefined && tally.answers.push(answer) > 0) tally.ms.push(tookMs);
    });
  });
  const watched = watchedPids(leader.pid, ours.pids);
  const cpuFrom = readCpu(watched);
  pacer.start();
  await delay(sizes.overloadMs);
  pacer.stop();
  const cpuUntil = readCpu(watched);
  const { offered, refused, late } = tally;
  const good = tally.answers.filter((answer) => grantProblem(answer, 1) === undefined).length;
  await delay(DEADLINE_MS);
  for (const pipe of pipes) pipe.close();
  const goodput = (1_000 * good) / (cpuUntil.atMs - cpuFrom.atMs);
  const cpu = cpuText([{ perSecond: goodput, cores: coresBetween(cpuFrom, cpuUntil) }]);
  const [p50, p99] = [0.5, 0.99].map((share) => percentile(tally.ms, share).toFixed(0));
  const note =
    `capacity ${capacity.toFixed(0)}/s; of ${offered} offered, ${good} were granted in time ` +
    `(p50 ${p50} ms, p99 ${p99} ms), ${late} too late, and ${refused} refused; ` +
    `CPU time per grant in time: ${cpu}`;
  return { goodput, note };
}

/** A refused grant has changed nothing, so its range is offered again and the pool lasts. */
class Requests {
  readonly #pool: GrantPool;
  readonly #window: number;
  readonly #items: readonly GrantItem[];
  readonly #refused: Buffer[] = [];
  #taken = 0;

  constructor(pool: GrantPool, window: number) {
    this.#pool = pool;
    this.#window = window;
    this.#items = pool.takeItems(Number.POSITIVE_INFINITY);
  }

  /** When calls that timed out have used up the pool, it starts over with their ranges. */
  take(): Buffer {
    const refused = this.#refused.shift();
    if (refused !== undefined) return refused;
    const at = this.#taken++ % this.#items.length;
    return this.#pool.encode(this.#items.slice(at, at + 1), this.#window);
  }

  giveBack(request: Buffer): void {
    this.#refused.push(request);
  }
}
