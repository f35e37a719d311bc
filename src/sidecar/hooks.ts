/**
 * Hooks: a node's events, as POST requests to its service. The service and the sidecar can each
 * restart alone, so whenever they meet anew the service hears `reset`, and then `acquired` for
 * every range. A service that was only frozen keeps its state, and hears what it has missed.
 */

import { toError } from "../api/errors.ts";
import type { OwnedRange } from "../api/node/life/held-range.ts";
import { bytesToHex } from "../base/bytes.ts";
import { joinSpans, spansEqual, WHOLE_SPAN } from "../base/span.ts";
import { limited, linkAborts, onAbort, sleep } from "../client/wait.ts";
import { systemTimers } from "../server/transport/system.ts";
import { callService } from "./call-service.ts";
import type { ServiceHealth, ServiceState } from "./service-health.ts";
import { SpanQueue } from "./span-queue.ts";

const ACQUIRED_RETRY_MS = 1_000;
const NOTICE_RETRY_MS = 100;
/** A service that does not know an event must not hold up the later ones for ever. */
const NOTICE_ATTEMPTS = 3;

/** The events that only inform: nothing depends on the service's success. */
type Notice = "reset" | "lost" | "reshaped";
type HookEvent = Notice | "acquired" | "releasing";

export interface HookRange extends Pick<OwnedRange, "rangeId" | "span" | "epochFloor"> {
  readonly epoch: number;
  readonly fenceToken?: Pick<OwnedRange["fenceToken"], "clusterId">;
}

const EVERYTHING: HookRange = { rangeId: "", span: WHOLE_SPAN, epoch: 0, epochFloor: 0 };

export interface HooksOptions {
  readonly id: string;
  readonly keyspace: string;
  readonly upstream: string;
  readonly hooksPath: string;
  readonly hookTimeoutMs: number;
  readonly hookConcurrency?: number | undefined;
  readonly health: Pick<ServiceHealth, "onAnswer" | "onError">;
  /** Gets the failures that are not thrown to the node. */
  readonly warn: (error: unknown) => void;
}

export class Hooks {
  readonly counts: Record<"ok" | "failed", number> = { ok: 0, failed: 0 };
  /** The `releasing` hooks that the service has been sent and has not answered. */
  flushCount = 0;
  readonly #options: HooksOptions;
  readonly #queue: SpanQueue;
  /** By id: the owned ranges for which `acquired` has succeeded at some time. */
  readonly #held = new Map<string, HookRange>();
  /** The ids of those that the service's present process has yet to hear of. */
  readonly #unheard = new Set<string>();
  /** Lasts from the first time that a process of the service is ready until it is gone. */
  #process = abortedController();
  /** Lasts while that process answers. */
  #contact = abortedController();

  constructor(options: HooksOptions) {
    this.#options = options;
    this.#queue = new SpanQueue(options.hookConcurrency);
  }

  /** Whether the range's requests must wait, because a restarted service has not loaded it. */
  isUnheard(rangeId: string): boolean {
    return this.#unheard.has(rangeId);
  }

  onService(state: ServiceState): void {
    if (state === "gone" || state === "silent") this.#contact.abort();
    if (state === "gone") {
      this.#process.abort();
      for (const rangeId of this.#held.keys()) this.#unheard.add(rangeId);
    }
    const isKnownToAnswer = state === "unready" && !this.#process.signal.aborted;
    if (state !== "ready" && !isKnownToAnswer) return;
    if (this.#contact.signal.aborted) this.#contact = new AbortController();
    if (!this.#process.signal.aborted) return;
    this.#process = new AbortController();
    void this.#notify("reset", EVERYTHING);
    for (const range of this.#held.values()) void this.#remind(range);
  }

  /** Rejects unless the service succeeds. The node then calls it again. */
  readonly acquired = async (range: HookRange): Promise<void> => {
    const { signal } = this.#contact;
    const checkContact = (): void => {
      if (signal.aborted) throw new Error("the service does not answer");
    };
    checkContact();
    await this.#queue.run(range.span, async () => {
      checkContact();
      await this.#post("acquired", range);
      this.#held.set(range.rangeId, range);
    });
  };

  /** Rejects if the service fails, but does not wait for one that is dead or frozen. */
  readonly releasing = async (range: HookRange): Promise<void> => {
    const { signal } = this.#contact;
    const flush = async (): Promise<void> => {
      // Once the range is lost, a flush could overwrite the next owner's data.
      if (!this.#isHeld(range) || this.isUnheard(range.rangeId)) return;
      if (this.#contact.signal.aborted) return;
      this.flushCount++;
      await this.#post("releasing", range).finally(() => this.flushCount--);
    };
    // Only a flush has a deadline, after which state is lost.
    await this.#whileInContact(this.#queue.run(range.span, flush, true));
    if (!signal.aborted || this.#process.signal.aborted) return;
    const what = `range ${range.rangeId} is handed over without a finished releasing hook`;
    const remedy = "if it is only busy, raise --health-timeout";
    this.#options.warn(new Error(`${what}, because the service does not answer; ${remedy}`));
  };

  readonly lost = (range: HookRange): Promise<void> => {
    const held = this.#held.get(range.rangeId);
    // If only a part of the range is lost, `reshaped` follows for the rest.
    if (held !== undefined && spansEqual(held.span, range.span)) this.#forget(held);
    return this.#notify("lost", range);
  };

  readonly reshaped = (change: Record<"before" | "after", readonly HookRange[]>): Promise<void> => {
    const { after, before } = change;
    if (!before.some((range) => this.#isHeld(range))) return Promise.resolve();
    const isUnheard = before.some(({ rangeId }) => this.isUnheard(rangeId));
    for (const range of before) this.#forget(range);
    for (const range of after) this.#held.set(range.rangeId, range);
    const spans = joinSpans(after.map(({ span }) => span));
    const span = { ...WHOLE_SPAN, ...spans[0], endKey: spans.at(-1)?.endKey };
    const lists = { before: before.map(rangeToJson), after: after.map(rangeToJson) };
    const notified = this.#notify("reshaped", { ...EVERYTHING, span }, lists);
    if (isUnheard) for (const range of after) void this.#remind(range);
    return notified;
  };

  #isHeld(range: HookRange): boolean {
    return this.#held.get(range.rangeId) === range;
  }

  #forget({ rangeId }: HookRange): void {
    this.#held.delete(rangeId);
    this.#unheard.delete(rangeId);
  }

  /** Repeats `acquired` for a restarted service, until it succeeds or the range has left. */
  async #remind(range: HookRange): Promise<void> {
    const { signal } = this.#process;
    const isDue = (): boolean =>
      !signal.aborted && this.#isHeld(range) && this.isUnheard(range.rangeId);
    const attempt = async (): Promise<void> => {
      if (!isDue() || this.#contact.signal.aborted) return;
      await this.#post("acquired", range);
      if (isDue()) this.#unheard.delete(range.rangeId);
    };
    this.#unheard.add(range.rangeId);
    while (isDue()) {
      await this.#queue.run(range.span, attempt).catch(this.#options.warn);
      if (isDue()) await sleep(systemTimers, ACQUIRED_RETRY_MS, signal);
    }
  }

  /** The notice keeps its place in the queue while the service is frozen. Never rejects. */
  #notify(event: Notice, range: HookRange, more?: object): Promise<void> {
    const { signal } = this.#process;
    const deliver = async (): Promise<void> => {
      for (let failures = 0; !signal.aborted;) {
        try {
          if (!this.#contact.signal.aborted) return await this.#post(event, range, more);
        } catch (error) {
          if (++failures === NOTICE_ATTEMPTS) return this.#options.warn(error);
        }
        await sleep(systemTimers, NOTICE_RETRY_MS, signal);
      }
    };
    return this.#whileInContact(this.#queue.run(range.span, deliver));
  }

  #whileInContact(work: Promise<void>): Promise<void> {
    const { signal } = this.#contact;
    return new Promise((resolve, reject) => {
      void work.then(resolve, reject).then(onAbort(signal, resolve));
      if (signal.aborted) resolve();
    });
  }

  async #post(event: HookEvent, range: HookRange, more?: object): Promise<void> {
    const { health, hooksPath: path, hookTimeoutMs, id, keyspace, upstream } = this.#options;
    const body = JSON.stringify({ event, node: id, keyspace, ...rangeToJson(range), ...more });
    const headers = { "content-type": "application/json", "cadastre-event": event };
    const call = linkAborts(this.#process.signal);
    try {
      const options = { method: "POST", path, headers, signal: call.signal };
      const ended = await limited(
        callService(upstream, options, body),
        systemTimers,
        hookTimeoutMs,
      );
      if (ended.kind !== "answered") throw new Error(`no answer within ${hookTimeoutMs} ms`);
      health.onAnswer();
      const { statusCode = 0 } = ended.value;
      if (statusCode >= 300) throw new Error(`it answered ${statusCode} and not 2xx`);
      this.counts.ok++;
    } catch (error) {
      this.counts.failed++;
      health.onError(error);
      throw new Error(`the ${event} hook at ${path} failed: ${toError(error).message}`);
    } finally {
      call.abort();
      call.release();
    }
  }
}

/** The span and the epochs are spelt as in the headers of a request. */
export function rangeToJson({ epoch, epochFloor, fenceToken, rangeId, span }: HookRange): object {
  const end = span.endKey === undefined ? "" : bytesToHex(span.endKey);
  return {
    range: rangeId,
    span: `${bytesToHex(span.startKey)}-${end}`,
    epoch: String(epoch),
    epochFloor: String(epochFloor),
    cluster: fenceToken?.clusterId,
  };
}

function abortedController(): AbortController {
  const controller = new AbortController();
  controller.abort();
  return controller;
}
