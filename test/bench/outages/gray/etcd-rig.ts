/**
 * etcd for `gray-failures`. Its clients behave as its Go client does: each is connected to all
 * members, takes them in turn, redials a broken connection, and keeps its lease alive on a stream.
 */

import { Client, credentials } from "@grpc/grpc-js";
import type { Cleanups } from "../../../kit/processes/cleanups.ts";
import { callEtcd, KV, LEASE } from "../../clusters/etcd-api.ts";
import { EtcdCluster } from "../../clusters/etcd-cluster.ts";
import { keyOf } from "../../writes/names.ts";
import { LEASE_MS, LEASES, proxyTo, type Rig, WRITE_TIMEOUT_MS } from "./rig.ts";

/** How often the Go client sends a keep-alive that is due, and opens a stream that has ended. */
const RETRY_MS = 500;
const OPTIONS = {
  "grpc.service_config": JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }),
  // Otherwise all clients would share their connections.
  "grpc.use_local_subchannel_pool": 1,
  "grpc.enable_http_proxy": 0,
  // The Go client sends no pings unless it is told to. This is the most often that it can.
  "grpc.keepalive_time_ms": 10_000,
  "grpc.keepalive_timeout_ms": 6_000,
};

export async function etcdRig(cleanups: Cleanups): Promise<Rig> {
  const etcd = await EtcdCluster.start(cleanups);
  const proxies = await Promise.all(etcd.addresses.map((one) => proxyTo(one, cleanups)));
  const target = `ipv4:${proxies.map(({ address }) => address).join(",")}`;
  const open = (): Client => {
    const client = new Client(target, credentials.createInsecure(), OPTIONS);
    cleanups.add(() => client.close());
    return client;
  };
  const leases = await Promise.all(
    Array.from({ length: LEASES }, (_, at) => holdLease(open(), at + 1, cleanups)),
  );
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
    lostLeases: () => leases.filter((isLost) => isLost()).length,
  };
}

/** The lease is lost when etcd says so, or when no answer has come for its whole time. */
async function holdLease(client: Client, id: number, cleanups: Cleanups): Promise<() => boolean> {
  await callEtcd(client, LEASE.LeaseGrant, { ttlSeconds: LEASE_MS / 1_000, id }, WRITE_TIMEOUT_MS);
  const { path, requestSerialize, responseDeserialize } = LEASE.LeaseKeepAlive;
  let answeredAtMs = performance.now();
  let isLost = false;
  let stream: ReturnType<typeof open> | undefined;
  const open = () => {
    const opened = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    opened.on("data", ({ ttlSeconds }: { readonly ttlSeconds: string }) => {
      if (Number(ttlSeconds) > 0) answeredAtMs = performance.now();
      else isLost = true;
    });
    // The status follows.
    opened.on("error", () => {});
    opened.on("status", () => void (stream = undefined));
    return opened;
  };
  const timer = setInterval(() => {
    const silentMs = performance.now() - answeredAtMs;
    isLost ||= silentMs > LEASE_MS;
    if (isLost) return;
    stream ??= open();
    if (silentMs >= LEASE_MS / 3) stream.write({ id });
  }, RETRY_MS);
  cleanups.add(() => {
    clearInterval(timer);
    stream?.cancel();
  });
  return () => isLost;
}
