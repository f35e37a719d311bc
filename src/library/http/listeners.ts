/**
 * Adapters from a handler to Node's HTTP server and to Fastify.
 * They only write what answer.ts has decided.
 */

import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { PassThrough, type Readable } from "node:stream";
import type { FastifyInstance, FastifyPluginCallback, FastifyRequest } from "fastify";
import { type NodeHandler, type HttpNode, type HttpOptions, httpResponder } from "./answer.ts";
import { httpForwarder } from "./forward.ts";
import { Senders } from "./senders.ts";
import type { Host } from "../host/host.ts";
import type { OutgoingBody } from "./streams/outgoing-body.ts";

const PATHS = ["/", "/*"];
const CONSTRAINT = "cadastre";

type ConstraintStrategy = Parameters<FastifyInstance["addConstraintStrategy"]>[0];
type Storage = ReturnType<ConstraintStrategy["storage"]>;

export function httpNodeOf(
  parts: Pick<HttpNode, "measures" | "path" | "refuseStranger" | "warn"> & { readonly host: Host },
): HttpNode {
  const { host, measures, path, refuseStranger, warn } = parts;
  const senders = new Senders(host);
  const forward = httpForwarder(host.agent, senders, host.timers);
  return { path, forward, senders, refuseStranger, measures, warn };
}

export function httpListener(
  node: HttpNode,
  handler: NodeHandler<IncomingMessage>,
  options: HttpOptions,
): RequestListener {
  const respond = httpResponder(node, handler, options);
  return (request, response) => {
    void respond(request, request).then(({ body, headers, status, stream }) => {
      // Middleware around us, such as a timeout, may have answered already.
      if (response.headersSent) return stream?.cancel();
      response.statusCode = status;
      for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
      if (stream === undefined) return void response.end(body);
      stream.attach(response);
      return stream.send(response, response);
    });
  };
}

/** The plugin is encapsulated: the application's other routes keep their body parsers. */
export function fastifyPlugin(
  node: HttpNode,
  handler: NodeHandler<FastifyRequest>,
  options: HttpOptions,
  onListener: (listener: RequestListener) => void,
): FastifyPluginCallback {
  const respond = httpResponder(node, handler, options);
  return (app, _options, done) => {
    app.removeAllContentTypeParsers();
    app.addContentTypeParser("*", (_request, payload, parsed) => parsed(null, payload));
    if (!app.hasConstraintStrategy(CONSTRAINT)) app.addConstraintStrategy(routedRequests(app));
    for (const path of PATHS) {
      app.all(path, { constraints: { [CONSTRAINT]: "node" } }, async (request, reply) => {
        const upload = (request.body as Readable | undefined) ?? request.raw;
        const { body, headers, status, stream } = await respond(request, upload);
        const payload = stream === undefined ? body : toPayload(stream, reply.raw);
        return reply.code(status).headers(headers).send(payload);
      });
    }
    onListener((request, response) => app.routing(request, response));
    done();
  };
}

/**
 * Other plugins declare every path too, as @fastify/cors and @fastify/static do. A route with a
 * constraint can stand beside theirs. A request that names no keyspace is left to them, if they
 * exist, and otherwise the node says what it lacks.
 */
function routedRequests(app: FastifyInstance): ConstraintStrategy {
  const taken: Record<string, readonly string[]> = {};
  return {
    name: CONSTRAINT,
    storage: () => {
      const routes = new Map<unknown, Parameters<Storage["set"]>[1]>();
      return {
        get: (value) => routes.get(value) ?? null,
        set: (value, one) => routes.set(value, one),
      };
    },
    deriveConstraint: ({ headers, method = "", url: target = "" }) => {
      if (headers["cadastre-keyspace"] !== undefined) return "node";
      taken[method] ??= PATHS.filter((url) => app.hasRoute({ method, url }));
      const isTaken = taken[method].some((url) => url === "/*" || target.split("?", 1)[0] === url);
      return isTaken ? "other" : "node";
    },
  };
}

/** Fastify pipes a stream into its response once the application's hooks have set their headers. */
function toPayload(stream: OutgoingBody, response: ServerResponse): Readable {
  const sink = new PassThrough();
  if (response.headersSent) stream.cancel();
  else stream.attach(response);
  response.once("pipe", () => void stream.send(response, sink));
  return sink;
}
