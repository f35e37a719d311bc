/**
 * Adapters from a handler to Node's HTTP server and to Fastify.
 * They only write what answer.ts has decided.
 */

import type { IncomingMessage, RequestListener } from "node:http";
import type { Readable } from "node:stream";
import type { FastifyPluginCallback, FastifyRequest } from "fastify";
import { type HttpHandler, type HttpNode, type HttpOptions, httpResponder } from "./answer.ts";
import type { HttpResult } from "./response.ts";

export function httpListener(
  node: HttpNode,
  handler: HttpHandler<IncomingMessage, HttpResult>,
  options: HttpOptions,
): RequestListener {
  const respond = httpResponder(node, handler, options);
  return (request, response) => {
    void respond(request, request).then(({ body, headers, status }) => {
      // Middleware around us, such as a timeout, may have answered already.
      if (response.headersSent) return;
      response.statusCode = status;
      for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
      response.end(body);
    });
  };
}

/** The plugin is encapsulated: the application's other routes keep their body parsers. */
export function fastifyPlugin(
  node: HttpNode,
  handler: HttpHandler<FastifyRequest, HttpResult>,
  options: HttpOptions,
  onListener: (listener: RequestListener) => void,
): FastifyPluginCallback {
  const respond = httpResponder(node, handler, options);
  return (app, _options, done) => {
    app.removeAllContentTypeParsers();
    app.addContentTypeParser("*", (_request, payload, parsed) => parsed(null, payload));
    for (const path of ["/", "/*"]) {
      app.all(path, async (request, reply) => {
        const stream = (request.body as Readable | undefined) ?? request.raw;
        const { body, headers, status } = await respond(request, stream);
        return reply.code(status).headers(headers).send(body);
      });
    }
    onListener((request, response) => app.routing(request, response));
    done();
  };
}
