/** Clients over real gRPC for integration tests. */

import { Prng } from "../../../src/base/prng.ts";
import type { ChannelFactory } from "../../../src/client/channel.ts";
import { Client } from "../../../src/client/client.ts";
import { grpcChannel } from "../../../src/client/grpc/grpc-channel.ts";
import { systemClock, systemTimers } from "../../../src/server/transport/system.ts";

/** `channels` may lead to a server by a way of its own. */
export function realClient(
  endpoints: readonly string[],
  clientId: string,
  channels: ChannelFactory = grpcChannel,
): Client {
  return new Client({
    endpoints,
    channels,
    clock: systemClock,
    timers: systemTimers,
    prng: Prng.fromSeed(Math.floor(Math.random() * 2 ** 48)),
    clientId,
  });
}
