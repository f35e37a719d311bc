/**
 * Refuses a unary call from its HTTP/2 headers alone. Building a grpc-js call, reading its request
 * and encoding a status cost about half as much as serving a grant, so a server that refused in its
 * handlers would spend all of its time on that. Here the response is a set of ready-made headers.
 */

import type { IncomingHttpHeaders, OutgoingHttpHeaders, ServerHttp2Stream } from "node:http2";
import type { Refusal } from "../../../../common/wire/api.ts";
import { methodRows } from "../../../../common/wire/methods.ts";
import { MUTATION_STREAM } from "../../../../common/wire/streams/mutation-stream.ts";
import { refusalToStatus } from "../../../../common/wire/status-details.ts";
import { type Admission, type CallClass, callClassOf } from "./admission.ts";
import type { Flow } from "./backpressure.ts";
import { timeoutMsOf } from "./http2-internals.ts";

const END_STREAM = { endStream: true, sendDate: false };

/** Answers whether it has refused the call. */
export type EarlyRefusal = (
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  flow: Flow,
) => boolean;

export function earlyRefusal(admission: Admission): EarlyRefusal {
  const classes = new Map<unknown, CallClass>();
  for (const { row } of methodRows()) {
    if (row.kind === "unary") classes.set(row.path, callClassOf(row));
  }
  const responses = new WeakMap<Refusal, OutgoingHttpHeaders>();
  return (stream, headers, flow) => {
    // The client library sends its renewals on such a stream.
    if (headers[":path"] === MUTATION_STREAM.path) flow.note("keepsRanges", false);
    const kind = classes.get(headers[":path"]);
    if (kind === undefined) {
      flow.streams++;
      stream.once("close", () => flow.streams--);
      return false;
    }
    // The crowd of a limited connection is in its client, and its calls arrive with little time.
    const isCrowded = admission.isCrowded || flow.streamsMax < Infinity;
    const refusal = isCrowded ? admission.refusalFor(kind, timeoutMsOf(headers), true) : undefined;
    flow.note(kind, refusal !== undefined);
    if (refusal === undefined) return false;
    let response = responses.get(refusal);
    if (response === undefined) responses.set(refusal, (response = refusalToHeaders(refusal)));
    stream.on("error", ignore);
    // Node discards the request, and closes the stream when the response has left.
    if (!stream.closed && !stream.destroyed) stream.respond(response, END_STREAM);
    return true;
  };
}

/** A whole gRPC response, in the form that has trailers only. */
export function refusalToHeaders(refusal: Refusal): OutgoingHttpHeaders {
  const { code, details, metadata } = refusalToStatus(refusal);
  const status = { "grpc-status": code, "grpc-message": encodeURI(details) };
  return { "content-type": "application/grpc", ...status, ...metadata.toHttp2Headers() };
}

function ignore(): void {}
