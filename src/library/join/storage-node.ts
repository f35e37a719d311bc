/**
 * A storage node: its life cycle from `join` to `leave`, its events, and the wrappers that put
 * a handler behind the lease checks of request-path.ts.
 */

import { EventEmitter } from "node:events";
import type { IncomingMessage, RequestListener } from "node:http";
import type { handleUnaryCall } from "@grpc/grpc-js";
import type { FastifyPluginCallback, FastifyRequest } from "fastify";
import { localError, localRefusal } from "../client/errors.ts";
import { type Key, keyToBytes } from "../../common/base/key.ts";
import type { Result } from "../../common/base/result.ts";
import { optionCheck } from "../../common/base/text/unknown-options.ts";
import { limited } from "../client/wait.ts";
import type { Patience } from "../fence/guard/request-queue.ts";
import type { OwnedRange, RangeParticipant } from "../fence/participant.ts";
import type { Seat } from "../fence/seat.ts";
import type { SeatEvent } from "../fence/seat-events.ts";
import { positionOf } from "../../common/keys/position.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { checkClaim, checkClaims, type Claim, keyToHeader } from "../request/claim.ts";
import { checkLimits, toError } from "../request/errors.ts";
import type { Host } from "../host/host.ts";
import type { NodeHandler, HttpNode, HttpOptions } from "../http/answer.ts";
import { strangerCheck, type StrangerOptions } from "../http/strangers.ts";
import { idOriginOf, runCaller } from "../request/id-origin.ts";
import { fastifyPlugin, httpListener, httpNodeOf } from "../http/listeners.ts";
import {
  runOptionsOf,
  warnOfGrpcOptions,
  warnOfHttpOptions,
  warnOfMiddlewareOptions,
  warnOfProxyOptions,
  warnOfRunAllOptions,
  warnOfRunOptions,
} from "./option-names.ts";
import { shardingPlugin } from "../proxy/listeners.ts";
import { NodeFronts } from "../proxy/node-fronts.ts";
import type {
  Middleware,
  MiddlewareOptions,
  ProxyControls,
  ProxyListener,
  ProxyOptions,
} from "../proxy/options.ts";
import { type GrpcHandler, grpcHandler, type GrpcOptions } from "./grpc-handler.ts";
import { drainTimesOf, type JoinOptions, STATE_STORE_REMEDY } from "../node/join-options.ts";
import { misplacedRangeWarner } from "../node/misplaced-ranges.ts";
import type { RestartTurns } from "../node/life/restart-turns.ts";
import type { ServiceFaults } from "../node/life/service-faults.ts";
import { type NodeHooks, type NodeParts, openNode } from "../node/open-node.ts";
import { Operations } from "../node/operations.ts";
import type { LeaveResult } from "../node/ranges/failed-flushes.ts";
import type { IncomingEvents, NodeEvents } from "../node/ranges/participants.ts";
import type { RangeTable } from "../node/ranges/range-table.ts";
import type { RequestContext, RunOptions, Some, StateContext } from "../request/context.ts";
import { type AlarmHandler, Alarms } from "../node/state/alarms.ts";
import { type States, statesOf } from "../node/state/states.ts";
import type { Timers } from "../client/ports.ts";
import type { Moving } from "../node/moving/attach-mover.ts";
import { RequestPath } from "../node/request-path.ts";
import { shownError } from "../observe/shown-error.ts";
import { callInChain, isInChain } from "../request/call-chain.ts";
import { isWithdrawable, RunningHandler } from "../request/running-handler.ts";

const warnOfLeaveOptions = optionCheck<NonNullable<Parameters<StorageNode["leave"]>[0]>>("leave", {
  timeoutMs: true,
});

const UNTRUSTED_QUIET_MS = 10_000;
const LAST_LISTENERS_MS = 5_000;

/** What a worker uses of its node. */
export interface NodeInsides extends Pick<NodeParts, "keyspaces">, Pick<NodeHooks, "warn"> {
  readonly ranges: RangeTable;
}

/** What a sidecar with state uses of its node. */
export interface NodeState {
  readonly states: States;
  readonly alarms: Alarms;
  readonly mover: Moving["mover"];
  readonly timers: Timers;
}

/** Returned by `cadastre.join`. */
export class StorageNode extends EventEmitter<NodeEvents & IncomingEvents> {
  /** Its type leaves out `incoming`, so that programs which do not know that event compile. */
  declare eventNames: () => (keyof NodeEvents)[];
  readonly id: string;
  readonly address: string;
  /** The handle of `cadastre/fence`, for requests with several keys and for single ranges. */
  readonly seat: Seat;
  readonly #parts: NodeParts;
  readonly #path: RequestPath;
  readonly #fronts: NodeFronts;
  readonly #state: NodeState | undefined;
  readonly #unsubscribe: () => void;
  #afterSeatStops: (() => void) | undefined;
  #stopping: Promise<void> | undefined;
  #whenWorkEnds: (() => Promise<void>) | undefined;
  #failure: Error | undefined;
  #untrustedAtMs = -Infinity;

  private constructor(parts: NodeParts) {
    super();
    const { host, options } = parts;
    const { deduplication = {}, leaveOnSignals = ["SIGTERM", "SIGINT"] } = options;
    this.id = options.id;
    this.address = options.address;
    this.seat = parts.seat;
    this.#parts = parts;
    const warn = (error: unknown): void => this.#warn(error);
    const operations = new Operations(deduplication, host.clock);
    const moving = parts.attachment?.start(parts.seat, warn);
    const states = statesOf(parts);
    const { queue } = parts.life;
    const path = new RequestPath({ ...parts, moving, operations, queue, states, warn });
    this.#path = path;
    if (states !== undefined && moving !== undefined) {
      const alarms = new Alarms({ ...parts, mover: moving.mover, states, path, warn });
      parts.life.ranges.add(alarms);
      this.#state = { states, alarms, mover: moving.mover, timers: host.timers };
    }
    const isStopping = (): boolean => this.#stopping !== undefined;
    const fail = (error: Error): void => {
      this.#failure ??= error;
      void this.leave();
    };
    this.#fronts = new NodeFronts({ ...parts, operations, path, isStopping, fail, warn });
    parts.life.ranges.add(misplacedRangeWarner(parts, warn));
    StorageNode.reportListenersOf(this, this);
    onFirstListener(this, "acquired", () => parts.life.ranges.onListenerAdded());
    this.#unsubscribe = host.onSignals(leaveOnSignals || [], async () => {
      return (await this.leave()).unflushed.length === 0;
    });
  }

  /**
   * See `Cadastre.join`. `onStopped` is called when the node has released everything. `attachWork`
   * makes it a worker, and returns what a stopping node waits for.
   */
  static join(
    host: Host,
    options: JoinOptions,
    onStopped: () => void,
    attachWork?: (node: StorageNode, insides: NodeInsides) => () => Promise<void>,
  ): Promise<StorageNode> {
    let node: StorageNode | undefined;
    const hooks: NodeHooks = {
      isWorker: attachWork !== undefined,
      onStopped,
      node: () => node,
      warn: (error) => node && node.#warn(error),
      onEvent: (event) => {
        if (node !== undefined && event.kind === "refused") node.#onRefused(event);
        if (node !== undefined && event.kind === "stopped") node.#onSeatStopped(event);
      },
    };
    return openNode(host, options, hooks, (parts) => {
      node = new StorageNode(parts);
      const insides = { keyspaces: parts.keyspaces, ranges: parts.life.ranges, warn: hooks.warn };
      node.#whenWorkEnds = attachWork?.(node, insides);
      return node;
    });
  }

  /** Adds a participant. It is static, because applications never see the class. */
  static add(
    node: StorageNode,
    participant: (ranges: RangeTable, turns: RestartTurns) => RangeParticipant,
  ): void {
    const { ranges, turns } = node.#parts.life;
    ranges.add(participant(ranges, turns));
  }

  /** Tells the planner at once when the emitter gets an `incoming` listener. */
  static reportListenersOf(node: StorageNode, emitter: EventEmitter): void {
    emitter.on("newListener", (name) => name === "incoming" && StorageNode.reportNow(node));
  }

  static reportNow(node: StorageNode): void {
    node.#parts.life.reportNow();
  }

  /** For a sidecar, which runs no handlers of its own. */
  static markAsRelay(node: StorageNode): void {
    node.#parts.life.queue.isRelay = true;
  }

  /** `leave` for a sidecar, whose default time is not one that its supervisor is known to allow. */
  static leave(node: StorageNode, timeoutMs: number, isStated: boolean): Promise<void> {
    return node.#leave(timeoutMs, isStated);
  }

  /** For a sidecar, whose service can fail without it. */
  static faults(node: StorageNode): ServiceFaults {
    return node.#parts.life.faults;
  }

  /** Throws a TypeError if the node's store cannot keep state. */
  static state(node: StorageNode): NodeState {
    if (node.#state !== undefined) return node.#state;
    throw new TypeError(`node ${node.id} keeps no state; ${STATE_STORE_REMEDY}`);
  }

  /**
   * Sets the handler of the alarms that `context.state.setAlarm` has set. It runs on the key's
   * owner, at or after the alarm's time, and its changes take effect once. If it throws, it runs
   * again after a delay that grows from a second to a minute.
   *
   * @example node.alarm(({ state }) => state.delete("session"));
   */
  alarm(handler: AlarmHandler): void {
    if (typeof handler !== "function") throw new TypeError("node.alarm needs a function; give one");
    StorageNode.state(this).alarms.setRunner((context) => handler(context));
  }

  /**
   * Whether this node holds the lease on the key's range now. The key is hashed as clients hash it.
   * The answer can be outdated after any `await`, so fence your writes all the same.
   *
   * @example if (node.owns("tenants", tenantId)) await sendReminders(tenantId);
   */
  owns(keyspace: string, key: Key): boolean {
    const [record, bytes] = [this.#parts.keyspaces.get(keyspace), keyToBytes(key)];
    if (!(bytes instanceof Uint8Array)) throw new TypeError("a key is a string or a Uint8Array");
    return (
      record !== undefined &&
      this.#parts.life.owns(keyspace, positionOf(record.hashFunction, bytes))
    );
  }

  /** Runs `isHealthy` for every range now, so that no request slips in before the next check. */
  checkHealth(): void {
    const { health, ranges } = this.#parts.life;
    for (const entry of ranges.all()) health?.probe(entry);
  }

  /** The ranges that are being served now. */
  ranges(): OwnedRange[] {
    return this.#parts.life.ranges.list();
  }

  /** A listener for `http.createServer` that serves the requests of `routes.fetch`. */
  http(handler: NodeHandler<IncomingMessage>, options: HttpOptions = {}): RequestListener {
    warnOfHttpOptions(options, this.#parts.host.log);
    const listener = httpListener(this.#httpNode(options), handler, options);
    this.#parts.host.onHttpListener(this.address, listener);
    return listener;
  }

  /** The same as a Fastify plugin. It serves every path under the prefix it is registered with. */
  fastify(handler: NodeHandler<FastifyRequest>, options: HttpOptions = {}): FastifyPluginCallback {
    warnOfHttpOptions(options, this.#parts.host.log);
    return fastifyPlugin(this.#httpNode(options), handler, options, (listener) =>
      this.#parts.host.onHttpListener(this.address, listener),
    );
  }

  /**
   * Shards an Express, Connect or plain `http` application. Any instance takes any plain request,
   * and the key's owner runs it, with `request.cadastre` set. Mount it before any body parser.
   * Throws a TypeError unless `memory` says what the application keeps.
   *
   * @example app.use(node.middleware({ keyspace: "shops", key: "/shops/:key", memory: "keep" }));
   */
  middleware(options: MiddlewareOptions): Middleware {
    warnOfMiddlewareOptions(options, this.#parts.host.log);
    return this.#fronts.middleware(options);
  }

  /**
   * `middleware` as a Fastify plugin, which attaches itself to the server.
   *
   * @example app.register(node.fastifyPlugin({ keyspace: "shops", key: "/:key", memory: "keep" }));
   */
  fastifyPlugin(options: MiddlewareOptions): FastifyPluginCallback & ProxyControls {
    return shardingPlugin(this.middleware(options));
  }

  /**
   * A request listener that shards the HTTP service of another process. `cadastre sidecar` is this
   * with health checks and hooks.
   *
   * @example node.proxy({ keyspace: "users", key: "/:key", upstream: "[::1]:81", memory: "keep" });
   */
  proxy(options: ProxyOptions): ProxyListener {
    warnOfProxyOptions(options, this.#parts.host.log);
    return this.#fronts.proxy(options);
  }

  /** A unary method for a grpc-js server that serves the calls of `routes.grpc`. */
  grpc<Request, Answer>(
    handler: GrpcHandler<Request, Answer>,
    options: GrpcOptions<Request, Answer> = {},
  ): handleUnaryCall<Request, Answer> {
    warnOfGrpcOptions(options, this.#parts.host.log);
    return grpcHandler(this.#httpNode(options), handler, options);
  }

  /**
   * Serves one request of any transport: admits it, runs `handler` once per operation id, and
   * checks the lease again. Send the result to the client, an error too. Rethrows what `handler`
   * throws, except for a Rejection. Do not modify the value afterwards: repeats get the same one.
   */
  run<Value>(
    request: Claim,
    handler: (context: StateContext) => Value | Promise<Value>,
    options: RunOptions<Value> & Patience = {},
  ): Promise<Result<Value, Refusal>> {
    warnOfRunOptions(options, this.#parts.host.log);
    const known = runOptionsOf(options, options.forward);
    return asNestedRun([request], known, ([given = request], parent) =>
      this.#path.enter({ claim: given }, known, (arrivedAtMs) => {
        const claim = checkClaim(given);
        if (!claim.ok) return Promise.resolve(claim);
        const terms = { arrivedAtMs, parent, caller: runCaller(claim.value), ...known };
        return this.#path.run([claim.value], (all) => handler(all[0]), terms);
      }),
    );
  }

  /**
   * As `run`, for one operation on 1 to 1,000 keys, each with the epoch of its own route. It runs
   * only if this node owns them all, and a move of any of them waits for it. The first claim's
   * operation id counts.
   */
  runAll<Value>(
    requests: readonly Claim[],
    handler: (contexts: Some<RequestContext>) => Value | Promise<Value>,
    given: Omit<RunOptions, "forward"> & Patience = {},
  ): Promise<Result<Value, Refusal>> {
    warnOfRunAllOptions(given, this.#parts.host.log);
    const options = runOptionsOf<Value>(given);
    return asNestedRun(requests, options, (nested, parent) =>
      this.#path.enter({ claim: nested[0] }, options, async (arrivedAtMs) => {
        const claims = checkClaims(nested);
        if (!claims.ok) return claims;
        const caller = runCaller(claims.value[0]);
        const terms = { arrivedAtMs, parent, caller, needsOwner: true, ...options };
        return this.#path.run(claims.value, (all) => handler(all), terms);
      }),
    );
  }

  /**
   * Hands the ranges to other nodes, releases those that nobody takes, and stops. Keep your server
   * listening until it resolves. Further calls wait for the first. If the cluster is unavailable,
   * it still resolves, and the leases expire. The result lists the ranges that were not saved.
   */
  async leave(
    options: { readonly timeoutMs?: number | undefined } = {},
  ): Promise<LeaveResult & void> {
    warnOfLeaveOptions(options, this.#parts.host.log);
    const { timeoutMs = drainTimesOf(this.#parts.options).leaveMs } = options;
    checkLimits({ timeoutMs });
    const statedMs = options.timeoutMs ?? this.#parts.options.leaveTimeoutMs;
    await this.#leave(timeoutMs, statedMs !== undefined);
    const result: LeaveResult = { unflushed: this.#parts.life.failedFlushes.givenUp };
    // The type includes `void`, so that a function which returns `Promise<void>` can return this.
    return result as LeaveResult & void;
  }

  #leave(timeoutMs: number, isStated: boolean): Promise<void> {
    this.#parts.life.onLeaving(timeoutMs, isStated);
    if (this.#whenWorkEnds !== undefined) void this.#parts.life.finishWork();
    this.#stopping ??= this.#stop(this.#leaveSeat(timeoutMs));
    return this.#stopping;
  }

  /** Stops at once and tells nobody, as a crash would. The ranges move when their leases expire. */
  abandon(): Promise<void> {
    const closed = this.seat.close({ release: false });
    this.#stopping ??= this.#stop(closed);
    return this.#stopping;
  }

  /** The owners' writes wait for this node's copies, so they are told while the sessions close. */
  async #leaveSeat(timeoutMs: number | undefined): Promise<void> {
    const stopped = new Promise<void>((resolve) => (this.#afterSeatStops = resolve));
    const left = this.seat.leave({ timeoutMs });
    const told = Promise.race([stopped, left]).then(() => this.#parts.attachment?.sayLeaving());
    await Promise.all([left, told]);
  }

  /** Only a person can fix an untrusted range. Many come at once, so one speaks for the others. */
  #onRefused({ message, reason }: Extract<SeatEvent, { kind: "refused" }>): void {
    const nowMs = this.#parts.host.clock.nowMs();
    if (reason !== "UNTRUSTED" || nowMs - this.#untrustedAtMs < UNTRUSTED_QUIET_MS) return;
    this.#untrustedAtMs = nowMs;
    this.#warn(localError(reason, `storage node ${this.id} cannot serve a range: ${message}`));
  }

  #onSeatStopped({ message, reason }: Extract<SeatEvent, { kind: "stopped" }>): void {
    if (reason !== undefined) {
      this.#failure = localError(reason, `storage node ${this.id} stopped: ${message}`);
    }
    if (reason === "STALE_INCARNATION") this.#fronts.onDisplaced(localRefusal(reason, message));
    this.#afterSeatStops?.();
    queueMicrotask(() => void this.abandon());
  }

  async #stop(seatClosed: Promise<void>): Promise<void> {
    const { host, life, release } = this.#parts;
    const warn = (error: unknown): void => this.#warn(error);
    await seatClosed.catch(warn);
    // The directory lock proves to the next process that this one serves nothing, so the seat must
    // be closed before the lock is released, even if leaving failed.
    await this.seat.close({ release: false }).catch(warn);
    const last = [life.ranges.whenIdle().then(this.#whenWorkEnds), ...this.#fronts.drains()];
    await limited(Promise.all(last), host.timers, LAST_LISTENERS_MS);
    await release(this.seat.hasLeft).catch(warn);
    this.#unsubscribe();
    const isUnheard = this.#failure !== undefined && this.listenerCount("stopped") === 0;
    if (isUnheard) warn(this.#failure);
    if (isUnheard) host.onUnheardFailure?.();
    void life.participants.call({ name: "stopped", subject: this.#failure });
  }

  #httpNode(options: StrangerOptions): HttpNode {
    const refuseStranger = strangerCheck(this.#parts.host, this.id, options);
    const warn = (error: Error): void => this.#warn(error);
    return httpNodeOf({ ...this.#parts, path: this.#path, refuseStranger, warn });
  }

  #warn(thrown: unknown): void {
    const error = toError(thrown);
    // Outside the request, so that a listener which throws cannot leave it unanswered.
    queueMicrotask(() => {
      const isLogged = this.#parts.observer.warn(error);
      if (!this.emit("warning", error) && !isLogged) process.emitWarning(shownError(error));
    });
  }
}

function onFirstListener(emitter: EventEmitter, event: string, run: () => void): void {
  emitter.on("newListener", function look(name) {
    if (name !== event) return;
    emitter.off("newListener", look);
    run();
  });
}

// `node.run` and `node.runAll` inside a handler. Such a run is a nested write unless it is
// read-only or has an operation id, and it is in the handler's call chain if the handler awaits it.

type Start<T> = (
  claims: readonly Claim[],
  parent: RunningHandler | undefined,
) => Promise<Result<T, Refusal>>;

/** Calls `start` with the claims that the run is to use. Outside a handler, they are as given. */
function asNestedRun<T>(
  given: readonly Claim[],
  { readOnly, scope = "" }: Pick<RunOptions, "readOnly" | "scope">,
  start: Start<T>,
): Promise<Result<T, Refusal>> {
  const parent = RunningHandler.current();
  const checked = parent && checkClaims(given);
  if (parent === undefined || checked?.ok !== true) return start(given, undefined);
  const [first, ...others] = checked.value;
  const keys = checked.value.map(({ key, keyspace }) => `${keyspace}/${keyToHeader(key)}`);
  const isWrite = readOnly !== true && first.operationId === undefined;
  const write = isWrite ? parent.startWrite(JSON.stringify([keys, scope])) : undefined;
  const ids = write && { operationId: write.operationId, operationAgeMs: write.operationAgeMs };
  const idOrigin =
    first.idOrigin ?? idOriginOf(first.operationId, readOnly === true ? undefined : parent);
  const run = async (chainOf?: () => string): Promise<Result<T, Refusal>> => {
    const callChain = chainOf?.() ?? first.callChain;
    const result = await start([{ ...first, ...ids, callChain, idOrigin }, ...others], parent);
    if (!result.ok && isWithdrawable(result.error.reason)) write?.withdraw();
    return result;
  };
  return isInChain(parent) ? callInChain(parent, run) : run();
}
