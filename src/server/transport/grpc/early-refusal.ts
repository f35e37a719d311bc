/**
 * Refuses a unary call from its HTTP/2 headers alone. Building a grpc-js call, reading its request
 * and encoding a status cost about half as much as serving a grant, so a server that refused in its
 * handlers would spend all of its time on that. Here the response is a set of ready-made headers.
 */

import type { OutgoingHttpHeaders } from "node:http2";
import type { Refusal } from "../../../wire/api.ts";
import { methodRows } from "../../../wire/methods.ts";
import { refusalToStatus } from "../../../wire/status-details.ts";
import type { RequestHeaders } from "../http2/header-decoder.ts";
import { encodeHeaders } from "../http2/header-encoder.ts";
import type { Stream } from "../http2/stream.ts";
import { type Admission, type CallClass, callClassOf } from "./admission.ts";
import { timeoutMsOf } from "./http2-internals.ts";

const END_STREAM = { endStream: true };

/** Answers whether it has refused the call. */
export type EarlyRefusal = (stream: Stream, headers: RequestHeaders) => boolean;

export function earlyRefusal(admission: Admission): EarlyRefusal {
  const classes = new Map<unknown, CallClass>();
  for (const { row } of methodRows()) {
    if (row.kind === "unary") classes.set(row.path, callClassOf(row));
  }
  const responses = new WeakMap<Refusal, Buffer>();
  return (stream, headers) => {
    const kind = classes.get(headers[":path"]);
    if (kind === undefined || !admission.isCrowded) return false;
    const refusal = admission.refusalFor(kind, timeoutMsOf(headers));
    if (refusal === undefined) return false;
    let response = responses.get(refusal);
    if (response === undefined) {
      response = encodeHeaders(refusalToHeaders(refusal));
      responses.set(refusal, response);
    }
    stream.respond(response, END_STREAM);
    return true;
  };
}

/** A whole gRPC response, in the form that has trailers only. */
export function refusalToHeaders(refusal: Refusal): OutgoingHttpHeaders {
  const { code, details, metadata } = refusalToStatus(refusal);
  const status = { "grpc-status": code, "grpc-message": encodeURI(details) };
  return { "content-type": "application/grpc", ...status, ...metadata.toHttp2Headers() };
}
