/**
 * The longest linearizable look-up at the leader, asked at a steady pace, while all leases end at
 * once: from a renewal interval before their end to one after it. Nothing is subtracted. There is
 * no peer: with one, keys would end, and no ranges be without an owner.
 */

import type { ServerChannel } from "../../../src/library/client/channel.ts";
import { grpcChannel } from "../../../src/library/client/grpc/grpc-channel.ts";
import type { Bench, Finding, Scenario } from "../bench.ts";
import { delay, eventually } from "../../kit/processes/waiting.ts";
import { RenewalLoad } from "./renewal-load.ts";
import { atMost, overRounds } from "../report/results.ts";
import { percentile } from "../statistics.ts";

const LOOKUP_EVERY_MS = 5;
const LOOKUP_TIMEOUT_MS = 10_000;
/** As many leases as are renewed elsewhere, of a tenth of the nodes. */
const NODES_SHARE = 10;
/** After the last lease: what a change of leaders would add, and a busy machine. */
const LATE_MS = 10_000;

export const massExpiry: Scenario = {
  name: "mass-expiry",
  rows: [
    {
      name: "mass-expiry",
      what: "all nodes die at once: the longest look-up while their leases end",
      unit: "ms",
      floor: atMost(50),
    },
    {
      name: "mass-expiry-one-node",
      what: "the same when one node has held all ranges",
      unit: "ms",
      floor: atMost(50),
    },
  ],
  run: async (bench) => [
    await measure(bench, "many", Math.ceil(bench.sizes.nodes / NODES_SHARE)),
    await measure(bench, "one", 1),
  ],
};

async function measure(bench: Bench, name: string, nodes: number): Promise<Finding> {
  const { expiryLeaseMs: leaseDurationMs, renewIntervalMs } = bench.sizes;
  const rangesPerNode = Math.ceil((bench.sizes.nodes * bench.sizes.rangesPerNode) / nodes);
  const ranges = nodes * rangesPerNode;
  bench.say(`mass-expiry: granting ${ranges} ranges to ${nodes} nodes`);
  const { grpc } = await bench.ours.leader();
  const sizes = { nodes, rangesPerNode, renewIntervalMs, leaseDurationMs };
  const keyspace = `expiry-${name}`;
  const load = new RenewalLoad(bench.ours, grpc, { name: keyspace, ...sizes });
  const channel = grpcChannel(grpc);
  const hasEnded = async (): Promise<boolean> => {
    const page = await bench.ours.client.directory.listRanges({ keyspace, pageSize: 1 });
    return page.ranges[0]?.descriptor.owner === undefined;
  };
  try {
    await load.acquire();
    if (await hasEnded()) throw new Error("granting took longer than a lease");
    // An operator's act keeps the leader from holding the leases of silent nodes (law 59).
    await bench.ours.client.keyspaces.updateKeyspace({ keyspace, placement: "manual" });
    const quiet = await lookUpDuring(channel, keyspace, delay(leaseDurationMs - renewIntervalMs));
    // Log time may be slower than this clock.
    const ended = delay(renewIntervalMs).then(() =>
      eventually("a lease has ended", LATE_MS, async () => (await hasEnded()) || undefined),
    );
    const over = ended.then(() => delay(renewIntervalMs));
    const expiring = await lookUpDuring(channel, keyspace, over);
    const metrics = await bench.ours.metrics(await bench.ours.leader());
    if (metrics("cadastre_unowned_ranges", `keyspace="${keyspace}"`) < ranges)
      throw new Error("a lease has not ended");
    const [before, during] = [Math.max(...quiet), Math.max(...expiring)];
    bench.say(`mass-expiry: ${during.toFixed(1)} ms, before ${before.toFixed(1)} ms`);
    const p99 = [quiet, expiring].map((tookMs) => percentile(tookMs, 0.99).toFixed(1));
    const note =
      `${nodes} nodes x ${rangesPerNode} ranges, leases of ${leaseDurationMs} ms; ` +
      `longest ${during.toFixed(1)} ms, before ${before.toFixed(1)} ms; ` +
      `p99 ${p99[1]} ms, before ${p99[0]} ms`;
    return { ours: overRounds([during]), peer: undefined, note };
  } finally {
    load.close();
    channel.close();
  }
}

/** Whether the ones before are answered or not. Answers how long each took, in ms. */
async function lookUpDuring(
  channel: ServerChannel,
  keyspace: string,
  wait: Promise<unknown>,
): Promise<readonly number[]> {
  const lookups: Promise<number>[] = [];
  const timer = setInterval(() => lookups.push(lookUp(channel, keyspace)), LOOKUP_EVERY_MS);
  await wait.finally(() => clearInterval(timer));
  return Promise.all(lookups);
}

async function lookUp(channel: ServerChannel, keyspace: string): Promise<number> {
  const startedAtMs = performance.now();
  const request = { keyspace, key: new Uint8Array(0), read: LINEARIZABLE };
  const context = { timeoutMs: LOOKUP_TIMEOUT_MS };
  const answer = await channel.services.directory.lookup(request, context);
  if (!answer.ok) throw new Error(`a look-up was refused: ${answer.error.message}`);
  return performance.now() - startedAtMs;
}

const LINEARIZABLE = { kind: "linearizable" } as const;
