/** etcd for `gray-failures`, with clients that also ping their connections. */

import type { Client } from "@grpc/grpc-js";
import type { Cleanups } from "../../../kit/processes/cleanups.ts";
import { callEtcd, KV } from "../../clusters/etcd-api.ts";
import { EtcdCluster } from "../../clusters/etcd-cluster.ts";
import { connectToAll, holdLease } from "../../clusters/etcd-lease.ts";
import { keyOf } from "../../writes/names.ts";
import { LEASE_MS, LEASES, proxyTo, type Rig, WRITE_TIMEOUT_MS } from "./rig.ts";

/** The Go client sends no pings unless it is told to. This is the most often that it can. */
const PINGS = { "grpc.keepalive_time_ms": 10_000, "grpc.keepalive_timeout_ms": 6_000 };

export async function etcdRig(cleanups: Cleanups): Promise<Rig> {
  const etcd = await EtcdCluster.start(cleanups);
  const proxies = await Promise.all(etcd.addresses.map((one) => proxyTo(one, cleanups)));
  const addresses = proxies.map(({ address }) => address);
  const open = (): Client => {
    const client = connectToAll(addresses, undefined, PINGS);
    cleanups.add(() => client.close());
    return client;
  };
  let lostLeases = 0;
  const hold = async (id: number): Promise<void> => {
    const { lost, stop } = await holdLease(open(), id, LEASE_MS);
    cleanups.add(stop);
    void lost.then(() => lostLeases++);
  };
  await Promise.all(Array.from({ length: LEASES }, (_, at) => hold(at + 1)));
  const writer = open();
  let written = 0;
  return {
    pids: etcd.pids,
    proxies,
    leaderPid: async () => (await etcd.leader()).process.pid,
    write: () => {
      const key = keyOf(written++);
      return callEtcd(writer, KV.Put, { key, value: key }, WRITE_TIMEOUT_MS);
    },
    lostLeases: () => lostLeases,
  };
}
