/**
 * Converts what an HTTP handler returns into a buffered response, which can be written more than
 * once. A value that cannot be delivered is never dropped silently.
 */

import { validateHeaderName, validateHeaderValue } from "node:http";
import { Readable } from "node:stream";
import { readBody } from "./body.ts";
import { isDecoded } from "./decode.ts";

/** Marks a response that is final. Every other response is a routing signal, or foreign. */
export const ANSWERED_HEADER = "cadastre-answered";
/** Bodies are buffered, so we set these ourselves. */
export const FRAMING_HEADERS: ReadonlySet<string> = new Set([
  "content-length",
  "transfer-encoding",
]);
export const RESPONSE_BYTES_MAX: number = 64 * 1024 * 1024;
export const STATUSES_WITHOUT_BODY: ReadonlySet<number> = new Set([204, 205, 304]);
const TAGS = {
  Headers: "[object Headers]",
  Object: "[object Object]",
  Response: "[object Response]",
};

type HeaderValue = string | number | string[];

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
}

/** Throws for a result that could not be written. */
export function resultToResponse(
  result: unknown,
  method: string | undefined,
  warn: (error: Error) => void,
): HttpResponse | Promise<HttpResponse> {
  // The tag is tested because the first use of the global Response loads a large module.
  if (hasTag(result, "Response")) {
    return buffer(result as Response).then((answer) => toResponse(answer, method));
  }
  const answer = toAnswer(result);
  if (answer !== undefined) return toResponse(answer, method);
  const error = new TypeError(
    "the handler's result is not a response; return { status, headers, body }, a string, " +
      "a Uint8Array or a Response, such as Response.json(value)",
  );
  if (method === "GET" || method === "HEAD") throw error;
  // A handler such as `({ key, body }) => map.set(key, body)` has applied its write.
  warn(error);
  return toResponse({});
}

/** The write was applied, so a receipt that holds no response is replayed as an empty one. */
export function receiptToResponse(result: unknown): HttpResponse {
  return toResponse(toAnswer(result) ?? {});
}

/** A result in a form that survives serialization, which would empty a Headers or a Response. */
export function toStorable(result: unknown): unknown {
  if (hasTag(result, "Response")) {
    throw new TypeError("a receipt cannot hold a Response; give it { status, headers, body }");
  }
  if (hasTag(result, "Headers")) return { headers: toRecord(result) };
  const answer = Object(result) as HttpAnswer;
  return hasTag(answer.headers, "Headers")
    ? { ...answer, headers: toRecord(answer.headers) }
    : result;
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
    if (!FRAMING_HEADERS.has(name)) headers[name] = value;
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

function toRecord(headers: unknown): Record<string, HeaderValue> {
  if (hasTag(headers, "Object")) return headers as Record<string, HeaderValue>;
  if (!hasTag(headers, "Headers")) {
    throw new TypeError("the handler's headers are not an object or a Headers; convert them first");
  }
  const cookies = (headers as Headers).getSetCookie();
  return {
    ...Object.fromEntries(headers as Headers),
    ...(cookies.length > 0 && { "set-cookie": cookies }),
  };
}

async function buffer(response: Response): Promise<HttpAnswer> {
  const stream = response.body && Readable.fromWeb(response.body);
  const body = stream && (await readBody(stream, RESPONSE_BYTES_MAX));
  if (body === undefined) {
    stream?.destroy();
    throw new RangeError(`the handler's Response exceeds ${RESPONSE_BYTES_MAX} bytes; return less`);
  }
  const headers = new Headers(response.headers);
  for (const name of ["connection", "keep-alive"]) headers.delete(name);
  const isPlain = isDecoded(response, body);
  if (isPlain) headers.delete("content-encoding");
  if (isPlain || body !== null) headers.delete("content-length");
  return { status: response.status, headers: toRecord(headers), body };
}

function hasTag(value: unknown, tag: keyof typeof TAGS): boolean {
  return Object.prototype.toString.call(value) === TAGS[tag];
}
