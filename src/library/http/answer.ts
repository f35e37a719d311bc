/**
 * The node's side of HTTP, shared by `node.http` and `node.fastify`: from a request to the
 * response to write. The body is read before admission, so a slow upload cannot delay a hand-over.
 */

import { type IncomingHttpHeaders, IncomingMessage } from "node:http";
import { finished, type Readable } from "node:stream";
import { failed, ok, type Result } from "../../common/base/result.ts";
import { refusalToHttp } from "../client/http-signals.ts";
import type { Patience } from "../fence/guard/request-queue.ts";
import type { OwnMeasures } from "../fence/load/own-measures.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { headersToClaim } from "../request/claim.ts";
import { checkLimits } from "../request/errors.ts";
import { isIdempotentMethod } from "../node/repeats.ts";
import type {
  Forward,
  ForwardTarget,
  RequestContext,
  RunOptions,
  StateContext,
} from "../request/context.ts";
import { type RequestPath, type Start, STRAY_WRITE } from "../node/request-path.ts";
import { digestOf, isChosenId, isComparable, routeOf } from "../request/operation.ts";
import type { OpenState } from "../node/state/states.ts";
import { callerOf, isDenial, type Sender } from "./caller.ts";
import {
  ANSWERED_HEADER,
  UNCOMMITTED_HEADER,
  type HttpAnswer,
  type HttpResponse,
  type HttpResult,
  receiptToResponse,
  resultToResponse,
  STREAM_HEADER,
  toResponse,
} from "./response.ts";
import { headerToScan, SCAN_HEADER, scanFacts } from "./scan.ts";
import type { Senders } from "./senders.ts";
import type { StrangerCheck, StrangerOptions } from "./strangers.ts";
import { routedSecretCheck } from "./key-origin.ts";

/** How long the client waits for the response, in ms. */
export const TIMEOUT_HEADER = "cadastre-timeout";
const TIMEOUT_MS_MAX = 2 ** 30;
const BODY_BYTES_MAX = 1024 * 1024;
const BODY_READ = "the request body was already read; mount the node before any body parser";

/** What an HTTP handler is told about an admitted request. */
export interface HttpContext extends RequestContext {
  /** The whole request body; empty if there is none. */
  readonly body: Buffer;
}

/** The wrapper writes the answer, and only after it has checked the lease again. */
export type HttpHandler<Request, Answer extends HttpResult = HttpAnswer, Context = HttpContext> = (
  context: Context,
  request: Request,
) => Answer | Promise<Answer>;

/** What `node.http` and `node.fastify` run. Its context has the key's `state` too. */
export type NodeHandler<Request> = HttpHandler<Request, HttpResult, HttpContext & StateContext>;

/** The options of `node.http` and `node.fastify`. */
export interface HttpOptions extends Pick<RunOptions, "serial" | "repeatable">, StrangerOptions {
  /** A larger request body gets status 413. Default: 1 MiB. */
  readonly maxBodyBytes?: number | undefined;
}

interface HttpRequest {
  readonly method?: string | undefined;
  readonly url?: string | undefined;
  readonly socket?: { readonly destroyed: boolean } | undefined;
  readonly headers: IncomingHttpHeaders;
}

/** Node's request, or Fastify's around it. */
type ServedRequest = IncomingMessage | (HttpRequest & { readonly raw: IncomingMessage });

export type HttpForwarder = (
  to: ForwardTarget,
  request: HttpRequest,
  body: Buffer,
  sender: Sender,
) => ReturnType<Forward<HttpResponse>>;

/** What a node gives to its HTTP adapters. */
export interface HttpNode {
  readonly path: RequestPath;
  readonly forward: HttpForwarder;
  readonly senders: Senders;
  readonly refuseStranger: StrangerCheck;
  readonly measures?: OwnMeasures | undefined;
  readonly warn: (error: Error) => void;
}

export function isReadMethod(method: string | undefined): boolean {
  return method === "GET" || method === "HEAD";
}

/** Whether a repeat of the request must have the same body. */
export function isBoundToBody({ headers, method }: HttpRequest, id: string | undefined): boolean {
  return !isReadMethod(method) && isChosenId(id) && isComparable(headers["content-type"]);
}

/** The returned function never rejects. */
export function httpResponder<Request extends ServedRequest>(
  { forward, measures, path, refuseStranger, senders, warn }: HttpNode,
  handler: NodeHandler<Request>,
  { maxBodyBytes = BODY_BYTES_MAX, repeatable, serial }: HttpOptions,
): (request: Request, stream: Readable) => Promise<HttpResponse> {
  checkLimits({ maxBodyBytes });
  const tooLarge = `the body exceeds ${maxBodyBytes} bytes; send less or raise maxBodyBytes`;
  const warnOnce = oncePerMessage(warn);
  const serve = async (
    request: Request,
    stream: Readable,
    { isAbandoned, timeoutMs }: Patience,
    arrivedAtMs: number,
  ): Promise<Result<HttpResponse, Refusal>> => {
    const claim = headersToClaim(request.headers);
    if (!claim.ok) return claim;
    const asked = headerToScan(request.headers[SCAN_HEADER], isReadMethod(request.method));
    if (!asked.ok) return asked;
    const scan = asked.value;
    if (stream.readableDidRead) throw new Error(BODY_READ);
    const raw = rawOf(request);
    const sender = await senders.of(raw, claim.value);
    if (!sender.ok) return sender;
    // A middleware that has admitted the request is a front port, which is public.
    const denial = raw.cadastre ? undefined : refuseStranger(claim.value, sender.value);
    if (denial !== undefined) return failed(denial);
    const body = isBodyless(stream) ? Buffer.alloc(0) : await bodyOf(stream, maxBodyBytes);
    if (body === "broken") return ok({ status: 400, headers: {}, body: "incomplete request" });
    if (body === undefined) return ok(toResponse({ status: 413, body: tooLarge }));
    const wantsStream = asksForStream(request);
    const passOn: Forward<HttpResponse> = (to) =>
      forward({ ...to, timeoutMs: timeoutMs ?? to.timeoutMs }, request, body, sender.value);
    return await path.run(
      [claim.value],
      async (contexts, delivery, open) => {
        const context = contexts[0];
        if (scan) Object.assign(context, scanFacts(context, scan, path.isHashed(context.keyspace)));
        const result = await handler(Object.assign(context, { body }), request);
        const onBytes = (count: number): void =>
          measures?.add(context.rangeId, "networkBytes", count);
        const conversion = { method: request.method, delivery, onBytes, warn, warnOnce };
        const response = await resultToResponse(result, conversion);
        onBytes(body.length + Buffer.byteLength(response.body));
        return open === undefined ? response : failIfNeeded(response, open);
      },
      {
        isPosition: scan !== undefined,
        scope: routeOf(request),
        readOnly: isReadMethod(request.method),
        // The handler may be mounted behind the middleware.
        caller: raw.cadastre?.caller ?? callerOf(raw, claim.value.operationId ?? "", sender.value),
        isDenial: ({ status }) => isDenial(status),
        arrivedAtMs,
        isSecret: routedSecretCheck(raw),
        serial,
        repeatable: repeatable === true || isIdempotentMethod(request.method),
        bodyDigest: isBoundToBody(request, claim.value.operationId) ? digestOf(body) : undefined,
        timeoutMs,
        isAbandoned,
        replay: receiptToResponse,
        wantsStream,
        // Forwarding would buffer the stream, so its caller is sent to the new owner.
        forward: wantsStream ? undefined : passOn,
      },
    );
  };
  return entering(path, serve);
}

/** Status 429 asks for a retry, so it fails too, unless the handler has changed the state. */
function failIfNeeded(response: HttpResponse, open: OpenState): HttpResponse {
  const isFailure = response.status >= 500 || (response.status === 429 && !open.isChanged);
  if (!isFailure) return response;
  open.fail();
  return { ...response, headers: { ...response.headers, [UNCOMMITTED_HEADER]: "1" } };
}

function entering<Request extends ServedRequest>(
  path: RequestPath,
  serve: (
    request: Request,
    stream: Readable,
    patience: Patience,
    arrivedAtMs: number,
  ) => Promise<Result<HttpResponse, Refusal>>,
): (request: Request, stream: Readable) => Promise<HttpResponse> {
  const onThrown = (error: unknown): HttpResponse => responseOf(path.failure(error));
  return (request, stream) => {
    const patience = patienceOf(request);
    const start: Start<HttpResponse> = (atMs) => serve(request, stream, patience, atMs);
    return path.enter({ headers: request.headers }, patience, start).then(responseOf, onThrown);
  };
}

function responseOf(result: Result<HttpResponse, Refusal>): HttpResponse {
  return result.ok ? result.value : refusalToResponse(result.error);
}

function oncePerMessage(warn: HttpNode["warn"]): HttpNode["warn"] {
  const warned = new Set<string>();
  return (error) => {
    if (!warned.has(error.message)) warn(error);
    warned.add(error.message);
  };
}

function refusalToResponse(refusal: Refusal): HttpResponse {
  const { metadata, reason } = refusal;
  const response = refusalToHttp(refusal);
  // A handler that threw is an ordinary status 500 to the caller.
  const hasThrown = reason === "INTERNAL" && metadata["cause"] !== STRAY_WRITE;
  const final = hasThrown && { [ANSWERED_HEADER]: "1", [UNCOMMITTED_HEADER]: "1" };
  return { ...response, headers: { ...response.headers, ...final, "cadastre-reason": reason } };
}

function rawOf(request: ServedRequest): IncomingMessage {
  return "rawHeaders" in request || !("raw" in request) ? request : request.raw;
}

/** HTTP/1.0 has no chunks, so its caller would take a broken body for a complete one. */
function asksForStream(request: ServedRequest): boolean {
  return request.headers[STREAM_HEADER] === "1" && rawOf(request).httpVersion === "1.1";
}

/** In HTTP/1, only these two headers announce a request body (RFC 9112 §6.3). */
function isBodyless(stream: Readable): boolean {
  if (!(stream instanceof IncomingMessage) || !isReadMethod(stream.method)) return false;
  const { headers } = stream;
  return headers["content-length"] === undefined && headers["transfer-encoding"] === undefined;
}

function bodyOf(stream: Readable, bytesMax: number): Promise<Buffer | "broken" | undefined> {
  return new Promise((resolve) => collectBody(stream, bytesMax, resolve, () => resolve("broken")));
}

function patienceOf(request: HttpRequest): Patience {
  const timeoutMs = Number(request.headers[TIMEOUT_HEADER]);
  return {
    timeoutMs: timeoutMs > 0 ? Math.min(timeoutMs, TIMEOUT_MS_MAX) : undefined,
    isAbandoned: () => request.socket?.destroyed === true,
  };
}

// Reads the body of an HTTP request into memory, up to a limit. Nothing beyond the limit is
// buffered.

/**
 * Calls one of the two functions, once. `onBody` gets undefined as soon as the body exceeds the
 * limit, and the rest is discarded so that the peer can finish sending and read our answer.
 */
export function collectBody(
  stream: Readable,
  bytesMax: number,
  onBody: (body: Buffer | undefined) => void,
  onBroken: (error: Error) => void,
): void {
  let chunks: Buffer[] | undefined = [];
  let bytes = 0;
  const end = (error?: Error | null): void => {
    if (chunks === undefined) return;
    const all = chunks;
    chunks = undefined;
    if (error) onBroken(error);
    else onBody(bytes > bytesMax ? undefined : Buffer.concat(all));
  };
  stream.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes > bytesMax) end();
    else chunks?.push(chunk);
  });
  // `finished` is costly, so it only judges a stream that is over without our having seen its end.
  const onOver = (): void => {
    if (chunks !== undefined) finished(stream, end);
  };
  stream.on("end", end).on("error", end).on("close", onOver);
  if (!stream.readable) onOver();
}
