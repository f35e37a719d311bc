/**
 * A leg to another node. It speaks the protocol of `routes.fetch`, so only a response with our mark
 * is the service's. The node may freeze with the connection open, so the leg also watches the map.
 */

import type { ClientRequest, IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { failed, type Result } from "../../common/base/result.ts";
import { localRefusal } from "../client/errors.ts";
import { Attempt } from "../client/routing/attempts/attempt.ts";
import type { AttemptControl } from "../client/routing/types.ts";
import type { Signal } from "../client/signals.ts";
import { readBody } from "../http/body.ts";
import { failureOf } from "../http/fetch.ts";
import { ANSWERED_HEADER } from "../http/response.ts";
import type { Call } from "./caller/call.ts";
import { HELD_HEADER, responseHeaders } from "./headers.ts";
import type { LegOptions } from "./leg.ts";
import { HttpLeg } from "./http-leg.ts";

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

export interface NodeLegOptions extends LegOptions {
  readonly address: string;
  readonly epoch: number;
  /** Whether the map shows that the node has lost the key. */
  readonly isDeposed: () => boolean;
  readonly control: AttemptControl | undefined;
  /** How long the node gets to accept or send back a write that cannot be repeated. */
  readonly timeoutMs: number;
}

export class NodeLeg extends HttpLeg {
  readonly #options: NodeLegOptions;
  /** What had been read at the last check, if the node had lost the key by then. */
  #bytesAtLoss: number | undefined;
  /** A response without our mark has begun. Its body may yet show that it is a node's rejection. */
  #mayBeStray = false;
  /** The request is waiting at the node for a restart of its service. */
  #isHeld = false;

  constructor(call: Call, outgoing: ClientRequest, options: NodeLegOptions) {
    super(call, outgoing, options);
    this.#options = options;
    outgoing.on("information", ({ headers, statusCode }) => {
      this.#isHeld = HELD_HEADER in headers;
      if (statusCode === PROCESSING) this.accept();
      if (this.isAccepted && !this.isOver) this.acceptBody();
    });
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
    const { socket } = this.outgoing;
    const mayComeBack = isPatient && this.#isHeld && !this.isCommitted;
    // The rest of a finished response may be waiting for a slow caller to read it.
    const isSuspect =
      this.isAccepted && !this.isHeldBack && !mayComeBack && this.#options.isDeposed();
    const bytes = isSuspect ? (socket?.bytesRead ?? 0) : undefined;
    if (isSuspect && bytes === this.#bytesAtLoss) this.cut("it fell silent and lost the range");
    this.#bytesAtLoss = bytes;
  }

  /** The route cache must not count an impatient caller as a failure of the node. */
  override onCallerGone(): void {
    if (this.isReached) this.accept();
    super.onCallerGone();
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

  protected override onResponse(incoming: IncomingMessage): void {
    if (incoming.headers[ANSWERED_HEADER] !== undefined) return super.onResponse(incoming);
    this.#mayBeStray = !INTERMEDIARY_STATUSES.has(incoming.statusCode);
    this.call.body?.stop();
    readBody(incoming, REFUSAL_BYTES_MAX).then(
      (body) => this.#onRefused(incoming, body),
      (error: Error) => this.cut(error.message),
    );
  }

  protected override onUpgrade(incoming: IncomingMessage, near: Duplex, far: Duplex): void {
    if (incoming.headers[ANSWERED_HEADER] !== undefined)
      return super.onUpgrade(incoming, near, far);
    far.destroy();
    this.#mayBeStray = true;
    this.cut("it accepted a WebSocket without checking its lease; call attach(server) there");
  }

  protected override fail(signal: Signal): void {
    if (this.#mayBeStray && !signal.isAnswered) this.call.noteStrayAnswer(this.#options.epoch);
    super.fail(signal);
  }

  #onRefused(incoming: IncomingMessage, body: Buffer | undefined): void {
    if (this.isOver || body === undefined) return this.cut("the response is not a node's");
    const { call } = this;
    const fail = (why: string, facts?: object): Result<never, Signal> =>
      failed(this.signalOf(why, facts));
    const failure = failureOf(incoming, body, {
      address: this.#options.address,
      method: call.method,
      fail,
    });
    if (failure.ok) return;
    if (!failure.error.isAnswered && failure.error.refusal.reason !== "UNCERTAIN") {
      call.passRejection = () => call.reply.send(incoming, responseHeaders(incoming), body);
    }
    this.fail(failure.error);
  }
}
