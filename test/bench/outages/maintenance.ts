/**
 * The pauses of one writer during maintenance: graceful stops of the leader, and the replacement of
 * a dead server. The members change, so this has a cluster of its own.
 */

import type { Client } from "../../../src/library/client/client.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { delay, secondsOf } from "../../kit/processes/waiting.ts";
import { registration } from "../../kit/values.ts";
import { hasSettled } from "../../kit/virtual/time.ts";
import { there } from "../../kit/there.ts";
import type { Bench } from "../bench.ts";
import { SUBJECT } from "../clusters/subject.ts";

/** Registrations are writes to the root group. */
const ROOT = 0;
const WARM_UP_WRITES = 50;

/** The pauses are in seconds. */
export async function maintenancePauses({
  cleanups,
  sizes,
}: Bench): Promise<{ stopped: number[]; replaced: number }> {
  const cluster = await RealCluster.prepare(3, {}, { binaryOf: () => SUBJECT.binary });
  const stop = cleanups.add(() => cluster.stop());
  const client = realClient(cluster.endpoints, "bench-maintenance");
  try {
    await cluster.startServers();
    await cluster.waitReady();
    const stopped: number[] = [];
    while (stopped.length < sizes.kills) {
      const leader = there(await cluster.leaderOf(ROOT));
      stopped.push(await longestPause(client, () => cluster.terminate(leader)));
      await cluster.startServer(leader);
      await cluster.waitReady();
      await delay(sizes.settleMs);
    }
    await cluster.kill(2);
    const { grpc } = await cluster.join();
    const replace = () => cluster.verbs.must("cluster", "replace", "2", grpc);
    return { stopped, replaced: await longestPause(client, replace) };
  } finally {
    client.close();
    await stop();
  }
}

/** The slowest of consecutive writes, up to the first one that begins after the change. */
async function longestPause(client: Client, change: () => Promise<unknown>): Promise<number> {
  const request = { ...registration("writer"), addresses: ["127.0.0.1:1"] };
  const write = () => secondsOf(() => client.ownership.register(request));
  for (let count = 0; count < WARM_UP_WRITES; count++) await write();
  const changing = change();
  const isOver = hasSettled(changing);
  let longest = 0;
  while (!isOver()) longest = Math.max(longest, await write());
  await changing;
  return Math.max(longest, await write());
}
