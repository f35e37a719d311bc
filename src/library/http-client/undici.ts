/**
 * The parts of undici that we use. It is loaded for the first request, without an `await`, because
 * a test's virtual time would not wait for that.
 */

import { channel } from "node:diagnostics_channel";
import { maxHeaderSize as processHeaderBytes } from "node:http";
import { createRequire } from "node:module";
import type { Duplex, Readable } from "node:stream";
import type { Client, Dispatcher } from "undici";
import { type ResponseHead, UndiciHead } from "./response-head.ts";
import type { OutgoingRequest } from "./types.ts";

export const RESPONSE_HEADER_BYTES_MAX: number = Math.max(64 * 1024, processHeaderBytes);

const TIMER_MS_MAX = 2 ** 31 - 1;
const REQUEST_CREATED = channel("undici:request:create");
/** undici keeps these apart from a request's list of headers. */
const UNLISTED = /^(?:host|content-length|connection)$/i;

/** undici states a length of 0 only for these. */
export const BODY_METHODS: ReadonlySet<string> = new Set([
  "PUT",
  "POST",
  "PATCH",
  "QUERY",
  "PROPFIND",
  "PROPPATCH",
]);

type Created = { request: { headers: string[] } };

/** Gets a response with its headers unparsed. `onData` pauses it by returning false. */
export interface DispatchHandler {
  onConnect(): void;
  onHeaders(head: ResponseHead, resume: () => void): void;
  onData(chunk: Buffer): boolean;
  onComplete(trailers: unknown): void;
  onError(error: Error): void;
}

export type Dispatch = (request: OutgoingRequest, stream: Readable | undefined) => void;
export type OnConnected = (error: Error | null, socket: Duplex | null) => void;

let loaded: typeof Client | undefined;

/** Makes a client for one connection. `connect` is called once it has accepted a request. */
export function newClient(
  origin: string,
  maxHeaderSize: number,
  receiver: DispatchHandler,
  connect: (done: OnConnected) => void,
): Dispatch {
  const handler = toUndiciHandler(receiver);
  const client = new (loaded ??= loadClient())(origin, {
    connect: (_options, done) => connect(done as OnConnected),
    maxHeaderSize,
    pipelining: 1,
    allowH2: false,
    // The callers decide how long a request may take, and the pool how long a connection may idle.
    headersTimeout: 0,
    bodyTimeout: 0,
    keepAliveTimeout: TIMER_MS_MAX,
    keepAliveMaxTimeout: TIMER_MS_MAX,
    keepAliveTimeoutThreshold: 0,
  });
  return ({ body, headers: given, method, path }, stream) => {
    // undici adds this header itself to a stream without a length, and rejects it from a caller.
    const isChunked = given.at(-2) === "Transfer-Encoding" && given.at(-1) === "chunked";
    const headers = (isChunked ? given.slice(0, -2) : given) as string[];
    // Without `reset`, undici closes the connection after a HEAD, or a DELETE with a body.
    const options = { method, path, headers, body: stream ?? body ?? null, reset: false };
    const losesLength = stream === undefined && !BODY_METHODS.has(method) && hasZeroLength(headers);
    if (!losesLength && !REQUEST_CREATED.hasSubscribers)
      return void client.dispatch(options, handler);
    const onCreated = (message: unknown): void => {
      dropReplaced(message, headers);
      if (losesLength) (message as Created).request.headers.push("Content-Length", "0");
    };
    REQUEST_CREATED.subscribe(onCreated);
    try {
      client.dispatch(options, handler);
    } finally {
      REQUEST_CREATED.unsubscribe(onCreated);
    }
  };
}

function toUndiciHandler(receiver: DispatchHandler): Dispatcher.DispatchHandler {
  return {
    onRequestStart: () => receiver.onConnect(),
    onResponseStart: (controller, status, headers, statusText = "") => {
      const fields = controller.rawHeaders as Buffer[];
      receiver.onHeaders(new UndiciHead(status, statusText, fields, headers), () =>
        controller.resume(),
      );
    },
    onResponseData: (controller, chunk) => {
      if (!receiver.onData(chunk)) controller.pause();
    },
    onResponseEnd: (controller) => receiver.onComplete(controller.rawTrailers),
    onResponseError: (_controller, error) => receiver.onError(error),
  };
}

/**
 * The package's entry point would install its own dispatcher for the application's global `fetch`.
 * A user's bundler follows only a literal `require`, which the sources lack as ES modules.
 */
function loadClient(): typeof Client {
  const exported: unknown =
    typeof require === "function"
      ? require("undici/lib/dispatcher/client.js")
      : createRequire(import.meta.url)("undici/lib/dispatcher/client.js");
  return exported as typeof Client;
}

function hasZeroLength(headers: readonly string[]): boolean {
  return headers.some(
    (value, at) => value === "0" && at % 2 === 1 && /^content-length$/i.test(headers[at - 1] ?? ""),
  );
}

/**
 * A tracing agent appends its headers to every request of undici. A receiver cannot read a
 * `traceparent` that comes twice, so the agent's headers replace ours.
 */
function dropReplaced(message: unknown, given: readonly string[]): void {
  const { headers } = (message as Created).request;
  const ownLength = 2 * given.filter((name, at) => at % 2 === 0 && !UNLISTED.test(name)).length;
  const added = headers.slice(ownLength).filter((_name, at) => at % 2 === 0);
  const names = new Set(added.map((name) => name.toLowerCase()));
  for (let at = ownLength - 2; at >= 0; at -= 2)
    if (names.has(String(headers[at]).toLowerCase())) headers.splice(at, 2);
}
