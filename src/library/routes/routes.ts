/**
 * The client side of a keyspace: sends requests to the owner of a key over HTTP, gRPC or any other
 * transport. The route cache decides where each attempt goes and what follows a failure.
 */

import { type ClientUnaryCall, Metadata, type requestCallback } from "@grpc/grpc-js";
import { type Key, keyToBytes } from "../../common/base/key.ts";
import { failed, type Result } from "../../common/base/result.ts";
import type { Span } from "../../common/base/span.ts";
import { knownOptions, warnOfIgnored } from "../../common/base/text/unknown-options.ts";
import { callInChain, isInChain } from "../request/call-chain.ts";
import { CallerProofs, PROOF_HEADER } from "../request/caller-proof.ts";
import { callNode } from "../client/grpc/node-call.ts";
import { CACHE_OPTIONS } from "../client/options/option-names.ts";
import type { UnreachableOwners } from "../client/routing/attempts/unreachable.ts";
import type { CachedRoute } from "../client/routing/map/packed-route.ts";
import { RouteCache } from "../client/routing/route-cache.ts";
import type {
  AttemptControl,
  Destination,
  OperationId,
  Routed,
  RouteStats,
  Send,
} from "../client/routing/types.ts";
import type { Signal } from "../client/signals.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { ageIn, type CheckedClaim, checkClaim, claimToHeaders } from "../request/claim.ts";
import { idOriginOf } from "../request/id-origin.ts";
import { checkLimits } from "../request/errors.ts";
import type { Host } from "../host/host.ts";
import { hasTls, withoutScheme } from "../request/address.ts";
import { isReadMethod } from "../http/answer.ts";
import { sendRequest, type Transport } from "../http/fetch.ts";
import {
  contentOf,
  type FetchOptions,
  plainRequest,
  type PreparedRequest,
  prepareRequest,
} from "../http/prepare.ts";
import { httpProbe } from "../http/probe.ts";
import {
  type Presenter,
  type RoutedResponse,
  toRoutedResponse,
  toWebResponse,
} from "../http/received.ts";
import { RESPONSE_BYTES_MAX } from "../http/response.ts";
import {
  isExhausted,
  pageOf,
  positionOfStored,
  type RoutedPage,
  SCAN_HEADER,
  scanToHeader,
  spanOfScan,
} from "../http/scan.ts";
import { OpenStreams } from "../http/streams/open-streams.ts";
import { countRoutes } from "../observe/open-count.ts";
import { RouteObserver } from "./route-observer.ts";
import { UNCOMMITTED_HEADER } from "../http/response.ts";
import { hasTag } from "../request/results.ts";
import { type CallTarget, type Naming, OperationIds } from "./operation-ids.ts";
import { processName } from "../host/process-name.ts";
import {
  type RoutedFetchOptions,
  type RoutedScanOptions,
  type RoutesOptions,
  type SendOptions,
  warnOfFetchOptions,
  warnOfRoutesOptions,
  warnOfScanOptions,
  warnOfSendOptions,
} from "./options.ts";
import { RunningHandler } from "../request/running-handler.ts";

const ID_IN_HEADER =
  "a routed write takes no id from the header cadastre-operation; pass the option operationId";
const NO_STREAM = "routes.request ignores the option stream; call routes.fetch";

/** A retry with the id of a RouteError must state the same origin as the call that failed. */
const ID_ORIGINS = new WeakMap<OperationId, string>();

/** Twice the default lease, so that a request outlasts a failover. */
export const DEADLINE_MS = 20_000;

/** Where one attempt goes. Send `claim` along and pass it to `node.run` on the other side. */
export interface Target extends Destination {
  readonly claim: CheckedClaim;
  /** Over HTTP or gRPC, send it as `cadastre-proof` so that you count as the library. */
  readonly proof?: string | undefined;
}

/** The arguments for one call of a grpc-js stub. */
export interface GrpcTarget {
  readonly address: string;
  /** The node joined with `https://` before this address, so the stub needs TLS credentials. */
  readonly isTls?: true;
  readonly metadata: Metadata;
  readonly deadline: number;
}

interface CallFacts extends Partial<Omit<CallTarget, "key">> {
  readonly headerAgeMs?: number;
  readonly isCallersSend?: boolean;
  readonly isPosition?: boolean;
  readonly isRead?: boolean;
}

type SendTo<Value> = (to: Target, control?: AttemptControl) => Promise<Result<Value, Signal>>;

/** Every method that sends throws a RouteError if no owner has answered by the deadline. */
export class Routes {
  readonly keyspace: string;
  readonly #cache: RouteCache;
  readonly #observer: RouteObserver;
  readonly #host: Host;
  readonly #maxResponseBytes: number;
  readonly #streams: OpenStreams;
  readonly #ids: OperationIds;
  readonly #proofs: CallerProofs;
  readonly #onClosed: () => void;

  constructor(
    cache: RouteCache,
    observer: RouteObserver,
    host: Host,
    maxResponseBytes: number = RESPONSE_BYTES_MAX,
  ) {
    this.keyspace = cache.keyspace;
    this.#cache = cache;
    this.#observer = observer;
    this.#host = host;
    this.#maxResponseBytes = maxResponseBytes;
    this.#streams = new OpenStreams(host.timers, (to, quietMs) =>
      RouteCache.isDeposed(cache, to, quietMs),
    );
    this.#ids = new OperationIds(cache.keyspace, host.clock);
    this.#proofs = new CallerProofs(host);
    this.#onClosed = countRoutes(host, cache.keyspace);
    RouteCache.unreachableOf(cache).process = processName();
  }

  /** Has the routes probe silent owners over HTTP. It is static, because it is for the library. */
  static overHttp(routes: Routes): UnreachableOwners {
    const unreachable = RouteCache.unreachableOf(routes.#cache);
    unreachable.probe ??= httpProbe(routes.#host, routes.keyspace);
    return unreachable;
  }

  /** See `Cadastre.routes`. */
  static async open(host: Host, keyspace: string, options: RoutesOptions): Promise<Routes> {
    warnOfRoutesOptions(options, host.log);
    const { maxResponseBytes } = options;
    checkLimits({ maxResponseBytes });
    const observer = new RouteObserver(host, keyspace);
    const onEvent = observer.listener(options.onEvent);
    const cache = await host.client.routes({
      ...knownOptions(options, CACHE_OPTIONS),
      keyspace,
      onEvent,
    });
    return new Routes(cache, observer, host, maxResponseBytes);
  }

  /** The cached route of a key, or undefined. Never waits. */
  peek(key: Key): CachedRoute | undefined {
    return this.#cache.peek(key);
  }

  /**
   * Sends an HTTP request to the key's owner, which serves it with `node.http` or `node.fastify`.
   * Resolves with the handler's response, whatever its status. The whole body has come by then,
   * unless you ask for a stream.
   *
   * @example
   * const { body } = await routes.fetch("room-1", { path: "/events", stream: true });
   * for await (const piece of body ?? []) process.stdout.write(piece);
   */
  fetch(key: Key, options: RoutedFetchOptions = {}): Promise<Response> {
    const whole = this.#transport(toWebResponse);
    // Only the owner streams, so asking the replicas first would be in vain.
    const isStale = options?.stream === true && Boolean(options.maxStalenessMs);
    const limits = isStale ? { ...options, maxStalenessMs: 0 } : options;
    return this.#sendHttp(key, limits, (to, { method }) => {
      if (options.stream !== true) return whole;
      return {
        ...whole,
        openStream: this.#streams.opener(to, method, options.signal ?? undefined),
      };
    });
  }

  /**
   * As `fetch` without `stream`, with the same retries and errors, but resolves with a plain
   * object. It takes much less processor time, because it builds no Response.
   *
   * @example
   * const { status, body } = await routes.request("apple", { path: "/price" });
   * if (status === 200) console.log(body.toString());
   */
  request(key: Key, options: FetchOptions & SendOptions = {}): Promise<RoutedResponse> {
    if ((options as RoutedFetchOptions | null)?.stream) warnOfIgnored(NO_STREAM, this.#host.log);
    const transport = this.#transport(toRoutedResponse);
    return this.#sendHttp(key, options, () => transport);
  }

  /**
   * Lists the keyspace with one GET for each page, which the handler answers from `store.scan`. A
   * key that exists throughout is in exactly one page, whatever splits, merges or moves meanwhile.
   * A page may be empty. A response that is no page, such as status 403, throws.
   *
   * @example
   * for await (const { body } of routes.scan({ path: "/keys" })) console.log(JSON.parse(body));
   */
  async *scan(options: RoutedScanOptions = {}): AsyncIterableIterator<RoutedPage, void> {
    warnOfScanOptions(options, this.#host.log);
    const { attemptMs, deadlineMs, headers = {}, hopsMax, maxStalenessMs, path, signal } = options;
    const { ownerTakesTurn } = options;
    const limits = { attemptMs, deadlineMs, hopsMax, maxStalenessMs, ownerTakesTurn, signal };
    const { isHashed } = this.#cache;
    let rest: Span | undefined = spanOfScan(options, isHashed);
    const given = await prepareRequest({ headers, path });
    const transport = this.#transport(toRoutedResponse);
    while (rest !== undefined && !isExhausted(rest)) {
      const asked = { ...given.headers, [SCAN_HEADER]: scanToHeader(rest, isHashed) };
      const send: SendTo<RoutedResponse> = (to, control) =>
        sendRequest(transport, to, { ...given, headers: asked }, control);
      const position = positionOfStored(rest.startKey, isHashed);
      const { value } = await this.#route(position, send, limits, {
        isPosition: true,
        isRead: true,
      });
      const [page, after] = pageOf(value, rest);
      rest = after;
      yield page;
    }
  }

  /**
   * Calls a unary method that the key's owner serves with `node.grpc`. Create the stubs with
   * `"grpc.enable_retries": 0`, or a write that was applied could be reported as never sent.
   */
  async grpc<Answer>(
    key: Key,
    start: (to: GrpcTarget, done: requestCallback<Answer>) => ClientUnaryCall,
    options: SendOptions = {},
  ): Promise<Answer> {
    const send: SendTo<Answer> = (to, control) => callTarget(to, start, control);
    warnOfSendOptions(options, this.#host.log);
    return (await this.#route(key, send, options)).value;
  }

  /**
   * Calls `send` until an owner answers. `send` makes one attempt over any transport and returns
   * what `node.run` returned at the node, or a Signal if no answer came.
   */
  async withOwner<Value>(
    key: Key,
    send: (to: Target, control?: AttemptControl) => Promise<Result<Value, Refusal | Signal>>,
    options: SendOptions = {},
  ): Promise<Routed<Value>> {
    warnOfSendOptions(options, this.#host.log);
    const attempt: SendTo<Value> = async (to, control) => {
      const result = await send(to, control);
      if (result.ok) return result;
      const { error } = result;
      return failed("isAnswered" in error ? error : { refusal: error, isAnswered: true });
    };
    return await this.#route(key, attempt, options, { isCallersSend: true });
  }

  /** As `withOwner`, for a read that a replica may answer. The node must run it as `readOnly`. */
  withReplica<Value>(
    key: Key,
    send: (to: Target, control?: AttemptControl) => Promise<Result<Value, Refusal | Signal>>,
    options: SendOptions & { readonly maxStalenessMs: number },
  ): Promise<Routed<Value>> {
    return this.withOwner(key, send, options);
  }

  /** Returns the counters of the route cache. */
  stats(): RouteStats {
    return this.#cache.stats();
  }

  /** Ends the watch and cancels the requests in flight, with their streams. */
  close(): Promise<void> {
    this.#streams.close();
    this.#onClosed();
    return this.#cache.close();
  }

  async #sendHttp<Value>(
    key: Key,
    options: FetchOptions & SendOptions,
    transportOf: (to: Target, request: PreparedRequest) => Transport<Value>,
  ): Promise<Value> {
    warnOfFetchOptions(options, this.#host.log);
    const request = plainRequest(options) ?? (await prepareRequest(options));
    const { headers } = request;
    const isRead = isReadMethod(request.method);
    // A handler may pass on the headers of its own request, whose id is not meant for this one.
    const hasOwnId = "cadastre-operation" in headers && !("cadastre-epoch" in headers);
    if (hasOwnId && !isRead && options.operationId === undefined) throw new TypeError(ID_IN_HEADER);
    const facts = {
      headerAgeMs: ageIn(headers),
      isRead,
      route: `${request.method} ${request.path}`,
      contentOf: () => contentOf(request),
    };
    const send: SendTo<Value> = (to, control) =>
      sendRequest(transportOf(to, request), to, request, control);
    return (await this.#route(key, send, options, facts)).value;
  }

  #transport<Value>(present: Presenter<Value>): Transport<Value> {
    Routes.overHttp(this);
    const { agent, timers } = this.#host;
    return { agent, timers, maxResponseBytes: this.#maxResponseBytes, present };
  }

  #route<Value>(
    given: Key,
    send: SendTo<Value>,
    options: SendOptions,
    facts: CallFacts = {},
  ): Promise<Routed<Value>> {
    const { headerAgeMs = 0, isCallersSend, isPosition = false, isRead, route = "" } = facts;
    const { attemptMs, deadlineMs = DEADLINE_MS, hopsMax } = options;
    const { maxStalenessMs = 0, ownerTakesTurn = !isCallersSend } = options;
    const { operationAgeMs: ageMs = headerAgeMs } = options;
    checkLimits({ attemptMs, deadlineMs, maxStalenessMs: maxStalenessMs || undefined });
    if (!(Number.isFinite(ageMs) && ageMs >= 0)) {
      throw new RangeError(`the operation's age is ${ageMs}; give a number of ms from 0`);
    }
    let key = keyToBytes(given);
    if (!(key instanceof Uint8Array)) throw new TypeError("a key is a string or a Uint8Array");
    let chainOf: (() => string) | undefined;
    const prove = this.#proofs.forCall();
    const tried = this.#proofs.whenTried();
    const attempt: Send<Value> = (to, control) => {
      const claim = checkClaim({
        keyspace: this.keyspace,
        key,
        callChain: chainOf?.(),
        idOrigin,
        ...to,
      });
      if (!claim.ok) return Promise.resolve(failed({ refusal: claim.error, isAnswered: true }));
      return send({ claim: claim.value, proof: prove(claim.value), ...to }, control);
    };
    const parent = RunningHandler.current();
    const writer = !isRead && maxStalenessMs === 0 ? parent : undefined;
    const naming = this.#ids.name(
      options.operationId,
      ageMs,
      { key, route, contentOf: facts.contentOf },
      writer,
    );
    const idOrigin = naming && originOf(options.operationId, naming, writer);
    const signal = options.signal ?? undefined;
    const limits = {
      attemptMs,
      deadlineMs,
      hopsMax,
      operationId: naming?.operationId,
      isFirstTry: naming?.isFirstTry,
      signal,
      maxStalenessMs,
      ownerTakesTurn,
      isPosition,
    };
    const run = (): Promise<Routed<Value>> =>
      this.#observer.request(attempt, (observed) => this.#cache.withReplica(key, observed, limits));
    const call = tried === undefined ? run : (): Promise<Routed<Value>> => tried.then(run);
    const start = naming === undefined ? call : () => runNamed(naming, call, route !== "");
    if (parent === undefined && tried === undefined) return start();
    // The call may start later, and the caller may reuse its bytes as soon as we return.
    if (key === given) key = Buffer.from(key);
    if (parent === undefined || !isInChain(parent)) return start();
    return callInChain(parent, (found) => {
      chainOf = found;
      return start();
    });
  }
}

async function runNamed<Value>(
  naming: Naming,
  call: () => Promise<Routed<Value>>,
  isHttp: boolean,
): Promise<Routed<Value>> {
  const routed = await naming.run(call);
  if (isHttp && isUncommitted(routed.value as Response | RoutedResponse)) naming.reuseId?.();
  return routed;
}

function isUncommitted({ headers }: Response | RoutedResponse): boolean {
  return hasTag(headers, "Headers")
    ? (headers as Headers).has(UNCOMMITTED_HEADER)
    : UNCOMMITTED_HEADER in headers;
}

function originOf(
  given: SendOptions["operationId"],
  { operationId }: Naming,
  parent: RunningHandler | undefined,
): string | undefined {
  if (typeof given === "object") return ID_ORIGINS.get(given);
  const origin = idOriginOf(given, parent);
  if (origin !== undefined) ID_ORIGINS.set(operationId, origin);
  return origin;
}

/** One attempt of a unary call, with the claim in its metadata. */
export function callTarget<Answer>(
  { address, claim, proof, timeoutMs }: Pick<Target, "address" | "claim" | "proof" | "timeoutMs">,
  start: (to: GrpcTarget, done: requestCallback<Answer>) => ClientUnaryCall,
  control?: AttemptControl,
): Promise<Result<Answer, Signal>> {
  const metadata = Metadata.fromHttp2Headers(claimToHeaders(claim));
  if (proof !== undefined) metadata.set(PROOF_HEADER, proof);
  const to = {
    address: withoutScheme(address),
    metadata,
    deadline: Date.now() + timeoutMs,
    ...(hasTls(address) && { isTls: true as const }),
  };
  return callNode({ address, mutates: true }, (done) => {
    const call = start(to, done);
    // The application's stub lacks `deferCancel`, which explains why this must wait.
    control?.onAbandoned(() => void setImmediate(() => call.cancel()));
    return call;
  });
}
