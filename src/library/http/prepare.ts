/**
 * Turns the options of `routes.fetch` and `routes.request` into a request that can be sent more
 * than once. The standard Request defines what the options mean. Building one costs as much as
 * sending it, so we skip it for options that it would neither change nor reject.
 */

import { compareStrings } from "../../common/base/collections/ordered-map.ts";
import { digestOf, isComparable } from "../request/operation.ts";
import type { Content } from "../request/running-handler.ts";
import { isReadMethod } from "./answer.ts";
import { FRAMING_HEADERS } from "./response.ts";

const PLAIN_METHOD = /^(?:GET|HEAD|PUT|POST|PATCH|DELETE)$/;
const PLAIN_PATH = /^\/[\w.~%/:@,;=&+-]*(?:\?[\w.~%/:@,;=&+-]+)?$/;
const MAY_HAVE_DOT_SEGMENT = /\/(?:\.|%2e)/i;
const PLAIN_NAME = /^[a-z][\w-]*$/i;
const PLAIN_VALUE = /^[!-~](?:[ -~]*[!-~])?$/;
/** A retry may renew these. */
const RENEWED = /^(?:authorization|cookie|x-api-key|traceparent|tracestate|baggage)$/;

/** As for the global `fetch`. The body is buffered, because it may be sent more than once. */
export interface FetchOptions extends Pick<RequestInit, "method" | "headers" | "body"> {
  /** The path and query on the node. Default: "/". */
  readonly path?: string | undefined;
}

export interface PreparedRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** Node encodes the headers together with a string, so a string needs ASCII headers. */
  readonly body: Uint8Array | string | undefined;
}

/** Throws a TypeError where the global `fetch` would. */
export async function prepareRequest(options: FetchOptions): Promise<PreparedRequest> {
  const { body = null, headers = {}, method = "GET", path = "/" } = options;
  if (!path.startsWith("/")) throw new TypeError(`path is "${path}"; begin it with /`);
  const request = new Request(`http://node${path}`, { method, headers, body, duplex: "half" });
  const { pathname, search } = new URL(request.url);
  return {
    method: request.method.toUpperCase(),
    path: pathname + search,
    headers: Object.fromEntries([...request.headers].filter(([n]) => !FRAMING_HEADERS.has(n))),
    body: body === null ? undefined : new Uint8Array(await request.arrayBuffer()),
  };
}

/** The same request as `prepareRequest` gives, or undefined if the options need that function. */
export function plainRequest(options: FetchOptions): PreparedRequest | undefined {
  const { body = null, method = "GET", path = "/" } = options;
  const isPlain = PLAIN_METHOD.test(method) && PLAIN_PATH.test(path);
  if (!isPlain || MAY_HAVE_DOT_SEGMENT.test(path)) return undefined;
  const headers = options.headers === undefined ? {} : plainHeaders(options.headers);
  if (headers === undefined) return undefined;
  if (body === null) return { method, path, headers, body: undefined };
  if (isReadMethod(method)) return undefined;
  // The caller may reuse its bytes before a later attempt is sent.
  if (body instanceof Uint8Array) return { method, path, headers, body: Buffer.from(body) };
  if (typeof body !== "string") return undefined;
  headers["content-type"] ??= "text/plain;charset=UTF-8";
  return { method, path, headers, body };
}

/** What tells the retry of a nested write from another write to the same key and route. */
export function contentOf({ body = "", headers }: PreparedRequest): Content {
  const lines = Object.entries(headers).flatMap(([name, value]) =>
    RENEWED.test(name) ? [] : [`${name}:${value}`],
  );
  return {
    body: isComparable(headers["content-type"]) ? digestOf(body) : undefined,
    headers: digestOf(lines.toSorted(compareStrings).join("\n")),
  };
}

function plainHeaders(given: object | null): Record<string, string> | undefined {
  if (given?.constructor !== Object || Symbol.iterator in given) return undefined;
  const headers: Record<string, string> = {};
  for (const [spelling, value] of Object.entries(given)) {
    const name = spelling.toLowerCase();
    const isPlain = typeof value === "string" && PLAIN_VALUE.test(value);
    if (!isPlain || !PLAIN_NAME.test(spelling) || name in headers) return undefined;
    if (!FRAMING_HEADERS.has(name)) headers[name] = value;
  }
  return headers;
}
