/**
 * The read-only JSON API of the HTTP port. A query becomes the bytes of the RPC's request and takes
 * the same path as a gRPC call, so bounds, roles and keyspace scopes are checked by the same code.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { ApiHandler } from "../../../admin/server.ts";
import { ok, type Result } from "../../../../common/base/result.ts";
import type { Refusal, WatchFrame } from "../../../../common/wire/api.ts";
import {
  type AnyStream,
  type ApiServices,
  type Caller,
  methodOf,
} from "../../../../common/wire/api-services.ts";
import { CallScope } from "../../../../common/wire/call-scope.ts";
import { DEADLINE_MS_DEFAULT } from "../../../../common/wire/limits.ts";
import { plainMessage } from "../../../../common/wire/protobuf/plain.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { guardedServices } from "../auth/guarded-services.ts";
import type { CallerGuard } from "../auth/http-guard.ts";
import type { MethodRule } from "../auth/policy.ts";
import type { Security } from "../auth/security.ts";
import { Admission, DEFAULT_LIMITS } from "../grpc/admission.ts";
import { type BugReports, bugToRefusal } from "../grpc/bugs.ts";
import { serveCall } from "../grpc/serve-call.ts";
import { systemClock, systemTimers } from "../system.ts";
import { productVersion } from "../../config/version.ts";
import { withKeysMarked } from "./keys.ts";
import { openApiDocument } from "./openapi.ts";
import { messageToJson, type Plain } from "./proto-json.ts";
import { parametersOf, queryToMessage } from "./query.ts";
import {
  EVENT_ID,
  refuseWatch,
  sendEvent,
  sendJson,
  sendRefusal,
  sendStreamHead,
} from "./responses.ts";
import { type ApiRoute, apiRoutes, withShard } from "./routes.ts";

export interface JsonApiOptions extends BugReports {
  readonly services: ApiServices;
  /** Absent: no TLS, and every caller may read everything. */
  readonly auth?: { readonly security: Security; readonly guard: CallerGuard } | undefined;
}

/** The API has slots of its own, so that it never takes those of storage nodes. */
export const HTTP_CALLS_MAX = 64;
export const HTTP_WATCHES_MAX = 64;

interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly caller: Caller | undefined;
}

/** The handlers by path. */
export function jsonApi(options: JsonApiOptions): ReadonlyMap<string, ApiHandler> {
  return new JsonApi(options).handlers();
}

class JsonApi {
  readonly #options: JsonApiOptions;
  readonly #services: ApiServices;
  readonly #admission = new Admission(
    {
      ...DEFAULT_LIMITS,
      inFlightMax: HTTP_CALLS_MAX,
      inFlightReserved: 0,
      watchesMax: HTTP_WATCHES_MAX,
    },
    { clock: systemClock, timers: systemTimers },
  );
  /** For each open watch, a function that ends it if its credential is no longer valid. */
  readonly #rechecks = new Set<() => Promise<void>>();

  constructor(options: JsonApiOptions) {
    const { auth, services } = options;
    this.#options = options;
    this.#services = auth ? guardedServices(services, auth.security) : services;
    auth?.security.onRefresh(() => {
      for (const recheck of this.#rechecks) void recheck();
    });
  }

  handlers(): ReadonlyMap<string, ApiHandler> {
    const routes = apiRoutes();
    const document = this.#handler("/v1/openapi.json", { role: "reader" }, ({ response }) =>
      sendJson(response, openApiDocument(routes, productVersion())),
    );
    return new Map([document, ...routes.map((route) => this.#rpcHandler(route))]);
  }

  #handler(
    path: string,
    rule: MethodRule & { readonly kind?: string },
    serve: (exchange: Exchange) => Promise<void> | void,
  ): readonly [string, ApiHandler] {
    const refuse = rule.kind === "serverStream" ? refuseWatch : sendRefusal;
    const handler: ApiHandler = async (request, response) => {
      try {
        const caller = await this.#callerOf(request, path, rule);
        if (!caller.ok) refuse(response, caller.error);
        else if (!response.destroyed) await serve({ request, response, caller: caller.value });
      } catch (error) {
        sendRefusal(response, bugToRefusal(error, path, this.#options));
      }
    };
    return [path, handler];
  }

  async #callerOf(
    request: IncomingMessage,
    path: string,
    rule: MethodRule,
  ): Promise<Result<Caller | undefined, Refusal>> {
    return (await this.#options.auth?.guard.callerOf(request, path, rule)) ?? ok(undefined);
  }

  #rpcHandler(route: ApiRoute): readonly [string, ApiHandler] {
    const parameters = parametersOf(route.requestType);
    return this.#handler(route.path, route.row, (exchange) => {
      const message = queryToMessage(parameters, queryOf(exchange.request));
      if (!message.ok) return sendRefusal(exchange.response, message.error);
      return route.row.kind === "unary"
        ? this.#call(route, message.value, exchange)
        : this.#watch(route, message.value, exchange);
    });
  }

  async #call(route: ApiRoute, message: Plain, exchange: Exchange): Promise<void> {
    const { caller, request, response } = exchange;
    const scope = new CallScope(DEADLINE_MS_DEFAULT, caller);
    const query = new URLSearchParams(queryOf(request));
    const service = withShard(route, methodOf(this.#services, route));
    response.once("close", () => scope.cancel());
    const method = {
      row: route.row,
      service: withKeysMarked(route, query, service),
      admission: this.#admission,
      admissionClass: "other",
      reports: this.#options,
    } as const;
    const answer = await serveCall(
      method,
      plainMessage(route.requestType.fullName).serialize(message),
      scope,
    );
    scope.settle();
    if (answer.ok) sendJson(response, answerToJson(route, answer.value));
    else sendRefusal(response, answer.error);
  }

  async #watch(route: ApiRoute, message: Plain, exchange: Exchange): Promise<void> {
    const { request, response } = exchange;
    const lastId = String(request.headers["last-event-id"] ?? "");
    if (!EVENT_ID.test(lastId)) {
      const why = "Last-Event-ID is not the id of an event; leave it out to start with a snapshot";
      return sendRefusal(response, refusal("INVALID", why));
    }
    const resumed = lastId === "" ? {} : { resumeToken: Buffer.from(lastId, "hex") };
    const bytes = plainMessage(route.requestType.fullName).serialize({
      ...message,
      ...resumed,
      severalShards: true,
    });
    const decoded = route.row.decodeRequest(bytes);
    if (!decoded.ok) return sendRefusal(response, decoded.error);
    // A response that waits behind another has no socket yet, and would never report its close.
    if (response.socket === null || response.destroyed) {
      const why = "a watch cannot be pipelined; use a connection of its own";
      return sendRefusal(response, refusal("INVALID", why));
    }
    const full = this.#admission.enter("watch");
    if (full !== undefined) return refuseWatch(response, full);
    const ended = new AbortController();
    const recheck = async (): Promise<void> => {
      const caller = await this.#callerOf(request, route.path, route.row);
      if (caller.ok || caller.error.reason !== "DENIED") return;
      ended.abort();
      sendRefusal(response, caller.error);
    };
    this.#rechecks.add(recheck);
    response.once("close", () => {
      ended.abort();
      this.#rechecks.delete(recheck);
      this.#admission.leave("watch");
    });
    await this.#pump(route, decoded.value, exchange, ended.signal);
  }

  async #pump(
    route: ApiRoute,
    watch: unknown,
    { request, response, caller }: Exchange,
    signal: AbortSignal,
  ): Promise<void> {
    const open: AnyStream = methodOf(this.#services, route);
    const peer = `${request.socket.remoteAddress}:${request.socket.remotePort}`;
    for await (const frame of open(watch, { caller, signal, peer })) {
      if (signal.aborted) return;
      if (!frame.ok) return refuseWatch(response, frame.error);
      if (request.method === "HEAD") return sendStreamHead(response);
      const { resumeToken } = frame.value as WatchFrame;
      const id = resumeToken && Buffer.from(resumeToken).toString("hex");
      const data = answerToJson(route, route.row.encodeAnswer(frame.value));
      await sendEvent(response, { id, data }, signal);
    }
    refuseWatch(response, refusal("TRANSIENT", "the stream ended; resume it at another server"));
  }
}

function queryOf({ url = "" }: IncomingMessage): string {
  return url.replace(/^[^?]*/, "");
}

function answerToJson({ answerType }: ApiRoute, bytes: Buffer): Plain {
  return messageToJson(answerType, plainMessage(answerType.fullName).deserialize(bytes));
}
