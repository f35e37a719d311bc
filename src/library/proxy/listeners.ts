/**
 * Adapters from a front to Node's HTTP server, to Express and Connect, and to Fastify.
 */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { FastifyPluginCallback, FastifyReply } from "fastify";
import { EMPTY_BYTES } from "../../common/base/bytes.ts";
import { isReadMethod } from "../http/answer.ts";
import type { Incoming } from "./caller/call.ts";
import type { Front } from "./front.ts";
import type { Middleware, ProxyControls, ProxyListener } from "./options.ts";
import { responseOn } from "./upgrade.ts";

const HANDLER_SETTLED = "tracing:fastify.request.handler:asyncEnd";
/**
 * After either of these, the work may outlast the handler's promise: it may feed a stream, and
 * `return reply` settles as soon as the connection closes.
 */
const TAKING_OVER = ["send", "then"] as const;

/** Replies whose handler has so far left the response to Fastify. */
const untouched = new WeakSet<FastifyReply>();
let isSubscribed = false;

const CONNECTIONS = "net.server.socket";
const FRONTS = new WeakMap<ProxyListener, Front>();

/** For the port of a sidecar or gateway, which needs more than the public controls to stop. */
export function openCallsOf(listener: ProxyListener): Front["calls"] | undefined {
  return FRONTS.get(listener)?.calls;
}

/** For the `--http` port of a sidecar or gateway, which names the owners of keys. */
export function frontOf(listener: ProxyListener): Front | undefined {
  return FRONTS.get(listener);
}

export function proxyListener(front: Front, onAttach?: (server: Server) => void): ProxyListener {
  const listener = (request: IncomingMessage, response: ServerResponse): void => {
    if (front.calls.isDraining) response.shouldKeepAlive = false;
    if (front.isCleared) front.take({ request, response }, front.keyOf(request));
    else
      front.hold(
        request,
        () => ({ request, response }),
        () => listener(request, response),
      );
  };
  const onUpgrade = (request: IncomingMessage, socket: Socket, head: Buffer): void => {
    if (!front.isCleared)
      return holdUpgrade(front, [request, socket, head], () => onUpgrade(request, socket, head));
    const response = responseOn(request, socket, head);
    if (response) front.take({ request, response, socket }, front.keyOf(request));
  };
  const attach = (server: Server): void => {
    server.on("upgrade", (request, socket, head) => onUpgrade(request, socket as Socket, head));
    onAttach?.(server);
  };
  const proxy = Object.assign(listener, controlsOf(front, attach));
  FRONTS.set(proxy, front);
  return proxy;
}

export function middleware(front: Front, onAttach: (server: Server) => void): Middleware {
  const attached = new WeakSet<Server>();
  const attach = (server: Server): void => {
    if (attached.has(server)) return;
    attached.add(server);
    interceptUpgrades(front, server);
    onAttach(server);
  };
  const handle = (
    request: IncomingMessage,
    response: ServerResponse,
    next: () => unknown,
  ): void => {
    const { server } = request.socket as unknown as { readonly server?: Server };
    if (server && !attached.has(server) && server.listenerCount("upgrade") > 0) {
      front.warn(
        new Error(
          "WebSockets have bypassed the middleware until now; call its attach(server) at the start",
        ),
      );
      attach(server);
    }
    if (front.calls.isDraining) response.shouldKeepAlive = false;
    if (!front.isCleared)
      return front.hold(
        request,
        () => ({ request, response }),
        () => handle(request, response, next),
      );
    const key = front.keyOf(request);
    if (front.letsPass(request, key)) next();
    else front.take({ request, response, next }, key);
  };
  return Object.assign(handle, controlsOf(front, attach));
}

/**
 * A WebSocket handshake passes no middleware, so it would be served by a node that does not own its
 * key. This attaches the server at the node's port before its first handshake is read. Returns the
 * function that ends the watch.
 */
export function attachAtPort(controls: ProxyControls, address: string): () => void {
  const port = Number(/:(\d+)(?:#.*)?$/s.exec(address)?.[1]);
  const onConnection = (message: unknown): void => {
    const { socket } = message as { readonly socket: Socket & { readonly server?: Server } };
    if (socket.server?.listenerCount("upgrade") && socket.localPort === port)
      controls.attach(socket.server);
  };
  subscribe(CONNECTIONS, onConnection);
  return () => void unsubscribe(CONNECTIONS, onConnection);
}

/**
 * The plugin is not encapsulated, so its hook covers the routes of the instance that registers it.
 */
export function shardingPlugin(handle: Middleware): FastifyPluginCallback & ProxyControls {
  const plugin: FastifyPluginCallback = (app, _options, done) => {
    handle.attach(app.server);
    if (!app.hasRequestDecorator("cadastre")) {
      app.decorateRequest("cadastre", {
        getter() {
          return this.raw.cadastre;
        },
      });
    }
    app.addHook("onRequest", (request, reply, next) =>
      handle(request.raw, reply.raw, () => {
        if (request.raw.cadastre && !isReadMethod(request.method)) endIfAbandoned(reply);
        return next();
      }),
    );
    // A forwarded stream is unknown to the application, and would keep its server open.
    app.addHook("preClose", async () => void handle.drain());
    done();
  };
  const controls: ProxyControls = handle;
  return Object.assign(plugin, controls, { [Symbol.for("skip-override")]: true });
}

function controlsOf(front: Front, attach: ProxyControls["attach"]): ProxyControls {
  return { attach, drain: () => front.calls.drain(), stats: () => front.stats() };
}

/**
 * A listener could not keep the event from the others, which WebSocket libraries add themselves.
 */
function interceptUpgrades(front: Front, server: Server): void {
  const emit = server.emit.bind(server) as (name: string, ...args: unknown[]) => boolean;
  const intercept = (name: string, ...args: unknown[]): boolean => {
    if (name !== "upgrade") return emit(name, ...args);
    const [request, socket, head] = args as [IncomingMessage, Socket, Buffer];
    // The requests of Fastify's `injectWS` lack these two.
    request.socket ??= socket;
    request.rawHeaders ??= Object.entries(request.headers).flat().map(String);
    if (!front.isCleared) {
      holdUpgrade(front, [request, socket, head], () => intercept(name, ...args));
      return true;
    }
    const key = front.keyOf(request);
    if (front.letsPass(request, key)) return emit(name, ...args);
    const response = responseOn(request, socket, head);
    const next = (inner: unknown): boolean => emit(name, request, inner, Buffer.from(EMPTY_BYTES));
    if (response) front.take({ request, response, socket, next }, key);
    return true;
  };
  server.emit = intercept;
}

function holdUpgrade(
  front: Front,
  [request, socket, head]: [IncomingMessage, Socket, Buffer],
  proceed: () => void,
): void {
  const incoming = (): Incoming | undefined => {
    const response = responseOn(request, socket, head);
    return response && { request, response, socket };
  };
  // Node has taken its own listener off the socket.
  socket.on("error", () => {});
  front.hold(request, incoming, proceed);
}

// The end of a Fastify handler whose caller has left. Fastify answers for an async handler that
// returns nothing, but not on a closed connection. A repeat waits for the end of that response, so
// we end it in Fastify's place.

function endIfAbandoned(reply: FastifyReply): void {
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
