/**
 * The public types of `node.middleware`, `node.fastifyPlugin`, `node.proxy` and `cadastre.gateway`,
 * and the defaults of their limits.
 */

import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { RequestContext } from "../request/context.ts";
import type { KeySource } from "../request/key/reader.ts";

export const WAITING_MAX = 4_096;
export const REPLAY_BYTES_MAX: number = 1024 * 1024;

/** The options of `cadastre.gateway`, which a middleware and a proxy have too. */
export interface ShardingOptions {
  readonly keyspace: string;
  /**
   * Where a request has its key, such as "/tenants/:key", or a list of such places. Give every
   * instance the same.
   */
  readonly key: KeySource | readonly KeySource[];
  /**
   * How long a request may wait for an owner. The service's time is not counted. Default: 20,000
   * ms.
   */
  readonly deadlineMs?: number | undefined;
  /** Requests that may wait for one owner. Further ones get status 503. Default: 4,096. */
  readonly maxWaiting?: number | undefined;
  /** A request with a larger body is not repeated once an owner has taken it. Default: 1 MiB. */
  readonly maxReplayBytes?: number | undefined;
  /**
   * The service may get a POST or PATCH again that it may have run, because it records operation
   * ids or is idempotent. A gateway leaves that to the nodes. Default: false.
   */
  readonly repeatable?: boolean | undefined;
}

/** The options of `node.middleware` and `node.fastifyPlugin`. */
export interface MiddlewareOptions extends ShardingOptions {
  /**
   * What the application keeps in memory. "keep": nothing that can go stale, so its memory may stay
   * when keys come back from another instance. "lazy": a cache of the keys that it owns, which a
   * `lost` listener drops. Add that listener first.
   */
  readonly memory: "keep" | "lazy";
}

/** The options of `node.proxy`. */
export interface ProxyOptions extends ShardingOptions {
  /** States that the service caches nothing that can go stale. One that does needs a sidecar. */
  readonly memory: "keep";
  /** The service, as `host:port`. It speaks plain HTTP/1.x. */
  readonly upstream: string;
  /** Callers get status 403 for this path and those under it, however they spell it. */
  readonly privatePath?: string | undefined;
  /** Called when a connection to the service fails or breaks. It must not throw. */
  readonly onUpstreamError?: ((error: Error) => void) | undefined;
  /** Called when the service begins a response, which shows that it is alive. It must not throw. */
  readonly onUpstreamResponse?: (() => void) | undefined;
}

/** What a proxy is doing now, and from `local` on, what it has done since its start. */
export interface ProxyStats {
  /** The route map has been loaded. */
  readonly isReady: boolean;
  /** It cannot reach owners that another ready proxy reaches. Fail your readiness probe then. */
  readonly isCutOff?: boolean;
  /** Requests that have not ended, including those in `waiting` and `streams`. */
  readonly open: number;
  /** Requests that no owner has taken yet. */
  readonly waiting: number;
  /** Open WebSockets, and streams of server-sent events that answer a GET. */
  readonly streams: number;
  /** Requests with a key that this node's service has answered. */
  readonly local: number;
  /** Requests that another node has answered. */
  readonly forwarded: number;
  /** Requests without a key that were passed to this node's service. */
  readonly keyless: number;
  /** Idempotent requests that were sent again after they may have reached a service. */
  readonly repeated: number;
  /** Requests that got status 502, because their outcome is unknown. */
  readonly unknown: number;
  /** Requests that got an error from the proxy and did not reach a service. */
  readonly refused: number;
}

/** The methods that a middleware, a proxy and a gateway have in common. */
export interface ProxyControls {
  /** Routes the server's WebSockets too. Node does not pass those to a request listener. */
  attach(server: Server): void;
  /**
   * Closes the streams, asks callers to close their connections from now on, and resolves when no
   * request is open. It has no time limit.
   */
  drain(): Promise<void>;
  /** Returns the proxy's counters. */
  stats(): ProxyStats;
}

/** A listener for `http.createServer`. */
export interface ProxyListener extends ProxyControls {
  (request: IncomingMessage, response: ServerResponse): void;
}

/** Calls `next` if the request has no key or this node owns it. Otherwise the owner answers. */
export interface Middleware extends ProxyControls {
  (request: IncomingMessage, response: ServerResponse, next: () => unknown): void;
}

declare module "http" {
  interface IncomingMessage {
    /** Set by `node.middleware` on a request whose key this node owns. */
    cadastre?: RequestContext;
  }
}
