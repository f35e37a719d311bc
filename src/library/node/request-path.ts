/**
 * The path of every request through a storage node. `enter` is step 1, and `run` is the others:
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
import type { Client } from "../client/client.ts";
import { localRefusal } from "../client/errors.ts";
import type { Patience } from "../fence/guard/request-queue.ts";
import type { OwnMeasures } from "../fence/load/own-measures.ts";
import { isHashed } from "../../common/keys/position.ts";
import { StrayWrite } from "../replication/handlers.ts";
import { StoreError } from "../replication/store/watched-store.ts";
import type { Refusal } from "../../common/wire/api.ts";
import {
  type CheckedClaim,
  foreignClaim,
  keyToHeader,
  operationIdToText,
} from "../request/claim.ts";
import { toError } from "../request/errors.ts";
import type { Arrival, NodeObserver } from "./node-observer.ts";
import {
  isSameBody,
  isSameCaller,
  mayFreeId,
  otherBody,
  otherCaller,
} from "../request/operation.ts";
import { RunningHandler } from "../request/running-handler.ts";
import { type AdmitOptions, Admitter, type AdmitterParts, type Origin } from "./admitter.ts";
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
import {
  Rejection,
  type RequestContext,
  type RunOptions,
  type Some,
  type StateContext,
} from "../request/context.ts";
import type { OpenState, States } from "./state/states.ts";

/** An answer that leaves this close to its timeout may not arrive in time. */
const TRANSIT_MS = 20;
/** A client whose attempt has timed out sends the next one within a second. */
const COLLECT_MS = 1_500;
const STREAM_GONE = localRefusal(
  "UNCERTAIN",
  "the response's stream was cut, or went to another attempt; repeat the operation",
);
const UNCONFIRMED_MESSAGE = "the range's replicas have not confirmed the operation; repeat it";
/** The `cause` of the error for a change that left its request's ranges. */
export const STRAY_WRITE = "stray";

/** `open` is set if the request has a key's state. */
type Handler<T> = (
  contexts: Some<StateContext>,
  delivery: Delivery,
  open?: OpenState,
) => T | Promise<T>;

export interface HandlerOptions<Value> extends RunOptions<Value>, Patience, Origin {
  /** The caller has asked for a stream, which the handler may open. */
  readonly wantsStream?: boolean | undefined;
  /** Set for a write whose id stands for one body. */
  readonly bodyDigest?: string | undefined;
  /** The handler that has started this request with `node.run` or `node.runAll`. */
  readonly parent?: RunningHandler | undefined;
  /** For `node.runAll`, which no replica answers. */
  readonly needsOwner?: boolean | undefined;
  /** Whether a result turns the caller's credentials down. */
  readonly isDenial?: ((value: Value) => boolean) | undefined;
  /** Turns the result in a receipt into what the handler that was passed here returns. */
  readonly replay?: ((result: unknown) => Value) | undefined;
}

export interface StreamOptions extends AdmitOptions, Patience {
  readonly isStreamed: true;
  /** Whether the request may wait for a range that is changing hands. */
  readonly mayWait: boolean;
  /** The sender keeps the key's state, and so sees to receipts and replicas itself. */
  readonly hasState?: boolean | undefined;
}

export interface RequestPathParts extends AdmitterParts {
  readonly measures?: OwnMeasures | undefined;
  readonly observer: NodeObserver;
  readonly queue: NodeQueue;
  /** undefined: the node's store cannot keep state. */
  readonly states?: States | undefined;
  readonly warn: (error: unknown) => void;
}

/** A transport's part of a request: it reads the claim, and calls `run` or `stream`. */
export type Start<T> = (arrivedAtMs: number) => Promise<Result<T, Refusal>>;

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

  /**
   * One operation on one or more keys: all of them are admitted, or none. Rethrows what `handler`
   * throws, unless that is a Rejection or the lease was lost. `given` is admitted already.
   */
  async run<T>(
    claims: Some<CheckedClaim>,
    handler: Handler<T>,
    options: HandlerOptions<T>,
    given?: RunningRequest,
  ): Promise<Result<T, Refusal>> {
    const { host, moving, operations, queue } = this.#parts;
    const { isAbandoned, readOnly, serial, timeoutMs = Infinity } = options;
    const claim = claims[0];
    const foreign = given ? undefined : foreignAmong(claims, host.client);
    if (foreign !== undefined) return failed(foreign);
    const staleRead = given ? undefined : this.#readStale(claim, handler, options);
    if (staleRead !== undefined) return await staleRead;

    // 2. Admit it.
    const admit = (): Result<RunningRequest, Refusal> => this.#admitter.admit(claims, options);
    let admitted = given ? ok(given) : admit();
    const isRepeat = !admitted.ok && this.#admitter.isRepeat(claim, admitted.error, options.scope);
    if (!admitted.ok) admitted = await queue.waitForRange(admitted, admit, options);
    // A repeat's client may have the result already, and may have written the key again since.
    if (!admitted.ok) return isRepeat ? admitted : this.#forward(claim, admitted.error, options);
    const request = admitted.value;

    // 3. Run the handler, or wait for the run that an earlier attempt has started.
    const known = operations.find(request);
    const objection = this.#objection(request, known, options, claim);
    if (objection !== undefined) {
      request.finish();
      return this.#refuse(objection, claim, options);
    }
    if (claim.callChain) known?.handler?.noteRepeat(claim.callChain);
    const operation = known ?? this.#start(request, handler, options, claim);
    const caller = { untilMs: request.startMs + timeoutMs, isAbandoned };
    const hasId = claim.operationId !== undefined;
    operation.wantedAtMs = request.startMs;
    let isUnheard = false;
    try {
      const { forOutcome, name } = operation;
      if (operation.outcome === undefined && serial === true) {
        const late = await queue.waitForSerialResult(forOutcome, caller, name);
        if (late !== undefined) return failed(late);
      } else if (operation.outcome === undefined) await queue.waitForResult(forOutcome, caller);
      const { keysRead, outcome } = operation;
      if (outcome === undefined) return failed(localRefusal("UNCERTAIN", RUNNING_MESSAGE));

      // 4. Wait for the copies.
      if (!outcome.ok && mayBeOfStore(outcome.error.error)) moving?.mover.suspectStore();
      const ranges = request.contexts.map(({ fenceToken }) => fenceToken);
      if (moving && !(await moving.mover.replicate(ranges, readOnly !== true, keysRead)))
        return failed(localRefusal("UNCERTAIN", UNCONFIRMED_MESSAGE));

      // 5. Check the lease, and release the result.
      const result = this.#release<T>(request, operation, outcome);
      if (!result.ok) return this.#refuse(result.error, claim, options);
      if (!takeStream(operation, caller, host.clock)) return failed(STREAM_GONE);
      if (options.isDenial?.(result.value) === true) operation.isDenied = true;
      isUnheard = hasId && mayMissAnswer(caller, host.clock.nowMs());
      operation.isDelivered ||= !isUnheard;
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
    if (keyspaces.get(claim.keyspace)?.dataKind === "local" && options.hasState !== true) {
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

  /** For servers: what a handler has thrown becomes a warning here, and INTERNAL for the client. */
  failure(error: unknown): Result<never, Refusal> {
    this.#parts.warn(error);
    return failed(localRefusal("INTERNAL", "the handler failed; see the storage node's log"));
  }

  /** undefined: the node does not know the keyspace. */
  isHashed(keyspace: string): boolean | undefined {
    const record = this.#parts.keyspaces.get(keyspace);
    return record && isHashed(record.hashFunction);
  }

  /** See {@link NodeQueue.exemptLongPoll}. */
  exemptLongPoll(arrival: Arrival): (() => void) | undefined {
    return this.#parts.queue.exemptLongPoll(keyOf(arrival));
  }

  /** A read that any recent copy may answer (replica-reads.ts). undefined: this is none. */
  #readStale<T>(
    claim: CheckedClaim,
    handler: Handler<T>,
    options: HandlerOptions<T>,
  ): Promise<Result<T, Refusal>> | undefined {
    const { host, moving, seat } = this.#parts;
    const { needsOwner, readOnly, wantsStream } = options;
    // A replica has no lease to check before each piece, so only the owner streams.
    const mayBeStale = readOnly === true && wantsStream !== true && needsOwner !== true;
    const reads = claim.maxStalenessMs && mayBeStale && this.#replicaReads;
    if (!reads) return undefined;
    const { arrivedAtMs, isAbandoned, isSecret, scope, timeoutMs = Infinity } = options;
    const key = this.#admitter.keyOf(claim, options);
    const reading = { key, scope, isSecret };
    if (!seat.isHeld(key.keyspace, key.position)) {
      const caller = { untilMs: arrivedAtMs + timeoutMs, isAbandoned };
      const delivery = replicaDelivery(host, (nowMs) => isWaiting(caller, nowMs));
      return reads.asReplica(claim, reading, (context) =>
        this.#withState([context], undefined, (all, open) => handler(all, delivery, open), options),
      );
    }
    if (moving?.mover.sharesReads(key) !== true) return undefined;
    return reads.asOwner(claim, reading, {
      admit: () => this.#admitter.admit([claim], { ...options, isCounted: true }),
      run: (request, watched) => {
        const read: Handler<T> = (...given) => watched(() => handler(...given));
        return this.run([claim], read, options, request);
      },
    });
  }

  /** Passes the request on if its range has just moved, and otherwise returns the refusal. */
  #forward<T>(
    claim: CheckedClaim,
    refusal: Refusal,
    options: HandlerOptions<T>,
  ): Result<T, Refusal> | Promise<Result<T, Refusal>> {
    const { moving } = this.#parts;
    if (moving === undefined || options.forward === undefined) return failed(refusal);
    const key = this.#admitter.keyOf(claim, options);
    const aged = { ...claim, operationAgeMs: this.#admitter.ageOf(claim, options) };
    return moving.ranges.forward(aged, key, refusal, options.forward);
  }

  #start<T>(
    request: RunningRequest,
    handler: Handler<T>,
    options: HandlerOptions<T>,
    claim: CheckedClaim,
  ): HandlerOperation {
    const { callChain = "", operationId } = claim;
    const { host, operations } = this.#parts;
    const { bodyDigest, parent, readOnly } = options;
    const { contexts } = request;
    const keeping = operationId === undefined ? "none" : readOnly === true ? "slow" : "all";
    const work = (started: HandlerOperation): Promise<T> => {
      const delivery = new OwnerDelivery(this.#parts, request, started, options);
      const isWanted = (): boolean => started.isAwaited(host.clock.nowMs());
      const setting = { timers: host.timers, chain: callChain, parent, isWanted };
      request.handler = started.handler = new RunningHandler(contexts, setting);
      started.bodyDigest = bodyDigest;
      if (bodyDigest !== undefined) Object.assign(contexts[0], { bodyDigest });
      const handle = (all: Some<StateContext>, open?: OpenState): T | Promise<T> => {
        if (open !== undefined)
          open.onFailed = () => void (started.isUncommitted = mayFreeId(claim));
        return handler(all, delivery, open);
      };
      const run = (): T | Promise<T> => this.#withState(contexts, request, handle, options);
      return this.#work(request, run, options, keeping, request.handler);
    };
    return operations.start(request, work, keeping);
  }

  /** Every context has a `state`, which refuses all calls unless it is replaced here. */
  #withState<T>(
    contexts: Some<RequestContext>,
    request: RunningRequest | undefined,
    handler: (contexts: Some<StateContext>, open?: OpenState) => T | Promise<T>,
    { isPosition }: HandlerOptions<T>,
  ): T | Promise<T> {
    const { states } = this.#parts;
    const all = contexts as Some<StateContext>;
    if (all.length > 1 || isPosition === true || states?.has(all[0].keyspace) !== true)
      return handler(all);
    return states.run(all[0], request, (open) => handler(all, open));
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

  #refuse(
    refusal: Refusal,
    claim: CheckedClaim,
    options: Pick<RunOptions, "readOnly" | "repeatable">,
  ): Result<never, Refusal> {
    const mayRunAgain = claim.operationAgeMs || this.#mayRepeat(claim, options);
    return mayRunAgain ? failed(refusal) : vouchForRepeats(failed(refusal));
  }

  /** The handler's outcome, if the lease has held without a break. */
  #release<T>(
    { admission, epoch }: RunningRequest,
    operation: HandlerOperation,
    outcome: NonNullable<HandlerOperation["outcome"]>,
  ): Result<T, Refusal> {
    const { warn } = this.#parts;
    const held = admission.assertStillHeld();
    if (!held.ok || !(operation.isConfirmed || operation.epoch === epoch)) {
      if (!outcome.ok && !(outcome.error.error instanceof Rejection)) warn(outcome.error.error);
      if (!held.ok) return held;
      const message = "an attempt under an earlier epoch was still running; repeat the operation";
      return failed(localRefusal("UNCERTAIN", message));
    }
    operation.isConfirmed = true;
    if (outcome.ok) return ok(outcome.value as T);
    const { error } = outcome.error;
    if (error instanceof Rejection) return failed(error.refusal);
    if (error instanceof StoreError) {
      const message = "the owner's store has failed; repeat the operation";
      return failed(localRefusal("UNCERTAIN", message));
    }
    if (!(error instanceof StrayWrite)) throw error;
    warn(error);
    const reason = error.mayHaveLanded ? "INTERNAL" : "INVALID";
    return failed(localRefusal(reason, error.message, { metadata: { cause: STRAY_WRITE } }));
  }

  /** If the range left before the client's next attempt, the new owner would run it again. */
  #finish(request: RunningRequest, operation: HandlerOperation, isUnheard: boolean): void {
    if (request.isContinued) return;
    if (!isUnheard || operation.isDelivered) return request.finish();
    const collected = this.#parts.queue.waitIn((operation.forDelivery ??= []), COLLECT_MS);
    void collected.then(() => request.finish());
    request.admission.finish();
  }
}

/** Names the key with its keyspace. The request has not been checked yet. */
function keyOf({ claim, headers }: Arrival): string | undefined {
  const given = claim?.key ?? headers?.["cadastre-key"];
  const key = given instanceof Uint8Array ? keyToHeader(given) : given;
  const keyspace = claim?.keyspace ?? headers?.["cadastre-keyspace"];
  return typeof key === "string" && typeof keyspace === "string" ? `${keyspace}/${key}` : undefined;
}

/** A caller may use one id for several keys. */
function operationOf({ claim, headers }: Arrival, key: string | undefined): string | undefined {
  const id = claim?.operationId
    ? operationIdToText(claim.operationId)
    : headers?.["cadastre-operation"];
  return typeof id === "string" && key !== undefined ? `${id} ${key}` : undefined;
}

function foreignAmong(claims: Some<CheckedClaim>, client: Client): Refusal | undefined {
  for (const claim of claims) {
    const refusal = foreignClaim(claim, client);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

function mayMissAnswer({ isAbandoned, untilMs }: Caller, nowMs: number): boolean {
  return nowMs > untilMs - TRANSIT_MS || isAbandoned?.() === true;
}

function mayBeOfStore(thrown: unknown): boolean {
  if (thrown instanceof StrayWrite) return false;
  return !(thrown instanceof Rejection) || thrown.refusal.reason === "UNCERTAIN";
}
