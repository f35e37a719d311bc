/**
 * A storage node: its life cycle from `join` to `leave`, its events, and the wrappers that put
 * a handler behind the lease checks of gate.ts.
 */

import { EventEmitter } from "node:events";
import type { IncomingMessage, RequestListener } from "node:http";
import type { handleUnaryCall } from "@grpc/grpc-js";
import type { FastifyPluginCallback, FastifyRequest } from "fastify";
import type { Result } from "../../base/result.ts";
import { untilAvailable } from "../../client/until-available.ts";
import { limited } from "../../client/wait.ts";
import { freshNonce } from "../../fence/process/fresh-nonce.ts";
import { type Patience, RequestQueue } from "../../fence/guard/request-queue.ts";
import { type Seat, takeSeat } from "../../fence/seat.ts";
import type { SeatEvent } from "../../fence/seat-events.ts";
import type { Refusal } from "../../wire/api.ts";
import { checkClaim, checkClaims, type Claim } from "../claim.ts";
import { checkLimits, localError, toError } from "../errors.ts";
import type { Host } from "../host.ts";
import type { HttpHandler, HttpNode, HttpOptions } from "../http/answer.ts";
import { httpForwarder } from "../http/forward.ts";
import { fastifyPlugin, httpListener } from "../http/listeners.ts";
import { keyspacesByName } from "../keyspace-list.ts";
import { Gate } from "./gate.ts";
import { type GrpcHandler, grpcHandler, type GrpcOptions } from "./grpc-handler.ts";
import { checkJoinOptions, dataDirOf, type JoinOptions } from "./join-options.ts";
import { KnownKeyspaces } from "./known-keyspaces.ts";
import { attachMover, type MoverAttachment } from "./moving/attach-mover.ts";
import { Operations } from "./operations.ts";
import { type NodeEvents, type OwnedRange, OwnedRanges } from "./owned-ranges.ts";
import type { RequestContext, RunOptions, Some } from "./request.ts";

/** With the wait for listeners, this fits the 30 s that Kubernetes allows after SIGTERM. */
const UNTRUSTED_QUIET_MS = 10_000;
const LEAVE_TIMEOUT_MS = 20_000;
const LAST_LISTENERS_MS = 5_000;

interface NodeParts {
  readonly host: Host;
  readonly options: JoinOptions;
  readonly seat: Seat;
  readonly keyspaces: KnownKeyspaces;
  readonly ranges: OwnedRanges;
  readonly attachment: MoverAttachment | undefined;
  /** Closes what was opened for the seat. */
  readonly release: () => Promise<void>;
}

/** Returned by `cadastre.join`. */
export class StorageNode extends EventEmitter<NodeEvents> {
  readonly id: string;
  readonly address: string;
  /** The handle of `cadastre/fence`, for requests with several keys and for single ranges. */
  readonly seat: Seat;
  readonly #parts: NodeParts;
  readonly #gate: Gate;
  readonly #http: HttpNode;
  readonly #unsubscribe: () => void;
  #stopping: Promise<void> | undefined;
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
    this.#gate = new Gate({
      ...parts,
      operations: new Operations(deduplication),
      moving: parts.attachment?.start(parts.seat, (error) => this.#warn(error)),
      queue: new RequestQueue({ ...options, clock: host.clock, timers: host.timers }),
      warn: (error) => this.#warn(error),
    });
    this.#http = { gate: this.#gate, forward: httpForwarder(host.agent) };
    this.#unsubscribe = host.onSignals(leaveOnSignals || [], () => this.leave());
  }

  /** See `Cadastre.join`. `onStopped` is called when the node has released everything. */
  static async join(host: Host, options: JoinOptions, onStopped: () => void): Promise<StorageNode> {
    checkJoinOptions(options);
    const { client, clock, timers } = host;
    const records = await untilAvailable(
      () => keyspacesByName(client, { signal: options.signal }),
      { ...options, timers },
    );
    const data = await host.openNodeData(dataDirOf(options, records));
    const renewals = options.renewalThread === true ? host.startRenewalThread() : undefined;
    const stopping = new AbortController();
    let attachment: MoverAttachment | undefined;
    const release = async (): Promise<void> => {
      stopping.abort();
      await attachment?.close();
      await renewals?.close();
      await data.close();
      onStopped();
    };
    // No range can be held before `node` is set: that takes further calls to the cluster.
    let node: StorageNode | undefined;
    const keyspaces = new KnownKeyspaces(host, records, stopping.signal);
    const ranges = new OwnedRanges({
      keyspaces,
      timers,
      stopped: stopping.signal,
      notify: async (name, ...args) => node !== undefined && node.#notify(name, args),
    });
    let seat: Seat | undefined;
    try {
      const epochs = options.epochs ?? data;
      attachment = await attachMover(options, {
        host,
        epochs,
        keyspaces,
        stopped: stopping.signal,
      });
      seat = await takeSeat({
        ...options,
        client,
        clock,
        timers,
        freshNonce,
        dataUuid: data.dataUuid,
        start: data.start,
        nodeId: options.id,
        reportLoad: options.reportLoad ?? true,
        addresses: [options.address],
        epochs,
        ...attachment?.seatOptions,
        voidProof: () => data.voidProof(),
        openSender: renewals?.openSender,
        onEvent: (event) => {
          ranges.onEvent(event);
          attachment?.onEvent(event);
          if (event.kind === "refused" && node !== undefined) node.#onRefused(event);
          if (event.kind !== "stopped") return;
          stopping.abort();
          if (node !== undefined) node.#onSeatStopped(event);
        },
      });
      node = new StorageNode({ host, options, seat, keyspaces, ranges, attachment, release });
      return node;
    } catch (error) {
      await seat?.close({ release: true });
      await release();
      throw error;
    }
  }

  /** The ranges that are being served now. */
  ranges(): OwnedRange[] {
    return this.#parts.ranges.list();
  }

  /** A listener for `http.createServer` that serves the requests of `routes.fetch`. */
  http(handler: HttpHandler<IncomingMessage>, options: HttpOptions = {}): RequestListener {
    const listener = httpListener(this.#http, handler, options);
    this.#parts.host.onHttpListener(this.address, listener);
    return listener;
  }

  /** The same as a Fastify plugin. It serves every path under the prefix it is registered with. */
  fastify(handler: HttpHandler<FastifyRequest>, options: HttpOptions = {}): FastifyPluginCallback {
    return fastifyPlugin(this.#http, handler, options, (listener) =>
      this.#parts.host.onHttpListener(this.address, listener),
    );
  }

  /** A unary method for a grpc-js server that serves the calls of `routes.grpc`. */
  grpc<Request, Answer>(
    handler: GrpcHandler<Request, Answer>,
    options: GrpcOptions<Request, Answer> = {},
  ): handleUnaryCall<Request, Answer> {
    return grpcHandler(this.#gate, handler, options);
  }

  /**
   * Serves one request of any transport: admits it, runs `handler` once per operation id, and
   * checks the lease again. Send the result to the client, an error too. Rethrows what `handler`
   * throws, except for a Rejection. Do not modify the value afterwards: repeats get the same one.
   */
  run<Value>(
    request: Claim,
    handler: (context: RequestContext) => Value | Promise<Value>,
    options: RunOptions<Value> & Patience = {},
  ): Promise<Result<Value, Refusal>> {
    return this.#gate.limit(async () => {
      const claim = checkClaim(request);
      return claim.ok ? this.#gate.run(claim.value, handler, options) : claim;
    }, options);
  }

  /**
   * As `run`, for one operation on 1 to 1,000 keys, each with the epoch of its own route. It runs
   * only if this node owns them all, and a move of any of them waits for it. The first claim's
   * operation id counts.
   */
  runAll<Value>(
    requests: readonly Claim[],
    handler: (contexts: Some<RequestContext>) => Value | Promise<Value>,
    { isPosition, readOnly, scope, ...patience }: Omit<RunOptions, "forward"> & Patience = {},
  ): Promise<Result<Value, Refusal>> {
    return this.#gate.limit(async () => {
      const claims = checkClaims(requests);
      const options = { isPosition, readOnly, scope };
      return claims.ok ? this.#gate.runAll(claims.value, handler, options) : claims;
    }, patience);
  }

  /**
   * Hands the ranges to other nodes, releases those that nobody takes, and stops. Keep your server
   * listening until it resolves. Further calls wait for the first. If the cluster is unavailable,
   * it still resolves, and the leases expire.
   */
  async leave(options: { readonly timeoutMs?: number | undefined } = {}): Promise<void> {
    const { timeoutMs = this.#parts.options.leaveTimeoutMs ?? LEAVE_TIMEOUT_MS } = options;
    checkLimits({ timeoutMs });
    this.#stopping ??= this.#stop(
      this.seat.leave({ timeoutMs }).then(() => this.#parts.attachment?.sayLeaving()),
    );
    return this.#stopping;
  }

  /** Stops at once and tells nobody, as a crash would. The ranges move when their leases expire. */
  abandon(): Promise<void> {
    const closed = this.seat.close({ release: false });
    this.#stopping ??= this.#stop(closed);
    return this.#stopping;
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
    queueMicrotask(() => void this.abandon());
  }

  async #stop(seatClosed: Promise<void>): Promise<void> {
    const { host, ranges, release } = this.#parts;
    const warn = (error: unknown): void => this.#warn(error);
    await seatClosed.catch(warn);
    // The directory lock proves to the next process that this one serves nothing, so the seat must
    // be closed before the lock is released, even if leaving failed.
    await this.seat.close({ release: false }).catch(warn);
    await limited(ranges.whenIdle(), host.timers, LAST_LISTENERS_MS);
    await release().catch(warn);
    this.#unsubscribe();
    if (this.#failure !== undefined && this.listenerCount("stopped") === 0) warn(this.#failure);
    void this.#notify("stopped", [this.#failure]);
  }

  async #notify(name: keyof NodeEvents, args: readonly unknown[]): Promise<boolean> {
    const listeners = this.rawListeners(name) as ((...args: unknown[]) => unknown)[];
    const calls = listeners.map(async (listener) => await listener.apply(this, [...args]));
    const failures = (await Promise.allSettled(calls)).filter((one) => one.status === "rejected");
    for (const { reason } of failures) this.#warn(reason);
    return failures.length === 0;
  }

  #warn(thrown: unknown): void {
    const error = toError(thrown);
    // Outside the request, so that a listener which throws cannot leave it unanswered.
    queueMicrotask(() => {
      if (!this.emit("warning", error)) process.emitWarning(error);
    });
  }
}
