/**
 * The one table of a storage node's operations, running and recent (law 42, and
 * docs/reference/nodes.md). It decides what becomes of a repeat:
 *
 *   - for a handler, the repeat shares the result of the first attempt, unless that was a stream;
 *   - behind a proxy, which keeps no responses, it passes or is turned away;
 *   - at a replica, it is told that the read is still running.
 *
 * Running operations are never evicted; the node's limit on requests in flight bounds them.
 */

import type { Epoch } from "../../common/base/brands.ts";
import { failed, ok, type Result } from "../../common/base/result.ts";
import { localRefusal } from "../client/errors.ts";
import type { Clock } from "../client/ports.ts";
import { STILL_RUNNING } from "../client/routing/attempts/attempt.ts";
import type { Refusal } from "../../common/wire/api.ts";
import type { RequestContext, Some } from "../request/context.ts";
import { hasSameCredentials, isSameCaller, otherCaller } from "../request/operation.ts";
import type { KeysRead } from "../replication/mover.ts";
import type { RunningHandler } from "../request/running-handler.ts";
import { keysReadBy } from "./moving/store-reads.ts";
import { isWaiting, type Line, resumeAll } from "./node-queue.ts";
import { noReceipt } from "./repeats.ts";

/** What an entry costs beside its name and result, roughly. */
const ENTRY_BYTES = 256;
const SLOT_BYTES = 16;
/** A read that took this long may have ended between two attempts of a client that times out. */
const SLOW_READ_MS = 500;
/** For so long its result waits for the next attempt. It is longer than a client's backoff. */
const READ_KEPT_MS = 5_000;
/** This outlasts a repeat that was sent just before the first attempt was answered. */
const SPENT_MS = 10_000;
const CALLER_KEPT_MS = 300_000;
const PROXIED_WRITES_KEPT = 100_000;
const STILL_RUNNING_RETRY_MS = 20;
/** An abandoned write holds back its repeats only this long, because it may never be answered. */
export const UNATTENDED_MS = 60_000;
export const RUNNING_MESSAGE = "the operation is still running; repeat it later";

/** Which results are kept for repeats. */
export type Keeping = "all" | "slow" | "none";

/** What identifies an attempt of an operation. */
export interface Attempt {
  /** The operation's full name. */
  readonly name: string;
  /** The largest epoch of its keys. */
  readonly epoch: Epoch;
  readonly caller: string | undefined;
}

interface AdmittedAttempt extends Attempt {
  readonly contexts: Some<Pick<RequestContext, "operationAgeMs">>;
}

/** One run of a handler. Its epoch and caller are those of the attempt that started it. */
export class HandlerOperation {
  readonly name: string;
  readonly epoch: Epoch;
  readonly caller: string | undefined;
  bodyDigest: string | undefined;
  /** Set while it runs. */
  handler: RunningHandler | undefined;
  /** Set when a read has ended, if the ready store saw all that it read. */
  keysRead: KeysRead | undefined;
  /** The attempts that are waiting for `outcome`. */
  readonly forOutcome: Line = [];
  /** The attempts whose client has not heard the result, until a later one delivers it. */
  forDelivery: Line | undefined;
  /** undefined: the handler is running. */
  outcome: Result<unknown, { readonly error: unknown }> | undefined;
  /** Called when the handler has ended. */
  onEnd: (() => void) | undefined;
  /** An attempt has ended with the result while its client was still listening. */
  isDelivered = false;
  /** The result turns the caller's credentials down, so a repeat with others is run. */
  isDenied = false;
  /** The result is a failure that has left the key's state as it was, so the id stays free. */
  isUncommitted = false;
  /** The lease was checked after the handler had finished, and still held under `epoch`. */
  isConfirmed = false;
  /** Set for a read or an uncommitted write, which is repeated only until then, under `epoch`. */
  keptUntilMs: number | undefined;
  /** When an attempt was last seen to wait for the result. */
  wantedAtMs = 0;
  /** Set while the result is a stream that no attempt has taken yet. */
  stream: { take(): void } | undefined;
  /** The result's body was streamed or cancelled. A read runs again, and a write is refused. */
  isSpent = false;

  constructor({ caller, epoch, name }: Attempt) {
    this.name = name;
    this.epoch = epoch;
    this.caller = caller;
  }

  isAwaited(nowMs: number): boolean {
    return this.forOutcome.some((waiter) => isWaiting(waiter, nowMs));
  }
}

/** One attempt that a proxy has passed to its service. */
export interface ProxiedOperation extends Omit<Attempt, "epoch"> {
  isAnswered?: boolean;
  /** The state of the application's handler, if it is in this process. It may outlast the call. */
  handler?: "running" | "ended";
  /** The service has had a write of `routes.fetch`. */
  isSpent?: boolean;
  /** The service has had a write that it must not get again. */
  isFinal?: boolean;
  /** The service has failed without a change of its key's state, and may get the write again. */
  isUncommitted?: boolean;
  /** It repeats such a write, so only a receipt may answer it. Otherwise it gets this. */
  readonly withoutReceipt?: Refusal | undefined;
  endedAtMs: number;
}

interface ProxiedTerms {
  readonly isFromRoutes: boolean;
  /** The method is idempotent, or the service is declared repeatable. */
  readonly mayRepeat: boolean;
  /** The service's responses are stored with its state. */
  readonly hasReceipts?: boolean | undefined;
  /** The attempt states an age, so its sender may not have heard the earlier one's answer. */
  readonly isAged?: boolean | undefined;
}

export interface ReplicaOperation extends Pick<Attempt, "name"> {
  /** Whether the copy that is being read is still complete and recent. */
  readonly isValid: () => boolean;
}

type Work = (operation: HandlerOperation) => Promise<unknown>;

type Operation = HandlerOperation | ProxiedOperation | ReplicaOperation;

export interface DeduplicationLimits {
  /** Default: 100,000. */
  readonly maxOperations?: number | undefined;
  /** For ids and results together, estimated. Default: 64 MiB. */
  readonly maxBytes?: number | undefined;
}

export class Operations {
  readonly #clock: Clock;
  #running = new Map<string, Operation>();
  readonly #results: History<HandlerOperation>;
  /** It has a bound of its own, so that a proxy's writes do not push results out. */
  readonly #proxiedWrites = new History<ProxiedOperation>(PROXIED_WRITES_KEPT, Infinity);

  constructor(
    { maxOperations = 100_000, maxBytes = 64 * 1024 * 1024 }: DeduplicationLimits,
    clock: Clock,
  ) {
    this.#clock = clock;
    this.#results = new History(maxOperations, maxBytes);
  }

  running(name: string): Operation | undefined {
    return this.#running.get(name);
  }

  add(operation: Operation): void {
    this.#running.set(operation.name, operation);
  }

  remove({ name }: Operation): void {
    this.#running.delete(name);
    // V8 would keep replacing the table of an old Map in the old generation.
    if (this.#running.size === 0) this.#running = new Map();
  }

  /** Whether the operation is running here, or has been answered from here. */
  isKnown(name: string): boolean {
    return this.#running.has(name) || this.#results.get(name)?.isConfirmed === true;
  }

  /**
   * The run of a handler that an attempt repeats, if there is one. An attempt that states an age
   * may have been sent beside a slow one, and must not commit after its caller has got a failure.
   */
  find({ caller, contexts, epoch, name }: AdmittedAttempt): HandlerOperation | undefined {
    const operation = this.#results.get(name) ?? this.#running.get(name);
    if (!(operation instanceof HandlerOperation)) return undefined;
    const { isConfirmed, isDenied, isSpent, keptUntilMs, outcome } = operation;
    if (outcome === undefined) return operation;
    // A read may simply run again, and so may a write that has denied its caller.
    const isFree = operation.isUncommitted && !contexts[0].operationAgeMs;
    const isVoid = isFree || (isSpent && (keptUntilMs !== undefined || isDenied));
    if (!isVoid && (!isDenied || hasSameCredentials(operation.caller, caller))) {
      if (keptUntilMs === undefined && isConfirmed) return operation;
      if (operation.epoch === epoch && this.#clock.nowMs() < (keptUntilMs ?? Infinity))
        return operation;
    }
    // It denied other credentials, or it is an old read, or it ended without a lease and another
    // owner may have served the key since. Its result proves nothing, so it has to run again.
    this.#results.delete(name);
    return undefined;
  }

  /** An operation that throws is forgotten, so a repeat runs it again, unless it is spent. */
  start(attempt: Attempt, work: Work, keeping: Keeping): HandlerOperation {
    const operation = new HandlerOperation(attempt);
    void this.#run(operation, work, keeping);
    this.add(operation);
    return operation;
  }

  async #run(operation: HandlerOperation, work: Work, keeping: Keeping): Promise<void> {
    const { forOutcome, name } = operation;
    const startMs = this.#clock.nowMs();
    try {
      const value = await work(operation);
      const nowMs = this.#clock.nowMs();
      const isSlow = nowMs - startMs >= SLOW_READ_MS || forOutcome.length > 1;
      const kept = keeping === "all" && operation.isUncommitted ? "slow" : keeping;
      if (kept === "slow") operation.keptUntilMs = nowMs + READ_KEPT_MS;
      if (kept === "all" || (kept === "slow" && isSlow))
        this.#results.set(operation, ENTRY_BYTES + name.length + estimateBytes(value));
      operation.outcome = ok(value);
    } catch (error) {
      if (operation.isSpent && keeping === "all")
        this.#results.set(operation, ENTRY_BYTES + name.length);
      operation.outcome = failed({ error });
    }
    operation.keysRead = keysReadBy(operation.handler);
    operation.handler = undefined;
    this.remove(operation);
    resumeAll(forOutcome);
    operation.onEnd?.();
    operation.onEnd = undefined;
  }

  /**
   * A repeat never passes beside an earlier attempt, nor with another caller's credentials.
   * `routes.fetch` sends a repeat beside any attempt that is slow, and expects the node to run the
   * operation once. So its repeats are also turned away for a while after that attempt has ended.
   */
  beginProxied(
    { caller, name }: Omit<Attempt, "epoch">,
    terms: ProxiedTerms,
  ): Result<ProxiedOperation, Refusal> {
    const earlier = this.#running.get(name) ?? this.#proxiedWrites.get(name);
    const refusal = earlier && "endedAtMs" in earlier && this.#objection(earlier, caller, terms);
    const mayHaveReceipt = refusal && terms.hasReceipts === true && isForWantOfResult(refusal);
    if (refusal && !mayHaveReceipt) return failed(refusal);
    const operation = { name, caller, endedAtMs: Infinity, withoutReceipt: refusal || undefined };
    this.add(operation);
    return ok(operation);
  }

  /** `isKept`: it is a write that its repeats must know of. Further calls do nothing. */
  endProxied(operation: ProxiedOperation, isKept: boolean): void {
    if (this.#running.get(operation.name) !== operation) return;
    operation.endedAtMs = this.#clock.nowMs();
    this.remove(operation);
    if (isKept) this.#proxiedWrites.set(operation, 0);
  }

  #objection(
    earlier: ProxiedOperation,
    caller: string | undefined,
    { isAged, isFromRoutes, mayRepeat }: ProxiedTerms,
  ): Refusal | undefined {
    const agoMs = this.#clock.nowMs() - earlier.endedAtMs;
    if (agoMs >= CALLER_KEPT_MS) return undefined;
    if (earlier.isUncommitted === true && isAged !== true) return undefined;
    if (!isSameCaller(earlier.caller, caller)) return otherCaller();
    if (isFromRoutes && earlier.isSpent === true && agoMs < SPENT_MS) {
      const message = "the service has had this operation, and a proxy keeps no responses";
      return localRefusal("EXPIRED_ID", message);
    }
    if (earlier.isFinal === true) return noReceipt();
    if (agoMs >= (earlier.handler === "running" ? UNATTENDED_MS : 0)) return undefined;
    if (isFromRoutes) return localRefusal("UNCERTAIN", RUNNING_MESSAGE);
    if (earlier.handler === "ended" && mayRepeat) return undefined;
    // The proxy that took the request sends it again, as it does while a range is handed over.
    const details = { metadata: { cause: STILL_RUNNING }, retryAfterMs: STILL_RUNNING_RETRY_MS };
    return localRefusal("TRANSIENT", RUNNING_MESSAGE, details);
  }
}

function isForWantOfResult({ metadata, reason }: Refusal): boolean {
  return reason === "EXPIRED_ID" && metadata["cause"] !== "credentials";
}

/** What the repeat of a write gets, if its result is spent. */
export function spentRefusal(): Refusal {
  const message =
    "the operation has run, and its response was streamed or cancelled, so it cannot be repeated";
  return localRefusal("EXPIRED_ID", message, { metadata: { cause: "stream" } });
}

/** Operations that have ended. They are bounded by count and by size, and the oldest go first. */
class History<Ended extends Operation> {
  readonly #countMax: number;
  readonly #bytesMax: number;
  readonly #entries = new Map<string, { readonly operation: Ended; readonly bytes: number }>();
  /** Kept between evictions, because a new iterator would step over every deleted entry again. */
  #oldest = this.#entries.keys();
  #deletedCount = 0;
  #bytes = 0;

  constructor(countMax: number, bytesMax: number) {
    this.#countMax = countMax;
    this.#bytesMax = bytesMax;
  }

  get(name: string): Ended | undefined {
    return this.#entries.get(name)?.operation;
  }

  set(operation: Ended, bytes: number): void {
    if (bytes > this.#bytesMax) return;
    this.delete(operation.name);
    this.#entries.set(operation.name, { operation, bytes });
    this.#bytes += bytes;
    while (this.#entries.size > this.#countMax || this.#bytes > this.#bytesMax) {
      this.delete(this.#oldest.next().value ?? operation.name);
    }
  }

  delete(name: string): void {
    const entry = this.#entries.get(name);
    if (entry === undefined) return;
    this.#bytes -= entry.bytes;
    this.#entries.delete(name);
    if (++this.#deletedCount < this.#entries.size) return;
    // An iterator that does not advance keeps every table alive that V8 has replaced since.
    [this.#oldest, this.#deletedCount] = [this.#entries.keys(), 0];
  }
}

/** The memory that a value keeps alive, as far as its enumerable parts show. */
function estimateBytes(root: unknown): number {
  let bytes = 0;
  const seen = new Set<object>();
  const pending = [root];
  while (pending.length > 0) {
    const value = pending.pop();
    bytes += SLOT_BYTES;
    if (typeof value === "string") bytes += 2 * value.length;
    if (typeof value !== "object" || value === null || seen.has(value)) continue;
    seen.add(value);
    if (ArrayBuffer.isView(value)) pending.push(value.buffer);
    else if (value instanceof ArrayBuffer) bytes += value.byteLength;
    else {
      const isCollection = value instanceof Map || value instanceof Set;
      for (const part of isCollection ? value : Object.values(value)) pending.push(part);
    }
  }
  return bytes;
}
