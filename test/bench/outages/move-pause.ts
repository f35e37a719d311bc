/**
 * What a client sees when a range moves with its data. Two `demo node` processes pass one range
 * back and forth. One client writes without a pause, so a request meets the whole of each cutover.
 */

import { expectedOf } from "../../../src/library/client/expected-range.ts";
import type { Cadastre } from "../../../src/index.ts";
import { there } from "../../kit/there.ts";
import type { Finding, Scenario } from "../bench.ts";
import { type Cleanups, temporaryFolder } from "../../kit/processes/cleanups.ts";
import { freeBasePort } from "../../kit/processes/ports.ts";
import { delay } from "../../kit/processes/waiting.ts";
import { atMost, overRounds } from "../report/results.ts";
import { type Contestant, PAUSE_ROW, pauseFinding, withContestants } from "./contestants.ts";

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
      ...PAUSE_ROW,
    },
  ],
  runAlone: (setting) =>
    withContestants(
      setting,
      (contestant) => prepare(contestant, setting.cleanups),
      (rigs) => measure(rigs, MOVES_PER_ROUND * setting.sizes.rounds),
    ),
};

interface Rig {
  readonly cadastre: Cadastre;
  readonly counts: { writes: number; failures: number };
  /** Resolves with the time that the write took, in ms. */
  readonly write: () => Promise<number>;
}

async function prepare(
  { connect, endpoints, LocalFleet, onEnd }: Contestant,
  cleanups: Cleanups,
): Promise<Rig> {
  const cadastre = connect(endpoints);
  const folder = temporaryFolder(KEYSPACE, cleanups);
  const fleet = new LocalFleet({ endpoints, keyspace: KEYSPACE, folder });
  onEnd(() => cadastre.close().then(() => fleet.close()));
  await cadastre.ensureKeyspace(KEYSPACE, { kind: "range", replicas: 1 });
  const port = await freeBasePort([0, 1]);
  await Promise.all([fleet.start("a", port), fleet.start("b", port + 1)]);
  const values = fleet.keyValues(await cadastre.client.routes({ keyspace: KEYSPACE }));
  const counts = { writes: 0, failures: 0 };
  const write = async (): Promise<number> => {
    const startMs = performance.now();
    const operationId = { clientId: "writer", sequence: ++counts.writes };
    await values
      .put(`key-${counts.writes % KEYS}`, "value", operationId)
      .catch(() => counts.failures++);
    return performance.now() - startMs;
  };
  while (counts.writes < KEYS) await write();
  return { cadastre, counts, write };
}

async function measure(rigs: readonly Rig[], moves: number): Promise<Finding[]> {
  const pausesMs = rigs.map((): number[] => []);
  for (let count = -WARM_UP_MOVES; count < moves; count++) {
    for (const [at, { cadastre, write }] of rigs.entries()) {
      const state = { isMoving: true, longestMs: 0 };
      const writing = (async () => {
        while (state.isMoving) state.longestMs = Math.max(state.longestMs, await write());
      })();
      await moveOnce(cadastre).finally(() => (state.isMoving = false));
      await writing;
      if (count >= 0) pausesMs[at]?.push(state.longestMs);
    }
  }
  const { failures, writes } = there(rigs[0]).counts;
  const note = `2 node processes on LevelDB, ${writes} synced writes`;
  return [{ ours: overRounds([failures]), peer: undefined, note }, pauseFinding(pausesMs, note)];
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
