/**
 * The path of every request through a storage node, whatever its transport:
 *
 *   1. take a place in the node's queue (node-queue.ts);
 *   2. admit it: this node holds the key's range, under the epoch that the client used;
 *   3. run the handler, or take the result of an earlier attempt of the same operation;
 *   4. on a node with a mover, wait until the range's in-sync copies have what the store has;
 *   5. check that the lease has held without a break, and only then release the result.
 *
 * A repeated operation skips only the handler. It is admitted and checked like any other request,
 * so a former owner never answers from its memory. A stream does step 5 at each write.
 */

import { failed, ok, type Result } from "../../common/base/result.ts";
import { localRefusal } from "../client/errors.ts";
import type { Patience } from "../fence/guard/request-queue.ts";
import type { OwnMeasures } from "../fence/load/own-measures.ts";
import { isHashed } from "../../common/keys/position.ts";
import { StrayWrite } from "../replication/handlers.ts";
import { StoreError } from "../replication/store/watched-store.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { type CheckedClaim, foreignClaim } from "../request/claim.ts";
import { toError } from "../request/errors.ts";
import type { Arrival, NodeObserver } from "./node-observer.ts";
import { isSameBody, isSameCaller, otherBody, otherCaller } from "../request/operation.ts";
import { RunningHandler } from "../request/running-handler.ts";
import { type AdmitOptions, Admitter, type AdmitterParts, type Origin } from "./admitter.ts";
import { keyOf, operationOf } from "./arrival-names.ts";
import { type Delivery, OwnerDelivery, replicaDelivery, takeStream } from "./delivery/delivery.ts";
import type { RunningRequest } from "./life/running-requests.ts";
import { refuseParted, refusePartedRepeat, runWithReceipt } from "./moving/receipts.ts";
import { ReplicaReads } from "./moving/replica-reads.ts";
import { type Caller, isWaiting, type NodeQueue, resumeAll } from "./node-queue.ts";
import {
  type HandlerOperation,
  type Keeping,
  RUNNING_MESSAGE,
  spentRefusal,
} from "./operations.ts";
import { afterNestedWrite, noReceipt, vouchForRepeats } from "./repeats.ts";
import { Rejection, type RequestContext, type RunOptions, type Some } from "../request/context.ts";

/** An answer that leaves this close to its timeout may not arrive in time. */
const TRANSIT_MS = 20;
/** A client whose attempt has timed out sends the next one within a second. */
const COLLECT_MS = 1_500;
const STREAM_GONE = localRefusal(
  "UNCERTAIN",
  "the response's stream was cut, or went to another attempt; repeat the operation",
);
/** The `cause` of the error for a change that left its request's ranges. */
export const STRAY_WRITE = "stray";

type Handler<T> = (contexts: Some<RequestContext>, delivery: Delivery) => T | Promise<T>;

export interface HandlerOptions<Value> extends RunOptions<Value>, Patience, Origin {
  /** The caller has asked for a stream, which the handler may open. */
  readonly wantsStream?: boolean | undefined;
  /** Set for a write whose id stands for one body. */
  readonly bodyDigest?: string | undefined;
  /** The handler that has started this request with `node.run` or `node.runAll`. */
  readonly parent?: RunningHandler | undefined;
  /** Whether a result turns the caller's credentials down. */
  readonly isDenial?: ((value: Value) => boolean) | undefined;
  /** Turns the result in a receipt into what the handler that was passed here returns. */
  readonly replay?: ((result: unknown) => Value) | undefined;
}

export interface StreamOptions extends AdmitOptions, Patience {
  readonly isStreamed: true;
  /** Whether the request may wait for a range that is changing hands. */
  readonly mayWait: boolean;
}

export interface RequestPathParts extends AdmitterParts {
  readonly measures?: OwnMeasures | undefined;
  readonly observer: NodeObserver;
  readonly queue: NodeQueue;
  readonly warn: (error: unknown) => void;
}

/** A transport's part of a request: it reads the claim, and calls `run`, `runAll` or `stream`. */
type Start<T> = (arrivedAtMs: number) => Promise<Result<T, Refusal>>;

export class RequestPath {
  readonly #parts: RequestPathParts;
  readonly #admitter: Admitter;
  readonly #replicaReads: ReplicaReads | undefined;

  constructor(parts: RequestPathParts) {
    const { host, measures, moving, operations } = parts;
    this.#parts = parts;
    this.#admitter = new Admitter(parts);
    this.#replicaReads =
      moving && new ReplicaReads(moving.mover, operations, host, measures?.replicaReads);
  }

  /** undefined: the node does not know the keyspace. */
  isHashed(keyspace: string): boolean | undefined {
    const record = this.#parts.keyspaces.get(keyspace);
    return record && isHashed(record.hashFunction);
  }

  /** Starts a request in its turn, or rejects it with OVERLOADED. */
  enter<T>(arrival: Arrival, patience: Patience, start: Start<T>): Promise<Result<T, Refusal>> {
    const { host, observer, queue } = this.#parts;
    const key = keyOf(arrival);
    const operation = operationOf(arrival, key);
    const arrivedAtMs = host.clock.nowMs();
    return observer.request(
      arrival,
      () => start(arrivedAtMs),
      (observed) => queue.run(observed, patience, operation, key),
    );
  }

  /** See {@link NodeQueue.exemptLongPoll}. */
  exemptLongPoll(arrival: Arrival): (() => void) | undefined {
    return this.#parts.queue.exemptLongPoll(keyOf(arrival));
  }

  /** As `enter`, for servers. An exception becomes a warning here, and INTERNAL for the client. */
  serve<T>(arrival: Arrival, patience: Patience, start: Start<T>): Promise<Result<T, Refusal>> {
    return this.enter(arrival, patience, start).catch((error: unknown) => {
      this.#parts.warn(error);
      return failed(localRefusal("INTERNAL", "the handler failed; see the storage node's log"));
    });
  }

  /** Rethrows what `handler` throws, unless that is a Rejection or the lease was lost. */
  run<T>(
    claim: CheckedClaim,
    handler: (context: RequestContext, delivery: Delivery) => T | Promise<T>,
    options: HandlerOptions<T>,
  ): Promise<Result<T, Refusal>> {
    const { host, moving, seat } = this.#parts;
    // A replica has no lease to check before each piece, so only the owner streams.
    const mayBeStale = options.readOnly === true && options.wantsStream !== true;
    const reads = claim.maxStalenessMs && mayBeStale && this.#replicaReads;
    if (reads && foreignClaim(claim, host.client) === undefined) {
      const { arrivedAtMs, isAbandoned, isSecret, scope, timeoutMs = Infinity } = options;
      const key = this.#admitter.keyOf(claim, options);
      const reading = { key, scope, isSecret };
      if (!seat.isHeld(key.keyspace, key.position)) {
        const caller = { untilMs: arrivedAtMs + timeoutMs, isAbandoned };
        const delivery = replicaDelivery(host, (nowMs) => isWaiting(caller, nowMs));
        return reads.asReplica(claim, reading, (context) => handler(context, delivery));
      }
      if (moving?.mover.sharesReads(key) === true) {
        return reads.asOwner(claim, reading, {
          admit: () => this.#admitter.admit([claim], { ...options, isCounted: true }),
          run: (request, watched) => {
            const read: Handler<T> = ([context], delivery) =>
              watched(() => handler(context, delivery));
            return this.#runOnce(request, read, options, claim);
          },
        });
      }
    }
    return this.runAll([claim], (contexts, delivery) => handler(contexts[0], delivery), options);
  }

  /** One operation on several keys: all of them are admitted, or none. */
  async runAll<T>(
    claims: Some<CheckedClaim>,
    handler: Handler<T>,
    options: HandlerOptions<T>,
  ): Promise<Result<T, Refusal>> {
    const { host, moving, queue } = this.#parts;
    for (const one of claims) {
      const refusal = foreignClaim(one, host.client);
      if (refusal !== undefined) return failed(refusal);
    }
    const claim = claims[0];
    const admit = (): Result<RunningRequest, Refusal> => this.#admitter.admit(claims, options);
    let admitted = admit();
    const isRepeat = !admitted.ok && this.#admitter.isRepeat(claim, admitted.error, options.scope);
    if (!admitted.ok) admitted = await queue.waitForRange(admitted, admit, options);
    if (!admitted.ok) {
      if (moving === undefined || options.forward === undefined) return admitted;
      // Its client may have the result already, and may have written the key again since.
      if (isRepeat) return admitted;
      const key = this.#admitter.keyOf(claim, options);
      const aged = { ...claim, operationAgeMs: this.#admitter.ageOf(claim, options) };
      return moving.ranges.forward(aged, key, admitted.error, options.forward);
    }
    const result = await this.#runOnce(admitted.value, handler, options, claim);
    if (result.ok || claim.operationAgeMs || this.#mayRepeat(claim, options)) return result;
    return vouchForRepeats(result);
  }

  /**
   * Admits a request whose response is streamed, and so can be neither repeated nor replicated.
   * `send` resolves when the response has begun, and must finish the request unless it throws.
   */
  async stream<T>(
    claim: CheckedClaim,
    options: StreamOptions,
    send: (request: RunningRequest) => Promise<Result<T, Refusal>>,
  ): Promise<Result<T, Refusal>> {
    const { host, keyspaces, queue } = this.#parts;
    const refusal = foreignClaim(claim, host.client);
    if (refusal !== undefined) return failed(refusal);
    if (keyspaces.get(claim.keyspace)?.dataKind === "local") {
      const message = `keyspace ${claim.keyspace} has local data; serve it with node.http`;
      return failed(localRefusal("INVALID", message));
    }
    const admit = (): Result<RunningRequest, Refusal> => this.#admitter.admit([claim], options);
    let admitted = admit();
    if (!admitted.ok && options.mayWait)
      admitted = await queue.waitForRange(admitted, admit, options);
    if (!admitted.ok) return admitted;
    try {
      return await send(admitted.value);
    } catch (error) {
      admitted.value.finish();
      throw error;
    }
  }

  async #work<T>(
    request: RunningRequest,
    handler: () => T | Promise<T>,
    { replay = (result) => result as T, serial }: HandlerOptions<T>,
    keeping: Keeping,
    running: RunningHandler,
  ): Promise<T> {
    const { moving, queue } = this.#parts;
    const { contexts, isParted, name } = request;
    const run = (openCalls?: Set<string>): Promise<T> => {
      running.openCalls = openCalls;
      const first = isParted ? refuseParted : (): Promise<T> => running.run(handler);
      if (moving === undefined) return first();
      const operation = keeping === "all" ? name : undefined;
      const repeat = isParted ? refusePartedRepeat : replay;
      return runWithReceipt(moving.mover, operation, contexts, first, repeat);
    };
    try {
      const value = await (serial === true ? queue.withKeys(request, run) : run());
      if (!request.isInterrupted) return value;
    } catch (error) {
      // A handler that was aborted, or whose resources were closed under it, has not failed for
      // good.
      if (!request.isInterrupted) throw running.writeCount > 0 ? afterNestedWrite(error) : error;
      const isExpected = error instanceof Rejection || toError(error).name === "AbortError";
      if (!isExpected) this.#parts.warn(error);
    }
    throw new Rejection("UNCERTAIN", "the range left this node during the operation; repeat it");
  }

  async #runOnce<T>(
    request: RunningRequest,
    handler: Handler<T>,
    options: HandlerOptions<T>,
    claim: CheckedClaim,
  ): Promise<Result<T, Refusal>> {
    const { host, operations } = this.#parts;
    const { bodyDigest, isAbandoned, parent, readOnly, timeoutMs = Infinity } = options;
    const { contexts } = request;
    const hasId = claim.operationId !== undefined;
    const keeping = !hasId ? "none" : readOnly === true ? "slow" : "all";
    const work = (started: HandlerOperation): Promise<T> => {
      const delivery = new OwnerDelivery(this.#parts, request, started, options);
      const isWanted = (): boolean => started.isAwaited(host.clock.nowMs());
      const setting = { timers: host.timers, chain: claim.callChain ?? "", parent, isWanted };
      request.handler = started.handler = new RunningHandler(contexts, setting);
      started.bodyDigest = bodyDigest;
      if (bodyDigest !== undefined) Object.assign(contexts[0], { bodyDigest });
      const run = (): T | Promise<T> => handler(contexts, delivery);
      return this.#work(request, run, options, keeping, request.handler);
    };
    const known = operations.find(request);
    const refusal = this.#objection(request, known, options, claim);
    if (refusal !== undefined) {
      request.finish();
      return failed(refusal);
    }
    if (claim.callChain) known?.handler?.noteRepeat(claim.callChain);
    const operation = known ?? operations.start(request, work, keeping);
    const untilMs = request.startMs + timeoutMs;
    const caller = { untilMs, isAbandoned };
    operation.wantedAtMs = request.startMs;
    let isUnheard = false;
    try {
      const result = await this.#resultOf<T>(operation, request, caller, options);
      if (result.ok && !takeStream(operation, caller, host.clock)) return failed(STREAM_GONE);
      if (result.ok && options.isDenial?.(result.value) === true) operation.isDenied = true;
      isUnheard =
        result.ok &&
        hasId &&
        (host.clock.nowMs() > untilMs - TRANSIT_MS || isAbandoned?.() === true);
      operation.isDelivered ||= result.ok && !isUnheard;
      if (operation.isDelivered && operation.forDelivery) resumeAll(operation.forDelivery);
      return result;
    } finally {
      // The first attempt stands for the handler, even if it was answered before that has ended.
      if (known === undefined && operation.outcome === undefined) {
        operation.onEnd = () =>
          this.#finish(request, operation, hasId && operation.outcome?.ok === true);
      } else this.#finish(request, operation, isUnheard);
    }
  }

  #objection(
    request: RunningRequest,
    known: HandlerOperation | undefined,
    options: Omit<HandlerOptions<never>, "forward" | "replay" | "isDenial">,
    claim: CheckedClaim,
  ): Refusal | undefined {
    const { queue } = this.#parts;
    const { bodyDigest, serial, wantsStream } = options;
    const { callChain = "", operationAgeMs } = claim;
    if (!isSameCaller(known?.caller, request.caller)) return otherCaller();
    if (!isSameBody(known?.bodyDigest, bodyDigest)) return otherBody();
    if (operationAgeMs && !known && !this.#mayRepeat(claim, options)) return noReceipt();
    // A repeat of an operation that has ended needs no turn.
    if (known?.outcome !== undefined) return known.isSpent ? spentRefusal() : undefined;
    const mayCycle = serial === true && callChain !== "";
    const cycle = mayCycle ? queue.cycleOf(request, callChain) : undefined;
    return cycle ?? (wantsStream === true && !known ? queue.streamRefusal() : undefined);
  }

  /** Whether the handler may run for an operation that may have run before (repeats.ts). */
  #mayRepeat(
    { keyspace, operationId }: CheckedClaim,
    { readOnly, repeatable }: Pick<RunOptions, "readOnly" | "repeatable">,
  ): boolean {
    if (readOnly === true || repeatable === true) return true;
    const { keyspaces, moving } = this.#parts;
    const hasReceipts = operationId !== undefined && moving?.mover.handlers.hasReceipts === true;
    return hasReceipts && keyspaces.get(keyspace)?.dataKind === "local";
  }

  /** If the range left before the client's next attempt, the new owner would run it again. */
  #finish(request: RunningRequest, operation: HandlerOperation, isUnheard: boolean): void {
    if (request.isContinued) return;
    if (!isUnheard || operation.isDelivered) return request.finish();
    const collected = this.#parts.queue.waitIn((operation.forDelivery ??= []), COLLECT_MS);
    void collected.then(() => request.finish());
    request.admission.finish();
  }

  async #resultOf<T>(
    operation: HandlerOperation,
    { admission, contexts, epoch }: RunningRequest,
    caller: Caller,
    { readOnly, serial }: HandlerOptions<T>,
  ): Promise<Result<T, Refusal>> {
    const { moving, queue, warn } = this.#parts;
    const { forOutcome, name } = operation;
    if (operation.outcome === undefined && serial === true) {
      const refusal = await queue.waitForSerialResult(forOutcome, caller, name);
      if (refusal !== undefined) return failed(refusal);
    } else if (operation.outcome === undefined) await queue.waitForResult(forOutcome, caller);
    const { outcome } = operation;
    if (outcome === undefined) return failed(localRefusal("UNCERTAIN", RUNNING_MESSAGE));
    if (!outcome.ok && mayBeOfStore(outcome.error.error)) moving?.mover.suspectStore();
    const ranges = contexts.map(({ fenceToken }) => fenceToken);
    if (moving && !(await moving.mover.replicate(ranges, readOnly !== true, operation.keysRead))) {
      const message = "the range's replicas have not confirmed the operation; repeat it";
      return failed(localRefusal("UNCERTAIN", message));
    }
    const held = admission.assertStillHeld();
    if (held.ok && (operation.isConfirmed || operation.epoch === epoch)) {
      operation.isConfirmed = true;
      if (outcome.ok) return ok(outcome.value as T);
      const { error } = outcome.error;
      if (error instanceof Rejection) return failed(error.refusal);
      if (error instanceof StoreError)
        return failed(
          localRefusal("UNCERTAIN", "the owner's store has failed; repeat the operation"),
        );
      if (!(error instanceof StrayWrite)) throw error;
      warn(error);
      const reason = error.mayHaveLanded ? "INTERNAL" : "INVALID";
      return failed(localRefusal(reason, error.message, { metadata: { cause: STRAY_WRITE } }));
    }
    if (!outcome.ok && !(outcome.error.error instanceof Rejection)) warn(outcome.error.error);
    if (!held.ok) return held;
    const message = "an attempt under an earlier epoch was still running; repeat the operation";
    return failed(localRefusal("UNCERTAIN", message));
  }
}

function mayBeOfStore(thrown: unknown): boolean {
  if (thrown instanceof StrayWrite) return false;
  return !(thrown instanceof Rejection) || thrown.refusal.reason === "UNCERTAIN";
}
