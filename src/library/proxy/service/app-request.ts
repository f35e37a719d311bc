/**
 * Rewrites a request for the application in this process, so that it sees the same headers of ours
 * as a service behind a sidecar does, and none that a caller has sent.
 */

import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { STREAM_HEADER } from "../../http/response.ts";
import type { RequestContext } from "../../node/request.ts";
import { contextHeaders, OUR_HEADER, pairsOf } from "../headers.ts";

const removed = new WeakMap<IncomingMessage, IncomingHttpHeaders>();

/** The headers as they came, also for a middleware that follows one of another keyspace. */
export function sentHeaders(request: IncomingMessage): IncomingHttpHeaders {
  return removed.get(request) ?? request.headers;
}

export function presentRequest(
  request: IncomingMessage,
  context: RequestContext | undefined,
): void {
  const { headers } = request;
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
  if (context === undefined) return;
  request.cadastre = context;
  for (const [name, value] of Object.entries(contextHeaders(context))) {
    request.rawHeaders.push(name, value);
    headers[name] = value;
    headersDistinct[name] = [value];
  }
}
