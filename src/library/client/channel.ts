/**
 * The port through which the client library talks to one server of the directory. The gRPC adapter
 * (client/grpc) implements it, and so do the simulator and the tests' fakes.
 *
 * What an adapter promises:
 * - It makes its connection lazily, and making a channel never fails.
 * - A call that certainly did not leave this process (no connection, no name, closed) is refused
 *   with TRANSIENT; a call without an answer (connection lost, deadline) with UNCERTAIN.
 * - It never retries, and never lets a promise reject for anything that the world can cause.
 */

import type { ApiServices } from "../../common/wire/api-services.ts";

/** A connection to one server. */
export interface ServerChannel {
  /** The address that was given to the factory. */
  readonly address: string;
  readonly services: ApiServices;
  /** Changes whenever bytes arrive. With it, a large answer on a slow link is no silence. */
  readonly bytesRead?: number;
  /** Whether the address takes connections. It is asked before a call in the background. */
  isListening?(): Promise<boolean>;
  /**
   * Prepares for a later renewal, so that it needs no handshake and no new stream. Returns whether
   * it has begun to connect.
   */
  standBy?(): boolean;
  /** Fails the calls in flight, as if the connection were lost. May be called more than once. */
  close(): void;
}

/**
 * Creates a channel to an address, with a connection of its own. The client calls it again for the
 * same address when a connection has gone silent, and closes every channel.
 */
export type ChannelFactory = (address: string) => ServerChannel;
