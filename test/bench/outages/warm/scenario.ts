/**
 * A rolling deploy of nodes that take seconds to load a range, in two fleets: one with an
 * `incoming` listener, and one without. Requests are sent at a fixed rate whatever the answers, so
 * a range that stalls counts with every request that it keeps waiting.
 *
 * A range is asked for every 400 ms, so the client can miss that much of a pause.
 */

import type { Routes } from "../../../../src/index.ts";
import { delay } from "../../../kit/processes/waiting.ts";
import { there } from "../../../kit/there.ts";
import type { Finding, Scenario, Setting } from "../../bench.ts";
import { atMost, overRounds } from "../../report/results.ts";
import { percentile } from "../../statistics.ts";
import { withContestants } from "../contestants.ts";
import { LoadingFleet } from "./fleet.ts";

const KEYSPACE = "kv";
const RANGES_PER_NODE = 16;
/** With 96 ranges, 240 requests a second. */
const READ_EVERY_MS = 400;
const AGAINST = "without the listener";

export const deployWarm: Scenario = {
  name: "deploy-warm",
  rows: [
    {
      name: "deploy-warm",
      what: "six nodes with 3 s loads in `incoming` are restarted in turn: the longest request",
      unit: "ms",
      against: AGAINST,
      floor: atMost(1_000),
      aim: atMost(100),
    },
    {
      name: "deploy-warm-p99",
      what: "the same: p99 of all requests",
      unit: "ms",
      against: AGAINST,
    },
    {
      name: "deploy-warm-failed",
      what: "the same: requests that failed",
      unit: "requests",
      against: AGAINST,
      floor: atMost(0),
    },
  ],
  async runAlone(setting) {
    // The fleets start together, but are measured in turn: the retries of requests that wait for
    // the one would delay the requests to the other.
    const first = deployOnNewCluster(setting, true, Promise.resolve());
    const deploys = [first, deployOnNewCluster(setting, false, first)] as const;
    // Both must have ended before a failure starts the cleanups.
    await Promise.allSettled(deploys);
    const [warm, cold] = await Promise.all(deploys);
    return warm.map(({ note, ours }, at) => {
      const peer = there(cold[at]);
      return { ours, peer: peer.ours, note: note && `${note}; ${AGAINST}: ${peer.note}` };
    });
  },
};

interface Read {
  readonly tookMs: number;
  readonly isServed: boolean;
}

function deployOnNewCluster(
  setting: Setting,
  isWarm: boolean,
  turn: Promise<unknown>,
): Promise<readonly Finding[]> {
  const { deployedNodes, settleMs } = setting.sizes;
  const ids = ["a", "b", "c", "d", "e", "f"].slice(0, deployedNodes);
  const ranges = RANGES_PER_NODE * ids.length;
  const shape = { ids, isWarm, keyspace: KEYSPACE, loadMs: 3 * settleMs, ranges };
  return withContestants(
    { ...setting, withRelease: false },
    (one) => LoadingFleet.start(setting, one, shape),
    ([fleet]) => turn.then(() => measure(there(fleet), setting)).finally(() => fleet?.kill()),
  );
}

async function measure(fleet: LoadingFleet, { say, sizes }: Setting): Promise<Finding[]> {
  const { ids, isWarm, ranges } = fleet.shape;
  const routes = await fleet.cadastre.routes(KEYSPACE);
  const keys = keysOf(routes, ranges);
  // The first requests open the connections, and are not recorded.
  for (const key of keys) await read(routes, key);
  const over = new AbortController();
  const reading = readSteadily(routes, keys, over.signal);
  try {
    for (const id of ids) {
      await delay(5 * sizes.settleMs);
      await fleet.restart(id);
      say(`deploy-warm: ${id} is back${isWarm ? "" : `, ${AGAINST}`}`);
    }
    // The ranges that go home belong to the deploy.
    await fleet.untilSettled();
  } finally {
    over.abort();
    await reading;
  }
  const reads = await reading;
  const tookMs = reads.map((one) => one.tookMs);
  const failedCount = reads.filter(({ isServed }) => !isServed).length;
  const { prepared, unprepared } = await fleet.takeAcquired();
  const note = `${reads.length} reads, ${prepared} of ${prepared + unprepared} moves prepared`;
  return [percentile(tookMs, 1), percentile(tookMs, 0.99), failedCount].map((value, at) => ({
    ours: overRounds([value]),
    peer: undefined,
    note: at === 0 ? note : "",
  }));
}

/** One in each range. */
function keysOf(routes: Routes, ranges: number): string[] {
  const byRange = new Map<string | undefined, string>();
  for (let at = 0; at < 100 * ranges; at++) {
    byRange.set(routes.peek(`key-${at}`)?.descriptor.rangeId, `key-${at}`);
  }
  return [...byRange.values()];
}

async function readSteadily(routes: Routes, keys: string[], over: AbortSignal): Promise<Read[]> {
  const reads: Promise<Read>[] = [];
  const readers = keys.map(async (key, at) => {
    await delay((at * READ_EVERY_MS) / keys.length);
    for (; !over.aborted; await delay(READ_EVERY_MS)) reads.push(read(routes, key));
  });
  await Promise.all(readers);
  return Promise.all(reads);
}

async function read(routes: Routes, key: string): Promise<Read> {
  const startMs = performance.now();
  const response = await routes.request(key).catch(() => undefined);
  return { tookMs: performance.now() - startMs, isServed: response?.status === 204 };
}
