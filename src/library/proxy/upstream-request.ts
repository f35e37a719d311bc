/**
 * One attempt to have a call answered: by another node, by this node's service, or by the
 * application in this process. An upstream request passes three points, and what a failure means
 * depends on the last one:
 *
 *   1. reached: bytes may have arrived, so the outcome of a failure is unknown;
 *   2. accepted: the owner has admitted the request, so the deadline no longer applies;
 *   3. committed: the caller has the response's headers, so a failure breaks its connection.
 */

import { failed, ok, type Result } from "../../common/base/result.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { localRefusal } from "../client/errors.ts";
import type { Signal } from "../client/signals.ts";
import { isReadMethod } from "../http/answer.ts";
import { type CutCause, POLL_MS, type RunningRequest } from "../node/life/running-requests.ts";
import type { ProxiedOperation } from "../node/operations.ts";
import { BROKEN, type Call, MOVED, type OpenUpstream } from "./caller/call.ts";
import { LOOK_MS } from "./caller/open-calls.ts";

/**
 * A write whose caller has left counts as running until the service has ended its response (law
 * 56). Some handlers never do that, and must not keep their range and their connection for ever.
 */
const ABANDONED_MS = 900_000;
/** From this time on, such a write leaves its place in `maxInFlight` to others, as a poll does. */
const ABANDONED_PLACE_MS = 10_000;
/**
 * A planned change leaves a new WebSocket open for so long. Socket.IO pauses its polling while it
 * upgrades, and if the socket closes just then, it hears nothing until its heartbeat times out.
 */
const SETTLE_MS = 500;
const DOWN_RETRY_MS = 100;
const LEFT = "the key's range left its owner during the request";

export type Outcome = Result<undefined, Signal>;

export interface UpstreamOptions {
  /** Set if the request goes to this node's service with a key. */
  readonly admitted?: RunningRequest | undefined;
  /** Set if the admitted request has an id that another could repeat. */
  readonly operation?: ProxiedOperation | undefined;
  /** For a service with state: the request may not run, and gets this if it has no receipt. */
  readonly withoutReceipt?: Refusal | undefined;
  readonly onAccepted?: (() => void) | undefined;
  /** Called if the admitted request is a read or an abandoned write, and long unanswered. */
  readonly onLongPoll?: (() => void) | undefined;
}

export abstract class UpstreamRequest implements OpenUpstream {
  /** Resolves when the request is committed, or has failed before that. */
  readonly outcome: Promise<Outcome>;
  /** It is a WebSocket or a read's event stream, and so may be closed at any planned moment. */
  isStream = false;
  protected readonly call: Call;
  protected isReached = false;
  protected isAccepted = false;
  protected isCommitted = false;
  protected isOver = false;
  /** It is counted in looks, so a stall of this process does not time anything out. */
  protected ageMs = 0;
  readonly #options: UpstreamOptions;
  #resolve: ((outcome: Outcome) => void) | undefined;
  #isAnnounced = false;
  #isOpenEnded = false;
  #orphanedAtMs = Infinity;
  #settledAtMs = Infinity;

  constructor(call: Call, options: UpstreamOptions) {
    this.call = call;
    this.#options = options;
    this.outcome = new Promise((resolve) => (this.#resolve = resolve));
    call.upstream = this;
    call.passRejection = undefined;
    if (options.admitted === undefined) return;
    options.admitted.isMovable = call.isMovable;
    options.admitted.onCut = (cause) => this.#onCut(cause);
  }

  get isSettledStream(): boolean {
    return this.ageMs >= this.#settledAtMs;
  }

  look(): void {
    this.ageMs += LOOK_MS;
    if (this.isSettledStream) this.#options.admitted?.yieldToHandOver();
    if (this.ageMs >= POLL_MS && this.isReached && this.#options.admitted?.isMovable === true)
      this.#options.onLongPoll?.();
    const abandonedMs = this.ageMs - this.#orphanedAtMs;
    if (abandonedMs > ABANDONED_MS) this.cut("the caller has left");
    else if (abandonedMs > ABANDONED_PLACE_MS && !this.isCommitted) this.#options.onLongPoll?.();
    if (this.mayWrite() && this.isAccepted && this.ageMs > LOOK_MS) this.#announce();
  }

  onCallerGone(): void {
    const { method, request } = this.call;
    // Closing an event stream is how its caller cancels it, and it may have no other end.
    const isCancelled = this.#isOpenEnded && !this.#isWatched;
    const isWorking = this.isReached && !isCancelled && request.complete;
    if (isWorking && this.#options.admitted && !isReadMethod(method))
      this.#orphanedAtMs = this.ageMs;
    else this.cut("the caller has left");
  }

  /** After a planned cut, a read without a response is sent again, and nothing has failed. */
  cut(why: string, isPlanned = false): void {
    if (this.isOver) return;
    if (!this.isCommitted)
      return this.fail(isPlanned && this.isReached ? this.#plannedSignal(why) : this.signalOf(why));
    this.isOver = true;
    this.abort();
    this.closeResponse(isPlanned);
    this.end();
  }

  /** The caller has left, and the response is read only to see its end. */
  protected get isDiscarding(): boolean {
    return this.#orphanedAtMs < Infinity && (!this.#isOpenEnded || this.#isWatched);
  }

  protected get isServedHere(): boolean {
    return true;
  }

  /** Stops the receiver. */
  protected abstract abort(): void;

  /** The still-held check (law 15), which comes before every write in either direction. */
  protected mayWrite(): boolean {
    if (!this.isOver && this.#options.admitted?.mayStream === false) this.cut(LEFT);
    return !this.isOver;
  }

  protected signalOf(why: string): Signal {
    const refusal = this.isReached
      ? localRefusal("UNCERTAIN", why, { metadata: { cause: BROKEN } })
      : localRefusal("TRANSIENT", why, {
          retryAfterMs: DOWN_RETRY_MS,
          metadata: { cause: "unready" },
        });
    return { refusal, isAnswered: true };
  }

  /** An EventSource reconnects after a clean end. Any other caller could take one for success. */
  protected closeResponse(isPlanned: boolean): void {
    const { from, method, reply } = this.call;
    if (isPlanned && this.isStream && method === "GET" && from !== "routes") reply.writers.end();
    else reply.break();
  }

  protected accept(): void {
    if (this.isAccepted || this.isOver) return;
    const { body, from, isRepeat, isResendable, request } = this.call;
    this.isAccepted = true;
    this.call.dropSignal();
    // An owner can accept a write, hold it for a restart of its service, and then send it back.
    if (from !== "outside" || (!isResendable && this.isServedHere)) body?.forget();
    this.acceptBody();
    const isLarge =
      body !== undefined &&
      !(Number(request.headers["content-length"]) < request.readableHighWaterMark);
    if (isLarge || isRepeat) this.#announce();
    this.#options.onAccepted?.();
  }

  protected acceptBody(): void {
    this.call.body?.accept();
  }

  /** The receiver has begun to answer, so a hand-over waits for the rest. */
  protected endPoll(): void {
    this.#options.admitted?.endPoll();
  }

  /** Events that answer a write are its result, which no reconnect could fetch again. */
  protected commit(isOpenEnded: boolean): void {
    this.isCommitted = true;
    this.#isOpenEnded = isOpenEnded;
    this.isStream = isOpenEnded && isReadMethod(this.call.method);
    this.endPoll();
    if (this.#options.operation) this.#options.operation.isAnswered = true;
    this.accept();
    this.call.body?.forget();
    if (this.isStream) this.#settledAtMs = this.ageMs + (this.call.socket ? SETTLE_MS : 0);
    if (this.isSettledStream) this.#options.admitted?.yieldToHandOver();
    this.#resolve?.(ok(undefined));
  }

  protected fail(signal: Signal): void {
    this.isOver = true;
    this.abort();
    this.end();
    this.call.noteFailure(signal, this.isAccepted);
    this.#resolve?.(failed(signal));
  }

  protected end(): void {
    this.isOver = true;
    this.#options.admitted?.finish();
    this.call.onUpstreamEnded();
  }

  /** The caller may repeat the request, and only the connection shows when the service is done. */
  get #isWatched(): boolean {
    return this.call.isIdChosen && this.#options.operation?.handler === undefined;
  }

  /** The request may be what has made the service sick, so it is not passed on without a limit. */
  #onCut(cause: CutCause): void {
    this.cut(LEFT, cause === "planned" || (cause === "sick" && this.isStream));
  }

  /** Proxies and clients of every release repeat after TRANSIENT, and count no failure. */
  #plannedSignal(why: string): Signal {
    const refusal = this.call.isMovable
      ? localRefusal("TRANSIENT", why, { retryAfterMs: 1, metadata: { cause: MOVED } })
      : localRefusal("UNCERTAIN", why);
    return { refusal, isAnswered: true };
  }

  /** Tells the forwarding proxy, with status 102, that the request is accepted. */
  #announce(): void {
    const { from, isClosed, reply } = this.call;
    if (from !== "proxy" || this.#isAnnounced || isClosed) return;
    const { response } = reply;
    this.#isAnnounced = true;
    if (!response.headersSent) {
      if (!this.isCommitted) response.writeProcessing();
    } else if (Reflect.get(response, "_headerSent") === false) {
      // After `writeHead`, Node holds the headers until the body begins. Sending them instead would
      // complete a response without a body before its handler has finished.
      response.socket?.write("HTTP/1.1 102 Processing\r\n\r\n");
    }
  }
}
