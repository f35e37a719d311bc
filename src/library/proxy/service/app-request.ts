/**
 * Rewrites a request for the application in this process, so that it sees the same headers of ours
 * as a service behind a sidecar does, and none that a caller has sent. A forwarded request gets the
 * connection on which its caller has reached the first proxy.
 */

import { createHash } from "node:crypto";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Timers } from "../../client/ports.ts";
import { isBoundToBody, isReadMethod } from "../../http/answer.ts";
import { STREAM_HEADER } from "../../http/response.ts";
import type { RunningRequest } from "../../node/life/running-requests.ts";
import type { RequestContext } from "../../request/context.ts";
import { digestOf, digestOfParts } from "../../request/operation.ts";
import { RunningHandler } from "../../request/running-handler.ts";
import type { Call } from "../caller/call.ts";
import { type FirstHop, seemsForwarded, UNKNOWN_HOP, viewOf } from "../caller/first-hop.ts";
import { contextHeaders, OUR_HEADER, pairsOf } from "../headers.ts";

const removed = new WeakMap<IncomingMessage, IncomingHttpHeaders>();
const realSockets = new WeakMap<IncomingMessage, Socket>();

/** The headers as they came, also for a middleware that follows one of another keyspace. */
export function sentHeaders(request: IncomingMessage): IncomingHttpHeaders {
  return removed.get(request) ?? request.headers;
}

/** For a middleware that follows one of another keyspace, which may have hidden the connection. */
export function restoreSocket(request: IncomingMessage): void {
  if (removed.has(request)) request.socket = realSockets.get(request) ?? request.socket;
}

export function presentRequest(
  request: IncomingMessage,
  context: RequestContext | undefined,
  firstHop?: FirstHop,
): void {
  const { headers } = request;
  const isForwarded = seemsForwarded(request, sentHeaders(request));
  // The requests of Fastify's `inject` lack this view.
  const headersDistinct = request.headersDistinct ?? {};
  // A handler of `node.http` behind the middleware must learn that `routes.fetch` wants a stream.
  const kept = context !== undefined && "cadastre-node" in headers ? STREAM_HEADER : undefined;
  const sent = Object.keys(headers).filter((name) => OUR_HEADER.test(name) && name !== kept);
  if (sent.length > 0) {
    if (context === undefined) removed.set(request, { ...headers });
    request.rawHeaders = pairsOf(request.rawHeaders)
      .filter(([name]) => !OUR_HEADER.test(name))
      .flat();
    for (const name of sent) {
      delete headers[name];
      delete headersDistinct[name];
    }
  }
  if (isForwarded) presentConnection(request, firstHop ?? UNKNOWN_HOP);
  if (context === undefined) return;
  request.cadastre = context;
  for (const [name, value] of Object.entries(contextHeaders(context))) {
    request.rawHeaders.push(name, value);
    headers[name] = value;
    headersDistinct[name] = [value];
  }
}

/** Frameworks read the address from the socket, or from X-Forwarded-For if they trust that one. */
function presentConnection(request: IncomingMessage, { connection, forwardedFor }: FirstHop): void {
  const real = realSockets.get(request) ?? request.socket;
  realSockets.set(request, real);
  const view = viewOf(real, connection);
  // `client` is Node's old name for the socket, by which applications still ask for a certificate.
  Object.assign(request, { socket: view, client: view });
  const { headers } = request;
  const headersDistinct = request.headersDistinct ?? {};
  request.rawHeaders = pairsOf(request.rawHeaders)
    .filter(([name]) => name.toLowerCase() !== "x-forwarded-for")
    .flat();
  delete headers["x-forwarded-for"];
  delete headersDistinct["x-forwarded-for"];
  if (forwardedFor === undefined) return;
  request.rawHeaders.push("X-Forwarded-For", forwardedFor);
  headers["x-forwarded-for"] = forwardedFor;
  headersDistinct["x-forwarded-for"] = [forwardedFor];
}

/**
 * The application reads the body itself, in listeners that Node calls from the connection's own
 * async context. So we pass the request's events on as a part of the handler, and digest the body
 * as it goes by.
 */
export function startHandler(call: Call, admitted: RunningRequest, timers: Timers): RunningHandler {
  const { body, isIdChosen, request } = call;
  const [context] = admitted.contexts;
  const setting = { timers, chain: "", parent: undefined, isWanted: () => !call.isClosed };
  const handler = new RunningHandler(admitted.contexts, setting);
  admitted.handler = handler;
  const isBound = isIdChosen && isBoundToBody(request, context.operationId);
  if (isBound && body === undefined) Object.assign(context, { bodyDigest: digestOf("") });
  if (isReadMethod(call.method) && body === undefined) return handler;
  let sha256 = isBound && body !== undefined ? createHash("sha256") : undefined;
  const emit = request.emit.bind(request) as (name: string, ...args: unknown[]) => boolean;
  const passOn = (name: string, ...args: unknown[]): boolean => {
    if (name === "data") sha256?.update(args[0] as Buffer | string);
    if (name === "end" && sha256 !== undefined) {
      Object.assign(context, { bodyDigest: digestOfParts(sha256) });
      sha256 = undefined;
    }
    return handler.enter(() => emit(name, ...args));
  };
  request.emit = passOn;
  return handler;
}
