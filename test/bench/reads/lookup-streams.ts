/**
 * Linearizable lookups in batches on streams, as the client library sends them, against etcd's
 * linearizable reads: one key a call, and as many as a transaction takes.
 */

import { ok } from "../../../src/common/base/result.ts";
import type { Route } from "../../../src/common/wire/api.ts";
import { LOOKUP_STREAM } from "../../../src/common/wire/streams/lookup-stream.ts";
import {
  type Bench,
  cpuNote,
  type Finding,
  findingOf,
  type Rate,
  type Scenario,
  watchedPids,
} from "../bench.ts";
import { callEtcd, KV, TXN_OPERATIONS } from "../clusters/etcd-api.ts";
import type { EtcdCluster } from "../clusters/etcd-cluster.ts";
import { runLoad } from "../load/load.ts";
import { atLeast } from "../report/results.ts";
import { keyOf } from "../writes/names.ts";
import { LOOKUP_RANGES, rangeTarget, repeat, showRate, VALUE } from "./lookups.ts";

const STREAMS = 4;
/** Over all streams. */
const BATCHES = 16;
const KEYS = 256;
/** Encoded before the load begins, and sent again and again. */
const REQUESTS = 64;

export const lookupStream: Scenario = {
  name: "lookup-stream",
  rows: [
    {
      name: "lookup-stream",
      what: `linearizable lookups on streams, ${KEYS} random keys a batch`,
      unit: "keys/s",
      against: "etcd Range from raw HTTP/2",
      floor: atLeast(15, "peer"),
      aim: atLeast(50, "peer"),
    },
    {
      name: "lookup-stream-txn",
      what: "linearizable lookups on streams, against batched reads",
      unit: "keys/s",
      against: `etcd Txn of ${TXN_OPERATIONS} Ranges from raw HTTP/2`,
      floor: atLeast(1.5, "peer"),
      aim: atLeast(3, "peer"),
    },
    {
      name: "lookup-stream-core",
      what: "lookups on streams, divided by the leader's CPU time",
      unit: "keys/s per core",
      floor: atLeast(100_000),
    },
  ],
  run: measure,
};

async function measure(bench: Bench): Promise<readonly Finding[]> {
  const requests = await requestsOf(bench);
  const { peer } = bench;
  const turns = await bench.takeTurns<Rate>({
    what: "lookup-stream",
    show: showRate,
    ours: () => onStreams(bench, requests),
    peer: async (etcd) => repeat(bench, "raw HTTP/2", await rangeTarget(etcd, keyOf(0))),
    beside: peer && { name: "etcd Txn", run: () => inTransactions(bench, peer) },
  });
  const batched = { ours: turns.ours, peer: turns.beside };
  const note = `${STREAMS} streams, ${BATCHES} batches under way, ${LOOKUP_RANGES} ranges`;
  return [
    findingOf(turns, ({ perSecond }) => perSecond, `${note}; ${cpuNote(turns)}`),
    findingOf(batched, ({ perSecond }) => perSecond, cpuNote(batched)),
    findingOf({ ...turns, peer: [] }, ({ cores, perSecond }) => perSecond / (cores["leader"] ?? 0)),
  ];
}

async function inTransactions({ sizes }: Bench, etcd: EtcdCluster): Promise<Rate> {
  const { address, client, process } = await etcd.leader();
  const keys = Array.from({ length: TXN_OPERATIONS }, (_, at) => keyOf(at));
  const puts = keys.map((key) => ({ put: { key, value: VALUE } }));
  await callEtcd(client, KV.Txn, { success: puts }, 10_000);
  const request = KV.Txn.requestSerialize({ success: keys.map((key) => ({ range: { key } })) });
  return runLoad({
    ...sizes,
    pipe: "raw HTTP/2",
    address,
    path: KV.Txn.path,
    connections: STREAMS,
    inFlight: (BATCHES * KEYS) / TXN_OPERATIONS,
    perCall: TXN_OPERATIONS,
    next: () => request,
    watched: watchedPids(process.pid, etcd.pids),
  });
}

/** Random keys of ranges that have an owner. */
async function requestsOf(bench: Bench): Promise<readonly Buffer[]> {
  const owned = await (await bench.pool(LOOKUP_RANGES)).takeOwned(LOOKUP_RANGES);
  const [first] = owned;
  if (first === undefined) throw new Error("there is no range to look up");
  const ofOne = owned.filter(({ keyspace }) => keyspace === first.keyspace);
  return Array.from({ length: REQUESTS }, (_, id) => {
    const keys = Array.from({ length: KEYS }, () => {
      const at = Math.floor(Math.random() * ofOne.length);
      return (ofOne[at] ?? first).span.startKey;
    });
    const batch = { keyspace: first.keyspace, keys, read: { kind: "linearizable" } } as const;
    return LOOKUP_STREAM.encodeRequest({ id, timeoutMs: 10_000, batch: ok(batch) });
  });
}

async function onStreams({ ours, sizes }: Bench, requests: readonly Buffer[]): Promise<Rate> {
  const { grpc, pid } = await ours.leader();
  const { measureMs, warmUpMs } = sizes;
  let sent = 0;
  let problem: string | undefined;
  const reading = await runLoad({
    pipe: "stream",
    address: grpc,
    path: LOOKUP_STREAM.path,
    connections: STREAMS,
    inFlight: BATCHES,
    perCall: KEYS,
    warmUpMs,
    measureMs,
    next: () => requests[sent++ % requests.length],
    // Reading all of them would cost the generator more than the server's work: one in a while.
    onAnswer: (answer) => {
      if (sent % 100 === 0) problem ??= problemOf(answer);
    },
    watched: watchedPids(pid, ours.pids),
  });
  if (problem !== undefined) throw new Error(problem);
  return reading;
}

/** Why an answer is not what it must be; undefined: it is. */
function problemOf(bytes: Buffer): string | undefined {
  const answer = LOOKUP_STREAM.decodeAnswer(bytes);
  if (!answer.ok) return answer.error.message;
  const { outcome } = answer.value;
  if (!outcome.ok) return outcome.error.message;
  const { routeOfKey, routes } = outcome.value;
  const isOwned = ({ addresses }: Route): boolean => addresses.length > 0;
  if (routeOfKey.length !== KEYS) return `${routeOfKey.length} keys were answered, not ${KEYS}`;
  return routes.every(isOwned) ? undefined : "a range has no owner";
}
