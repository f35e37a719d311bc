/**
 * Five replicated nodes restart in turn under light writes. The data from before the restarts has
 * values of one size, so the nodes can count it apart from the writes that they have missed.
 */

import { Writers } from "../../../src/cli/verbs/demo/tour/writers.ts";
import type { Finding, Scenario, Setting } from "../bench.ts";
import type { OurCluster } from "../clusters/our-cluster.ts";
import { delay } from "../../kit/processes/waiting.ts";
import { atMost, overRounds } from "../report/results.ts";
import { ReplicatedKeyspace } from "./replicated-keyspace.ts";
import { onOwnCluster } from "./own-cluster.ts";

const OLD_VALUE = "v".repeat(4_096);
const OLD_KEYS_PER_RANGE = 256;
const FILLERS = 32;

export const rollingRestart: Scenario = {
  name: "rolling-restart",
  rows: [
    {
      name: "rolling-restart",
      what: "five replicated nodes restarted in turn under light writes: bytes copied",
      unit: "% of the data",
      floor: atMost(2),
    },
    {
      name: "rolling-restart-recopied",
      what: "the same, without the writes made meanwhile",
      unit: "% of the data",
      aim: atMost(0),
    },
    { name: "rolling-restart-pause", what: "the longest write meanwhile", unit: "ms" },
  ],
  runAlone: onOwnCluster(measure),
};

async function measure(setting: Setting, cluster: OurCluster): Promise<Finding[]> {
  const { replicatedRanges: ranges, settleMs } = setting.sizes;
  const fleet = await ReplicatedKeyspace.start(setting, cluster, {
    keyspace: "kv",
    nodes: 5,
    ranges,
    replicas: 3,
  });
  const keys = Array.from({ length: ranges * OLD_KEYS_PER_RANGE }, (_, at) => `old-${at}`);
  await forEach(keys, (key) => fleet.request(key, OLD_VALUE));
  const dataBytes = keys.length * OLD_VALUE.length;
  if (bytesOf(await fleet.takeReceived()).old < 2 * dataBytes) {
    throw new Error("the replicas have not counted the data that they were sent");
  }
  const writers = new Writers(
    {
      put: (key, value) => fleet.request(key, value).then(() => true),
      get: async (key) => String(await fleet.request(key)),
    },
    1,
  );
  const received = [];
  try {
    for (const id of Object.keys(fleet.pids)) {
      received.push(await fleet.restart(id, 5 * settleMs));
      await fleet.untilSettled();
      setting.say(`rolling-restart: ${id} is back in sync`);
      // Whatever the planner copies to even the nodes out again belongs to the restart.
      await delay(10 * settleMs);
    }
    await delay(10 * settleMs);
    await fleet.untilSettled();
  } finally {
    await writers.stop();
  }
  const { all, old } = bytesOf([...received, ...(await fleet.takeReceived())]);
  const { acknowledged, failed, slowestMs } = writers.takeTally();
  let lost = (await writers.verify()).lost.length;
  await forEach(keys, async (key) => {
    if ((await fleet.request(key)) !== OLD_VALUE) lost++;
  });
  if (failed + lost > 0) throw new Error(`${failed} writes have failed, and ${lost} are lost`);
  const note = `${dataBytes / 2 ** 20} MiB of data, and ${acknowledged} writes meanwhile`;
  return [(100 * all) / dataBytes, (100 * old) / dataBytes, slowestMs].map((value, at) => ({
    ours: overRounds([value]),
    peer: undefined,
    note: at === 0 ? note : "",
  }));
}

async function forEach(
  keys: readonly string[],
  call: (key: string) => Promise<unknown>,
): Promise<void> {
  const left = keys.values();
  const work = async (): Promise<void> => {
    for (const key of left) await call(key);
  };
  await Promise.all(Array.from({ length: FILLERS }, work));
}

function bytesOf(received: readonly ReadonlyMap<number, number>[]): { all: number; old: number } {
  const sums = { all: 0, old: 0 };
  for (const [valueSize, bytes] of received.flatMap((bySize) => [...bySize])) {
    sums.all += bytes;
    if (valueSize >= OLD_VALUE.length) sums.old += bytes;
  }
  return sums;
}
