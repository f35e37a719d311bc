/**
 * The node's side of HTTP, shared by `node.http` and `node.fastify`: from a request to the
 * response to write. The body is read before admission, so a slow upload cannot delay a hand-over.
 */

import { type IncomingHttpHeaders, validateHeaderName, validateHeaderValue } from "node:http";
import type { Readable } from "node:stream";
import { ok, type Result } from "../../base/result.ts";
import { refusalToHttp } from "../../client/http-signals.ts";
import type { Refusal } from "../../wire/api.ts";
import { headersToClaim } from "../claim.ts";
import { checkLimits } from "../errors.ts";
import type { Gate } from "../node/gate.ts";
import type { Forward, ForwardTarget, RequestContext } from "../node/request.ts";
import { readBody } from "./body.ts";

/** Marks a response that is final. Every other response is a routing signal, or foreign. */
export const ANSWERED_HEADER = "cadastre-answered";
/** How long the client waits for the response, in ms. */
export const TIMEOUT_HEADER = "cadastre-timeout";
/** Bodies are buffered, so we set these ourselves. */
export const FRAMING_HEADERS: ReadonlySet<string> = new Set([
  "content-length",
  "transfer-encoding",
]);

const BODY_BYTES_MAX = 1024 * 1024;

export interface HttpContext extends RequestContext {
  /** The whole request body; empty if there is none. */
  readonly body: Buffer;
}

export interface HttpAnswer {
  /** 200 to 599. Default: 200. */
  readonly status?: number | undefined;
  readonly headers?: Readonly<Record<string, string | number | string[]>> | undefined;
  readonly body?: string | Uint8Array | null | undefined;
}

/** The wrapper writes the answer, and only after it has checked the lease again. */
export type HttpHandler<Request> = (
  context: HttpContext,
  request: Request,
) => HttpAnswer | Promise<HttpAnswer>;

export interface HttpOptions {
  /** A larger request body gets status 413. Default: 1 MiB. */
  readonly maxBodyBytes?: number | undefined;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | number | string[]>>;
  readonly body: string | Uint8Array;
}

interface HttpRequest {
  readonly method?: string | undefined;
  readonly url?: string | undefined;
  readonly socket?: { readonly destroyed: boolean } | undefined;
  readonly headers: IncomingHttpHeaders;
}

export type HttpForwarder = (
  to: ForwardTarget,
  request: HttpRequest,
  body: Buffer,
) => ReturnType<Forward<HttpResponse>>;

/** What a node gives to its HTTP adapters. */
export interface HttpNode {
  readonly gate: Gate;
  readonly forward: HttpForwarder;
}

export function isReadMethod(method: string | undefined): boolean {
  return method === "GET" || method === "HEAD";
}

/** The returned function never rejects. */
export function httpResponder<Request extends HttpRequest>(
  { forward, gate }: HttpNode,
  handler: HttpHandler<Request>,
  { maxBodyBytes = BODY_BYTES_MAX }: HttpOptions,
): (request: Request, stream: Readable) => Promise<HttpResponse> {
  checkLimits({ maxBodyBytes });
  const tooLarge = `the body exceeds ${maxBodyBytes} bytes; send less or raise maxBodyBytes`;
  const serve = async (
    request: Request,
    stream: Readable,
  ): Promise<Result<HttpResponse, Refusal>> => {
    const claim = headersToClaim(request.headers);
    if (!claim.ok) return claim;
    if (stream.readableDidRead) {
      throw new Error("the request body was already read; mount the node before any body parser");
    }
    const body = await readBody(stream, maxBodyBytes).catch(() => "broken" as const);
    if (body === "broken") return ok({ status: 400, headers: {}, body: "incomplete request" });
    if (body === undefined) return ok(toResponse({ status: 413, body: tooLarge }));
    const { method, url } = request;
    return gate.run(
      claim.value,
      async (context) => toResponse(await handler({ ...context, body }, request)),
      {
        scope: `${method} ${url}`,
        readOnly: isReadMethod(method),
        replay: (answer) => toResponse(answer as HttpAnswer | undefined),
        forward: (to) => forward(to, request, body),
      },
    );
  };
  return async (request, stream) => {
    const timeoutMs = Number(request.headers[TIMEOUT_HEADER]);
    const result = await gate.serve({ headers: request.headers }, () => serve(request, stream), {
      timeoutMs: timeoutMs > 0 ? timeoutMs : undefined,
      isAbandoned: () => request.socket?.destroyed === true,
    });
    if (result.ok) return result.value;
    const { reason } = result.error;
    const response = refusalToHttp(result.error);
    // A handler that threw is an ordinary status 500 to the caller.
    const final = reason === "INTERNAL" && { [ANSWERED_HEADER]: "1" };
    return { ...response, headers: { ...response.headers, ...final, "cadastre-reason": reason } };
  };
}

/** Throws for an answer that could not be written. Copies the body, which may be replayed later. */
function toResponse(answer: HttpAnswer | undefined): HttpResponse {
  const { status = 200, body = null } = answer ?? {};
  if (!Number.isInteger(status) || status < 200 || status > 599) {
    throw new RangeError(`the handler returned status ${status}; return 200 to 599`);
  }
  if (body !== null && typeof body !== "string" && !(body instanceof Uint8Array)) {
    throw new TypeError("the handler's body is not a string or a Uint8Array; serialize it first");
  }
  const headers: Record<string, string | number | string[]> = { [ANSWERED_HEADER]: "1" };
  if (typeof body === "string") headers["content-type"] = "text/plain; charset=utf-8";
  for (const [name, value] of Object.entries(answer?.headers ?? {})) {
    validateHeaderName(name);
    // Node accepts every type of header value here, although its declaration says string.
    validateHeaderValue(name, value as string);
    if (!FRAMING_HEADERS.has(name.toLowerCase())) headers[name.toLowerCase()] = value;
  }
  return { status, headers, body: typeof body === "string" ? body : new Uint8Array(body ?? []) };
}
