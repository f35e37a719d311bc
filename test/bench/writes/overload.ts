/**
 * Overload: grants are offered at three times the rate that the cluster has just sustained,
 * whatever it answers, each with a deadline of one second and no retry. Meanwhile a real storage
 * node with default leases, which has nothing to do with those grants, must go on serving.
 *
 * Only grants that are answered within that second count. Capacity is measured with 256 calls in
 * flight and varies nearly twofold between runs, so the share varies too, and can exceed 100 %.
 */

import * as grpc from "../../../src/library/client/grpc/index.ts";
import * as fence from "../../../src/library/fence/index.ts";
import type { GrantItem } from "../../../src/common/wire/api.ts";
import { LEASE_MS_DEFAULT, renewMsMax } from "../../../src/common/wire/limits.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { there } from "../../kit/there.ts";
import { type Bench, cpuText, type Finding, type Scenario, watchedPids } from "../bench.ts";
import { holdRanges, isServed } from "../leases/bench-seat.ts";
import { importRanges } from "../leases/owned-ranges.ts";
import { coresBetween, readCpu } from "../load/load.ts";
import { Pacer } from "../load/pacer.ts";
import type { Done, Pipe } from "../load/pipe.ts";
import { openPipe, type PipeKind } from "../load/pipes.ts";
import { NOT_SENT, StatusError } from "../load/raw-pipe.ts";
import { delay } from "../../kit/processes/waiting.ts";
import { atLeast, atMost, overRounds } from "../report/results.ts";
import { median, percentile } from "../statistics.ts";
import { type GrantPool, grantProblem } from "./grant-pool.ts";
import { GrantRounds, RAW_GRANTS } from "./grants.ts";

const FACTOR = 3;
const DEADLINE_MS = 1_000;
const CONNECTIONS = 8;
/** Bounds the memory of the generator. A call beyond so many on a connection counts as failed. */
const OPEN_CALLS_MAX = 16_000;
const RESOURCE_EXHAUSTED = 8;
const PROBE_MS = 20;
const OWNER_RANGES = 16;

export const OVERLOAD_SCENARIOS: readonly Scenario[] = [
  scenario("overload", "raw HTTP/2", "unary grants"),
  scenario("overload-stream", "mutation stream", "grants on the `Mutate` stream"),
];

function scenario(name: string, pipe: PipeKind, what: string): Scenario {
  const rows = [
    {
      name,
      what: `${what} offered at ${FACTOR} x capacity with 1 s deadlines, for 20 s: goodput`,
      unit: "% of capacity",
      floor: atLeast(50),
      aim: atLeast(90),
    },
    {
      name: `${name}-lapses`,
      what: `overload by ${what}: time in which an owner with 10 s leases could not serve`,
      unit: "s",
      floor: atMost(0),
    },
    {
      name: `${name}-elections`,
      what: `overload by ${what}: elections`,
      unit: "elections",
      floor: atMost(0),
    },
  ];
  return { name, rows, run: (bench) => measure(bench, name, pipe) };
}

async function measure(bench: Bench, name: string, pipe: PipeKind): Promise<readonly Finding[]> {
  const { ours, sizes } = bench;
  const pool = await bench.pool();
  const capacity = await capacityOf(bench, pool, pipe);
  await pool.growTo(Math.ceil((1.3 * capacity * sizes.overloadMs) / 1_000));
  const terms = {
    leaseDurationMs: LEASE_MS_DEFAULT,
    renewIntervalMs: renewMsMax(LEASE_MS_DEFAULT),
  };
  await importRanges(ours, { name, nodeIds: [name], ranges: OWNER_RANGES, ...terms });
  const endpoints = ours.servers.map((server) => server.grpc);
  const owner = await holdRanges({ ...grpc, ...fence }, endpoints, name, OWNER_RANGES);
  bench.cleanups.add(owner.close);
  await pool.refill();
  const termsBefore = await ours.terms();
  let lapsedMs = 0;
  const probe = setInterval(() => {
    if (!owner.requests.every((request) => isServed(owner.seat, request))) lapsedMs += PROBE_MS;
  }, PROBE_MS);
  const offered = bench.profiles.during(name, ours, () => offer(bench, pool, pipe, capacity));
  const { goodput, note } = await offered.finally(() => clearInterval(probe));
  bench.say(`${name}: ${note}`);
  const elections = (await ours.terms()) - termsBefore;
  return [(100 * goodput) / capacity, lapsedMs / 1_000, elections].map((value, at) => ({
    ours: overRounds([value]),
    peer: undefined,
    note: at === 0 ? note : "",
  }));
}

/** The rate with 256 calls in flight. */
async function capacityOf(bench: Bench, pool: GrantPool, pipe: PipeKind): Promise<number> {
  const grants = new GrantRounds(bench, pool, { ...RAW_GRANTS, pipe });
  const { ours } = await bench.takeTurns({
    what: "capacity",
    rounds: Math.min(3, bench.sizes.rounds),
    prepare: () => grants.prepare(),
    ours: () => grants.run(),
    peer: undefined,
    show: ({ perSecond }) => `${perSecond.toFixed(0)} grants/s`,
  });
  return median(ours.map(({ perSecond }) => perSecond));
}

async function offer(
  { ours, sizes }: Bench,
  pool: GrantPool,
  kind: PipeKind,
  capacity: number,
): Promise<{ readonly goodput: number; readonly note: string }> {
  const leader = await ours.leader();
  const open = () => openPipe(kind, leader.grpc, METHODS.ownership.grant.path, DEADLINE_MS);
  const pipes = await Promise.all(Array.from({ length: CONNECTIONS }, open));
  const lanes = pipes.map((pipe) => new Lane(pipe, open));
  const rate = Math.ceil(FACTOR * capacity);
  const requests = new Requests(pool);
  const tally = {
    offered: 0,
    refused: 0,
    late: 0,
    unsent: 0,
    answers: [] as Buffer[],
    ms: [] as number[],
  };
  const pacer = new Pacer(rate, 1_000, (_, offeredAtMs) => {
    const lane = lanes[tally.offered++ % CONNECTIONS];
    if (lane?.hasRoom() !== true) return;
    const request = requests.take();
    lane.openCalls++;
    const done: Done = (error, answer) => {
      lane.openCalls--;
      const tookMs = performance.now() - offeredAtMs;
      const wasRefused = error instanceof StatusError && error.status === RESOURCE_EXHAUSTED;
      request.end(wasRefused || error === NOT_SENT);
      if (wasRefused) tally.refused++;
      else if (error === NOT_SENT) tally.unsent++;
      else if (tookMs >= DEADLINE_MS) tally.late++;
      else if (error === undefined && tally.answers.push(answer) > 0) tally.ms.push(tookMs);
    };
    lane.pipe.call(request.bytes, done, offeredAtMs);
  });
  const watched = watchedPids(leader.pid, ours.pids);
  const cpuFrom = readCpu(watched);
  pacer.start();
  await delay(sizes.overloadMs);
  pacer.stop();
  const cpuUntil = readCpu(watched);
  const { offered, refused, late, unsent } = tally;
  const good = tally.answers.filter((answer) => grantProblem(answer, 1) === undefined).length;
  await delay(DEADLINE_MS);
  for (const { pipe } of lanes) pipe.close();
  const closed = lanes.reduce((sum, lane) => sum + lane.closedCount, 0);
  const goodput = (1_000 * good) / (cpuUntil.atMs - cpuFrom.atMs);
  const cpu = cpuText([{ perSecond: goodput, cores: coresBetween(cpuFrom, cpuUntil) }]);
  const [p50, p99] = [0.5, 0.99].map((share) => percentile(tally.ms, share).toFixed(0));
  const note =
    `capacity ${capacity.toFixed(0)}/s; of ${offered} offered, ${good} were granted in time ` +
    `(p50 ${p50} ms, p99 ${p99} ms), ${late} too late, ${refused} refused, ` +
    `and ${unsent} expired in the client; ${closed} connections were closed; ` +
    `CPU time per grant in time: ${cpu}`;
  return { goodput, note };
}

/** One connection. Like a gRPC library, it connects again after the server has closed it. */
class Lane {
  pipe: Pipe;
  openCalls = 0;
  closedCount = 0;
  readonly #open: () => Promise<Pipe>;
  #replaced: Pipe | undefined;

  constructor(pipe: Pipe, open: () => Promise<Pipe>) {
    this.pipe = pipe;
    this.#open = open;
  }

  hasRoom(): boolean {
    if (this.pipe.isBroken !== true) return this.openCalls < OPEN_CALLS_MAX;
    if (this.#replaced === this.pipe) return false;
    this.#replaced = this.pipe;
    this.closedCount++;
    void this.#open().then((pipe) => (this.pipe = pipe));
    return false;
  }
}

/** A refused grant has changed nothing, so its range is offered again and the pool lasts. */
class Requests {
  readonly #pool: GrantPool;
  readonly #items: readonly GrantItem[];
  readonly #refused: GrantItem[] = [];
  /** The numbers of the requests that have no answer yet, from the oldest on. */
  readonly #open = new Set<number>();
  #oldest = 0;
  #sent = 0;
  #taken = 0;

  constructor(pool: GrantPool) {
    this.#pool = pool;
    this.#items = pool.takeItems(Number.POSITIVE_INFINITY);
  }

  /** When calls that timed out have used up the pool, it starts over with their ranges. */
  take(): { readonly bytes: Buffer; readonly end: (wasRefused: boolean) => void } {
    const item = this.#refused.pop() ?? there(this.#items[this.#taken++ % this.#items.length]);
    const number = this.#sent++;
    this.#open.add(number);
    while (!this.#open.has(this.#oldest)) this.#oldest++;
    const end = (wasRefused: boolean): void => {
      this.#open.delete(number);
      if (wasRefused) this.#refused.push(item);
    };
    return { bytes: this.#pool.encode([item], number - this.#oldest), end };
  }
}
