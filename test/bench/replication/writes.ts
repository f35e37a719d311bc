/**
 * Writes to a replicated store against etcd's Put, with the same keys and values. Three further
 * nodes that keep one copy of each range show what the replication itself costs.
 *
 * Each write has a receipt, and is synced on all three nodes before it is acknowledged, while etcd
 * waits for two. The client uses `routes.withOwner` and the nodes `node.run`; `routes.fetch` costs
 * more.
 */

import {
  Bench,
  cpuNote,
  cpuText,
  type Finding,
  findingOf,
  type Scenario,
  type Setting,
  type Sizes,
  watchedPids,
} from "../bench.ts";
import { KV } from "../clusters/etcd-api.ts";
import { EtcdCluster } from "../clusters/etcd-cluster.ts";
import type { OurCluster } from "../clusters/our-cluster.ts";
import { type LoadReading, type LoopOptions, runCalls, runLoad } from "../load/load.ts";
import type { PipeKind } from "../load/pipes.ts";
import { atLeast } from "../report/results.ts";
import { ReplicatedKeyspace } from "./replicated-keyspace.ts";
import { onOwnCluster } from "./own-cluster.ts";

const WRITERS = 256;
const VALUE = "v".repeat(100);
/**
 * V8 compiles a function after so many calls, and not after so much time. Three nodes reach their
 * rate after about this many writes, which is more than the timed warm-up gives them on two cores.
 */
const WARM_UP_WRITES = 12_000;

/** In etcd's turn, the raw HTTP/2 generator follows grpc-js. */
type Reading = LoadReading & { readonly raw?: LoadReading };

export const replicatedWrites: Scenario = {
  name: "replicated-writes",
  rows: [
    {
      name: "replicated-writes",
      what: "256 writers, 64 ranges, three nodes on `cadastre/level` with three replicas",
      unit: "writes/s",
      against: "etcd Put from grpc-js",
      floor: atLeast(0.9, "peer"),
      aim: atLeast(1.5, "peer"),
    },
    {
      name: "replicated-writes-raw",
      what: "writes to three replicas, beside etcd at its best",
      unit: "writes/s",
      against: "etcd Put from raw HTTP/2",
    },
    {
      name: "replicated-writes-cost",
      what: "writes to three replicas, against nodes that do not replicate",
      unit: "writes/s",
      against: "one replica",
    },
  ],
  runAlone: onOwnCluster(measure),
};

async function measure(setting: Setting, cluster: OurCluster): Promise<Finding[]> {
  const { cleanups, sizes, withPeer } = setting;
  const shape = { nodes: 3, ranges: sizes.replicatedRanges };
  const three = await ReplicatedKeyspace.start(setting, cluster, {
    ...shape,
    keyspace: "three",
    replicas: 3,
  });
  const one = await ReplicatedKeyspace.start(setting, cluster, {
    ...shape,
    keyspace: "one",
    replicas: 1,
  });
  const bench = new Bench(
    setting,
    cluster,
    withPeer ? await EtcdCluster.start(cleanups) : undefined,
  );
  const keys = Array.from({ length: sizes.ranges }, (_, at) => `key-${at}`);
  const puts = keys.map((key) =>
    KV.Put.requestSerialize({ key: Buffer.from(key), value: Buffer.from(VALUE) }),
  );
  let sent = 0;
  const write = (fleet: ReplicatedKeyspace, count?: number): Promise<LoadReading> =>
    runCalls((key) => fleet.request(key, VALUE), {
      ...loopOf(sizes, () => keys[sent++ % keys.length], count),
      watched: { nodes: Object.values(fleet.pids), servers: cluster.pids },
    });
  const put = async (etcd: EtcdCluster, pipe: PipeKind, count?: number): Promise<LoadReading> => {
    const leader = await etcd.leader();
    return runLoad({
      ...loopOf(sizes, () => puts[sent++ % puts.length], count),
      pipe,
      address: leader.address,
      path: KV.Put.path,
      connections: 4,
      watched: watchedPids(leader.process.pid, etcd.pids),
    });
  };
  if (sizes.warmUpRounds > 0) {
    for (const fleet of [three, one]) await write(fleet, WARM_UP_WRITES);
    if (bench.peer !== undefined) await put(bench.peer, "grpc-js", WARM_UP_WRITES);
  }
  const turns = await bench.takeTurns<Reading>({
    what: "replicated-writes",
    show,
    profiled: three.pids,
    ours: () => write(three),
    beside: { name: "one replica", run: () => write(one) },
    peer: async (etcd) => ({ ...(await put(etcd, "grpc-js")), raw: await put(etcd, "raw HTTP/2") }),
  });
  const besideRaw = { ours: turns.ours, peer: turns.peer.flatMap(({ raw }) => raw ?? []) };
  const rate = ({ perSecond }: LoadReading): number => perSecond;
  const note = `CPU time per operation with one replica: ${cpuText(turns.beside)}`;
  return [
    findingOf(turns, rate, cpuNote(turns)),
    findingOf(besideRaw, rate, cpuNote(besideRaw)),
    findingOf({ ours: turns.ours, peer: turns.beside }, rate, note),
  ];
}

/** One timed round, or with `count` so many requests. */
function loopOf<Request>(
  { measureMs, warmUpMs }: Sizes,
  next: () => Request | undefined,
  count: number | undefined,
): Omit<LoopOptions<Request, unknown>, "watched"> {
  if (count === undefined) return { inFlight: WRITERS, warmUpMs, measureMs, next };
  let left = count;
  const limited = (): Request | undefined => (left-- > 0 ? next() : undefined);
  return { inFlight: WRITERS, warmUpMs: 0, measureMs: Infinity, next: limited };
}

function show(reading: Reading): string {
  const text = `${reading.perSecond.toFixed(0)} writes/s; CPU ${cpuText([reading])}`;
  return reading.raw === undefined ? text : `${text}; from raw HTTP/2: ${show(reading.raw)}`;
}
