/**
 * Converts what an HTTP handler returns into a buffered response, which can be written more than
 * once, or into a stream. A value that cannot be delivered is never dropped silently.
 */

import { validateHeaderName, validateHeaderValue } from "node:http";
import type { Delivery, Streaming } from "../node/delivery/delivery.ts";
import { hasTag, type HeaderValue, toRecord } from "../request/results.ts";
import { isDecoded, isKnownByHeaders } from "./decode.ts";
import { BodyReader } from "./streams/body-reader.ts";
import { OutgoingBody } from "./streams/outgoing-body.ts";
import { Rejection } from "../request/context.ts";

const UNWANTED =
  "a handler's Response was cancelled, because its caller left before it ended; it is buffered " +
  "unless routes.fetch has stream: true and the response needs no receipt and no replicas";

/** Marks a response that is final. Every other response is a routing signal, or foreign. */
export const ANSWERED_HEADER = "cadastre-answered";
/** Marks a failure whose operation id stays free: a throw, or one in a keyspace with state. */
export const UNCOMMITTED_HEADER = "cadastre-uncommitted";
/** Asks the node to send the body of a handler's Response as it comes. */
export const STREAM_HEADER = "cadastre-stream";
/** We frame the bodies, so we set these ourselves. */
export const FRAMING_HEADERS: ReadonlySet<string> = new Set([
  "content-length",
  "transfer-encoding",
]);
export const RESPONSE_BYTES_MAX: number = 64 * 1024 * 1024;
export const STATUSES_WITHOUT_BODY: ReadonlySet<number> = new Set([204, 205, 304]);

/** An HTTP handler's response, as a plain object. */
export interface HttpAnswer {
  /** 200 to 599. Default: 200. */
  readonly status?: number | undefined;
  readonly headers?: Readonly<Record<string, HeaderValue>> | undefined;
  readonly body?: string | Uint8Array | null | undefined;
}

/** What a handler may return. A string or bytes are the body of a response with status 200. */
export type HttpResult =
  | HttpAnswer
  | (Omit<HttpAnswer, "headers"> & { readonly headers: Headers })
  | string
  | Uint8Array
  | Headers
  | Response;

export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, HeaderValue>>;
  readonly body: string | Uint8Array;
  /** If set, it takes the place of `body`. Only one attempt gets such a response. */
  readonly stream?: OutgoingBody;
}

/** What the conversion needs to know of the handler's run. */
export interface Conversion {
  readonly method: string | undefined;
  readonly delivery: Delivery;
  /** Called for each piece of a stream. */
  readonly onBytes: (count: number) => void;
  readonly warn: (error: Error) => void;
  /** For mistakes that every request would repeat. */
  readonly warnOnce: (error: Error) => void;
}

/** Throws for a result that could not be written. */
export function resultToResponse(
  result: unknown,
  conversion: Conversion,
): HttpResponse | Promise<HttpResponse> {
  const { method, warnOnce } = conversion;
  // The tag is tested because the first use of the global Response loads a large module.
  if (hasTag(result, "Response")) {
    const response = result as Response;
    const { streaming } = conversion.delivery;
    if (streaming !== undefined && response.body !== null && isKnownByHeaders(response))
      return toStream(response, new BodyReader(response.body), streaming, conversion);
    return buffer(response, conversion).then((answer) => toResponse(answer, method));
  }
  const answer = toAnswer(result);
  if (answer !== undefined) return toResponse(answer, method);
  const error = new TypeError(
    "the handler's result is not a response; return { status, headers, body }, a string, " +
      "a Uint8Array or a Response, such as Response.json(value)",
  );
  if (method === "GET" || method === "HEAD") throw error;
  // A handler such as `({ key, body }) => map.set(key, body)` has applied its write.
  warnOnce(error);
  return toResponse({});
}

/** The write was applied, so a receipt that holds no response is replayed as an empty one. */
export function receiptToResponse(result: unknown): HttpResponse {
  return toResponse(toAnswer(result) ?? {});
}

/** Copies the body, which may be replayed later. */
export function toResponse(answer: HttpAnswer, method?: string): HttpResponse {
  const { status = 200, headers: own = null, body = null } = answer;
  if (!Number.isInteger(status) || status < 200 || status > 599) {
    throw new RangeError(`the handler returned status ${status}; return 200 to 599`);
  }
  if (body !== null && typeof body !== "string" && !(body instanceof Uint8Array)) {
    throw new TypeError("the handler's body is not a string or a Uint8Array; serialize it first");
  }
  const headers: Record<string, HeaderValue> = { [ANSWERED_HEADER]: "1" };
  if (typeof body === "string") headers["content-type"] = "text/plain; charset=utf-8";
  let stated: string | undefined;
  for (const [given, value] of own === null ? [] : Object.entries(toRecord(own))) {
    validateHeaderName(given);
    // Node accepts every type of header value here, although its declaration says string.
    validateHeaderValue(given, value as string);
    const name = given.toLowerCase();
    if (name === "content-length" && /^\d{1,15}$/.test(String(value))) stated = String(value);
    // A handler may pass on the response of another key, whose mark says nothing of this request.
    if (!FRAMING_HEADERS.has(name) && name !== UNCOMMITTED_HEADER) headers[name] = value;
  }
  if (method === "HEAD" && !STATUSES_WITHOUT_BODY.has(status)) {
    const length = stated ?? (body === null ? undefined : Buffer.byteLength(body));
    if (length !== undefined) headers["content-length"] = length;
  }
  return { status, headers, body: typeof body === "string" ? body : new Uint8Array(body ?? []) };
}

function toAnswer(result: unknown): HttpAnswer | undefined {
  if (result === undefined || result === null) return {};
  if (typeof result === "string" || result instanceof Uint8Array) return { body: result };
  if (hasTag(result, "Headers")) return { headers: toRecord(result) };
  if (typeof result !== "object" || !hasTag(result, "Object") || "pipe" in result) return undefined;
  const hasPart = "status" in result || "headers" in result || "body" in result;
  return hasPart || Object.keys(result).length === 0 ? (result as HttpAnswer) : undefined;
}

function toStream(
  response: Response,
  body: BodyReader,
  streaming: Streaming,
  { method, onBytes, warn }: Conversion,
): HttpResponse {
  const given = headersOf(response, null);
  let head: HttpResponse;
  try {
    // The answer to a HEAD request keeps the stated length.
    head = toResponse({ status: response.status, headers: toRecord(given) }, "HEAD");
  } catch (error) {
    void body.cancel();
    throw error;
  }
  if (method === "HEAD") {
    void body.cancel();
    return head;
  }
  const { "content-length": stated, ...unframed } = head.headers;
  // With a length of 0, the headers alone would be a complete response.
  const length = Number(stated) || undefined;
  const terms = { isEventStream: isEventStream(given.get("content-type")), length, onBytes, warn };
  const stream = new OutgoingBody(body, streaming, terms);
  return { ...head, headers: length === undefined ? unframed : head.headers, stream };
}

async function buffer(response: Response, conversion: Conversion): Promise<HttpAnswer> {
  const { delivery, method, warnOnce } = conversion;
  const isRead = method === "GET" || method === "HEAD";
  const terms = { delivery, bytesMax: RESPONSE_BYTES_MAX, isRead, warnOnce };
  const body = response.body && (await readWhole(new BodyReader(response.body), terms));
  const headers = headersOf(response, body);
  if (body !== null) headers.delete("content-length");
  return { status: response.status, headers: toRecord(headers), body };
}

function headersOf(response: Response, body: Buffer | null): Headers {
  const headers = new Headers(response.headers);
  const isPlain = isDecoded(response, body);
  for (const name of ["connection", "keep-alive"]) headers.delete(name);
  if (isPlain) for (const name of ["content-encoding", "content-length"]) headers.delete(name);
  return headers;
}

export function isEventStream(contentType: unknown): boolean {
  return /^text\/event-stream\b/i.test(String(contentType));
}

// Buffers the body of a handler's Response, up to a limit. It cancels a body that no caller waits
// for any more, which would otherwise be read for as long as its source goes on.

interface WholeBodyTerms {
  readonly delivery: Delivery;
  readonly bytesMax: number;
  readonly isRead: boolean;
  readonly warnOnce: (error: Error) => void;
}

/** Rejects if the body fails, is too large, or is cancelled. */
function readWhole(reader: BodyReader, terms: WholeBodyTerms): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    let isOver = false;
    const fail = async (error: unknown): Promise<void> => {
      if (isOver) return;
      isOver = true;
      stopWatch();
      // A handler that is only ever buffered may never have needed to expect a cancellation.
      const stopped = reader.cancel({ dropsPieces: true });
      // The source of a write may still be changing state, so it counts as running until it stops.
      if (!terms.isRead) await stopped;
      reject(error as Error);
    };
    const stopWatch = terms.delivery.whenUnwanted(() => {
      terms.warnOnce(new Error(UNWANTED));
      void fail(new Rejection("EXPIRED_ID", "the response was cancelled; its caller had left"));
    });
    collect(reader, terms.bytesMax, () => isOver).then((whole) => {
      stopWatch();
      if (!isOver) resolve(whole);
    }, fail);
  });
}

async function collect(
  reader: BodyReader,
  bytesMax: number,
  isOver: () => boolean,
): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  while (!isOver()) {
    const piece = await reader.read();
    if (piece === undefined) break;
    pieces.push(piece);
    bytes += piece.length;
    if (bytes > bytesMax)
      throw new RangeError(`the handler's Response exceeds ${bytesMax} bytes; return less`);
  }
  return Buffer.concat(pieces);
}
