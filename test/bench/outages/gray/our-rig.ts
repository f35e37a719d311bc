/** Cadastre for `gray-failures`: workers hold the leases, and grants are the writes. */

import { once } from "node:events";
import { type Cadastre, connect } from "../../../../src/index.ts";
import { type Cleanups, temporaryFolder } from "../../../kit/processes/cleanups.ts";
import { CLUSTER_ID, RealCluster } from "../../../kit/processes/cluster.ts";
import { eventually } from "../../../kit/processes/waiting.ts";
import { SHARD } from "../../clusters/our-cluster.ts";
import { GrantPool } from "../../writes/grant-pool.ts";
import { LEASE_MS, LEASES, proxyTo, type Rig, SETUP_MS } from "./rig.ts";

const KEYSPACE = "jobs";
/** Keeps the partitions from the node that the grants go to. */
const LABELS = { role: "worker" };
const RANGES = 1_000;

export async function ourRig(cleanups: Cleanups): Promise<Rig> {
  // The servers state their proxies as their addresses, or clients would learn a way around them.
  const cluster: RealCluster = await RealCluster.prepare(3, ({ grpc, peer }) => ({
    listen: { grpc, peer },
    cluster: { name: "bench", id: CLUSTER_ID, servers },
  }));
  cleanups.add(() => cluster.stop());
  const proxies = await Promise.all(cluster.endpoints.map((one) => proxyTo(one, cleanups)));
  const endpoints = proxies.map(({ address }) => address);
  const servers = cluster.servers.map((server, at) => ({ ...server, grpc: endpoints[at] }));
  await Promise.all(servers.map(({ id }) => cluster.startServer(id)));
  await cluster.waitReady();
  const open = (): Cadastre => {
    const cadastre = connect(endpoints);
    cleanups.add(() => {
      // First, so that nobody waits for a cluster that may still be faulty.
      cadastre.client.close();
      return cadastre.close();
    });
    return cadastre;
  };
  const writer = open();
  const terms = { partitions: LEASES, leaseMs: LEASE_MS, requiredLabels: LABELS };
  await writer.ensureKeyspace(KEYSPACE, { ...terms, data: "shared" });
  const lostLeases = await startWorkers(open, cleanups);
  const pool = await GrantPool.make(writer.client);
  await pool.growTo(RANGES);
  await pool.refill();
  return {
    pids: servers.map(({ id }) => cluster.pid(id)),
    proxies,
    leaderPid: async () =>
      cluster.pid(await eventually("a leader", SETUP_MS, () => cluster.leaderOf(SHARD))),
    write: () =>
      writer.client.ownership.grant({ group: SHARD, items: pool.takeItems(1), onlyUnowned: true }),
    lostLeases,
  };
}

/** Each has a client of its own. Resolves when each has one partition, with the count of losses. */
async function startWorkers(open: () => Cadastre, cleanups: Cleanups): Promise<() => number> {
  const running = new Map<string, number>();
  const lost = new Set<string>();
  const start = (worker: number): Promise<unknown> =>
    open().work(
      KEYSPACE,
      async ({ range, signal, stopping }) => {
        running.set(range.rangeId, worker);
        if (!stopping.aborted) await once(stopping, "abort");
        if (running.get(range.rangeId) === worker) running.delete(range.rangeId);
        if (signal.aborted) lost.add(range.rangeId);
      },
      {
        id: `worker-${worker}`,
        dataDir: temporaryFolder("worker", cleanups),
        labels: LABELS,
        leaveOnSignals: false,
        leaveTimeoutMs: 1,
      },
    );
  await Promise.all(Array.from({ length: LEASES }, (_, worker) => start(worker)));
  await eventually("each worker has a partition", SETUP_MS, () =>
    new Set(running.values()).size === LEASES ? true : undefined,
  );
  return () => lost.size;
}
