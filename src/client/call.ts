/**
 * One call, over as many attempts as its deadline allows. The contract's table (wire/errors.ts)
 * says what follows a refusal. No answer counts as UNCERTAIN, which for a read is like TRANSIENT.
 *
 *   never, refresh   thrown
 *   otherServer      the next server: at once while one is untried, then after a backoff
 *   sameRequest      the same for the identical request; the outcome is unknown from then on
 *   afterBackoff     the same server after its stated delay; another if it is overloaded even then
 *
 * A call is hedged once: when a server has answered no call for a while, its attempt stays open
 * and the next attempts begin. A server that answers other calls is only busy, and is waited for.
 */

import { defined } from "../base/assert.ts";
import type { GroupId, MonotonicMs } from "../base/brands.ts";
import type { Prng } from "../base/prng.ts";
import { failed, type Result } from "../base/result.ts";
import type { ApiServices, CallContext } from "../wire/api-services.ts";
import type { Header, Refusal, RequestId } from "../wire/api.ts";
import { CallScope } from "../wire/call-scope.ts";
import { reasonRow } from "../wire/errors.ts";
import { Backoff } from "../base/backoff.ts";
import {
  cancelled,
  deadlineEnded,
  type Ending,
  type History,
  noteRefusal,
  refused,
} from "./call-errors.ts";
import { localRefusal } from "./errors.ts";
import type { Clock, Timers } from "./ports.ts";
import type { SeenRevisions } from "./seen-revisions.ts";
import type { Servers } from "./servers.ts";
import { type Limited, limited, linkAborts, sleep } from "./wait.ts";

/** A server that swallows packets costs at most this much of a call's time. */
const ATTEMPT_MS = 2_000;
/**
 * Channels end calls by themselves, and know then whether anything was sent; one that is so late is
 * broken, and its call counts as unanswered.
 */
const OVERDUE_MS = 100;
/** Below the shortest election timeout, so that the hedge is waiting when a new leader is ready. */
const HEDGE_MS = 500;
/** Less time than this is not worth another attempt. */
const ATTEMPT_MS_MIN = 5;

/** Optional limits of one call. */
export interface CallOptions {
  /** Deadline for all attempts together, in ms. Infinity: no deadline. */
  readonly deadlineMs?: number | undefined;
  /** Timeout of each attempt at one server, in ms. Default: 2,000. */
  readonly attemptMs?: number | undefined;
  /**
   * Also asks another server when one has been silent this long, in ms; Infinity: never. Default:
   * 500, or twice what the last answer took if that is more. With `attemptMs`: never.
   */
  readonly hedgeMs?: number | undefined;
  /** Throw WRONG_GROUP, rather than follow a range that a split has moved to another shard. */
  readonly stayInGroup?: boolean | undefined;
  /** Cancels the wait. A mutation in flight may still be applied. */
  readonly signal?: AbortSignal | undefined;
}

/** What a call is, beside its limits. */
export interface CallSpec<Answer> {
  readonly name: string;
  readonly effect: "read" | "mutation";
  /** Whose leader, or with `mayLag` any of whose replicas, saves a hop; a hint. */
  readonly group: GroupId | undefined;
  /** Whether the answer claims to be the present state (law 19). */
  readonly presentState: boolean;
  /** It never goes back, and may be old all the same: no request id is made from its revision. */
  readonly mayLag?: boolean;
  /** A second copy does no harm, even if it arrives after the caller's next call. */
  readonly mayHedge: boolean;
  readonly requestId: RequestId | undefined;
  readonly send: (services: ApiServices, context: CallContext) => Promise<Result<Answer, Refusal>>;
}

export interface CallDependencies {
  readonly servers: Servers;
  readonly seen: SeenRevisions;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly prng: Prng;
  readonly defaultDeadlineMs: number;
  /** Aborted when the client is closed. */
  readonly closed: AbortSignal;
}

/** What the loop remembers between attempts. */
interface Progress<Answer = unknown> extends History {
  readonly spec: CallSpec<Answer>;
  readonly endMs: number;
  readonly attemptMs: number;
  readonly triedInRound: Set<string>;
  readonly backoff: Backoff;
  /** Infinity once the call has been hedged, or if it may not be. */
  hedgeMs: number;
  firstRound: boolean;
  /** Asked again by "afterBackoff". */
  stayAt: string | undefined;
  /** The server whose attempt is still open beside the later ones. */
  silentAt: string | undefined;
  /** The silent server has refused for good after all, so no further attempt begins. */
  final: Ending | undefined;
}

/** An attempt that was sent. */
interface Sent<Answer> {
  readonly address: string;
  readonly sentMs: MonotonicMs;
  readonly limitMs: number;
  readonly floors: ReturnType<SeenRevisions["floors"]>;
  readonly answer: Promise<Result<Answer, Refusal>>;
  readonly context: CallScope;
}

type Headed = { readonly header: Header; readonly otherHeaders?: readonly Header[] | undefined };

export class Caller {
  readonly #with: CallDependencies;
  /** How long the last good answer took. */
  #lastAnswerMs = 0;

  constructor(dependencies: CallDependencies) {
    this.#with = dependencies;
  }

  async call<Answer extends Headed>(spec: CallSpec<Answer>, options: CallOptions): Promise<Answer> {
    const linked = options.signal && linkAborts(this.#with.closed, options.signal);
    const progress = this.#start(spec, options);
    try {
      const result = await this.#attempts(progress, linked?.signal ?? this.#with.closed);
      if (result.ok) return result.value;
      throw result.error(progress);
    } finally {
      linked?.release();
    }
  }

  async #attempts<Answer extends Headed>(
    progress: Progress<Answer>,
    signal: AbortSignal,
  ): Promise<Result<Answer, Ending>> {
    const { clock, timers } = this.#with;
    for (;;) {
      if (isAborted(signal)) return failed(cancelled);
      if (progress.final !== undefined) return failed(progress.final);
      const restMs = progress.endMs - clock.nowMs();
      // Negated, so that a deadline of NaN ends the call too.
      if (!(restMs >= ATTEMPT_MS_MIN)) return failed(deadlineEnded);
      const sent = this.#send(progress, Math.min(restMs, progress.attemptMs));
      let ended: Limited<Result<Answer, Refusal>>;
      for (;;) {
        const { hedgeMs } = progress;
        const leftMs = this.#leftMs(sent);
        const isLastWait = !(hedgeMs > 0 && hedgeMs + OVERDUE_MS < leftMs);
        ended = await limited(sent.answer, timers, isLastWait ? leftMs : hedgeMs, signal);
        if (isLastWait || ended.kind !== "timedOut") break;
        if (this.#isWorthHedging(sent, progress)) return this.#hedge(sent, progress, signal);
      }
      const result = this.#conclude(sent, ended, progress);
      if (result.ok) return result;
      if (isAborted(signal)) return failed(cancelled);
      const ending = await this.#follow(result.error, sent.address, progress, signal);
      if (ending !== undefined) return failed(ending);
    }
  }

  #start<Answer>(spec: CallSpec<Answer>, options: CallOptions): Progress<Answer> {
    const deadlineMs = options.deadlineMs ?? this.#with.defaultDeadlineMs;
    // Many clients with one call each must not double the load of a cluster that is slow for all.
    const usualMs =
      options.attemptMs === undefined ? Math.max(HEDGE_MS, 2 * this.#lastAnswerMs) : Infinity;
    return {
      spec,
      name: spec.name,
      requestId: spec.requestId,
      endMs: this.#with.clock.nowMs() + deadlineMs,
      deadlineMs,
      attemptMs: options.attemptMs ?? ATTEMPT_MS,
      hedgeMs: spec.mayHedge ? (options.hedgeMs ?? usualMs) : Infinity,
      attempts: [],
      triedInRound: new Set(),
      backoff: new Backoff({ prng: this.#with.prng }),
      firstRound: true,
      mayBeApplied: false,
      lastRefusal: undefined,
      failedShard: undefined,
      denial: undefined,
      stayAt: undefined,
      silentAt: undefined,
      final: undefined,
    };
  }

  #send<Answer>(progress: Progress<Answer>, limitMs: number): Sent<Answer> {
    const { clock, seen, servers } = this.#with;
    const address = progress.stayAt ?? this.#nextServer(progress);
    progress.stayAt = undefined;
    const [floors, sentMs] = [seen.floors(), clock.nowMs()];
    const context = new CallScope(Math.max(1, Math.floor(limitMs)));
    const answer = progress.spec.send(servers.channel(address).services, context);
    return { address, sentMs, limitMs, floors, answer, context };
  }

  #nextServer({ spec: { group, mayLag }, triedInRound }: Progress): string {
    const { servers } = this.#with;
    const next =
      servers.pick({ group, mayLag, exclude: triedInRound }) ??
      servers.pick({ group, mayLag, exclude: new Set() });
    const address = defined(next, "a client has at least one server");
    triedInRound.add(address);
    return address;
  }

  #leftMs({ limitMs, sentMs }: Sent<unknown>): number {
    return Math.max(0, limitMs + OVERDUE_MS - (this.#with.clock.nowMs() - sentMs));
  }

  #isWorthHedging({ address }: Sent<unknown>, progress: Progress): boolean {
    return this.#with.servers.isSilent(address, progress.hedgeMs) && !this.#isRoundOver(progress);
  }

  /**
   * Goes on at other servers, and takes the first good answer of either side. A mutation fails only
   * when both sides have ended: one may be refused because the other was applied.
   */
  async #hedge<Answer extends Headed>(
    sent: Sent<Answer>,
    progress: Progress<Answer>,
    signal: AbortSignal,
  ): Promise<Result<Answer, Ending>> {
    const { servers, timers } = this.#with;
    const isRead = progress.spec.effect === "read";
    const both = linkAborts(signal);
    progress.hedgeMs = Infinity;
    progress.silentAt = sent.address;
    servers.noteFailure(sent.address, noAnswer(sent, "timedOut"));
    const first = limited(sent.answer, timers, this.#leftMs(sent), both.signal).then((ended) => {
      const result = this.#conclude(sent, ended, progress);
      progress.silentAt = undefined;
      if (!result.ok && isFinal(result.error)) progress.final = refused(result.error);
      if (result.ok || (isRead && progress.final !== undefined)) both.abort();
      return result;
    });
    const rest = this.#attempts(progress, both.signal).then((result) => {
      if (result.ok || (isRead && result.error !== deadlineEnded)) both.abort();
      return result;
    });
    const [late, hedged] = await Promise.all([first, rest]).finally(() => both.release());
    if (late.ok) return late;
    return hedged.ok || progress.final === undefined ? hedged : failed(progress.final);
  }

  /** Checks the answer of an attempt that has ended, or enters its failure into the history. */
  #conclude<Answer extends Headed>(
    sent: Sent<Answer>,
    ended: Limited<Result<Answer, Refusal>>,
    progress: Progress<Answer>,
  ): Result<Answer, Refusal> {
    const { clock, seen, servers } = this.#with;
    const { address } = sent;
    const { presentState, mayLag = false, effect } = progress.spec;
    if (ended.kind !== "answered") sent.context.cancel();
    const result = ended.kind === "answered" ? ended.value : failed(noAnswer(sent, ended.kind));
    let refusal: Refusal;
    if (result.ok) {
      const isCurrent = (presentState && !mayLag) || effect === "mutation";
      const claim = { presentState, isCurrent };
      const isBad = (one: Header): boolean => seen.judge(one, sent.floors, claim) !== "accepted";
      const header = result.value.otherHeaders?.find(isBad) ?? result.value.header;
      const verdict = seen.judge(header, sent.floors, claim);
      if (verdict === "accepted") {
        servers.noteAnswer(address, header);
        this.#lastAnswerMs = clock.nowMs() - sent.sentMs;
        return result;
      }
      refusal = unacceptable(verdict, header, address, seen, effect);
    } else {
      refusal = result.error;
    }
    const { reason, message } = refusal;
    if (reason === "OVERLOADED" || isFinal(refusal)) servers.noteHeard(address);
    progress.attempts.push({ address, reason, message, elapsedMs: clock.nowMs() - sent.sentMs });
    noteRefusal(progress, refusal);
    // What answers for another cluster or an older generation has done there what it was asked.
    const mayBeApplied = result.ok || reasonRow(reason).outcome === "unknown";
    if (effect === "mutation" && mayBeApplied) progress.mayBeApplied = true;
    return failed(refusal);
  }

  /** Waits as prescribed. Undefined: the next attempt may be made. */
  async #follow(
    refusal: Refusal,
    address: string,
    progress: Progress,
    signal: AbortSignal,
  ): Promise<Ending | undefined> {
    const { retry } = reasonRow(refusal.reason);
    switch (retry) {
      case "never":
      case "refresh":
        return refused(refusal);
      case "afterBackoff":
        if (isFullForLong(progress)) this.#with.servers.noteFailure(address, refusal);
        else progress.stayAt = address;
        return this.#wait(refusal, progress, signal);
      case "otherServer":
      case "sameRequest":
        this.#with.servers.noteFailure(address, refusal);
        if (this.#isRoundOver(progress)) {
          progress.triedInRound.clear();
          if (progress.silentAt !== undefined) progress.triedInRound.add(progress.silentAt);
          progress.firstRound = false;
          this.#with.servers.noteNoneAnswers();
        }
        return progress.firstRound ? undefined : this.#wait(refusal, progress, signal);
    }
  }

  #isRoundOver(progress: Progress): boolean {
    return this.#with.servers.addresses.every((address) => progress.triedInRound.has(address));
  }

  async #wait(
    refusal: Refusal,
    progress: Progress,
    signal: AbortSignal,
  ): Promise<Ending | undefined> {
    const { clock, timers } = this.#with;
    const restMs = progress.endMs - clock.nowMs();
    const isSameServer = progress.stayAt !== undefined;
    const statedMs = refusal.retryAfterMs ?? 0;
    if (restMs < ATTEMPT_MS_MIN || (isSameServer && statedMs >= restMs)) return deadlineEnded;
    const atLeastMs = isSameServer ? statedMs : Math.min(statedMs, restMs / 2);
    const waitMs = progress.backoff.nextMs(atLeastMs);
    await sleep(timers, Math.min(waitMs, Math.max(atLeastMs, restMs / 2)), signal);
    return undefined;
  }
}

function isFinal({ reason }: Refusal): boolean {
  const { retry } = reasonRow(reason);
  return retry === "never" || retry === "refresh";
}

function noAnswer({ address, limitMs }: Sent<unknown>, why: "timedOut" | "aborted"): Refusal {
  const when = why === "timedOut" ? `within ${Math.round(limitMs)} ms` : "in time";
  return localRefusal("UNCERTAIN", `${address} did not answer ${when}`, { metadata: { address } });
}

/** It said so again after the delay that it had asked for: another server may have room. */
function isFullForLong({ attempts }: Progress): boolean {
  const [before, last] = attempts.slice(-2);
  const isSame = last !== undefined && last.address === before?.address;
  return isSame && last.reason === "OVERLOADED" && before?.reason === "OVERLOADED";
}

/** Read anew each time: it changes while others run. */
function isAborted(signal: AbortSignal): boolean {
  return signal.aborted;
}

function unacceptable(
  verdict: "stale" | "otherCluster",
  header: Header,
  address: string,
  seen: SeenRevisions,
  effect: CallSpec<unknown>["effect"],
): Refusal {
  if (verdict === "otherCluster") {
    const expected = seen.clusterId ?? "";
    return localRefusal(
      "CLUSTER_MISMATCH",
      `${address} answers for cluster ${header.clusterId}, not ${expected}; check the endpoints`,
      { metadata: { address, clusterId: header.clusterId, expectedClusterId: expected } },
    );
  }
  const seenRevision = seen.revision(header.group) ?? 0;
  return localRefusal(
    effect === "mutation" ? "UNCERTAIN" : "TRANSIENT",
    `${address} answered at revision ${header.revision} of group ${header.group}, older than ` +
      `${seenRevision}, which was seen before`,
    { metadata: { address, revision: String(header.revision), seen: String(seenRevision) } },
  );
}
