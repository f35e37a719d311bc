// A verb's connection to the servers. It is a module of its own, so that gRPC is loaded only when a
// verb connects.
import { randomUUID } from "node:crypto";
import { grpcChannel } from "../../library/client/grpc/grpc-channel.ts";
import { connect, resolveEndpoints, type TlsOptions } from "../../library/client/grpc/index.ts";
import type { Connection } from "../verb-world.ts";

export async function openConnection(
  given: readonly string[],
  tls: TlsOptions | undefined,
  defaultDeadlineMs: number,
): Promise<Connection> {
  const endpoints = await resolveEndpoints(given);
  const client = connect(endpoints, { clientId: `cli-${randomUUID()}`, defaultDeadlineMs, tls });
  return { client, endpoints, tls, channels: (address) => grpcChannel(address, { tls }) };
}
