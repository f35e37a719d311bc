/**
 * The public services as plain functions, request to answer: what server/features implements and
 * what a client's channel offers. A refusal is a value; a rejected promise is a bug.
 *
 * Each method's meaning, bounds and retry rules stand in proto/cadastre/v1.
 */

import { defined } from "../base/assert.ts";
import type { Result } from "../base/result.ts";
import type { Identity } from "../tls/identity.ts";
import type * as api from "./api.ts";
import type { MethodTable, NamedRow } from "./methods.ts";
import type { MethodRow } from "./rpc.ts";

/** Who is calling, as their credential proves. */
export interface Caller {
  readonly identity: Identity;
  /** address:port. */
  readonly remote: string;
}

/** What every call gets beside its request. */
export interface CallContext {
  /** Only on a server with TLS. */
  readonly caller?: Caller | undefined;
  /** Time left to the caller in ms; the service answers before it has run out. */
  readonly timeoutMs: number;
  /** Aborted when the caller no longer waits. The call may still be applied. */
  readonly signal?: AbortSignal | undefined;
  /** The same fact without the cost of a signal. A server drops such a call if it still can. */
  readonly isAbandoned?: (() => boolean) | undefined;
}

export type Unary<Request, Answer> = (
  request: Request,
  context: CallContext,
) => Promise<Result<Answer, api.Refusal>>;

export interface StreamContext {
  readonly caller?: Caller | undefined;
  readonly signal?: AbortSignal;
  /** Where the caller is connected from, for people. */
  readonly peer?: string;
}

/**
 * A server stream. Frames come in order until the stream ends with a refusal (never silently);
 * pulling no frames makes the sender's bounded backlog fill, which ends the stream. Returning the
 * iterator closes the stream.
 */
export type ServerStream<Request, Frame> = (
  request: Request,
  context: StreamContext,
) => AsyncIterable<Result<Frame, api.Refusal>>;

/** The function that serves a method. */
export type Served<Row> =
  Row extends MethodRow<infer Request, infer Answer>
    ? Row["kind"] extends "unary"
      ? Unary<Request, Answer>
      : ServerStream<Request, Answer>
    : never;

/** All public services of one server. */
export type ApiServices = {
  readonly [Service in keyof MethodTable]: {
    readonly [Name in keyof MethodTable[Service]]: Served<MethodTable[Service][Name]>;
  };
};

export type DirectoryService = ApiServices["directory"];
export type OwnershipService = ApiServices["ownership"];
export type KeyspacesService = ApiServices["keyspaces"];
export type ClusterService = ApiServices["cluster"];

/** The function that serves any row. Call it as the row's `kind` says. */
export type AnyMethod = Unary<unknown, unknown> & AnyStream;
export type AnyStream = ServerStream<unknown, unknown>;

/** The function of `services` that serves a row. */
export function methodOf(services: ApiServices, { method, service }: NamedRow): AnyMethod {
  const methods: Readonly<Record<string, unknown>> = services[service];
  return defined(methods[method], `the services have ${service}.${method}`) as AnyMethod;
}
