/**
 * What the HTTP client takes and reports, for routed requests and the proxy (decision 0110).
 */

import type { Duplex } from "node:stream";
import type { ResponseHead } from "./response-head.ts";

export interface Endpoint {
  /** Requests share a connection only if their endpoints have the same name. */
  readonly name: string;
  /** The URL without a path, as tracing agents record it. */
  readonly origin: string;
  readonly host: string;
  readonly port: number;
  /** The headers that the address implies, for a request that does not bring them. */
  readonly headers: Readonly<Record<string, string>>;
  /** Asks for TLS, and names the node that must answer. */
  readonly tlsNodeId?: string | undefined;
  /** The name on a shared certificate, which the node has registered with its address. */
  readonly workload?: string | undefined;
}

export interface OutgoingRequest {
  readonly method: string;
  /** It is sent as it is. */
  readonly path: string;
  /** A flat list of names and values, with Host and the header that frames the body. */
  readonly headers: readonly string[];
  readonly body?: Uint8Array | string | undefined;
  /** The body is written to the sink that `onSending` gets. */
  readonly isStreamed?: boolean | undefined;
  readonly isUpgrade?: boolean | undefined;
  /** The request fails for good if it meets the server's closing of an idle connection. */
  readonly isUnrepeatable?: boolean | undefined;
}

export interface BodySink {
  /** The writer should wait for `onDrain`. */
  readonly needsDrain: boolean;
  onDrain: (() => void) | undefined;
  /** An empty chunk asks for the headers to be sent without waiting for the body. */
  write(chunk: Uint8Array): void;
  end(): void;
}

/** Nothing is called after `onEnd`, `onUpgrade` or `onError`, or after the exchange was aborted. */
export interface ExchangeHandler {
  /**
   * Called just before the first byte can reach the other side. With TLS, its certificate has been
   * verified by then. A request that fails or is aborted up to this call has not been sent. If the
   * headers have to go ahead of the body, it is called a second time, without the sink.
   */
  onSending(sink: BodySink | undefined): void;
  onInterim?(head: ResponseHead): void;
  onResponse(head: ResponseHead): void;
  /** Returning false holds the response back until the exchange is resumed. */
  onData(chunk: Buffer): boolean;
  /** The response is complete. `last` is a chunk that `onData` has not had. */
  onEnd(last: Buffer | undefined, rawTrailers: readonly string[]): void;
  onUpgrade?(head: ResponseHead, socket: Duplex): void;
  onError(error: Error): void;
}

/** A request for a new connection. */
export interface Dial {
  readonly endpoint: Endpoint;
  /** Whether the request has ended while it waited for the connection. */
  readonly isAbandoned: () => boolean;
  /** Takes the socket, which may still be connecting, so that an abort can close it. */
  readonly onSocket: (socket: Duplex) => void;
  readonly onError: (error: Error) => void;
}
