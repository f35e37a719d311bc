/**
 * How soon many watchers of one server are told of what changes, beside the peer's: from when the
 * change was acknowledged to its author until each watcher has it. Watchers are read as fast as
 * they are written to; what an author hears of later than a watcher counts as told at once.
 */

import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { type Bench, type Finding, findingOf, type Scenario, type Sizes } from "../bench.ts";
import { KV, WATCH } from "../clusters/etcd-api.ts";
import type { EtcdCluster } from "../clusters/etcd-cluster.ts";
import { keyOf } from "../writes/names.ts";
import { Pacer } from "../load/pacer.ts";
import type { Pipe } from "../load/pipe.ts";
import { openPipe } from "../load/pipes.ts";
import { delay, eventually } from "../../kit/processes/waiting.ts";
import { atMost } from "../report/results.ts";
import { type CrowdOptions, revisionIn, WatchCrowd } from "./watch-crowd.ts";

const PER_SECOND = 500;
/** In ms; what took longer counts as this. */
const LONGEST_MS = 60_000;
const SETTLE_MS = 10_000;
const VALUE_BYTES = 100;
/** Where a header has its revision. */
const REVISION_FIELD = { ours: 4, etcd: 3 };

export const watchFanout: Scenario = {
  name: "watch-fanout",
  rows: [
    {
      name: "watch-fanout",
      what: `${PER_SECOND} changes/s, 1,000 watchers of a follower: delay, p99`,
      unit: "ms",
      against: "etcd Watch from raw HTTP/2",
      floor: atMost(0.25, "peer"),
      aim: atMost(0.05, "peer"),
    },
    {
      name: "watch-deliveries",
      what: "changes delivered to 1,000 watchers",
      unit: "deliveries/s",
      against: "etcd Watch from raw HTTP/2",
    },
  ],
  run: measure,
};

interface Reading {
  readonly p99Ms: number;
  readonly perSecond: number;
}

interface Contestant {
  readonly crowd: Pick<CrowdOptions, "address" | "path" | "request" | "staysOpen">;
  readonly revisionField: number;
  /** To the leader, by the method that changes something. */
  readonly writer: Pipe;
  readonly next: () => Buffer | undefined;
}

async function measure(bench: Bench): Promise<readonly Finding[]> {
  // A shorter round would end before a watcher that is seconds behind has shown its delay.
  const sizes = { ...bench.sizes, measureMs: 2 * bench.sizes.measureMs };
  const turns = await bench.takeTurns<Reading>({
    what: "watch-fanout",
    rounds: Math.min(3, sizes.rounds),
    warmUpRounds: Math.min(1, sizes.warmUpRounds),
    show: ({ p99Ms, perSecond }) => `${p99Ms} ms, ${perSecond.toFixed(0)} deliveries/s`,
    ours: async () => toldAfter(sizes, await ourContestant(bench, sizes)),
    peer: async (etcd) => toldAfter(sizes, await etcdContestant(etcd)),
  });
  return [
    findingOf(
      turns,
      ({ p99Ms }) => p99Ms,
      "the generator reads all streams and shares the processors",
    ),
    findingOf(turns, ({ perSecond }) => perSecond, `${PER_SECOND * bench.sizes.nodes} are wanted`),
  ];
}

async function ourContestant(bench: Bench, sizes: Sizes): Promise<Contestant> {
  const changesMax = Math.ceil((PER_SECOND * 2 * (sizes.warmUpMs + sizes.measureMs)) / 1_000);
  const pool = await bench.pool(changesMax);
  await pool.refill();
  const leader = await bench.ours.leader();
  const follower = bench.ours.servers.find(({ pid }) => pid !== leader.pid) ?? leader;
  const { grant } = METHODS.ownership;
  const requests = pool.takeRequests(changesMax);
  let sent = 0;
  const watched = { keyspace: undefined, span: WHOLE_SPAN, nodeId: undefined };
  // From here on: the map as it is would be most of what they are sent.
  const [first] = await takeOne(bench.ours.client.watch());
  const manner = {
    resumeToken: first?.resumeToken,
    failIfCompacted: false,
    everyRevision: false,
    withAddresses: false,
    promptProgress: false,
  };
  return {
    crowd: {
      address: follower.grpc,
      path: METHODS.directory.watch.path,
      request: METHODS.directory.watch.encodeRequest({ ...watched, ...manner }),
      staysOpen: false,
    },
    revisionField: REVISION_FIELD.ours,
    writer: await openPipe("grpc-js", leader.grpc, grant.path),
    next: () => requests[sent++],
  };
}

async function takeOne<T>(items: AsyncIterable<T>): Promise<T[]> {
  for await (const item of items) return [item];
  return [];
}

async function etcdContestant(etcd: EtcdCluster): Promise<Contestant> {
  const { address } = await etcd.leader();
  const follower = etcd.addresses.find((one) => one !== address) ?? address;
  let written = 0;
  const value = Buffer.alloc(VALUE_BYTES, "v");
  const all = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
  return {
    crowd: {
      address: follower,
      path: WATCH.Watch.path,
      request: WATCH.Watch.requestSerialize({ createRequest: all }),
      staysOpen: true,
    },
    revisionField: REVISION_FIELD.etcd,
    writer: await openPipe("grpc-js", address, KV.Put.path),
    next: () => KV.Put.requestSerialize({ key: keyOf(written++), value }),
  };
}

async function toldAfter(sizes: Sizes, contestant: Contestant): Promise<Reading> {
  const { measureMs, nodes: count, warmUpMs } = sizes;
  const { crowd: target, next, revisionField, writer } = contestant;
  const told = new Told(count);
  const crowd = new WatchCrowd({
    ...target,
    revisionField,
    count,
    onRevision: (watcher, revision) => told.onWatcher(watcher, revision),
  });
  const problems: string[] = [];
  const pacer = new Pacer(PER_SECOND, 1_000, () => {
    const request = next();
    if (request === undefined) return;
    writer.call(request, (error, answer) => {
      if (error !== undefined) problems.push(error.message);
      else told.onAuthor(revisionIn(answer, revisionField) ?? 0);
    });
  });
  try {
    await eventually("all streams are open", SETTLE_MS, () => told.isHeardByAll || undefined);
    pacer.start();
    await delay(warmUpMs);
    told.begin();
    await delay(measureMs);
    // The short form's moment may pass without an answer on a busy machine.
    await eventually("somebody is told", SETTLE_MS, () => told.isAnyTold || undefined);
    const reading = told.end();
    const problem = crowd.problem ?? problems[0];
    if (problem !== undefined) throw new Error(problem);
    return reading;
  } finally {
    pacer.stop();
    crowd.close();
    writer.close();
  }
}

/** Who was told of which revision, and how long after its author. */
class Told {
  readonly #upTo: Float64Array;
  /** Acknowledged changes, ascending by revision but for a few that overtake each other. */
  #acknowledged: { readonly revision: number; readonly atMs: number }[] = [];
  /** Deliveries by whole ms. */
  #counts = new Float64Array(LONGEST_MS + 1);
  #heard = 0;
  #beganMs = Number.POSITIVE_INFINITY;

  constructor(watchers: number) {
    this.#upTo = new Float64Array(watchers);
  }

  get isHeardByAll(): boolean {
    return this.#heard === this.#upTo.length;
  }

  get isAnyTold(): boolean {
    return this.#counts.some((count) => count > 0);
  }

  begin(): void {
    this.#beganMs = performance.now();
    this.#counts = new Float64Array(LONGEST_MS + 1);
  }

  onAuthor(revision: number): void {
    const atMs = performance.now();
    this.#acknowledged.push({ revision, atMs });
    // Nobody is so far behind, or it shows.
    if (this.#acknowledged.length > 2 * LONGEST_MS) this.#acknowledged.splice(0, LONGEST_MS);
    for (const upTo of this.#upTo) if (upTo >= revision) this.#count(0, atMs);
  }

  onWatcher(watcher: number, revision: number): void {
    const before = this.#upTo[watcher] ?? 0;
    this.#upTo[watcher] = revision;
    if (before === 0) {
      this.#heard++;
      return;
    }
    const nowMs = performance.now();
    for (let at = this.#acknowledged.length - 1; at >= 0; at--) {
      const one = this.#acknowledged[at];
      if (one === undefined || one.revision <= before) break;
      if (one.revision <= revision) this.#count(nowMs - one.atMs, nowMs);
    }
  }

  end(): Reading {
    const seconds = (performance.now() - this.#beganMs) / 1_000;
    const total = this.#counts.reduce((sum, count) => sum + count, 0);
    let left = total * 0.99;
    const p99Ms = this.#counts.findIndex((count) => (left -= count) <= 0);
    return { p99Ms, perSecond: total / seconds };
  }

  #count(tookMs: number, nowMs: number): void {
    if (nowMs < this.#beganMs) return;
    const at = Math.min(LONGEST_MS, Math.ceil(tookMs));
    this.#counts[at] = (this.#counts[at] ?? 0) + 1;
  }
}
