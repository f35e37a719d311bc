/**
 * An upstream request to another node. It speaks the protocol of `routes.fetch`, so only a response
 * with our mark is the service's. The node may freeze with the connection open, so the request also
 * watches the map.
 */

import type { Duplex } from "node:stream";
import { failed, type Result } from "../../common/base/result.ts";
import { localRefusal } from "../client/errors.ts";
import { Attempt } from "../client/routing/attempts/attempt.ts";
import type { AttemptControl } from "../client/routing/types.ts";
import type { Signal } from "../client/signals.ts";
import type { ResponseHead } from "../http-client/response-head.ts";
import { failureOf } from "../http/fetch.ts";
import { ANSWERED_HEADER } from "../http/response.ts";
import type { Call } from "./caller/call.ts";
import { HELD_HEADER, responseHeaders } from "./headers.ts";
import type { UpstreamOptions } from "./upstream-request.ts";
import { HttpUpstreamRequest } from "./http-upstream-request.ts";

const PROCESSING = 102;
/** A mesh or a rate limiter gives these statuses for a node that it has not reached. */
const INTERMEDIARY_STATUSES: ReadonlySet<unknown> = new Set([429, 502, 503, 504]);
const REFUSAL_BYTES_MAX = 256 * 1024;
/**
 * `node.http` sends no status 102 and reads the whole body first, so it gets it after this time.
 */
const ACCEPT_WAIT_MS = 2_000;
/** A former owner is left after one whole period of this length in which nothing came from it. */
const QUIET_MS = 500;

export interface NodeUpstreamOptions extends UpstreamOptions {
  readonly address: string;
  readonly epoch: number;
  /** Whether the map shows that the node has lost the key. */
  readonly isDeposed: () => boolean;
  readonly control: AttemptControl | undefined;
  /** How long the node gets to accept or send back a write that cannot be repeated. */
  readonly timeoutMs: number;
}

export class NodeUpstreamRequest extends HttpUpstreamRequest {
  readonly #options: NodeUpstreamOptions;
  /** What had been read at the last check, if the node had lost the key by then. */
  #bytesAtLoss: number | undefined;
  /** A response without our mark has begun. Its body may yet show that it is a node's rejection. */
  #mayBeStray = false;
  /** The request is waiting at the node for a restart of its service. */
  #isHeld = false;
  /** A response without our mark, and what has come of its body. */
  #rejection: { readonly head: ResponseHead; readonly chunks: Buffer[]; bytes: number } | undefined;

  constructor(call: Call, options: NodeUpstreamOptions) {
    super(call, options);
    this.#options = options;
  }

  get isServedElsewhere(): boolean {
    // `node.http` sends no status 102, so a node that has not objected in time counts too.
    return this.isAccepted || (this.isReached && this.ageMs >= ACCEPT_WAIT_MS);
  }

  override look(): void {
    super.look();
    const isPatient = !this.call.isIdempotent && this.ageMs < this.#options.timeoutMs;
    if (!this.call.isIdempotent && !isPatient && !this.isAccepted)
      this.cut("it did not accept the request in time");
    if (this.isOver || !this.isReached || this.ageMs % QUIET_MS !== 0) return;
    if (this.ageMs >= ACCEPT_WAIT_MS) this.acceptBody();
    const { bytesRead = 0, isPaused = false } = this.exchange ?? {};
    const mayComeBack = isPatient && this.#isHeld && !this.isCommitted;
    // The rest of a finished response may be waiting for a slow caller to read it.
    const isSuspect = this.isAccepted && !isPaused && !mayComeBack && this.#options.isDeposed();
    const bytes = isSuspect ? bytesRead : undefined;
    if (isSuspect && bytes === this.#bytesAtLoss) this.cut("it fell silent and lost the range");
    this.#bytesAtLoss = bytes;
  }

  /** The route cache must not count an impatient caller as a failure of the node. */
  override onCallerGone(): void {
    const { control } = this.#options;
    if (control instanceof Attempt && !this.isAccepted) control.isUnheard = true;
    if (this.isReached) this.accept();
    super.onCallerGone();
  }

  onInterim({ headers, statusCode }: ResponseHead): void {
    this.#isHeld = HELD_HEADER in headers;
    if (statusCode === PROCESSING) this.accept();
    if (this.isAccepted && !this.isOver) this.acceptBody();
  }

  override onResponse(head: ResponseHead): void {
    if (head.headers[ANSWERED_HEADER] !== undefined) return super.onResponse(head);
    this.#mayBeStray = !INTERMEDIARY_STATUSES.has(head.statusCode);
    this.#rejection = { head, chunks: [], bytes: 0 };
    this.call.body?.stop();
  }

  override onData(chunk: Buffer): boolean {
    const rejection = this.#rejection;
    if (rejection === undefined) return super.onData(chunk);
    rejection.chunks.push(chunk);
    rejection.bytes += chunk.length;
    if (rejection.bytes > REFUSAL_BYTES_MAX) this.cut("the response is not a node's");
    return true;
  }

  override onEnd(last: Buffer | undefined, rawTrailers: readonly string[]): void {
    const rejection = this.#rejection;
    if (rejection === undefined) return super.onEnd(last, rawTrailers);
    if (last !== undefined) this.onData(last);
    if (!this.isOver) this.#onRejected(rejection.head, Buffer.concat(rejection.chunks));
  }

  override onUpgrade(head: ResponseHead, far: Duplex): void {
    if (head.headers[ANSWERED_HEADER] !== undefined) return super.onUpgrade(head, far);
    far.destroy();
    this.#mayBeStray = true;
    this.cut("it accepted a WebSocket without checking its lease; call attach(server) there");
  }

  protected override get isServedHere(): boolean {
    return false;
  }

  protected override acceptBody(): void {
    if (!this.#isHeld || this.isCommitted) super.acceptBody();
  }

  /**
   * A node may still send the request back. Giving up a write that cannot be repeated only makes it
   * fail, so we wait for that even if the map names another owner by then (decision 0102).
   */
  protected override onSent(): void {
    const { control } = this.#options;
    if (!this.call.isIdempotent && control instanceof Attempt) control.keepOpen();
  }

  protected override describe({ message }: Error): string {
    return message;
  }

  protected override signalOf(why: string, facts: object = {}): Signal {
    const { address } = this.#options;
    const metadata = { address, ...(this.isReached ? facts : { connected: "false" }) };
    const reason = this.isReached ? "UNCERTAIN" : "TRANSIENT";
    return { refusal: localRefusal(reason, `${address}: ${why}`, { metadata }), isAnswered: false };
  }

  protected override fail(signal: Signal): void {
    if (this.#mayBeStray && !signal.isAnswered) this.call.noteStrayAnswer(this.#options.epoch);
    super.fail(signal);
  }

  #onRejected(head: ResponseHead, body: Buffer): void {
    const { call } = this;
    const fail = (why: string, facts?: object): Result<never, Signal> =>
      failed(this.signalOf(why, facts));
    const failure = failureOf(head, body, {
      address: this.#options.address,
      method: call.method,
      fail,
    });
    if (failure.ok) return;
    if (!failure.error.isAnswered && failure.error.refusal.reason !== "UNCERTAIN") {
      call.passRejection = () => call.reply.send(head, responseHeaders(head), body);
    }
    this.fail(failure.error);
  }
}
