/**
 * Hooks: a node's events, as POST requests to its service. The service and the sidecar can each
 * restart alone, so whenever they meet anew the service hears `reset`, and then `acquired` for
 * every range. A service that was only frozen keeps its state, and hears what it has missed.
 */

import { toError } from "../../library/request/errors.ts";
import { bytesToHex } from "../../common/base/bytes.ts";
import { joinSpans, spansEqual, WHOLE_SPAN } from "../../common/base/span.ts";
import type { Clock, Timers } from "../../library/client/ports.ts";
import { DELAYS, Retry } from "../../library/client/retry.ts";
import { limited, linkAborts, onAbort } from "../../library/client/wait.ts";
import type {
  IncomingRange,
  OwnedRange,
  ParticipantEntry,
  RangeLookup,
  RangeParticipant,
  Reshaped,
} from "../../library/fence/participant.ts";
import { FinalFlushError } from "../../library/node/ranges/failed-flushes.ts";
import { systemClock, systemTimers } from "../../directory/server/transport/system.ts";
import { callService, type Upstream } from "./call-service.ts";
import { HOOKS_AT_ONCE } from "./limits.ts";
import type { ServiceHealth, ServiceState } from "./service-health.ts";
import { SpanQueue } from "./span-queue.ts";
import { randomUUID } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";

/** A service that does not know an event must not hold up the later ones for ever. */
const NOTICE_ATTEMPTS = 3;

/** The events that only inform: nothing depends on the service's success. */
type Notice = "reset" | "lost" | "reshaped" | "cancelled";
type HookEvent = Notice | "incoming" | "acquired" | "releasing";

/** What a hook's body says of a range. */
export interface RangeFields extends Pick<OwnedRange, "rangeId" | "span" | "epochFloor"> {
  readonly epoch: number;
  readonly fenceToken?: Pick<OwnedRange["fenceToken"], "clusterId" | "generationId">;
}

/** A range's `application` state, once `acquired` has succeeded for it at some time. */
interface Told {
  readonly range: OwnedRange;
  /** The service's process that has loaded the range. undefined: it has yet to hear of it. */
  process: AbortSignal | undefined;
}

interface PostSignals {
  readonly calledOff?: AbortSignal;
  /** The hook does not time out before this has aborted. */
  readonly awaitedUntil?: AbortSignal;
}

const EVERYTHING: RangeFields = { rangeId: "", span: WHOLE_SPAN, epoch: 0, epochFloor: 0 };

export interface HooksOptions {
  readonly id: string;
  readonly keyspace: string;
  readonly upstream: Upstream;
  readonly hooksPath: string;
  readonly hookTimeoutMs: number;
  readonly drainMs: number;
  readonly hookConcurrency?: number | undefined;
  readonly health: Pick<ServiceHealth, "onAnswer" | "onError">;
  /** Whether the node has let go of the range, so that no `releasing` hook is to come. */
  readonly isPastFlush: (range: OwnedRange) => boolean;
  /** The service has asked for the hook `incoming`. */
  readonly onIncomingWanted?: () => void;
  /** Gets the failures that are not thrown to the node. */
  readonly warn: (error: unknown) => void;
  /** Simulations replace the process's timers and its sockets. */
  readonly timers?: Timers;
  readonly call?: typeof callService;
}

export class Hooks implements RangeParticipant {
  readonly keyspace: string;
  readonly flushes: { readonly limitMs: number; readonly atOnce: number };
  readonly counts: Record<"ok" | "failed", number> = { ok: 0, failed: 0 };
  /** The `releasing` hooks that the service has been sent and has not answered. */
  flushCount = 0;
  readonly unflushed: Unflushed = new Unflushed(systemClock);
  readonly #options: HooksOptions;
  readonly #timers: Timers;
  readonly #queue: SpanQueue;
  readonly #ranges: Pick<RangeLookup, "all" | "get">;
  /** Lasts from the first time that a process of the service is ready until it is gone. */
  #process = abortedController();
  /** Lasts while that process answers. */
  #contact = abortedController();
  /** That process's early loads. */
  #incoming: IncomingHooks | undefined;

  constructor(options: HooksOptions, ranges: Pick<RangeLookup, "all" | "get">) {
    this.#options = options;
    this.#timers = options.timers ?? systemTimers;
    this.#ranges = ranges;
    this.keyspace = options.keyspace;
    this.flushes = { limitMs: options.drainMs, atOnce: options.hookConcurrency ?? HOOKS_AT_ONCE };
    this.#queue = new SpanQueue(this.flushes.atOnce);
  }

  /** Whether the range's requests must wait, because a restarted service has not loaded it. */
  isUnheard(rangeId: string): boolean {
    const told = toldOf(this.#ranges.get(rangeId));
    return told !== undefined && !isLoaded(told);
  }

  onService(state: ServiceState): void {
    if (state === "gone" || state === "silent") this.#contact.abort();
    if (state === "gone") {
      this.#process.abort();
      this.unflushed.onProcessGone();
    }
    const isKnownToAnswer = state === "unready" && !this.#process.signal.aborted;
    if (state !== "ready" && !isKnownToAnswer) return;
    if (this.#contact.signal.aborted) this.#contact = new AbortController();
    if (!this.#process.signal.aborted) return;
    this.#process = new AbortController();
    this.#incoming = this.#newIncoming();
    this.unflushed.onNewProcess();
    void this.#notify("reset", EVERYTHING);
    for (const entry of this.#ranges.all()) void this.#remind(entry);
  }

  #newIncoming(): IncomingHooks {
    const process = this.#process.signal;
    return new IncomingHooks({
      atOnce: this.flushes.atOnce,
      afterEarlier: ({ span }) => this.#queue.run(span, async () => {}),
      post: async ({ epochFloor, rangeId, signal, span }, preparation) => {
        if (process.aborted) throw new Error("the service has restarted");
        const fields = { range: rangeId, span: spanText(span), epochFloor: String(epochFloor) };
        await this.#post("incoming", { ...fields, preparation }, { calledOff: signal });
      },
      // Without a span, the service cannot take this for a range that it has acquired since.
      cancel: (preparation) => this.#deliver("cancelled", { preparation }, process),
    });
  }

  incomingListeners(): ((range: IncomingRange) => unknown)[] {
    const incoming = this.#contact.signal.aborted ? undefined : this.#incoming;
    return incoming?.isWanted === true ? [incoming.listener] : [];
  }

  /** Rejects unless the service succeeds. The node then calls it again. */
  async acquired(range: OwnedRange, entry: ParticipantEntry): Promise<void> {
    const { signal } = this.#contact;
    const checkContact = (): void => {
      if (signal.aborted) throw new Error("the service does not answer");
    };
    checkContact();
    await this.#queue.run(range.span, async () => {
      checkContact();
      const process = this.#process.signal;
      const prepared = this.#incoming?.idOf(range);
      await this.#post("acquired", { ...rangeToJson(range), prepared });
      entry.application = { range, process } satisfies Told;
      if (!process.aborted) this.unflushed.onLoaded(range, this.#options.isPastFlush(range));
    });
  }

  /** Rejects if the service fails or is frozen. A service that has died has nothing to save. */
  async releasing(range: OwnedRange, entry: ParticipantEntry): Promise<void> {
    const { signal } = this.#contact;
    let answer: Promise<void> | undefined;
    const flush = async (): Promise<void> => {
      // Once the range is lost, a flush could overwrite the next owner's data.
      const told = toldOf(entry);
      if (told?.range !== range || !isLoaded(told) || signal.aborted) return;
      this.unflushed.onLoaded(range);
      this.flushCount++;
      answer = this.#flush(range);
      // An overdue flush gives up its place in the queue, so that other ranges get their hooks.
      const timed = limited(answer, this.#timers, this.#options.hookTimeoutMs);
      await timed.finally(() => this.flushCount--);
    };
    // Only a flush has a deadline, after which state is lost.
    await this.#whileInContact(this.#queue.run(range.span, flush, true).then(() => answer));
    if (!signal.aborted || this.#process.signal.aborted) return;
    throw new FinalFlushError(
      "the service does not answer its releasing hook; if it is only busy, raise --health-timeout",
    );
  }

  resumed(entry: ParticipantEntry): void {
    const told = toldOf(entry);
    if (told !== undefined && isLoaded(told)) this.unflushed.onLoaded(told.range);
  }

  /** A second flush must not run beside this one, so it times out only once the range is lost. */
  async #flush(range: OwnedRange): Promise<void> {
    await this.#post("releasing", rangeToJson(range), { awaitedUntil: range.signal });
    this.unflushed.onSettled(range);
  }

  lost(range: OwnedRange, entry: ParticipantEntry): Promise<void> {
    // If only a part of the range is lost, `reshaped` follows for the rest.
    if (spansEqual(toldOf(entry)?.range.span ?? range.span, range.span))
      entry.application = undefined;
    this.unflushed.onLost(range);
    return this.#notify("lost", range);
  }

  async reshaped(
    { after, before }: Reshaped<OwnedRange>,
    entries: Reshaped<ParticipantEntry>,
  ): Promise<void> {
    const parts = entries.before.flatMap((entry) => toldOf(entry) ?? []);
    if (parts.length === 0) return;
    const process = parts.every(isLoaded) ? this.#process.signal : undefined;
    for (const entry of entries.before) entry.application = undefined;
    for (const range of before) this.unflushed.onSettled(range);
    if (parts.some(isLoaded)) for (const range of after) this.unflushed.onLoaded(range);
    const spans = joinSpans(after.map(({ span }) => span));
    const span = { ...WHOLE_SPAN, ...spans[0], endKey: spans.at(-1)?.endKey };
    const lists = { before: before.map(rangeToJson), after: after.map(rangeToJson) };
    const notified = this.#notify("reshaped", { ...EVERYTHING, span }, lists);
    entries.after.forEach((entry, at) => {
      entry.application = { range: after[at] ?? entry.range, process } satisfies Told;
      void this.#remind(entry);
    });
    return notified;
  }

  /** Repeats `acquired` for a restarted service, until it succeeds or the range has left. */
  async #remind(entry: ParticipantEntry): Promise<void> {
    const [told, { signal }] = [toldOf(entry), this.#process];
    if (told === undefined) return;
    const isDue = (): boolean => !signal.aborted && toldOf(entry) === told && !isLoaded(told);
    const attempt = async (): Promise<void> => {
      if (!isDue() || this.#contact.signal.aborted) return;
      await this.#post("acquired", rangeToJson(told.range));
      if (!isDue()) return;
      told.process = signal;
      this.unflushed.onLoaded(told.range, this.#options.isPastFlush(told.range));
    };
    await new Retry(DELAYS.patient, { timers: this.#timers }, signal).until(async () => {
      if (isDue()) await this.#queue.run(told.range.span, attempt).catch(this.#options.warn);
      return isDue() ? undefined : told;
    });
  }

  /** The notice keeps its place in the queue while the service is frozen. Never rejects. */
  #notify(event: Notice, range: RangeFields, more?: object): Promise<void> {
    const { signal } = this.#process;
    const deliver = (): Promise<void> =>
      this.#deliver(event, { ...rangeToJson(range), ...more }, signal);
    return this.#whileInContact(this.#queue.run(range.span, deliver));
  }

  async #deliver(event: Notice, fields: object, process: AbortSignal): Promise<void> {
    const retry = new Retry(DELAYS.urgent, { timers: this.#timers }, process);
    for (let failures = 0; !process.aborted;) {
      try {
        if (!this.#contact.signal.aborted) return await this.#post(event, fields);
      } catch (error) {
        if (++failures === NOTICE_ATTEMPTS) return this.#options.warn(error);
      }
      await retry.wait();
    }
  }

  #whileInContact(work: Promise<void>): Promise<void> {
    const { signal } = this.#contact;
    return new Promise((resolve, reject) => {
      void work.then(resolve, reject).then(onAbort(signal, resolve));
      if (signal.aborted) resolve();
    });
  }

  async #post(event: HookEvent, fields: object, signals: PostSignals = {}): Promise<void> {
    const { awaitedUntil, calledOff } = signals;
    const { health, hooksPath: path, hookTimeoutMs, id, keyspace, upstream } = this.#options;
    const body = JSON.stringify({ event, node: id, keyspace, ...fields });
    const headers = { "content-type": "application/json", "cadastre-event": event };
    const incoming = this.#incoming;
    const call = linkAborts(this.#process.signal, calledOff);
    try {
      const options = { method: "POST", path, headers, signal: call.signal };
      const answer = (this.#options.call ?? callService)(upstream, options, body);
      let ended = await limited(answer, this.#timers, hookTimeoutMs);
      while (ended.kind === "timedOut" && awaitedUntil?.aborted === false)
        ended = await limited(answer, this.#timers, hookTimeoutMs, awaitedUntil);
      if (ended.kind !== "answered") throw new Error(`no answer within ${hookTimeoutMs} ms`);
      health.onAnswer();
      const { headers: answered, statusCode = 0 } = ended.value;
      if (incoming?.noteResponse(answered) === true) this.#options.onIncomingWanted?.();
      if (statusCode >= 300) throw new Error(`it answered ${statusCode} and not 2xx`);
      this.counts.ok++;
    } catch (error) {
      calledOff?.throwIfAborted();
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
export function rangeToJson({ epoch, epochFloor, fenceToken, rangeId, span }: RangeFields): object {
  return {
    range: rangeId,
    span: spanText(span),
    epoch: String(epoch),
    epochFloor: String(epochFloor),
    cluster: fenceToken?.clusterId,
    generationId: fenceToken?.generationId,
  };
}

export function spanText({ endKey, startKey }: RangeFields["span"]): string {
  return `${bytesToHex(startKey)}-${endKey === undefined ? "" : bytesToHex(endKey)}`;
}

function toldOf(entry: ParticipantEntry | undefined): Told | undefined {
  return entry?.application as Told | undefined;
}

function isLoaded({ process }: Told): boolean {
  return process?.aborted === false;
}

function abortedController(): AbortController {
  const controller = new AbortController();
  controller.abort();
  return controller;
}

// The hooks `incoming` and `cancelled`, with which one process of a service loads ranges before
// they are handed over (law 54). All hooks share a path, so the process must ask for these first.
// It keeps each result under an id, until an `acquired` or a `cancelled` names that id.

interface IncomingHooksParts {
  readonly atOnce: number;
  /** Resolves when the earlier hooks for the range's keys have ended. */
  readonly afterEarlier: (range: IncomingRange) => Promise<void>;
  readonly post: (range: IncomingRange, preparation: string) => Promise<void>;
  /** Never rejects. */
  readonly cancel: (preparation: string) => Promise<void>;
}

class IncomingHooks {
  isWanted = false;
  readonly #parts: IncomingHooksParts;
  /** These hooks have their own queue, because requests wait for the others. */
  readonly #queue: SpanQueue;
  readonly #ids = new WeakMap<object, string>();

  constructor(parts: IncomingHooksParts) {
    this.#parts = parts;
    this.#queue = new SpanQueue(parts.atOnce);
  }

  /** Returns whether the service has just asked for the hooks. */
  noteResponse({ "cadastre-events": events = "" }: IncomingHttpHeaders): boolean {
    const names = String(events).toLowerCase().split(",");
    if (this.isWanted || !names.some((name) => name.trim() === "incoming")) return false;
    this.isWanted = true;
    return true;
  }

  /** undefined: this process of the service has prepared nothing for the range. */
  idOf({ prepared }: OwnedRange): string | undefined {
    return prepared === undefined ? undefined : this.#ids.get(prepared as object);
  }

  readonly listener = async (range: IncomingRange): Promise<object> => {
    const { afterEarlier, cancel, post } = this.#parts;
    const { signal, span } = range;
    const id = randomUUID();
    await afterEarlier(range);
    await this.#queue.run(span, async () => {
      signal.throwIfAborted();
      onAbort(signal, () => void this.#queue.run(span, () => cancel(id), true));
      await post(range, id);
    });
    const result = {};
    this.#ids.set(result, id);
    return result;
  };
}

// The ranges that a service has loaded and not flushed, so that a stop can name those whose flush
// it has lost.

class Unflushed {
  readonly #loaded = new Map<string, OwnedRange>();
  readonly #lost = new Map<string, OwnedRange>();
  readonly #clock: Clock;
  #goneAtMs = -Infinity;
  #isStopping = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The ranges that have left, or whose process has ended, without a flush during the stop. */
  get lost(): OwnedRange[] {
    return [...this.#lost.values()];
  }

  /** A signal to all processes can end the service first, so the last `beforeMs` count too. */
  beginStop(beforeMs: number): void {
    if (!this.#isStopping && this.#clock.nowMs() - this.#goneAtMs > beforeMs) this.#lost.clear();
    this.#isStopping = true;
  }

  /** A stop does not wait for a range to load. Such a range is never served, and needs no flush. */
  onLoaded(range: OwnedRange, isPastFlush = false): void {
    if (!isPastFlush || !this.#isStopping) this.#loaded.set(range.rangeId, range);
  }

  /** The range has been flushed, or its keys belong to other ranges of this node now. */
  onSettled({ rangeId }: OwnedRange): void {
    this.#loaded.delete(rangeId);
  }

  onLost(range: OwnedRange): void {
    if (this.#loaded.delete(range.rangeId) && this.#isStopping)
      this.#lost.set(range.rangeId, range);
  }

  onProcessGone(): void {
    if (this.#loaded.size > 0) this.#goneAtMs = this.#clock.nowMs();
    for (const [rangeId, range] of this.#loaded) this.#lost.set(rangeId, range);
    this.#loaded.clear();
  }

  /** A crash from which the service has recovered is no part of a later stop. */
  onNewProcess(): void {
    if (!this.#isStopping) this.#lost.clear();
  }
}
