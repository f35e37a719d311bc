/**
 * The HTTP/2 objects below grpc-js. It buffers requests and parses deadlines before any handler or
 * interceptor runs, and has no hook for either, so limits must be applied one layer down. This file
 * is the only one that reads its server's private fields. The version is pinned, and
 * docs/internals/private-members.md lists them.
 */

import type { Http2Server, IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import type { Server } from "@grpc/grpc-js";
import { defined } from "../../../../common/base/assert.ts";

type StreamListener = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;

const TIMEOUT_HEADER = "grpc-timeout";
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};
/** 24 days: the most whole days that fit into 2^31 ms. */
const TIMEOUT_HOURS_MAX = 24 * 24;
/** A smaller message is copied faster than it is remembered. */
const SHARED_BYTES_MIN = 1_024;
/** A flag for compression, and the message's length. */
const PREFIX_BYTES = 5;
const FRAMED = new WeakMap<Buffer, Buffer>();

/** The HTTP/2 server behind the connection injector that was made last. */
export function http2ServerOf(server: Server): Http2Server {
  const { http2Servers } = server as unknown as { http2Servers?: Map<Http2Server, unknown> };
  return defined([...(http2Servers?.keys() ?? [])].at(-1), "grpc-js keeps its HTTP/2 servers");
}

/** The stream behind the call that a handler was given. */
export function http2StreamOf(call: object): ServerHttp2Stream {
  const { call: base } = call as { call?: { stream?: ServerHttp2Stream } };
  return defined(base?.stream, "a grpc-js call keeps its HTTP/2 stream");
}

/**
 * grpc-js copies each message behind its length, once for every stream. After this, the calls that
 * are given the same large buffer share one copy, so that buffer must not change. If the private
 * method is missing, or does anything else, grpc-js frames every message itself.
 */
export function shareFraming(call: object): void {
  const { call: base } = call as { call?: { serializeMessage?: (...args: unknown[]) => unknown } };
  if (typeof base?.serializeMessage !== "function") return;
  const frame = base.serializeMessage.bind(base);
  base.serializeMessage = (...args) => {
    const bytes = args.length === 1 ? args[0] : undefined;
    if (!Buffer.isBuffer(bytes) || bytes.length < SHARED_BYTES_MIN) return frame(...args);
    const shared = FRAMED.get(bytes);
    if (shared !== undefined) return shared;
    const framed = frame(bytes);
    const isPlain = Buffer.isBuffer(framed) && framed.length === PREFIX_BYTES + bytes.length;
    if (isPlain) FRAMED.set(bytes, framed);
    return framed;
  };
}

/**
 * Shortens a deadline of more than 24 days. grpc-js truncates the timeout to 32 bits, which turns
 * a longer one into a deadline in the past or an arbitrary short one.
 */
function capTimeout(headers: IncomingHttpHeaders): void {
  if ((timeoutMsOf(headers) ?? 0) > TIMEOUT_HOURS_MAX * 3_600_000) {
    headers[TIMEOUT_HEADER] = `${TIMEOUT_HOURS_MAX}H`;
  }
}

/** Undefined: the call has no deadline, or none that can be read. */
export function timeoutMsOf(headers: IncomingHttpHeaders): number | undefined {
  const [, count, unit = ""] =
    /(?<!\d)(\d+)\s*([HMSmun])/.exec(String(headers[TIMEOUT_HEADER])) ?? [];
  return count === undefined ? undefined : Number(count) * (UNIT_MS[unit] ?? 0);
}

/** Offers each stream to `serve` first. grpc-js gets those that are neither taken nor answered. */
export function interceptStreams(
  http2: Http2Server,
  serve: (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => boolean,
): void {
  const [listener] = http2.listeners("stream") as unknown as StreamListener[];
  const inner = defined(listener, "grpc-js listens for streams");
  http2.removeAllListeners("stream");
  http2.on("stream", (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    if (stream.headersSent || stream.closed || serve(stream, headers)) return;
    capTimeout(headers);
    inner(stream, headers);
  });
}
