/**
 * Linearizable unary lookups of one key at the leader, against etcd's linearizable Range of one
 * key, and against a grpc-js server that only echoes the same request.
 */

import { fileURLToPath } from "node:url";
import { METHODS } from "../../../src/common/wire/methods.ts";
import {
  type Bench,
  cpuNote,
  cpuText,
  type Finding,
  findingOf,
  type Rate,
  type Scenario,
  watchedPids,
} from "../bench.ts";
import { callEtcd, KV } from "../clusters/etcd-api.ts";
import type { EtcdCluster } from "../clusters/etcd-cluster.ts";
import { runLoad } from "../load/load.ts";
import type { PipeKind } from "../load/pipes.ts";
import { start } from "../../kit/processes/child.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { atLeast } from "../report/results.ts";

const ECHO_SERVER = fileURLToPath(new URL("../clusters/echo-server.mjs", import.meta.url));
const CONNECTIONS = 4;
const IN_FLIGHT = 256;
const CALL_TIMEOUT_MS = 10_000;
/** About as long as a route. */
export const VALUE: Buffer = Buffer.alloc(100, "v");
/** All owned, as most are that are looked up. */
export const LOOKUP_RANGES = 1_000;

const WHAT = `linearizable unary lookups, ${IN_FLIGHT} in flight`;
const rate = (pipe: PipeKind) => ({ unit: "lookups/s", against: `etcd Range from ${pipe}` });

export const LOOKUP_SCENARIOS: readonly Scenario[] = [
  {
    name: "lookups-256",
    rows: [
      {
        name: "lookups-256",
        what: `${WHAT}, from raw HTTP/2`,
        ...rate("raw HTTP/2"),
        floor: atLeast(0.75, "limit"),
        aim: atLeast(0.95, "limit"),
      },
      {
        name: "limit",
        what: "the load of `lookups-256` on a grpc-js server that only echoes",
        unit: "calls/s",
      },
    ],
    run: (bench) => measure(bench, "lookups-256", "raw HTTP/2"),
  },
  {
    name: "lookups-256-grpcjs",
    rows: [{ name: "lookups-256-grpcjs", what: `${WHAT}, from grpc-js`, ...rate("grpc-js") }],
    run: (bench) => measure(bench, "lookups-256-grpcjs", "grpc-js"),
  },
];

interface Target {
  readonly address: string;
  readonly path: string;
  readonly request: Buffer;
  readonly watched: Readonly<Record<string, readonly number[]>>;
}

async function measure(bench: Bench, what: string, pipe: PipeKind): Promise<readonly Finding[]> {
  const range = (await (await bench.pool(LOOKUP_RANGES)).takeOwned(2)).at(-1);
  if (range === undefined) throw new Error("there is no range to look up");
  const key = range.span.startKey;
  const { path, encodeRequest } = METHODS.directory.lookup;
  const request = encodeRequest({ keyspace: range.keyspace, key, read: { kind: "linearizable" } });
  // A grpc-js generator is slower than the echo server, so it could not show the limit.
  const echo = pipe === "grpc-js" ? undefined : await startEcho(bench, path);
  const turns = await bench.takeTurns<Rate>({
    what,
    show: showRate,
    ours: async () => {
      const { grpc, pid } = await bench.ours.leader();
      const watched = watchedPids(pid, bench.ours.pids);
      return repeat(bench, pipe, { address: grpc, path, request, watched });
    },
    peer: async (etcd) => repeat(bench, pipe, await rangeTarget(etcd, key)),
    beside: echo && { name: "echo", run: () => repeat(bench, pipe, { ...echo, path, request }) },
  });
  const limit = { ours: turns.beside, peer: [] };
  return (echo === undefined ? [turns] : [turns, limit]).map((rounds) =>
    findingOf<Rate>(rounds, ({ perSecond }) => perSecond, cpuNote(rounds)),
  );
}

export function showRate(reading: Rate): string {
  return `${reading.perSecond.toFixed(0)}/s; CPU ${cpuText([reading])}`;
}

async function startEcho(
  { cleanups }: Bench,
  path: string,
): Promise<Pick<Target, "address" | "watched">> {
  const address = await freeAddress();
  const echo = start(ECHO_SERVER, [address, path], { cleanups, ipc: true });
  await echo.says("listening");
  return { address, watched: { server: [echo.pid] } };
}

export async function rangeTarget(etcd: EtcdCluster, key: Uint8Array): Promise<Target> {
  const { address, client, process } = await etcd.leader();
  await callEtcd(client, KV.Put, { key, value: VALUE }, CALL_TIMEOUT_MS);
  const watched = watchedPids(process.pid, etcd.pids);
  return { address, path: KV.Range.path, request: KV.Range.requestSerialize({ key }), watched };
}

/** Sends one request again and again. */
export function repeat({ sizes }: Bench, pipe: PipeKind, target: Target): Promise<Rate> {
  const load = { pipe, connections: CONNECTIONS, inFlight: IN_FLIGHT };
  return runLoad({ ...target, ...sizes, ...load, next: () => target.request });
}
