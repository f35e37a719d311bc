/**
 * The service of `node.middleware`: the application writes its own response, through methods that
 * we wrap with the still-held check. When the check fails, the response is taken from it. Its
 * handler cannot be stopped, so from then on its calls are ignored, and throw nothing.
 */

import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { localRefusal } from "../../client/errors.ts";
import type { Timers } from "../../client/ports.ts";
import type { Caches } from "../../node/ranges/caches.ts";
import type { RunningHandler } from "../../request/running-handler.ts";
import type { Call } from "../caller/call.ts";
import { isEventStream, UNCOMMITTED_HEADER } from "../../http/response.ts";
import { isNotApplied, OUTCOME_HEADER, pairsOf } from "../headers.ts";
import { HttpUpstreamRequest } from "../http-upstream-request.ts";
import { UpstreamRequest, type UpstreamOptions } from "../upstream-request.ts";
import { APP_ENDPOINT, AppPool } from "../websocket/app-socket.ts";
import { presentRequest, startHandler } from "./app-request.ts";
import type { Service } from "./service.ts";

type Method = (...args: unknown[]) => unknown;

const WRITERS = ["writeHead", "flushHeaders", "write", "end"] as const;
const HEADER_SETTERS = [
  "setHeader",
  "setHeaders",
  "appendHeader",
  "removeHeader",
  "addTrailers",
  "writeEarlyHints",
] as const;

export function applicationService(
  timers: Timers,
  caches: Caches,
  warn: (error: unknown) => void,
): Service {
  return {
    seesConnection: true,
    canTake: ({ body, next }) => next !== undefined && body?.isTouched !== true,
    // `close` comes a moment after the caller's FIN. In between, Express's parsers take the body
    // for read, and the route would run without it.
    isSpoilt: ({ request: { socket } }) => socket?.readable === false && socket.writable === false,
    send: (call, options) => {
      const { body, next, request } = call;
      call.next = undefined;
      body?.forget();
      presentRequest(request, options.admitted?.contexts[0], call.firstHop);
      const { admitted } = options;
      const handler =
        admitted && call.socket === undefined ? startHandler(call, admitted, timers) : undefined;
      const run = async (...socket: [Duplex?]): Promise<void> => {
        try {
          await (handler === undefined ? next?.(...socket) : handler.enter(() => next?.()));
        } catch (error) {
          warn(error);
          if (upstream instanceof AppRequest) upstream.onThrown();
          else upstream.cut("the upgrade listener failed");
        }
      };
      const upstream: UpstreamRequest =
        call.socket === undefined
          ? new AppRequest(call, options, caches)
          : new HttpUpstreamRequest(call, options).send(
              new AppPool(request.socket, (socket) => void run(socket)),
              APP_ENDPOINT,
              [],
            );
      if (call.socket === undefined) void run();
      return upstream;
    },
  };
}

class AppRequest extends UpstreamRequest {
  /** The headers that were set before the application had the response. */
  readonly #earlier: readonly string[];
  /** Node's `write` calls `writeHead`, and could not cope with a cut between the two. */
  #isInWriter = false;
  #isTakenAway = false;
  readonly #socket: Socket;
  readonly #operation: UpstreamOptions["operation"];
  readonly #handler: RunningHandler | undefined;
  /** Tells the node that the handler can no longer fill the application's cache. */
  #onHandlerEnd: (() => void) | undefined;

  constructor(call: Call, options: UpstreamOptions, caches: Caches) {
    super(call, options);
    const { reply } = call;
    const { response } = reply;
    this.#earlier = response.getHeaderNames();
    reply.writers = {
      writeHead: response.writeHead.bind(response),
      write: response.write.bind(response),
      end: response.end.bind(response),
      on: response.on.bind(response),
    };
    for (const name of WRITERS) {
      const method = Reflect.get(response, name) as Method;
      Reflect.set(response, name, (...args: unknown[]) => this.#write(name, method, args));
    }
    this.#socket = call.request.socket;
    this.#operation = options.operation;
    this.#handler = options.admitted?.handler;
    const context = options.admitted?.contexts[0];
    this.#onHandlerEnd = context && caches.watchHandler(context.keyspace, context.position);
    if (this.#operation) this.#operation.handler = "running";
    this.isReached = true;
    this.accept();
  }

  /** A handler that has thrown is an ordinary status 500 to the caller, and is not run again. */
  onThrown(): void {
    this.#endHandler();
    if (this.isCommitted || !this.mayWrite()) return this.cut("the handler failed");
    const refusal = localRefusal("INTERNAL", "the handler failed; see the node's log");
    this.abort();
    this.call.reply.refuse(refusal, 500, Object.fromEntries(pairsOf(this.call.mark([]))));
    this.commit(false);
    this.end();
  }

  /** An application may end its response by destroying the connection, as Express does. */
  override onCallerGone(): void {
    const { errored, readableEnded, timeout } = this.#socket;
    const isByPeer =
      readableEnded || (errored !== null && this.call.reply.response.errored !== errored);
    if (!isByPeer && !timeout) {
      this.#leaveHandler();
      return this.cut("the handler has closed the connection");
    }
    super.onCallerGone();
    // Node unpipes a stream from a closed response, and then nothing will end that response.
    this.call.reply.response.once("unpipe", () => this.cut("the caller has left"));
  }

  protected abort(): void {
    const { reply } = this.call;
    const { response } = reply;
    // A handler that has lost its request's body often never ends the response.
    if (!this.call.request.complete) this.#leaveHandler();
    // Without a caller nothing can leave, and the application should see Node's own behaviour.
    if (this.call.isClosed) return;
    this.#isTakenAway = true;
    if (response.headersSent) return;
    // A framework may destroy the connection when it finds that its response was sent for it.
    response.shouldKeepAlive = false;
    for (const name of response.getHeaderNames())
      if (!this.#earlier.includes(name)) response.removeHeader(name);
    for (const name of HEADER_SETTERS) {
      const method = Reflect.get(response, name) as Method;
      Reflect.set(response, name, (...args: unknown[]) =>
        reply.isWritingHead ? method.apply(response, args) : response,
      );
    }
  }

  #endHandler(): void {
    this.#leaveHandler();
    this.#onHandlerEnd?.();
    this.#onHandlerEnd = undefined;
  }

  #leaveHandler(): void {
    this.#handler?.end();
    if (this.#operation) this.#operation.handler = "ended";
  }

  #write(name: (typeof WRITERS)[number], method: Method, args: unknown[]): unknown {
    const { response } = this.call.reply;
    const wasInWriter = this.#isInWriter;
    if (name === "end") this.#endHandler();
    if (!wasInWriter) this.mayWrite();
    if (this.#isTakenAway) {
      const done = args.at(-1);
      if (typeof done === "function")
        process.nextTick(done, new Error("the key has left this node"));
      return name === "write" ? false : response;
    }
    if (!wasInWriter && !response.headersSent) {
      for (const [header, value] of pairsOf(this.call.mark([]))) response.setHeader(header, value);
      if (isNotApplied([OUTCOME_HEADER, response.getHeader(OUTCOME_HEADER)]))
        response.removeHeader(OUTCOME_HEADER);
      response.removeHeader(UNCOMMITTED_HEADER);
    }
    let result: unknown;
    this.#isInWriter = true;
    try {
      result = method.apply(response, name === "writeHead" ? args.map(headArgument) : args);
    } finally {
      this.#isInWriter = wasInWriter;
    }
    if (this.isOver || wasInWriter) return result;
    if (!this.isCommitted)
      this.commit(
        !response.hasHeader("content-length") && isEventStream(response.getHeader("content-type")),
      );
    // An event stream is not repeated once it has begun, and may go on for days.
    if (this.isStream) this.#handler?.end();
    if (name === "end") this.end();
    return result;
  }
}

/** Once a header is set, `writeHead` takes no list of pairs. */
function listToHeaders(given: unknown): unknown {
  if (!Array.isArray(given)) return given;
  const headers = new Map<string, [name: string, value: string | string[]]>();
  for (const [name, value] of pairsOf(Array.isArray(given[0]) ? given.flat() : given)) {
    const earlier = headers.get(name.toLowerCase());
    headers.set(name.toLowerCase(), [name, earlier ? [earlier[1], value].flat() : value]);
  }
  return Object.fromEntries(headers.values());
}

function headArgument(argument: unknown): unknown {
  const given = listToHeaders(argument);
  if (typeof given !== "object" || given === null) return given;
  const pairs = Object.entries(given);
  if (!pairs.some(isNotApplied)) return given;
  return Object.fromEntries(pairs.filter((pair) => !isNotApplied(pair)));
}
