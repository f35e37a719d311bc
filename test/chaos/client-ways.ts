/**
 * The ways of one client to all servers, each through a proxy of its own, under whatever address it
 * has learnt of the server: so that a client can be cut off while the cluster works on.
 */

import type { Prng } from "../../src/common/base/prng.ts";
import type { ChannelFactory } from "../../src/library/client/channel.ts";
import { grpcChannel } from "../../src/library/client/grpc/grpc-channel.ts";
import { type Direction, OPEN, type Passage, TcpProxy } from "./faults/tcp-proxy.ts";

export class ClientWays {
  readonly #proxies: ReadonlyMap<string, TcpProxy>;

  private constructor(proxies: ReadonlyMap<string, TcpProxy>) {
    this.#proxies = proxies;
  }

  static async start(endpoints: readonly string[], prng: Prng): Promise<ClientWays> {
    const proxies = new Map<string, TcpProxy>();
    for (const endpoint of endpoints) proxies.set(endpoint, await TcpProxy.start(endpoint, prng));
    return new ClientWays(proxies);
  }

  /** By the servers' own addresses, those of their proxies. */
  get addresses(): ReadonlyMap<string, string> {
    return new Map([...this.#proxies].map(([endpoint, { address }]) => [endpoint, address]));
  }

  /** For the client. Its errors name the proxies. */
  get channels(): ChannelFactory {
    return (address) => grpcChannel(this.#proxies.get(address)?.address ?? address);
  }

  /** Of all servers at once. Answers how to undo it. */
  impose(passage: Passage, directions: readonly Direction[] = ["out", "back"]): () => void {
    const setAll = (to: Passage): void => {
      for (const proxy of this.#proxies.values()) {
        for (const direction of directions) proxy.setPassage(direction, to);
      }
    };
    setAll(passage);
    return () => setAll(OPEN);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#proxies.values()].map((proxy) => proxy.close()));
  }
}
