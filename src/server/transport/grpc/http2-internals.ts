/**
 * The HTTP/2 objects below grpc-js. It buffers requests and parses deadlines before any handler or
 * interceptor runs, and has no hook for either, so limits must be applied one layer down. This file
 * is the only one that reads its private fields; the version is pinned, and every gRPC test fails
 * if they move.
 */

import type { Http2Server } from "node:http2";
import { type Server, ServerCredentials } from "@grpc/grpc-js";
import { defined } from "../../../base/assert.ts";
import type { RequestHeaders } from "../http2/header-decoder.ts";
import type { Session, StreamListener } from "../http2/session.ts";
import type { Stream } from "../http2/stream.ts";

/** The way into grpc-js for our own sessions and streams, which it takes for Node's. */
export interface GrpcEntrance {
  /** grpc-js pings the session, and closes it when the server shuts down. */
  readonly onSession: (session: Session) => void;
  readonly onStream: StreamListener;
}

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

export function entranceOf(server: Server): GrpcEntrance {
  // This makes an HTTP/2 server that has the listeners of grpc-js. It never gets a socket.
  server.createConnectionInjector(ServerCredentials.createInsecure());
  const { http2Servers } = server as unknown as { http2Servers?: Map<Http2Server, unknown> };
  const http2 = defined([...(http2Servers?.keys() ?? [])].at(-1), "grpc-js keeps its servers");
  return {
    onSession: (session) => void http2.emit("session", session),
    onStream: (stream, headers) => {
      capTimeout(headers);
      http2.emit("stream", stream, headers);
    },
  };
}

/** The stream behind the call that a handler was given. */
export function http2StreamOf(call: object): Stream {
  const { call: base } = call as { call?: { stream?: Stream } };
  return defined(base?.stream, "a grpc-js call keeps its HTTP/2 stream");
}

/**
 * Shortens a deadline of more than 24 days. grpc-js truncates the timeout to 32 bits, which turns
 * a longer one into a deadline in the past or an arbitrary short one.
 */
function capTimeout(headers: RequestHeaders): void {
  if ((timeoutMsOf(headers) ?? 0) > TIMEOUT_HOURS_MAX * 3_600_000) {
    headers[TIMEOUT_HEADER] = `${TIMEOUT_HOURS_MAX}H`;
  }
}

/** Undefined: the call has no deadline, or none that can be read. */
export function timeoutMsOf(headers: RequestHeaders): number | undefined {
  const [, count, unit = ""] =
    /(?<!\d)(\d+)\s*([HMSmun])/.exec(String(headers[TIMEOUT_HEADER])) ?? [];
  return count === undefined ? undefined : Number(count) * (UNIT_MS[unit] ?? 0);
}
