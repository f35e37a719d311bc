/**
 * A request from its admission to its end, whatever its transport, and the list of those that are
 * running on one range. A hand-over waits for them, and uses the times of recent ones to decide
 * whether waiting is worth a pause (law 40).
 *
 * A request whose response is streamed is in the same list. It is cut when its range leaves, and
 * once it has become an open-ended stream, a hand-over no longer waits for it. A proxied read that
 * has no response yet may be a long poll, so a hand-over can have it repeated at the next owner.
 */

import type { Epoch } from "../../../common/base/brands.ts";
import { type Link, LinkedList } from "../../../common/base/collections/linked-list.ts";
import { type Span, spanContains } from "../../../common/base/span.ts";
import type { Clock } from "../../client/ports.ts";
import type { JointAdmission } from "../../fence/guard/admission.ts";
import type { RequestContext, Some } from "../../request/context.ts";
import type { Writer } from "../writer.ts";

/** For so long the slowest request stands for those to come. */
const MEMORY_MS = 60_000;
/** A read that has had no response for so long is taken for a long poll. */
export const POLL_MS = 2_000;

/** Why a proxied request is cut. "sick": the lease holds, but the range fails its health check. */
export type CutCause = "planned" | "sick" | "leaseLost";

export class RunningRequest implements Writer {
  readonly admission: JointAdmission;
  readonly caller: string | undefined;
  /** When it was admitted or, for a long poll, when its response began. */
  startMs: number;
  /** The admitter adds a context and a signal for each key. */
  readonly contexts = [] as unknown as Some<RequestContext> & RequestContext[];
  /** The signals of the leases. A handler may replace those in its contexts. */
  readonly signals: AbortSignal[] = [];
  /** A request with several keys, or one whose range was split, is listed by several ranges. */
  readonly places: { readonly list: RunningRequests; readonly link: Link }[] = [];
  /** The full name of its operation. */
  name = "";
  /** The largest epoch of its keys. */
  epoch = 0 as Epoch;
  hasWritten = false;
  handler: Writer["handler"];
  keyspaces: Writer["keyspaces"];
  isSecret: Writer["isSecret"];
  /** It would write to several ranges with replicas, so only an earlier attempt can answer it. */
  isParted = false;
  /** A hand-over waits for this request. */
  isAwaited = true;
  /** It is a proxied read without a response so far, which the proxy can repeat elsewhere. */
  isMovable = false;
  /** The application has begun to release the range, so the result may miss its last flush. */
  isCutOff = false;
  /** The handler has read its signal, so it may have returned early because of it. */
  isWatching = false;
  /** Set for a request that may wait for its keys: whether its ranges still take new work. */
  areRangesOpen: (() => boolean) | undefined;
  /** While a response is streamed: the list of the range that contains its key, and may cut it. */
  streamOwner: RunningRequests | undefined;
  /** Called when a streamed response's range leaves. */
  onCut: ((cause: CutCause) => void) | undefined;
  /** Its handler has returned a stream, which finishes the request. */
  isContinued = false;
  /** Called when it is no longer awaited. */
  onYielded: (() => void) | undefined;
  readonly #clock: Clock;

  constructor(admission: JointAdmission, caller: string | undefined, clock: Clock) {
    this.admission = admission;
    this.caller = caller;
    this.startMs = clock.nowMs();
    this.#clock = clock;
  }

  /** The handler may have ended early, or too late for the range's last flush. */
  get isInterrupted(): boolean {
    return this.isCutOff || (this.isWatching && this.signals.some(({ aborted }) => aborted));
  }

  /** Whether the handler may still start, after a wait for its keys. */
  get mayStart(): boolean {
    return !this.isCutOff && this.admission.assertStillHeld().ok && this.areRangesOpen?.() === true;
  }

  /** A streamed response cannot be held back for a last check, so each of its writes asks this. */
  get mayStream(): boolean {
    return this.streamOwner !== undefined && this.admission.assertStillHeld().ok;
  }

  /** This may run inside a step of the seat, so the proxy hears of it afterwards. */
  cutStream(isSick: boolean): void {
    this.streamOwner = undefined;
    const cause = isSick ? "sick" : "planned";
    queueMicrotask(() => this.onCut?.(this.admission.assertStillHeld().ok ? cause : "leaseLost"));
  }

  /** The time that a long poll has waited says nothing about how long other requests take. */
  endPoll(): void {
    if (!this.isMovable) return;
    this.isMovable = false;
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.startMs >= POLL_MS) this.startMs = nowMs;
  }

  /** From now on a hand-over does not wait for the request, and cuts its stream (law 40). */
  yieldToHandOver(): void {
    if (!this.isAwaited) return;
    this.isAwaited = false;
    this.endPoll();
    for (const { list } of this.places) list.noteEnd(this, this.#clock.nowMs());
    this.admission.finish();
    this.onYielded?.();
  }

  /** Further calls do nothing. */
  finish(): void {
    this.streamOwner = this.onCut = undefined;
    for (const { link } of this.places) link.remove();
    this.yieldToHandOver();
  }
}

export class RunningRequests {
  /** Called whenever the last awaited request ends. */
  readonly onIdle: Set<() => void> = new Set();
  readonly #running = new LinkedList<RunningRequest>();
  #awaitedCount = 0;
  #longestMs = 0;
  #longestAtMs = 0;

  /** Takes over the requests of the ranges that this one, which covers `span`, continues. */
  adopt(earlier: readonly RunningRequests[], span: Span): void {
    const running = earlier.flatMap((list) => list.#running.toArray());
    for (const request of running) {
      if (request.streamOwner !== undefined && spanContains(span, request.contexts[0].position))
        request.streamOwner = this;
      if (request.isAwaited || request.streamOwner === this) this.add(request);
    }
  }

  /** No request is running that a hand-over would wait for. */
  get isIdle(): boolean {
    return this.#awaitedCount === 0;
  }

  get hasStreams(): boolean {
    return this.#running.toArray().some(({ streamOwner }) => streamOwner === this);
  }

  /** The requests that a hand-over would wait for. */
  awaited(): RunningRequest[] {
    return this.#running.toArray().filter(({ isAwaited }) => isAwaited);
  }

  /** The time of the slowest request that has ended recently, or 0. */
  longestMs(nowMs: number): number {
    return nowMs - this.#longestAtMs < MEMORY_MS ? this.#longestMs : 0;
  }

  add(request: RunningRequest): void {
    if (request.places.some(({ list }) => list === this)) return;
    request.places.push({ list: this, link: this.#running.push(request) });
    if (request.isAwaited) this.#awaitedCount++;
  }

  noteEnd(request: RunningRequest, nowMs: number): void {
    this.#awaitedCount--;
    if (nowMs - request.startMs >= this.longestMs(nowMs)) {
      this.#longestMs = nowMs - request.startMs;
      this.#longestAtMs = nowMs;
    }
    if (this.onIdle.size > 0 && this.isIdle) for (const wake of this.onIdle) wake();
  }

  /** The results of the requests that are still running must not reach their callers. */
  cutOff(): void {
    for (const request of this.#running.toArray()) request.isCutOff = true;
  }

  cutStreams(isSick: boolean): void {
    for (const one of this.#running.toArray()) if (one.streamOwner === this) one.cutStream(isSick);
  }
}
