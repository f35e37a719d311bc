/**
 * One request of a caller, from its arrival until its response has ended. It is sent in one or more
 * upstream requests, one at a time, and remembers what they mean for sending it again.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { STILL_RUNNING } from "../../client/routing/attempts/attempt.ts";
import type { Signal } from "../../client/signals.ts";
import { reasonRow } from "../../../common/wire/errors.ts";
import { isReadMethod } from "../../http/answer.ts";
import { certificateOf } from "../../http/caller.ts";
import { ANSWERED_HEADER, UNCOMMITTED_HEADER } from "../../http/response.ts";
import { isIdempotentMethod } from "../../node/repeats.ts";
import { hasBody, OWNER_HEADER } from "../headers.ts";
import type { FirstHop } from "./first-hop.ts";
import { ReplayBody, type ReplayBudget } from "./replay-body.ts";
import { Reply } from "./reply.ts";

export const REPEATS_MAX = 3;
/** A request that makes its service crash must not be carried to every owner in turn (law 44). */
const DEATHS_MAX = 2;
/** The `cause` with which an owner sends a read back unanswered, for a planned change. */
export const MOVED = "moved";
/** The `cause` with which an owner reports a request that was cut without a plan. */
export const BROKEN = "broken";

export interface Incoming {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** The connection of a WebSocket handshake. */
  readonly socket?: Duplex | undefined;
  /** Runs the application in this process. For a WebSocket it takes the socket to use. */
  readonly next?: ((socket?: Duplex) => unknown) | undefined;
}

/** What a call and its proxy can ask of the upstream request that is under way. */
export interface OpenUpstream {
  readonly isStream: boolean;
  /** It is a stream, and not a WebSocket whose client may still be switching over to it. */
  readonly isSettledStream: boolean;
  /** Another node has taken the request. */
  readonly isServedElsewhere?: boolean;
  /** Called ten times a second, in place of a timer for each request. */
  look(): void;
  onCallerGone(): void;
  cut(why: string, isPlanned?: boolean): void;
}

export class Call {
  readonly request: IncomingMessage;
  readonly reply: Reply;
  readonly socket: Duplex | undefined;
  readonly url: string;
  readonly method: string;
  /** The fingerprint of the connection's client certificate, or the empty string. */
  readonly certificate: string;
  readonly body: ReplayBody | undefined;
  /** It is cleared when it has been used, because an application takes a request only once. */
  next: Incoming["next"];
  /** Another proxy and `routes.fetch` have chosen this node, and repeat the request themselves. */
  from: "outside" | "proxy" | "routes" = "outside";
  /** The proxy that has forwarded the request has sent it before. */
  isRepeat = false;
  /** The caller has chosen the operation id, and so may send it again at any time. */
  isIdChosen = false;
  /** The key's owner keeps receipts, and runs no write again for which it has none. */
  hasReceipts = false;
  /** Who sent the request, if it has a key and `isOperation` (http/caller.ts). */
  caller: string | undefined;
  /** Where the caller has connected, if the proxy that has forwarded the request proves it. */
  firstHop: FirstHop | undefined;
  /** Set by an owner with state: whether a response with this status leaves the id free. */
  leavesIdFree: ((status: number) => boolean) | undefined;
  /** Another request with the same operation id is running or may have run. */
  hasMetEarlier = false;
  /** The node that the present upstream request goes to, if the request has a key. */
  ownerId: string | undefined;
  upstream: OpenUpstream | undefined;
  /** Called when the present upstream request ends. */
  afterUpstream: (() => void) | undefined;
  /** Called when `isClosed` is set. */
  onClosed: (() => void) | undefined;
  /** The caller has been sent status 101. */
  isUpgraded = false;
  /** The response has ended, or the caller has disconnected. */
  isClosed = false;
  /** An upstream request has failed after it may have reached a service. */
  mayHaveRun = false;
  /** A service has had the request, and a planned change has taken it away unanswered. */
  wasMoved = false;
  failure: Signal | undefined;
  /** Sends the last rejection, if it came from middleware in front of the owner. */
  passRejection: (() => void) | undefined;
  readonly #onEnded: () => void;
  #brokenRuns = 0;
  #deaths = 0;
  /** The last run broke off, and it is not known yet whether its instance has died. */
  #isSuspect = false;
  /** The epoch under which the last upstream request was sent. */
  #epoch = 0;
  /** How often the owner of this epoch has answered without a node's mark. */
  #strays: { readonly epoch: number; readonly count: number } | undefined;
  #hopeless: AbortController | undefined;

  constructor(
    { next, request, response, socket }: Incoming,
    budget: ReplayBudget,
    onEnded: () => void,
  ) {
    this.request = request;
    this.reply = new Reply(response);
    this.socket = socket;
    this.next = next;
    this.url = urlOf(request);
    this.method = request.method ?? "GET";
    this.certificate = certificateOf(request);
    this.body = hasBody(request) ? new ReplayBody(request, budget) : undefined;
    this.#onEnded = onEnded;
    response.on("close", () => this.close());
  }

  get isIdempotent(): boolean {
    return isIdempotentMethod(this.method);
  }

  /** Whether it may be sent again after it may have run. */
  get isResendable(): boolean {
    return this.hasReceipts || this.isIdempotent;
  }

  /** False for a read under an id that only the proxy knows. No other caller can send it again. */
  get isOperation(): boolean {
    return this.isIdChosen || !isReadMethod(this.method);
  }

  /** Whether a planned change may have it repeated. An owner cannot tell if a body was kept. */
  get isMovable(): boolean {
    return this.body === undefined && isReadMethod(this.method);
  }

  /** It was running at two deaths, and so may be their cause. */
  get isDeadly(): boolean {
    return this.#deaths >= DEATHS_MAX;
  }

  get maySend(): boolean {
    if (this.isClosed || this.isDeadly || this.body?.isReplayable === false) return false;
    return !this.mayHaveRun || (this.isResendable && this.#brokenRuns <= REPEATS_MAX);
  }

  /** Aborts as soon as no further upstream request may be sent. */
  get signal(): AbortSignal {
    return (this.#hopeless ??= new AbortController()).signal;
  }

  /** Stops `signal` from aborting. A quick response can end before the route cache hears of it. */
  dropSignal(): void {
    this.#hopeless = undefined;
  }

  /** Adds our headers to those of a service's response. */
  mark(headers: string[], status?: number): string[] {
    if (status !== undefined && this.leavesIdFree?.(status)) headers.push(UNCOMMITTED_HEADER, "1");
    if (this.ownerId !== undefined) headers.push(OWNER_HEADER, this.ownerId);
    if (this.from !== "outside") headers.push(ANSWERED_HEADER, "1");
    return headers;
  }

  /** Called before each upstream request with a key. It may show that no further one is allowed. */
  noteEpoch(epoch: number): void {
    if (epoch > this.#epoch) this.#noteInstanceGone();
    this.#epoch = epoch;
  }

  noteRefusal(signal: Signal): Signal {
    const { cause, connected } = signal.refusal.metadata;
    this.hasMetEarlier ||= cause === STILL_RUNNING;
    if (cause === MOVED) [this.wasMoved, this.#isSuspect] = [true, false];
    else if (cause === "unready" || connected === "false") this.#noteInstanceGone();
    return (this.failure = signal);
  }

  /** A mesh may accept connections for a dead node and then reset them, which is no run. */
  noteFailure(signal: Signal, wasAccepted: boolean): void {
    this.noteRefusal(signal);
    if (reasonRow(signal.refusal.reason).outcome === "unknown") {
      // An owner announces only repeats at once, so the first failure always counts.
      if (signal.isAnswered || wasAccepted || !this.mayHaveRun) {
        this.#brokenRuns++;
        this.#isSuspect = !signal.isAnswered || signal.refusal.metadata["cause"] === BROKEN;
      }
      this.mayHaveRun = true;
    }
    if (!this.maySend) this.#hopeless?.abort();
  }

  /**
   * A response without a node's mark may come from a handler that the middleware does not cover, so
   * it counts as a run. It may also come from a program that took a dead owner's address, so the
   * count is for one epoch, and the call still waits for the next owner.
   */
  noteStrayAnswer(epoch: number): void {
    this.#strays = { epoch, count: this.#strays?.epoch === epoch ? this.#strays.count + 1 : 1 };
  }

  maySendUnder(epoch: number): boolean {
    return this.#strays?.epoch !== epoch || this.#strays.count <= REPEATS_MAX;
  }

  onUpstreamEnded(): void {
    this.upstream = undefined;
    this.afterUpstream?.();
    this.body?.stop();
    if (this.isClosed) this.#end();
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.onClosed?.();
    if (this.upstream === undefined) this.#end();
    else this.upstream.onCallerGone();
    this.#hopeless?.abort();
  }

  /**
   * A crash looks like a keep-alive connection that was closed as we used it. So a broken run
   * counts as a death only when its instance then cannot be reached, or has lost the key.
   */
  #noteInstanceGone(): void {
    if (!this.#isSuspect) return;
    this.#isSuspect = false;
    if (++this.#deaths >= DEATHS_MAX) this.#hopeless?.abort();
  }

  #end(): void {
    this.body?.discard();
    this.#onEnded();
  }
}

/** Express and Connect cut a mount point off `url`, and Fastify may rewrite it. */
export function urlOf(request: IncomingMessage & { readonly originalUrl?: string }): string {
  return request.originalUrl ?? request.url ?? "/";
}
