/**
 * Serves ordinary unary calls straight on their HTTP/2 streams. grpc-js builds a chain of call
 * objects, two sets of metadata and a timer for each call, which was a quarter of a leader's CPU
 * time under unary grants. It still serves streams, and unary calls that are compressed or have
 * unusual headers.
 *
 * No timer is set here. A service answers before its caller's time is over, and a client resets
 * the stream of a call that it gives up.
 */

import type { IncomingHttpHeaders, OutgoingHttpHeaders, ServerHttp2Stream } from "node:http2";
import { status } from "@grpc/grpc-js";
import type { Result } from "../../../../common/base/result.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { REQUEST_BYTES_MAX } from "../../../../common/wire/limits.ts";
import { CallScope } from "../../../../common/wire/call-scope.ts";
import { timeLeftMs } from "./call-context.ts";
import { refusalToHeaders } from "./early-refusal.ts";
import { timeoutMsOf } from "./http2-internals.ts";
import { serveCall, type UnaryMethod } from "./serve-call.ts";
import { meterOfStream } from "./stream-meter.ts";

/** A flag for compression, and the message's length. */
const PREFIX_BYTES = 5;

const CONTENT_TYPE = "application/grpc+proto";
const OK_HEADERS = { ":status": 200, "content-type": CONTENT_TYPE };
const OK_TRAILERS = { "grpc-status": status.OK };
const WITH_TRAILERS = { waitForTrailers: true, sendDate: false };
const END_STREAM = { endStream: true, sendDate: false };

/** Returns false if the call is left to grpc-js. */
export function serveDirectly(
  methods: ReadonlyMap<unknown, UnaryMethod>,
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
): boolean {
  const method = methods.get(headers[":path"]);
  if (method === undefined) return false;
  const type = headers["content-type"];
  const timeoutMs = timeoutMsOf(headers);
  if (type !== "application/grpc" && type !== CONTENT_TYPE) return false;
  if ((headers["grpc-encoding"] ?? "identity") !== "identity") return false;
  if (timeoutMs === undefined && headers["grpc-timeout"] !== undefined) return false;
  const endMs = performance.now() + (timeoutMs ?? Infinity);
  const meter = meterOfStream(stream);
  const chunks: Buffer[] = [];
  let length = 0;
  stream.on("error", ignore);
  stream.on("data", (chunk: Buffer) => {
    if (stream.headersSent) return;
    chunks.push(chunk);
    length += chunk.length;
    if (length <= PREFIX_BYTES + REQUEST_BYTES_MAX) return;
    chunks.length = 0;
    fail(
      stream,
      status.RESOURCE_EXHAUSTED,
      `Received message larger than max ${REQUEST_BYTES_MAX}`,
    );
  });
  stream.on("end", () => {
    // Node also ends a stream that the client has reset.
    if (stream.headersSent || stream.closed || stream.destroyed) return;
    const body = chunks.length === 1 && chunks[0] ? chunks[0] : Buffer.concat(chunks, length);
    chunks.length = 0;
    if (length < PREFIX_BYTES || body[0] !== 0 || body.readUInt32BE(1) !== length - PREFIX_BYTES) {
      return fail(stream, status.UNIMPLEMENTED, "a unary call takes one uncompressed message");
    }
    meter.takeRequest(length);
    const scope = new CallScope(timeLeftMs(endMs, performance.now()), meter.caller);
    stream.on("close", () => scope.cancel());
    void serveCall(method, body.subarray(PREFIX_BYTES), scope).then((answer) => {
      scope.settle();
      respond(stream, meter.admitAnswer(method.row, answer));
    });
  });
  return true;
}

function respond(stream: ServerHttp2Stream, answer: Result<Buffer, Refusal>): void {
  if (stream.headersSent || stream.closed || stream.destroyed) return;
  if (!answer.ok) return stream.respond(refusalToHeaders(answer.error), END_STREAM);
  const framed = Buffer.allocUnsafe(PREFIX_BYTES + answer.value.length);
  framed[0] = 0;
  framed.writeUInt32BE(answer.value.length, 1);
  framed.set(answer.value, PREFIX_BYTES);
  stream.respond(OK_HEADERS, WITH_TRAILERS);
  stream.on("wantTrailers", sendOk);
  stream.end(framed);
}

function sendOk(this: ServerHttp2Stream): void {
  if (!this.destroyed) this.sendTrailers(OK_TRAILERS);
}

/** For a request that breaks gRPC's framing, with the status that grpc-js gives it. */
function fail(stream: ServerHttp2Stream, code: status, why: string): void {
  if (stream.closed || stream.destroyed) return;
  const failure: OutgoingHttpHeaders = { "grpc-status": code, "grpc-message": encodeURI(why) };
  stream.respond({ ...OK_HEADERS, ...failure }, END_STREAM);
  // Tells the client to stop sending. Not from within a read callback: see stream-meter.ts.
  setImmediate(() => stream.close());
}

function ignore(): void {}
