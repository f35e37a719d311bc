/**
 * A fleet of Heartbeat nodes, each with its own connection, spread over the servers. They join at
 * once, take their ranges, idle, and live through a killed leader. Then etcd keeps as many leases
 * alive, over as many connections.
 *
 * One process plays all the nodes, which store nothing. It needs over 10,000 open files.
 * Registrations are spaced, so joining takes about a minute.
 */

import { systemClock, systemTimers } from "../../../src/directory/server/transport/system.ts";
import { HeartbeatNode } from "../../kit/heartbeat-node.ts";
import { cpuMsOf, memoryMbOf } from "../../kit/processes/usage.ts";
import { delay, eventually, secondsOf } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { findingOf, type Scenario, type Setting } from "../bench.ts";
import { callEtcd, LEASE } from "../clusters/etcd-api.ts";
import { EtcdCluster } from "../clusters/etcd-cluster.ts";
import { type OurCluster, SHARD } from "../clusters/our-cluster.ts";
import { importRanges } from "../leases/owned-ranges.ts";
import { Pacer } from "../load/pacer.ts";
import { openRawStream } from "../load/raw-stream.ts";
import { onOwnCluster } from "../replication/own-cluster.ts";
import { atMost } from "../report/results.ts";
import { inParallel } from "../writes/grant-pool.ts";
import { dialHeartbeats } from "./heartbeat-lines.ts";

const TERMS = { leaseDurationMs: 30_000, renewIntervalMs: 10_000 };
const RANGES_PER_NODE = 10;
const WAIT_MS = 400_000;

export const heartbeatFleet: Scenario = {
  name: "heartbeat-fleet",
  rows: [
    {
      name: "heartbeat-fleet",
      what: "10,000 Heartbeat nodes with 100,000 ranges: the servers' CPU for an idle node",
      unit: "us/s",
      against: "etcd, one keep-alive a node",
      floor: atMost(1.5, "peer"),
      aim: atMost(0.7, "peer"),
    },
    {
      name: "heartbeat-fleet-lapses",
      what: "leases that lapsed, with a killed leader",
      unit: "leases",
      floor: atMost(0),
    },
    { name: "heartbeat-fleet-join", what: "until all nodes have joined", unit: "s" },
    { name: "heartbeat-fleet-served", what: "from then until all ranges are served", unit: "s" },
    { name: "heartbeat-fleet-memory", what: "the largest resident memory of a server", unit: "MB" },
  ],
  runAlone: async (setting) => {
    const count = 10 * setting.sizes.fleetNodes;
    const figures = await onOwnCluster((own, cluster) => measure(own, cluster, count))(setting);
    const peer = setting.withPeer ? [await measureEtcd(setting, count)] : [];
    return figures.map((one, at) =>
      findingOf({ ours: [one], peer: at === 0 ? peer : [] }, Number, at ? "" : `${count} nodes`),
    );
  },
};

async function measure(setting: Setting, cluster: OurCluster, count: number): Promise<number[]> {
  const { cleanups, profiles, say, sizes } = setting;
  const ranges = count * RANGES_PER_NODE;
  await importRanges(cluster, { name: "fleet", nodeIds: [], ranges, ...TERMS });
  const nodes = Array.from({ length: count }, (_, at) => startNode(at, cluster.endpoints));
  cleanups.add(() => {
    for (const node of nodes) node.kill();
  });
  const sum = (of: (node: HeartbeatNode) => number) => nodes.reduce((all, one) => all + of(one), 0);
  const until = (what: string, goal: number, of: Parameters<typeof sum>[0]): Promise<number> =>
    secondsOf(() =>
      eventually(`${goal} ${what}`, WAIT_MS, async () => {
        await delay(2 * sizes.settleMs);
        const [reached, streams] = [sum(of), sum(({ streamCount }) => streamCount)];
        say(`heartbeat-fleet: ${reached} ${what}, after ${streams} streams`);
        return reached >= goal || undefined;
      }),
    );
  const untilServed = () => until("ranges are served", ranges, ({ served }) => served.length);
  const joinS = await until("nodes have joined", count, ({ table }) => table.size);
  await cluster.client.keyspaces.updateKeyspace({ keyspace: "fleet", placement: "auto" });
  const servedS = await untilServed();
  const idleUs = await profiles.during("heartbeat-fleet", cluster, () =>
    idleCost(setting, cluster.pids, count),
  );
  const memoryMb = Math.max(...cluster.pids.map((pid) => memoryMbOf(pid, "VmHWM")));
  process.kill((await cluster.leader()).pid, "SIGKILL");
  await delay(1.5 * sizes.faultMs);
  await untilServed();
  const metrics = await cluster.metrics(await cluster.leader());
  const expiries = metrics("cadastre_lease_expiries_total", `group="${SHARD}"`);
  return [idleUs, expiries + sum(({ lapseCount }) => lapseCount), joinS, servedS, memoryMb];
}

function startNode(at: number, endpoints: readonly string[]): HeartbeatNode {
  return new HeartbeatNode({
    identity: { nodeId: `n${at}`, addresses: [`n${at}.invalid:1`] },
    nowMs: () => systemClock.nowMs(),
    after: (ms, run) => systemTimers.after(ms, run),
    random: Math.random,
    dial: dialHeartbeats(at, endpoints),
  });
}

/** The CPU time of all servers, in microseconds for each node and second. */
async function idleCost({ say, sizes }: Setting, pids: readonly number[], count: number) {
  await delay(5 * sizes.settleMs);
  const before = there(cpuMsOf(pids));
  const seconds = await secondsOf(() => delay(20 * sizes.settleMs));
  const us = (1_000 * (there(cpuMsOf(pids)) - before)) / seconds / count;
  say(`heartbeat-fleet: ${us.toFixed(1)} us/s for an idle node`);
  return us;
}

async function measureEtcd(setting: Setting, count: number): Promise<number> {
  const etcd = await EtcdCluster.start(setting.cleanups);
  const { client } = await etcd.leader();
  const ids = Array.from({ length: count }, (_, at) => at + 1);
  await inParallel(ids, async (id) => {
    await callEtcd(client, LEASE.LeaseGrant, { ttlSeconds: 600, id }, WAIT_MS);
  });
  const { path, requestSerialize } = LEASE.LeaseKeepAlive;
  const streams: ReturnType<typeof openRawStream>[] = [];
  let [answered, ended] = [0, 0];
  const events = { onMessage: () => void answered++, onEnd: () => void ended++ };
  const intervalMs = Math.min(TERMS.renewIntervalMs, 10 * setting.sizes.settleMs);
  const pacer = new Pacer(count, intervalMs, (at) => {
    const address = there(etcd.addresses[at % etcd.addresses.length]);
    (streams[at] ??= openRawStream(address, path, events)).send(requestSerialize({ id: at + 1 }));
  });
  pacer.start();
  try {
    await eventually("etcd has answered every node", WAIT_MS, () => answered >= count || undefined);
    const us = await idleCost(setting, etcd.pids, count);
    if (ended > 0) throw new Error(`etcd ended ${ended} streams of keep-alives`);
    return us;
  } finally {
    pacer.stop();
    for (const { close } of streams) close();
    await etcd.stop();
  }
}
