/**
 * A holder of one etcd lease, which behaves as etcd's Go client does: it is connected to all
 * members, takes them in turn, redials a broken connection, and keeps its lease alive on a stream.
 */

import { type ChannelOptions, Client } from "@grpc/grpc-js";
import type { TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { credentialsOf, SERVER_NAME } from "../load/connections.ts";
import { callEtcd, LEASE } from "./etcd-api.ts";

/** How often the Go client sends a keep-alive that is due, and opens a stream that has ended. */
export const RETRY_MS = 500;
const GRANT_TIMEOUT_MS = 10_000;
const OPTIONS = {
  "grpc.service_config": JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }),
  // Otherwise all clients would share their connections.
  "grpc.use_local_subchannel_pool": 1,
  "grpc.enable_http_proxy": 0,
};

export interface HeldLease {
  /** Resolves when etcd says that the lease is gone, or no answer has come for its whole time. */
  readonly lost: Promise<void>;
  readonly stop: () => void;
}

export function connectToAll(
  addresses: readonly string[],
  tls: TlsOptions | undefined,
  options: ChannelOptions = {},
): Client {
  const all = { ...OPTIONS, ...(tls && SERVER_NAME), ...options };
  return new Client(`ipv4:${addresses.join(",")}`, credentialsOf(tls), all);
}

export async function holdLease(client: Client, id: number, leaseMs: number): Promise<HeldLease> {
  await callEtcd(client, LEASE.LeaseGrant, { ttlSeconds: leaseMs / 1_000, id }, GRANT_TIMEOUT_MS);
  const { path, requestSerialize, responseDeserialize } = LEASE.LeaseKeepAlive;
  let answeredAtMs = performance.now();
  let isGone = false;
  let stream: ReturnType<typeof open> | undefined;
  const open = () => {
    const opened = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    opened.on("data", ({ ttlSeconds }: { readonly ttlSeconds: string }) => {
      if (Number(ttlSeconds) > 0) answeredAtMs = performance.now();
      else isGone = true;
    });
    // The status follows.
    opened.on("error", () => {});
    opened.on("status", () => void (stream = undefined));
    return opened;
  };
  let timer: NodeJS.Timeout | undefined;
  const stop = (): void => {
    clearInterval(timer);
    stream?.cancel();
  };
  const lost = new Promise<void>((resolve) => {
    timer = setInterval(() => {
      const silentMs = performance.now() - answeredAtMs;
      if (isGone || silentMs > leaseMs) return resolve(stop());
      stream ??= open();
      if (silentMs >= leaseMs / 3) stream.write({ id });
    }, RETRY_MS);
  });
  return { lost, stop };
}
