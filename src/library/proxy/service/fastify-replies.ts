/**
 * The end of a Fastify handler whose caller has left. Fastify answers for an async handler that
 * returns nothing, but not on a closed connection. A repeat waits for the end of that response, so
 * we end it in Fastify's place.
 */

import { subscribe } from "node:diagnostics_channel";
import type { FastifyReply } from "fastify";

const HANDLER_SETTLED = "tracing:fastify.request.handler:asyncEnd";
/**
 * After either of these, the work may outlast the handler's promise: it may feed a stream, and
 * `return reply` settles as soon as the connection closes.
 */
const TAKING_OVER = ["send", "then"] as const;

/** Replies whose handler has so far left the response to Fastify. */
const untouched = new WeakSet<FastifyReply>();
let isSubscribed = false;

export function endIfAbandoned(reply: FastifyReply): void {
  if (!isSubscribed) subscribe(HANDLER_SETTLED, onSettled);
  isSubscribed = true;
  untouched.add(reply);
  for (const name of TAKING_OVER) {
    const method = Reflect.get(reply, name) as (...args: unknown[]) => unknown;
    Reflect.set(reply, name, (...args: unknown[]) => {
      untouched.delete(reply);
      return method.apply(reply, args);
    });
  }
}

function onSettled(message: unknown): void {
  const { reply } = message as { readonly reply: FastifyReply };
  if (untouched.delete(reply) && reply.raw.destroyed && !reply.raw.headersSent) reply.raw.end();
}
