/**
 * When a Heartbeat stream has its next round with one shard, and whether that shard answers.
 * Nothing here bears on safety.
 */

import type { Result } from "../../../../common/base/result.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { BATCH_TICKETS } from "./renewal.ts";
import type { RoundResult } from "./round.ts";
import type { StoredList } from "./stored.ts";
import type { Cursor } from "./token.ts";

export const RETRY_MS = 250;
/** For a node that waits for the leases of its earlier process. */
export const WAITING_RETRY_MS = 1_000;
/** The progress of a copy is shown to operators, and keeps its move from being aborted. */
const COPYING_EVERY_MS = 1_000;
/** A shard that is down for everyone should not keep its nodes changing servers. */
export const UNLEASED_STUCK_MS = 60_000;

export interface StartedRound {
  /** The node's clock in the beat that started the round. */
  readonly clockMs: number;
  readonly startMs: number;
  readonly ticketCount: number;
  readonly isCopying: boolean;
  result: Result<RoundResult, Refusal> | undefined;
}

export class ShardSchedule {
  /** As in the last token. */
  cursor: Cursor;
  /** A round stays here until an answer has carried its result. */
  round: StartedRound | undefined;
  /** The node's ranges are known to have changed at this revision. */
  changedAt = 0;
  intervalMs = 0;
  isClosed = false;
  /** As far as the last round, or else the token, has shown. */
  hasSession: boolean;
  /** Why the last round gave no report. */
  notice = "";
  /** A list that came in pages does not come again soon, so it waits here for the next round. */
  pagedList: StoredList | undefined;
  #dueMs = 0;
  /** When the first round began that has not succeeded. */
  #unansweredSinceMs = Infinity;

  constructor(cursor: Cursor) {
    this.cursor = cursor;
    this.hasSession = cursor.view.revision > 0;
  }

  get hasNews(): boolean {
    const { listing, revision } = this.cursor.view;
    return this.changedAt > revision || listing !== undefined;
  }

  /** About the shortest of the node's leases in this shard. Infinity: it has none. */
  get leaseMs(): number {
    const { marginMs } = this.cursor;
    return marginMs === 0 ? Infinity : marginMs + (this.intervalMs || marginMs);
  }

  get isWorking(): boolean {
    return this.#unansweredSinceMs === Infinity || this.round?.result?.ok === true;
  }

  /** Whether the node should try another server. That is urgent while it has leases to save. */
  isStuck(nowMs: number, clockMs: number, timeoutMs: number): boolean {
    const waitMs = clockMs < this.cursor.untilMs ? timeoutMs : UNLEASED_STUCK_MS;
    return nowMs - this.#unansweredSinceMs > waitMs && !this.isWorking;
  }

  /** Renewing early keeps the shards in step, so that they share their beats. */
  isDue(nowMs: number): boolean {
    return this.#dueMs - nowMs <= this.intervalMs / 2;
  }

  nextBeatMs(nowMs: number, timeoutMs: number): number {
    if (this.isClosed) return Infinity;
    if (this.round !== undefined) return this.round.result ? 0 : nowMs + timeoutMs / 2;
    return this.changedAt > this.cursor.view.revision ? 0 : this.#dueMs;
  }

  onStart(round: StartedRound): void {
    this.round = round;
    this.pagedList = undefined;
    this.#unansweredSinceMs = Math.min(this.#unansweredSinceMs, round.startMs);
  }

  /** The pause grows with the outage, up to `pauseMsMax`. */
  onFailure(nowMs: number, { message }: Refusal, pauseMsMax: number): void {
    this.notice = message;
    this.#dueMs = nowMs + Math.max(RETRY_MS, Math.min(nowMs - this.#unansweredSinceMs, pauseMsMax));
    this.changedAt = 0;
  }

  /** `jitter` is a random fraction. It spreads out the nodes that joined together. */
  onSuccess(round: StartedRound, result: RoundResult, jitter: number): void {
    const { isCopying, startMs, ticketCount } = round;
    this.hasSession = result.kind !== "waiting";
    this.#unansweredSinceMs = Infinity;
    this.notice = result.kind === "waiting" ? result.notice : "";
    if (result.kind !== "report") {
      this.changedAt = 0;
      this.isClosed = result.kind === "closed";
      this.#dueMs = result.kind === "waiting" ? startMs + WAITING_RETRY_MS : 0;
      return;
    }
    const { intervalMs, spans, view } = result.report;
    this.intervalMs = intervalMs;
    this.#dueMs = startMs + intervalMs * (0.9 + 0.07 * jitter);
    if (isCopying || spans.some(({ ranges }) => ranges.some(({ copy }) => copy !== undefined)))
      this.#dueMs = Math.min(this.#dueMs, startMs + COPYING_EVERY_MS);
    // Tickets that failed, or were too many for one round, are still on the node's list.
    if (ticketCount > 0 && spans.length === 0) this.#dueMs = startMs + RETRY_MS;
    else if (ticketCount > BATCH_TICKETS) this.#dueMs = 0;
    if (view.listing !== undefined) this.#dueMs = 0;
  }
}

/** A shard opens a session only for data that the cluster has admitted. */
export function sessionsOf(shards: readonly ShardSchedule[]): {
  readonly isAdmitted: boolean;
  readonly lacksSession: boolean;
} {
  const isAdmitted = shards.some(({ hasSession }) => hasSession);
  return { isAdmitted, lacksSession: shards.some(({ hasSession }) => !hasSession) };
}
