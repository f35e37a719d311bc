/**
 * The headers that a proxy drops, keeps and adds. They stay in Node's raw form, a flat list of
 * names and values, which preserves their order, letter case and repeats.
 */

import { randomUUID } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { type Bytes, bytesToHex } from "../../common/base/bytes.ts";
import type { Span } from "../../common/base/span.ts";
import { AGE_HEADER, keyToHeader } from "../request/claim.ts";
import type { ResponseHead } from "../http-client/response-head.ts";
import { ANSWERED_HEADER, UNCOMMITTED_HEADER } from "../http/response.ts";
import type { RequestContext } from "../request/context.ts";
import { digestOf } from "../request/operation.ts";
import type { FirstHop } from "./caller/first-hop.ts";

export type AddedHeaders = Readonly<Record<string, string>>;

export const OWNER_HEADER = "cadastre-owner";
export const OUTCOME_HEADER = "cadastre-outcome";
/** Asks the owner for status 102 before its service runs, so that every run can be counted. */
export const REPEAT_HEADER = "cadastre-repeat";
/** Marks an interim response: the owner may still send the request back, so its body is kept. */
export const HELD_HEADER = "cadastre-held";
export const LARGE_RESPONSE: string =
  "the headers of the service's response are too large, " +
  "so shorten them or raise Node's --max-http-header-size";
/** CGI, WSGI and PHP read other punctuation in a name as a hyphen. */
export const OUR_HEADER: RegExp = /^cadastre[^a-z\d]/i;
/** These describe one connection or the framing on it (RFC 9110 §7.6.1). */
const PER_HOP: ReadonlySet<string> = new Set([
  "connection",
  "content-length",
  "expect",
  "keep-alive",
  "proxy-connection",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
]);
/** For any other method Node would send an empty chunked body, which simple servers cannot read. */
const BODYLESS_METHODS: ReadonlySet<unknown> = new Set([
  "GET",
  "HEAD",
  "DELETE",
  "OPTIONS",
  "TRACE",
]);
const PLAIN_CONNECTION = /^(?:keep-alive|close)$/i;
/** All requests of a range share its span. */
const SPAN_TEXTS = new WeakMap<Span, string>();

export function hasBody({ headers }: IncomingMessage): boolean {
  return headers["transfer-encoding"] !== undefined || Number(headers["content-length"]) > 0;
}

/** The request is one that a browser's `EventSource` could have sent. */
export function isEventSource({ headers, method }: IncomingMessage): boolean {
  return method === "GET" && headers.accept === "text/event-stream";
}

/** What a service is told. All of it comes from the admission, except for the operation id. */
export function contextHeaders(context: RequestContext): AddedHeaders {
  const { clusterId, epoch, generationId, span } = context.fenceToken;
  const headers: Record<string, string> = {
    "cadastre-keyspace": context.keyspace,
    "cadastre-key": keyToHeader(context.keyBytes),
    "cadastre-epoch": String(epoch),
    "cadastre-operation": context.operationId,
    // By this, the SQL fence tells a request's second transaction from a repeat of its first.
    "cadastre-attempt": randomUUID(),
    "cadastre-position": hex(context.position),
    "cadastre-span": SPAN_TEXTS.get(span) ?? spanToText(span),
  };
  if (context.caller !== undefined) {
    headers["cadastre-caller"] = context.caller;
    headers["cadastre-route"] = digestOf(context.route ?? "");
  }
  if (context.operationAgeMs !== undefined) headers[AGE_HEADER] = String(context.operationAgeMs);
  if (clusterId !== undefined) headers["cadastre-cluster"] = clusterId;
  if (generationId !== undefined) headers["cadastre-generation-id"] = generationId;
  if (context.epochFloor > 0) headers["cadastre-epoch-floor"] = String(context.epochFloor);
  return headers;
}

/** The headers for the next hop, without any of ours that the caller has sent. */
export function requestHeaders(
  request: IncomingMessage,
  added: AddedHeaders,
  isWebSocket: boolean,
  firstHop?: FirstHop,
): string[] {
  const { headers, method, socket } = request;
  const isDropped = (name: string): boolean =>
    name === "host" ||
    name === "x-forwarded-for" ||
    OUR_HEADER.test(name) ||
    Object.hasOwn(added, name);
  const list = copy(request, ["Host", headers.host ?? "localhost"], isDropped);
  for (const name in added) list.push(name, added[name] ?? "");
  const earlier = firstHop === undefined ? headers["x-forwarded-for"] : firstHop.forwardedFor;
  const caller = (firstHop?.connection ?? socket).remoteAddress ?? "unknown";
  list.push("X-Forwarded-For", earlier === undefined ? caller : `${String(earlier)}, ${caller}`);
  if (headers["x-forwarded-proto"] === undefined) {
    list.push("X-Forwarded-Proto", "encrypted" in socket ? "https" : "http");
  }
  const [coding, length] = [headers["transfer-encoding"], headers["content-length"]];
  if (isWebSocket) list.push("Connection", "Upgrade", "Upgrade", "websocket");
  else if (coding) list.push("Transfer-Encoding", coding);
  else if (length !== undefined || !BODYLESS_METHODS.has(method))
    list.push("Content-Length", length ?? "0");
  return list;
}

export function responseHeaders(response: ResponseHead): string[] {
  const isOwn = (name: string): boolean =>
    name === ANSWERED_HEADER || name === OWNER_HEADER || name === UNCOMMITTED_HEADER;
  const list = copy(response, [], isOwn);
  const length = response.headers["content-length"];
  const { "transfer-encoding": coding = "" } = response.headers;
  // The client removes only the last coding, which is "chunked".
  if (coding.includes(",")) list.push("Transfer-Encoding", coding);
  // It goes last, because Node re-encodes a Content-Disposition that follows it.
  if (length !== undefined) list.push("Content-Length", length);
  return list;
}

/**
 * A service may relay the error of another proxy that it has called. Its own request has run by
 * then, so a caller that trusted such a header would apply the request twice, or reuse its id.
 */
export function isNotApplied([name, value]: readonly [string, unknown]): boolean {
  if (String(value) === "not-applied") return name.toLowerCase() === OUTCOME_HEADER;
  return name.toLowerCase() === UNCOMMITTED_HEADER;
}

export function answerHeaders(response: ResponseHead): string[] {
  const list = responseHeaders(response);
  if (response.headers[OUTCOME_HEADER] === undefined) return list;
  return pairsOf(list).flatMap((pair) => (isNotApplied(pair) ? [] : pair));
}

export function pairsOf(list: readonly string[]): [name: string, value: string][] {
  const pairs: [string, string][] = [];
  for (let at = 0; at < list.length; at += 2) pairs.push([list[at] ?? "", list[at + 1] ?? ""]);
  return pairs;
}

function copy(
  from: Pick<ResponseHead, "headers" | "rawHeaders">,
  list: string[],
  isDropped: (name: string) => boolean,
): string[] {
  const {
    headers: { connection = "close" },
    rawHeaders,
  } = from;
  const named = PLAIN_CONNECTION.test(connection)
    ? undefined
    : new Set(
        connection
          .toLowerCase()
          .split(",")
          .map((name) => name.trim()),
      );
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const given = rawHeaders[at] ?? "";
    const name = given.toLowerCase();
    if (PER_HOP.has(name) || isDropped(name) || named?.has(name) === true) continue;
    list.push(given, rawHeaders[at + 1] ?? "");
  }
  return list;
}

function spanToText(span: Span): string {
  const text = `${hex(span.startKey)}-${hex(span.endKey)}`;
  SPAN_TEXTS.set(span, text);
  return text;
}

function hex(bytes: Bytes | undefined): string {
  return bytes === undefined ? "" : bytesToHex(bytes);
}
