/**
 * Gathers renewals so that many sessions share an entry: at most one renewal entry per interval and
 * group (law 8). The first renewal after a quiet interval leaves at once. Routine renewals allow a
 * longer interval, which saves three of four entries on a busy cluster.
 *
 * A node that has just been granted a range cannot serve it before it has renewed, and it sends one
 * renewal at a time. So its renewals do not wait, up to a limited rate (decision 0065).
 *
 * Runs on every server: a follower gathers what its clients send and forwards one command; the
 * leader merges forwarded ones with its own. While nobody leads, renewals wait here, in one batch,
 * and not each in an attempt of its own: the next leader gets one entry, not one per interval.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import type { Span } from "../../../../common/base/span.ts";
import { TokenBucket } from "../../../../common/base/time/token-bucket.ts";
import type { Renewal, RenewalAnswer } from "../../../machine/shard/sessions/renewals.ts";
import type { HoldChange } from "../../../machine/shard/types.ts";
import type { Clock, Timers } from "../../../replica/ports.ts";
import {
  ASTRAY_WAIT_MS,
  isPassing,
  type SubmitFailure,
} from "../../../replica/requests/group-access.ts";
import type { ShardAccess } from "../../groups/cluster-groups.ts";
import { recordBytes } from "../../calls/records.ts";

/** Renewals of one entry; with 256 excepted spans each they stay below a message's bound. */
const BATCH_RENEWALS_MAX = 256;
/** Encoded bytes of one entry, about; a renewal with large exceptions travels with few others. */
const BATCH_BYTES_MAX = 128 * 1024;

export type RenewalOutcome =
  | {
      readonly kind: "answered";
      readonly revision: Revision;
      /** One for each renewal, in order. */
      readonly answers: readonly RenewalAnswer[];
    }
  | {
      readonly kind: "failed";
      readonly outcome: "notApplied" | "unknown";
      readonly reason: SubmitFailure;
    };

/** A sequence and a nonce, in their longest form. */
const PAIR_BYTES_MAX = 16;

/** Records of changes in one answer, about: below what peers accept as a forwarded result. */
const CHANGES_BYTES_MAX = 512 * 1024;
/** More grants than this are a bulk, whose records the node reads once, from its watch. */
const LISTED_GRANTS_MAX = 32;
/** The lease terms in those answers, about: the two together fit a forwarded result. */
const TERMS_BYTES_MAX = 384 * 1024;

/** The longest interval that routine renewals may ask for. */
const WAIT_MS_MAX = 250;

/** The entries that may leave ahead of their interval. */
const EARLY_RATE = { perSecond: 20, burst: 8 };

export interface NewGrants {
  /** Whether the node has a grant that none of its renewals has covered yet. */
  has(nodeId: string): boolean;
  /** Calls back when that may have changed. The answer stops it. */
  onNews(run: () => void): () => void;
}

interface RenewalCall {
  readonly mayWaitMs?: number | undefined;
  readonly timeoutMs: number;
  /** It came from another server, and must not be forwarded again. */
  readonly isForwarded: boolean;
}

interface Waiting {
  readonly isForwarded: boolean;
  readonly renewals: readonly Renewal[];
  readonly bytes: number;
  readonly cameMs: number;
  readonly deadlineMs: number;
  /** In an entry that may be applied: a timeout is "unknown" then. */
  isSent: boolean;
  isSettled: boolean;
  readonly settle: (outcome: RenewalOutcome) => void;
}

export class RenewalBatcher {
  /** Renewals by how they ended, since the start of the process. */
  readonly counts: { extended: number; refused: number; failed: number } = {
    extended: 0,
    refused: 0,
    failed: 0,
  };
  readonly #access: ShardAccess;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #intervalMs: number;
  readonly #termsBytes: () => number;
  readonly #newGrants: NewGrants | undefined;
  readonly #early: TokenBucket;
  #stopListening: (() => void) | undefined;
  #waiting: Waiting[] = [];
  #lastSentMs = Number.NEGATIVE_INFINITY;
  /** The next entry, and how long after the last one it is due. */
  #planned: { readonly gapMs: number } | undefined;

  constructor(options: {
    readonly access: ShardAccess;
    readonly clock: Clock;
    readonly timers: Timers;
    readonly intervalMs: number;
    /** What the lease terms in one renewal's answer take, about. */
    readonly termsBytes?: () => number;
    readonly newGrants?: NewGrants;
  }) {
    this.#access = options.access;
    this.#clock = options.clock;
    this.#timers = options.timers;
    this.#intervalMs = options.intervalMs;
    this.#termsBytes = options.termsBytes ?? (() => 0);
    this.#newGrants = options.newGrants;
    this.#early = new TokenBucket({ ...EARLY_RATE, nowMs: options.clock.nowMs() });
  }

  /** Renews sessions in one entry with others. Safe to repeat. Answers within the timeout. */
  renew(renewals: readonly Renewal[], call: RenewalCall): Promise<RenewalOutcome> {
    const { timeoutMs, isForwarded } = call;
    return new Promise((resolve) => {
      const cancelTimer = this.#timers.after(Math.max(0, timeoutMs), () => {
        const outcome = waiting.isSent ? "unknown" : "notApplied";
        const reason = waiting.isSent ? "deadlineExceeded" : "noLeader";
        waiting.settle({ kind: "failed", outcome, reason });
      });
      const waiting: Waiting = {
        isForwarded,
        renewals,
        bytes: renewals.reduce((sum, renewal) => sum + renewalBytes(renewal), 0),
        cameMs: this.#clock.nowMs(),
        deadlineMs: this.#clock.nowMs() + timeoutMs,
        isSent: false,
        isSettled: false,
        settle: (outcome) => {
          if (waiting.isSettled) return;
          waiting.isSettled = true;
          cancelTimer();
          this.#count(waiting, outcome);
          resolve(outcome);
        },
      };
      const isFull = this.#waiting.push(waiting) >= BATCH_RENEWALS_MAX;
      this.#plan(isFull ? 0 : Math.min(call.mayWaitMs ?? 0, timeoutMs / 4, WAIT_MS_MAX));
      this.#hurryFor([waiting]);
      this.#stopListening ??= this.#newGrants?.onNews(() => this.#hurryFor(this.#waiting));
    });
  }

  #hurryFor(some: readonly Waiting[]): void {
    const nowMs = this.#clock.nowMs();
    if (this.#lastSentMs + (this.#planned?.gapMs ?? 0) <= nowMs) return;
    const isAwaited = ({ nodeId }: Renewal): boolean => this.#newGrants?.has(nodeId) === true;
    if (!some.some(({ renewals }) => renewals.some(isAwaited))) return;
    this.#planAfter(this.#early.tryTake(nowMs) ? 0 : this.#intervalMs);
  }

  #plan(mayWaitMs = 0): void {
    this.#planAfter(Math.max(this.#intervalMs, mayWaitMs));
  }

  #planAfter(gapMs: number): void {
    if (gapMs >= (this.#planned?.gapMs ?? Infinity)) return;
    const dueMs = this.#lastSentMs + gapMs;
    const waitMs = dueMs - this.#clock.nowMs();
    const send = (): void => {
      if (this.#planned !== planned) return;
      this.#planned = undefined;
      // A timer counts from the start of its turn of the event loop, and so may be early.
      if (this.#clock.nowMs() < dueMs) this.#planAfter(gapMs);
      else this.#send();
    };
    const planned = { gapMs };
    this.#planned = planned;
    if (waitMs <= 0) this.#timers.soon(send);
    else this.#timers.after(Math.ceil(waitMs), send);
  }

  #send(): void {
    this.#stopListening?.();
    this.#stopListening = undefined;
    if (this.#access.isAstray) this.#turnAway();
    this.#waiting = this.#waiting.filter(({ isSettled }) => !isSettled);
    if (!this.#access.isLeader) this.#returnForwarded(this.#waiting);
    if (this.#waiting.length === 0) return;
    this.#lastSentMs = this.#clock.nowMs();
    if (!this.#access.mayReachLeader()) {
      this.#plan();
      return;
    }
    const batch = this.#takeBatch();
    if (this.#waiting.length > 0) this.#plan();
    void this.#submit(batch);
  }

  /** Renewals that have found no way to the leader from here are sent to another server. */
  #turnAway(): void {
    for (const { cameMs, settle } of this.#waiting) {
      if (this.#clock.nowMs() - cameMs < ASTRAY_WAIT_MS.command) continue;
      settle({ kind: "failed", outcome: "notApplied", reason: "noLeader" });
    }
  }

  /** A forwarded renewal that finds another leader goes back to where it came from. */
  #returnForwarded(from: readonly Waiting[]): void {
    this.#waiting = from.filter((waiting) => {
      if (waiting.isForwarded) {
        waiting.settle({ kind: "failed", outcome: "notApplied", reason: "notLeader" });
      }
      return !waiting.isForwarded;
    });
  }

  #takeBatch(): Waiting[] {
    let renewals = 0;
    let bytes = 0;
    let count = 0;
    // A leader's answers need not fit one message: each goes back to where it came from.
    const termsBytes = this.#access.isLeader ? 0 : this.#termsBytes();
    for (const waiting of this.#waiting) {
      renewals += waiting.renewals.length;
      bytes += waiting.bytes;
      const isTooMany = renewals > BATCH_RENEWALS_MAX || renewals * termsBytes > TERMS_BYTES_MAX;
      if (count > 0 && (isTooMany || bytes > BATCH_BYTES_MAX)) break;
      count++;
    }
    return this.#waiting.splice(0, count);
  }

  async #submit(batch: readonly Waiting[]): Promise<void> {
    const renewals = batch.flatMap((waiting) => waiting.renewals);
    const endMs = Math.max(...batch.map(({ deadlineMs }) => deadlineMs));
    for (const waiting of batch) waiting.isSent = true;
    const request = { requestId: undefined, command: { kind: "renew", renewals } } as const;
    const outcome = await this.#access.submitOnce(request, endMs - this.#clock.nowMs());
    if (outcome.kind === "failed") {
      if (outcome.outcome === "notApplied" && isPassing(outcome.reason)) this.#sendAgain(batch);
      else for (const waiting of batch) waiting.settle(outcome);
      return;
    }
    const { revision, result } = outcome.answer;
    if (result.kind !== "renewed") {
      const failure = { kind: "failed", outcome: "unknown", reason: "badAnswer" } as const;
      for (const waiting of batch) waiting.settle(failure);
      return;
    }
    let at = 0;
    for (const waiting of batch) {
      const end = at + waiting.renewals.length;
      const answers = boundChanges(result.answers.slice(at, end), revision);
      waiting.settle({ kind: "answered", revision, answers });
      at = end;
    }
  }

  /** Certainly without effect: these go first when a leader is known. */
  #sendAgain(batch: readonly Waiting[]): void {
    for (const waiting of batch) waiting.isSent = false;
    this.#returnForwarded([...batch, ...this.#waiting]);
    this.#plan();
  }

  #count({ renewals }: Waiting, outcome: RenewalOutcome): void {
    if (outcome.kind === "failed") {
      this.counts.failed += renewals.length;
      return;
    }
    for (const { kind } of outcome.answers) {
      this.counts[kind === "extended" ? "extended" : "refused"]++;
    }
  }
}

/**
 * An answer with many grants, or whose changes weigh too much, keeps only the last of its grants,
 * which no renewal extends. If that is not enough, it extends nothing: the owner refreshes its view
 * to this revision and renews again (law 8). Otherwise it would never get an answer at all.
 */
function boundChanges(
  answers: readonly RenewalAnswer[],
  revision: Revision,
): readonly RenewalAnswer[] {
  let room = CHANGES_BYTES_MAX;
  return answers.map((answer) => {
    if (answer.kind !== "extended") return answer;
    const all = answer.changes;
    const grants = all.filter(({ kind }) => kind === "granted");
    const last = grants.at(-1);
    const fits = grants.length <= LISTED_GRANTS_MAX && changesBytes(all) <= room;
    const changes = fits ? all : all.filter((one) => one.kind !== "granted" || one === last);
    const bytes = changesBytes(changes);
    if (bytes > room) return { kind: "viewTooOld", floor: revision };
    room -= bytes;
    return fits ? answer : { ...answer, changes };
  });
}

function changesBytes(changes: readonly HoldChange[]): number {
  return changes.reduce((sum, { range }) => sum + recordBytes(range), 0);
}

function renewalBytes({ nodeId, except, known }: Renewal): number {
  return nodeId.length + 20 + exceptBytes(except) + (known.length + 1) * PAIR_BYTES_MAX;
}

/** Bytes that the excepted spans of a renewal take in its entry, about. */
export function exceptBytes(except: readonly Span[]): number {
  let bytes = 0;
  for (const { startKey, endKey } of except) bytes += startKey.length + (endKey?.length ?? 0) + 8;
  return bytes;
}
