/**
 * The one place that makes gRPC channels: between servers, from clients, and between movers.
 *
 * grpc-js has no timer for a listener that accepts and stays silent, and closing the channel does
 * not close such a connection: it would be left over at every attempt. So the socket is noted where
 * the channel's credentials get to see it (SecureConnector), and destroyed here. The version of
 * grpc-js is pinned; test/integration/net/broken-connections.test.ts fails if this stops working.
 */

import { getEventListeners, setMaxListeners } from "node:events";
import type { Socket } from "node:net";
import {
  type ChannelCredentials,
  type ChannelOptions,
  type Client,
  credentials,
  type experimental,
  InterceptingCall,
  type Interceptor,
  type Requester,
} from "@grpc/grpc-js";
import { abortableDials } from "./abortable-dials.ts";

// Defers the cancellation of gRPC calls to the end of the event loop's turn. Until then a call may
// still be sent, and may deliver messages or its real outcome.
const REQUESTER: Requester = { cancel: (cancel) => void setImmediate(cancel) };

/**
 * Listeners and promise reactions run inside Node's HTTP/2 callbacks, while nghttp2 is halfway
 * through a frame. A reset there makes Node send what is queued, which can abort or freeze it:
 *
 *   1. the server resets or refuses stream A, which has data waiting to be sent;
 *   2. Node forgets A and reports its failure, before nghttp2 has dropped that data;
 *   3. the caller reacts by cancelling stream B of the same connection;
 *   4. nghttp2 asks for A's data, gets none, and queues empty frames until the memory is gone.
 *
 * Also, if a call is cancelled as it is made, grpc-js reports it as unsent but sends it. A
 * change could then be applied after "not applied", and a watch would hold its slot for good.
 */
const deferCancel: Interceptor = (options, nextCall) =>
  new InterceptingCall(nextCall(options), REQUESTER);

/**
 * The options of every gRPC channel that Cadastre makes. Give them to your own stubs for storage
 * nodes too: they turn off hidden retries and proxies, and follow a host name to its new address.
 *
 * @example
 * const stub = new KeyValue(address, credentials.createInsecure(), CHANNEL_OPTIONS);
 */
export const CHANNEL_OPTIONS: Readonly<ChannelOptions> = Object.freeze({
  // Whether a call was sent is known only for a first attempt, so the caller does the retrying.
  "grpc.enable_retries": 0,
  // Otherwise grpc-js sends every call to the proxy in http_proxy or https_proxy.
  "grpc.enable_http_proxy": 0,
  // Each channel has its own connection, so one that hangs or is busy holds up no other.
  "grpc.use_local_subchannel_pool": 1,
  // A restarted pod keeps its name and gets a new address. The default is 30 s.
  "grpc.dns_min_time_between_resolutions_ms": 500,
  "grpc.service_config_disable_resolution": 1,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 1_000,
  "grpc.enable_channelz": 0,
});

/** Longer than any call may take. */
const LINGER_MS = 60_000;

export interface ChannelTarget {
  readonly address: string;
  /** Undefined without TLS. */
  readonly credentials: ChannelCredentials | undefined;
  /** Added to {@link CHANNEL_OPTIONS}. */
  readonly options: ChannelOptions;
}

export interface OpenChannel<Stub extends Client> {
  readonly client: Stub;
  /** What its connections have received so far, with handshakes and the answers to pings. */
  readonly bytesRead: () => number;
  /** Whether a listener has accepted a connection that is still open. */
  readonly hasSocket: () => boolean;
  /** Closes the channel. Calls that were already sent may finish. */
  close(): void;
  /** Closes the channel and destroys its connections, whatever state they are in. Idempotent. */
  cut(): void;
}

/** A client with a channel of its own. Nothing is sent before its first call. */
export function openChannel<Stub extends Client>(
  Service: new (...args: ConstructorParameters<typeof Client>) => Stub,
  target: ChannelTarget,
): OpenChannel<Stub> {
  const sockets = new Sockets();
  const secured = sockets.wrap(target.credentials ?? credentials.createInsecure());
  const dials = abortableDials(target.address, sockets.signal);
  const options = { ...CHANNEL_OPTIONS, ...target.options, ...dials.options };
  const client = new Service(dials.target, secured, { ...options, interceptors: [deferCancel] });
  const end = (isDoomed: (socket: Socket) => boolean): void => {
    client.close();
    sockets.destroy(isDoomed);
  };
  return {
    client,
    bytesRead: () => sockets.bytesRead,
    hasSocket: () => sockets.count > 0,
    close: () => {
      end((socket) => socket.bytesRead === 0);
      // Node waits for the other side to close too, which on a forgotten connection it never does.
      setTimeout(() => sockets.destroy(() => true), LINGER_MS).unref();
    },
    cut: () => end(() => true),
  };
}

/** Each dial adds two, and all addresses of a host name may be dialled at once. */
const DIAL_LISTENERS_MAX = 32;

/** The sockets of one channel. After destroy() a socket that connects late is destroyed, too. */
class Sockets {
  readonly #open = new Set<Socket>();
  readonly #dials = new AbortController();
  /** Aborts when no socket is to be kept, and so ends the dials that have not connected. */
  readonly signal: AbortSignal = this.#dials.signal;
  #closedBytes = 0;
  #isDestroyed = false;

  constructor() {
    // Each address of a host name is dialled with the same signal.
    setMaxListeners(0, this.signal);
  }

  get count(): number {
    return this.#open.size;
  }

  get bytesRead(): number {
    let bytes = this.#closedBytes;
    for (const socket of this.#open) bytes += socket.bytesRead;
    return bytes;
  }

  destroy(isDoomed: (socket: Socket) => boolean): void {
    this.#isDestroyed = true;
    for (const socket of this.#open) if (isDoomed(socket)) socket.destroy();
    if ([...this.#open].some((socket) => !socket.destroyed)) return;
    // A dial that has just passed waitForReady must have its socket before the signal aborts.
    setImmediate(() => this.#dials.abort());
  }

  /** Node never removes a socket's listener from the signal, which keeps the socket in memory. */
  #forgetOldDials(): void {
    const listeners = getEventListeners(this.signal, "abort") as (() => void)[];
    for (const listener of listeners.slice(0, -DIAL_LISTENERS_MAX))
      this.signal.removeEventListener("abort", listener);
  }

  /** The same credentials, whose connectors show their sockets here first. */
  wrap(inner: ChannelCredentials): ChannelCredentials {
    const connector: ChannelCredentials["_createSecureConnector"] = (...args) =>
      this.#wrapConnector(inner._createSecureConnector(...args));
    return Object.create(inner, { _createSecureConnector: { value: connector } }) as typeof inner;
  }

  #wrapConnector(inner: experimental.SecureConnector): experimental.SecureConnector {
    return {
      connect: (socket) => {
        this.#note(socket);
        return inner.connect(socket);
      },
      // grpc-js revives a closed channel if a watcher asks it to connect, or if its address arrives
      // late, and would then dial for ever. Every dial awaits this first, so it stops here.
      waitForReady: async () => {
        await inner.waitForReady();
        if (this.#isDestroyed) await new Promise(() => {});
        this.#forgetOldDials();
      },
      getCallCredentials: () => inner.getCallCredentials(),
      destroy: () => inner.destroy(),
    };
  }

  #note(socket: Socket): void {
    this.#open.add(socket);
    socket.once("close", () => {
      this.#open.delete(socket);
      this.#closedBytes += socket.bytesRead;
    });
    if (this.#isDestroyed) socket.destroy();
  }
}
