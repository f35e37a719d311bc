/**
 * One real storage node with 100,000 ranges and default leases. It joins, renews, is killed
 * and restarted, loses all its leases while it is frozen, and starts to hand its ranges over to
 * another node.
 */

import { LEASE_MS_DEFAULT, renewMsMax } from "../../../src/common/wire/limits.ts";
import type { Finding, Scenario, Setting } from "../bench.ts";
import { startPrograms } from "../clusters/builds.ts";
import { OurCluster } from "../clusters/our-cluster.ts";
import { importRanges } from "../leases/owned-ranges.ts";
import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { delay, eventually } from "../../kit/processes/waiting.ts";
import { atMost, overRounds } from "../report/results.ts";
import type { LargeNodeSteps, NodeReading } from "./large-node-program.ts";

const PROGRAM = new URL("large-node-program.ts", import.meta.url);
const KEYSPACE = "large";
const STEP_TIMEOUT_MS = 600_000;
const POLL_MS = 200;
const POLLS_PER_LINE = 25;

const ROWS = [
  ["", "s", "a node joins, until it serves 100,000 ranges"],
  ["-renewing", "% of a core", "the node's CPU while it only renews"],
  ["-restart", "s", "it is killed and started, until it serves them again"],
  ["-expiry", "s", "it is frozen for longer than its lease, until it serves them again"],
  ["-leave", "s", "it leaves, until another node serves 10,000 of them"],
  ["-pause", "ms", "the longest pause of a node's event loop"],
  ["-memory", "MB", "the largest resident memory of a node"],
] as const;

export const largeNode: Scenario = {
  name: "large-node",
  rows: [
    ...ROWS.map(([name, unit, what]) => ({ name: `large-node${name}`, unit, what })),
    {
      name: "large-node-lapses",
      what: "leases that lapsed on a running node",
      unit: "leases",
      floor: atMost(0),
    },
  ],
  runAlone: measure,
};

interface Node {
  readonly steps: LargeNodeSteps;
  readonly pid: number;
}

async function measure(setting: Setting): Promise<readonly Finding[]> {
  const { cleanups, sizes, say } = setting;
  const ranges = Math.ceil(sizes.largeRanges / 10);
  const leaseDurationMs = Math.min(
    LEASE_MS_DEFAULT,
    ranges < 10_000 ? sizes.ownerLeaseMs : Infinity,
  );
  const renewIntervalMs = renewMsMax(leaseDurationMs);
  const cluster = await OurCluster.start(cleanups);
  const folder = temporaryFolder("large-node", cleanups);
  const terms = { leaseDurationMs, renewIntervalMs };
  await importRanges(cluster, { name: KEYSPACE, nodeIds: ["a"], ranges, ...terms });
  await cluster.client.keyspaces.updateKeyspace({ keyspace: KEYSPACE, placement: "auto" });
  const most = { pauseMs: 0, peakMb: 0 };
  let polls = 0;
  const join = async (id: string): Promise<Node> => {
    const { ours } = await startPrograms<LargeNodeSteps>(PROGRAM, {
      ...setting,
      withRelease: false,
    });
    const endpoints = cluster.endpoints;
    return { steps: ours, pid: await ours.join(endpoints, id, `${folder}/${id}`) };
  };
  const read = async ({ steps }: Node): Promise<NodeReading> => {
    const reading = await steps.read();
    most.pauseMs = Math.max(most.pauseMs, reading.pauseMs);
    most.peakMb = Math.max(most.peakMb, reading.peakMb);
    return reading;
  };
  const untilServed = async (
    what: string,
    node: Node,
    fromMs: number,
    { lost = 0, served = ranges } = {},
  ) => {
    const reading = await eventually(what, STEP_TIMEOUT_MS, async () => {
      await delay(POLL_MS);
      const now = await read(node);
      if (++polls % POLLS_PER_LINE === 0) say(`large-node: ${what}: ${JSON.stringify(now)}`);
      return now.served >= served && now.lost >= lost ? now : undefined;
    });
    const seconds = (performance.now() - fromMs) / 1_000;
    say(`large-node: ${what} ${seconds.toFixed(1)} s; ${JSON.stringify({ ...reading, ...most })}`);
    return { seconds, lapses: reading.lost - lost };
  };

  let fromMs = performance.now();
  const first = await join("a");
  const joined = await untilServed("join", first, fromMs);
  await delay(renewIntervalMs);
  const before = await read(first);
  await delay(leaseDurationMs);
  const after = await read(first);
  const renewing = (100 * (after.cpuMs - before.cpuMs)) / leaseDurationMs;

  process.kill(first.pid, "SIGKILL");
  await delay(POLL_MS);
  fromMs = performance.now();
  const second = await join("a");
  const restarted = await untilServed("restart", second, fromMs);

  process.kill(second.pid, "SIGSTOP");
  await delay(1.2 * leaseDurationMs);
  process.kill(second.pid, "SIGCONT");
  fromMs = performance.now();
  // The freeze is not a pause of the node's making.
  await delay(POLL_MS).then(() => second.steps.read());
  const expired = await untilServed("expiry", second, fromMs, { lost: ranges });

  const other = await join("b");
  fromMs = performance.now();
  await second.steps.leave(STEP_TIMEOUT_MS);
  const left = await untilServed("leave", other, fromMs, { served: Math.ceil(ranges / 10) });
  await read(second);
  await cluster.stop();

  const lapses = after.lost + restarted.lapses + expired.lapses + left.lapses;
  const values = [joined.seconds, renewing, restarted.seconds, expired.seconds, left.seconds];
  return [...values, most.pauseMs, most.peakMb, lapses].map((value) => {
    return { ours: overRounds([value]), peer: undefined, note: "" };
  });
}
