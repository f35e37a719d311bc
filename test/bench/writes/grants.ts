/**
 * Grants against etcd's writes, both sent to the leader. Each grant is of another unowned range,
 * and each call has a request id of its own. Each Put is of another key, with a value that makes
 * etcd's request as long as ours.
 *
 * From grpc-js, the generator is often the bottleneck for both systems, so etcd's own rate differs
 * between rows. The raw HTTP/2 generator leaves the cores to the servers.
 */

import { METHODS } from "../../../src/common/wire/methods.ts";
import {
  type Bench,
  cpuNote,
  cpuText,
  type Finding,
  findingOf,
  type Scenario,
  watchedPids,
} from "../bench.ts";
import { KV, TXN_OPERATIONS } from "../clusters/etcd-api.ts";
import type { EtcdCluster } from "../clusters/etcd-cluster.ts";
import { SHARD } from "../clusters/our-cluster.ts";
import { connect } from "../clusters/subject.ts";
import { type LoadReading, runCalls, runLoad } from "../load/load.ts";
import type { PipeKind } from "../load/pipes.ts";
import { atLeast, atMost, type RowHead } from "../report/results.ts";
import { type GrantPool, grantProblem } from "./grant-pool.ts";
import { keyOf } from "./names.ts";

const CONNECTIONS_MAX = 4;
/** A round is prepared for this many times the rate of the round before. */
const HEADROOM = 2.5;

export interface GrantShape {
  readonly inFlight: number;
  /** Grants in one call, and Puts in one of etcd's. */
  readonly perCall: number;
  /** The generator. With `viaLibrary`, only etcd's. */
  readonly pipe: PipeKind;
  readonly viaLibrary?: boolean;
  /** Of `sizes.ranges`: how many ranges one round can use up. */
  readonly poolShare: number;
}

export const RAW_GRANTS: GrantShape = {
  inFlight: 256,
  perCall: 1,
  pipe: "raw HTTP/2",
  poolShare: 1,
};
const LATENCY = { unit: "ms", floor: atMost(1.3, "peer"), aim: atMost(1, "peer") };

export const GRANT_SCENARIOS: readonly Scenario[] = [
  scenario(
    { ...RAW_GRANTS, viaLibrary: true },
    {
      name: "grants-client",
      what: "256 concurrent single grants through `cadastre/client`",
      ...rate(1.8, 3),
    },
  ),
  scenario(
    { ...RAW_GRANTS, inFlight: 8, perCall: TXN_OPERATIONS, poolShare: 2.5 },
    {
      name: "grants-batch",
      what: `${TXN_OPERATIONS} grants a call, 8 calls in flight, from raw HTTP/2`,
      ...rate(1.2, 2),
    },
  ),
  scenario(
    { ...RAW_GRANTS, pipe: "grpc-js", poolShare: 0.5 },
    { name: "grants-256", what: "unary grants, 256 in flight, from grpc-js", ...rate(1, 1.5) },
  ),
  scenario(RAW_GRANTS, {
    name: "grants-256-raw",
    what: "unary grants, 256 in flight, from raw HTTP/2",
    ...rate(0.6, 1.1),
  }),
  scenario(
    { inFlight: 1, perCall: 1, pipe: "grpc-js", poolShare: 0.2 },
    { name: "grant-1", what: "one grant alone, p50, from grpc-js", ...LATENCY },
  ),
  scenario(
    { inFlight: 1, perCall: 1, pipe: "raw HTTP/2", poolShare: 0.2 },
    { name: "grant-1-raw", what: "one grant alone, p50, from raw HTTP/2", ...LATENCY },
  ),
];

function rate(floor: number, aim: number): Omit<RowHead, "name" | "what"> {
  return { unit: "grants/s", floor: atLeast(floor, "peer"), aim: atLeast(aim, "peer") };
}

function scenario(shape: GrantShape, own: RowHead): Scenario {
  const call = shape.perCall === 1 ? "Put" : `Txn of ${shape.perCall} Puts`;
  const head = { ...own, against: `etcd ${call} from ${shape.pipe}` };
  return { name: head.name, rows: [head], run: async (b) => [await measure(b, shape, head)] };
}

async function measure(bench: Bench, shape: GrantShape, head: RowHead): Promise<Finding> {
  const pool = await bench.pool(bench.sizes.ranges * shape.poolShare);
  const grants = new GrantRounds(bench, pool, shape);
  const figure = ({ p50Ms, perSecond }: LoadReading) => (head.unit === "ms" ? p50Ms : perSecond);
  const turns = await bench.takeTurns({
    what: head.name,
    show: (reading) => `${figure(reading).toFixed(2)} ${head.unit}; CPU ${cpuText([reading])}`,
    prepare: () => grants.prepare(),
    ours: () => grants.run(),
    peer: (etcd) => measurePuts(bench, etcd, shape, grants.requestBytes),
  });
  return findingOf(turns, figure, cpuNote(turns));
}

/** Our side of a scenario. A round ends early if it uses up the ranges that were prepared. */
export class GrantRounds {
  /** Of one call. */
  requestBytes = 0;
  readonly #bench: Bench;
  readonly #pool: GrantPool;
  readonly #shape: GrantShape;
  #wanted = Number.POSITIVE_INFINITY;
  #round: (() => Promise<LoadReading>) | undefined;
  #client: ReturnType<typeof connect> | undefined;

  constructor(bench: Bench, pool: GrantPool, shape: GrantShape) {
    this.#bench = bench;
    this.#pool = pool;
    this.#shape = shape;
  }

  async prepare(): Promise<void> {
    const { ours, sizes } = this.#bench;
    await this.#pool.refill(this.#wanted);
    const leader = await ours.leader();
    const loop = { ...this.#shape, ...sizes, watched: watchedPids(leader.pid, ours.pids) };
    this.#round = this.#shape.viaLibrary ? this.#byLibrary(loop) : this.#byPipe(loop, leader.grpc);
  }

  async run(): Promise<LoadReading> {
    if (this.#round === undefined) throw new Error("the round was not prepared");
    const reading = await this.#round();
    const { warmUpMs, measureMs } = this.#bench.sizes;
    const { inFlight, perCall } = this.#shape;
    const expected = (reading.perSecond * (warmUpMs + measureMs)) / 1_000;
    this.#wanted = Math.ceil(HEADROOM * expected) + 4 * inFlight * perCall;
    return reading;
  }

  #byPipe(loop: RoundOptions, address: string): () => Promise<LoadReading> {
    const requests = this.#pool.takeRequests(this.#wanted, loop.perCall);
    this.requestBytes = requests[0]?.length ?? 0;
    return async () => {
      const answers: Buffer[] = [];
      const left = requests.values();
      const reading = await runLoad({
        ...loop,
        address,
        path: METHODS.ownership.grant.path,
        connections: Math.min(CONNECTIONS_MAX, loop.inFlight),
        next: () => left.next().value,
        onAnswer: (answer) => answers.push(answer),
      });
      for (const answer of answers) {
        const problem = grantProblem(answer, loop.perCall);
        if (problem !== undefined) throw new Error(`a grant was not granted: ${problem}`);
      }
      return reading;
    };
  }

  #byLibrary(loop: RoundOptions): () => Promise<LoadReading> {
    const { ours, cleanups } = this.#bench;
    const client = (this.#client ??= connect(ours.endpoints, { tls: ours.tls }));
    cleanups.add(() => client.close());
    const items = this.#pool.takeItems(this.#wanted);
    this.requestBytes = this.#pool.encode(items.slice(0, 1)).length;
    const left = items.values();
    return () =>
      runCalls(
        async (item) => {
          const request = { group: SHARD, items: [item], onlyUnowned: true };
          const kind = (await client.ownership.grant(request)).outcomes[0]?.kind;
          if (kind !== "granted") throw new Error(`a grant's outcome was ${kind}`);
        },
        { ...loop, next: () => left.next().value },
      );
  }
}

interface RoundOptions extends GrantShape {
  readonly warmUpMs: number;
  readonly measureMs: number;
  readonly watched: ReturnType<typeof watchedPids>;
}

/** Overwrites as many keys as there are ranges, again and again. */
async function measurePuts(
  { sizes }: Bench,
  etcd: EtcdCluster,
  shape: GrantShape,
  requestBytes: number,
): Promise<LoadReading> {
  const { perCall, inFlight, poolShare } = shape;
  const encode = (call: number, value: Uint8Array): Buffer => {
    if (perCall === 1) return KV.Put.requestSerialize({ key: keyOf(call), value });
    const put = (at: number) => ({ put: { key: keyOf(call * perCall + at), value } });
    return KV.Txn.requestSerialize({
      success: Array.from({ length: perCall }, (_, at) => put(at)),
    });
  };
  const missingBytes = (requestBytes - encode(0, Buffer.alloc(1)).length) / perCall;
  const value = Buffer.alloc(Math.max(1, 1 + Math.round(missingBytes)), "v");
  const length = Math.ceil((sizes.ranges * poolShare) / perCall);
  const requests = Array.from({ length }, (_, call) => encode(call, value));
  const leader = await etcd.leader();
  let sent = 0;
  return runLoad({
    ...shape,
    ...sizes,
    address: leader.address,
    path: perCall === 1 ? KV.Put.path : KV.Txn.path,
    connections: Math.min(CONNECTIONS_MAX, inFlight),
    next: () => requests[sent++ % length],
    watched: watchedPids(leader.process.pid, etcd.pids),
  });
}
