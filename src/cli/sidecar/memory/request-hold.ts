/**
 * The requests at a service, and those that wait in front of it while it is restarted. A waiting
 * request has been admitted but has reached nobody, so it can still go to another owner.
 */

import { LinkedList } from "../../../common/base/collections/linked-list.ts";
import type { Timers } from "../../../library/client/ports.ts";
import { limited, sleep } from "../../../library/client/wait.ts";
import type { Call } from "../../../library/proxy/caller/call.ts";
import { HELD_HEADER } from "../../../library/proxy/headers.ts";
import {
  UpstreamRequest,
  type UpstreamOptions,
  type Outcome,
} from "../../../library/proxy/upstream-request.ts";
import type { Service } from "../../../library/proxy/service/service.ts";
import type { SendUpstream } from "../../../library/proxy/service/upstream.ts";
import type { Upstream } from "../call-service.ts";
import type { Tenure } from "./served-keys.ts";

/** A request that has waited so long is taken out of its deadline, which covers only routing. */
const ACCEPT_MS = 5_000;
/** How long a released request may stay unanswered before the next one follows it. */
const RELEASE_GAP = { firstMs: 2, factor: 8, maxMs: 1_024 };
/** TCP waits a second when a listen backlog is full, and a connection is otherwise much quicker. */
const BACKLOG_FULL_MS = 500;

const LOOK_MS = 10;

/** What is to become of a request now. "refuse" sends it back to the router. */
export type Verdict = "send" | "hold" | "refuse";

export interface RequestHoldParts {
  readonly send: SendUpstream;
  readonly upstream: Upstream;
  readonly hasState?: boolean | undefined;
  /** A request without a key has no tenure. After "send", the request is sent at once. */
  readonly judge: (tenure: Tenure | undefined) => Verdict;
  /** Whether a hand-over is waiting for the range's requests. */
  readonly isLeaving: (rangeId: string) => boolean;
  readonly timers: Timers;
}

export class RequestHold implements Service {
  /** The requests that have been sent to the service and have not ended. */
  readonly running: LinkedList<readonly [UpstreamRequest, Call]> = new LinkedList();
  readonly #parts: RequestHoldParts;
  readonly #held = new Set<HeldRequest>();

  constructor(parts: RequestHoldParts) {
    this.#parts = parts;
  }

  get hasState(): boolean {
    return this.#parts.hasState === true;
  }

  canTake(): boolean {
    return true;
  }

  send(call: Call, options: UpstreamOptions): Pick<UpstreamRequest, "outcome"> {
    const verdict = this.#parts.judge(tenureOf(options));
    if (verdict === "send") return this.#pass(call, options);
    const request: HeldRequest = new HeldRequest(call, options, this.#parts.isLeaving, () =>
      this.#held.delete(request),
    );
    this.#held.add(request);
    if (verdict === "refuse") request.refuse();
    return { outcome: request.finalOutcome };
  }

  /**
   * Judges the waiting requests again, oldest first. They connect one at a time, and more slowly
   * after each that has found the service's listen backlog full. Attempts that TCP repeats together
   * can all seem to succeed, and Linux then resets those that the backlog has no room for.
   */
  async review(): Promise<void> {
    const { judge, timers } = this.#parts;
    let gapMs = RELEASE_GAP.firstMs;
    for (const request of this.#held) {
      const verdict = judge(tenureOf(request.options));
      if (verdict === "refuse") request.refuse();
      if (verdict !== "send") continue;
      const connected = this.#release(request);
      if ((await limited(connected, timers, BACKLOG_FULL_MS)).kind === "timedOut")
        gapMs = Math.min(gapMs * RELEASE_GAP.factor, RELEASE_GAP.maxMs);
      await connected;
      await limited(request.finalOutcome, timers, gapMs);
    }
  }

  /** Resolves to false if `isAwaited` still holds for a running request after `limitMs`. */
  async untilNone(
    isAwaited: (request: UpstreamRequest, call: Call, waitedMs: number) => boolean,
    limitMs: number,
  ): Promise<boolean> {
    for (let waitedMs = 0; ; waitedMs += LOOK_MS) {
      const left = this.running
        .toArray()
        .filter(([request, call]) => isAwaited(request, call, waitedMs));
      if (left.length === 0 || waitedMs >= limitMs) return left.length === 0;
      await sleep(this.#parts.timers, LOOK_MS);
    }
  }

  /** Resolves when the request has a connection to the service, or has failed. */
  #release(request: HeldRequest): Promise<unknown> {
    return new Promise((resolve) => {
      const onAccepted = (): void => {
        request.options.onAccepted?.();
        resolve(undefined);
      };
      request.replace((call) => this.#pass(call, { ...request.options, onAccepted }));
      void request.finalOutcome.then(resolve);
    });
  }

  #pass(call: Call, options: UpstreamOptions): UpstreamRequest {
    const { send, upstream } = this.#parts;
    const request = send(upstream.address, call, options);
    if (call.upstream === request) request.link = this.running.push([request, call]);
    return request;
  }
}

class HeldRequest extends UpstreamRequest {
  readonly options: UpstreamOptions;
  /** This request's failure, or the outcome of the one that takes its place. */
  readonly finalOutcome: Promise<Outcome>;
  readonly #isLeaving: RequestHoldParts["isLeaving"];
  readonly #onOver: () => void;
  #follow: (outcome: Promise<Outcome>) => void = () => {};

  constructor(
    call: Call,
    options: UpstreamOptions,
    isLeaving: RequestHoldParts["isLeaving"],
    onOver: () => void,
  ) {
    super(call, options);
    this.#isLeaving = isLeaving;
    this.options = options;
    this.#onOver = onOver;
    const next = new Promise<Outcome>((resolve) => (this.#follow = resolve));
    this.finalOutcome = Promise.race([this.outcome, next]);
    // The forwarder must keep the body, which the next owner may need.
    if (call.body !== undefined) this.#tellForwarder("103 Early Hints");
  }

  override look(): void {
    super.look();
    const rangeId = this.options.admitted?.contexts[0].rangeId;
    if (rangeId !== undefined && this.#isLeaving(rangeId)) this.refuse();
    if (this.isOver || this.ageMs !== ACCEPT_MS) return;
    // `accept` would let go of the body, which the next owner may need.
    this.#tellForwarder("102 Processing");
    this.options.onAccepted?.();
  }

  refuse(): void {
    this.cut("the service is not running");
  }

  replace(open: (call: Call) => UpstreamRequest): void {
    this.isOver = true;
    this.#onOver();
    this.#follow(open(this.call).outcome);
  }

  protected abort(): void {
    this.#onOver();
  }

  #tellForwarder(status: string): void {
    const { from, isClosed, reply } = this.call;
    if (from !== "proxy" || isClosed) return;
    reply.response.socket?.write(`HTTP/1.1 ${status}\r\n${HELD_HEADER}: 1\r\n\r\n`);
  }
}

function tenureOf({ admitted }: UpstreamOptions): Tenure | undefined {
  return admitted?.contexts[0].fenceToken;
}
