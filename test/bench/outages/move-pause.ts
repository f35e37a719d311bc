/**
 * What a client sees when a range moves with its data. Two `demo node` processes pass one range
 * back and forth. One client writes without a pause, so a request meets the whole of each cutover.
 */

import { LocalFleet } from "../../../src/cli/demo/tour/local-fleet.ts";
import type { KeyValues } from "../../../src/cli/demo/tour/writers.ts";
import { expectedOf } from "../../../src/client/expected-range.ts";
import { type Cadastre, connect } from "../../../src/index.ts";
import type { Finding, Scenario } from "../bench.ts";
import { OurCluster } from "../clusters/our-cluster.ts";
import { freeBasePort } from "../ports.ts";
import { delay, temporaryFolder } from "../processes.ts";
import { atMost } from "../report/results.ts";
import { percentile, spreadOf } from "../statistics.ts";

const KEYSPACE = "kv";
const MOVES_PER_ROUND = 4;
/** Both nodes compile the code for sending and for receiving. */
const WARM_UP_MOVES = 2;
const KEYS = 100;
const POLL_MS = 100;

export const movePause: Scenario = {
  name: "move-pause",
  rows: [
    {
      name: "move-pause-failures",
      what: "range moved with its data while a client writes: requests that failed",
      unit: "requests",
      floor: atMost(0),
    },
    {
      name: "move-pause",
      what: "the same: the longest write during a move, p99 over the moves",
      unit: "ms",
      aim: atMost(50),
    },
  ],
  runAlone: async ({ sizes, cleanups }) => {
    const cluster = await OurCluster.start(cleanups);
    const endpoints = cluster.servers.map(({ grpc }) => grpc);
    const cadastre = connect(endpoints);
    const folder = temporaryFolder(KEYSPACE, cleanups);
    const fleet = new LocalFleet({ endpoints, keyspace: KEYSPACE, folder });
    const close = cleanups.add(() => cadastre.close().then(() => fleet.close()));
    try {
      await cadastre.ensureKeyspace(KEYSPACE, { kind: "range", data: "local" });
      const port = await freeBasePort([0, 1]);
      await Promise.all([fleet.start("a", port), fleet.start("b", port + 1)]);
      const values = fleet.keyValues(await cadastre.client.routes({ keyspace: KEYSPACE }));
      return await measure(cadastre, values, MOVES_PER_ROUND * sizes.rounds);
    } finally {
      await close();
      await cluster.stop();
    }
  },
};

async function measure(cadastre: Cadastre, values: KeyValues, moves: number): Promise<Finding[]> {
  let [sequence, failures] = [0, 0];
  const write = async (): Promise<number> => {
    const startMs = performance.now();
    const operationId = { clientId: "writer", sequence: ++sequence };
    await values.put(`key-${sequence % KEYS}`, "value", operationId).catch(() => failures++);
    return performance.now() - startMs;
  };
  while (sequence < KEYS) await write();
  const pausesMs: number[] = [];
  for (let count = -WARM_UP_MOVES; count < moves; count++) {
    const state = { isMoving: true, longestMs: 0 };
    const writing = (async () => {
      while (state.isMoving) state.longestMs = Math.max(state.longestMs, await write());
    })();
    await moveOnce(cadastre).finally(() => (state.isMoving = false));
    await writing;
    if (count >= 0) pausesMs.push(state.longestMs);
  }
  const note =
    `${moves} moves between 2 node processes on LevelDB, ${sequence} synced writes; median ` +
    `${percentile(pausesMs, 0.5).toFixed(0)} ms; p99 of so few is the longest`;
  const pause = { value: percentile(pausesMs, 0.99), spread: spreadOf(pausesMs) };
  return [
    { ours: { value: failures, spread: spreadOf([failures]) }, peer: undefined, note },
    { ours: pause, peer: undefined, note },
  ];
}

async function moveOnce({ client }: Cadastre): Promise<void> {
  const { descriptor } = (await client.directory.lookup({ keyspace: KEYSPACE, key: "" })).route;
  const toNodeId = descriptor.owner?.nodeId === "a" ? "b" : "a";
  let { move } = await client.moves.startMove({ ...expectedOf(descriptor), toNodeId, settleMs: 1 });
  while (move.step !== "done") {
    if (move.step === "aborted") throw new Error(`a move was aborted: ${move.reason}`);
    await delay(POLL_MS);
    ({ move } = await client.moves.getMove({ moveId: move.moveId }));
  }
}
