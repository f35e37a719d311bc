/**
 * A node's record of the flushes that have not succeeded (law 56). After a hand-over for balance,
 * such a range is kept, and is not closed again for a while. A stop or a drain gives its unsaved
 * state up. The readiness reports name both, for `cadastre status` and `cadastre node drain`.
 */

import { waitAfter } from "../../../common/base/time/step-waits.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import type { FailedFlush } from "../../../common/wire/rpcs/readiness.ts";
import type { Clock } from "../../client/ports.ts";
import type { OwnedRange } from "../../fence/participant.ts";
import { PendingLosses } from "./pending-losses.ts";

/** A range is no longer reported once balancing has let its next try pass by so long. */
const MEMORY_MS = 120_000;

/** A range that has left its node before its `releasing` listeners or its worker had saved it. */
export interface UnflushedRange {
  readonly keyspace: string;
  readonly rangeId: string;
  /** What went wrong, such as the message of the listener's error. */
  readonly why: string;
}

/** What `leave` resolves to. */
export interface LeaveResult {
  /** The ranges whose unsaved state the stop has given up. It is empty after a clean stop. */
  readonly unflushed: readonly UnflushedRange[];
}

/** A flush that its participant cannot repeat, so no hand-over waits for another attempt. */
export class FinalFlushError extends Error {}

interface Failure extends UnflushedRange {
  /** When the first of the range's failures in a row happened. */
  readonly sinceMs: number;
}

interface Kept extends Failure {
  readonly count: number;
  readonly retryAtMs: number;
  /** Another flush has succeeded since, so the cause may be gone. It is not reported meanwhile. */
  isOutdated?: boolean;
}

type Subject = Pick<OwnedRange, "keyspace" | "rangeId" | "span">;

export class FailedFlushes {
  /** The keys of the flushes that have outlasted their hand-overs. No other flush starts there. */
  readonly running: PendingLosses = new PendingLosses();
  readonly #clock: Clock;
  readonly #onChange: () => void;
  /** By range id. */
  readonly #kept = new Map<string, Kept>();
  /** By range id: those since the node was last granted a range, or since its stop began. */
  readonly #givenUp = new Map<string, Failure>();
  #isStopping = false;

  constructor(clock: Clock, onChange: () => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  get givenUp(): UnflushedRange[] {
    return [...this.#givenUp.values()].map(({ keyspace, rangeId, why }) => ({
      keyspace,
      rangeId,
      why,
    }));
  }

  /** Whether an optional hand-over of the range is put off without a try. */
  isTooSoon(range: Subject): boolean {
    const retryAtMs = this.#kept.get(range.rangeId)?.retryAtMs ?? -Infinity;
    return this.#clock.nowMs() < retryAtMs || this.running.overlapping(range).length > 0;
  }

  /** The range is served again. Returns false if that has happened to its last flush too. */
  noteKept({ keyspace, rangeId }: Subject, why: string, closedMs: number): boolean {
    const nowMs = this.#clock.nowMs();
    const { count = 0, sinceMs = nowMs } = this.#kept.get(rangeId) ?? {};
    const row = { count: count + 1, costMs: closedMs, ageMs: Infinity };
    const retryAtMs = nowMs + waitAfter("flush", row);
    this.#givenUp.delete(rangeId);
    this.#kept.set(rangeId, { keyspace, rangeId, why, sinceMs, count: count + 1, retryAtMs });
    this.#onChange();
    return count === 0;
  }

  noteGivenUp({ keyspace, rangeId }: Subject, why: string): void {
    this.#kept.delete(rangeId);
    this.#givenUp.set(rangeId, { keyspace, rangeId, why, sinceMs: this.#clock.nowMs() });
    this.#onChange();
  }

  noteSaved({ rangeId }: Subject): void {
    if (this.#kept.size === 0) return;
    this.#kept.delete(rangeId);
    for (const kept of this.#kept.values()) kept.isOutdated = true;
    this.#onChange();
  }

  /** A node that is given a range is not being drained, so a later drain begins with no losses. */
  onGranted(): void {
    if (this.#isStopping || this.#givenUp.size === 0) return;
    this.#givenUp.clear();
    this.#onChange();
  }

  onStopping(): void {
    if (!this.#isStopping) this.#givenUp.clear();
    this.#isStopping = true;
  }

  /** For the readiness reports, which are the same in every shard. */
  report(): FailedFlush[] {
    const nowMs = this.#clock.nowMs();
    for (const { rangeId, retryAtMs } of this.#kept.values())
      if (nowMs > retryAtMs + MEMORY_MS) this.#kept.delete(rangeId);
    const summarize = (failures: Iterable<Failure>, isGivenUp: boolean): FailedFlush[] => {
      const byKeyspace = new Map<string, FailedFlush>();
      for (const { keyspace, sinceMs, why } of failures) {
        const forMs = Math.floor(nowMs - sinceMs);
        const first = byKeyspace.get(keyspace) ?? { keyspace, count: 0, why, forMs, isGivenUp };
        byKeyspace.set(keyspace, { ...first, count: first.count + 1 });
      }
      return [...byKeyspace.values()];
    };
    const current = [...this.#kept.values()].filter(({ isOutdated }) => isOutdated !== true);
    const all = [...summarize(this.#givenUp.values(), true), ...summarize(current, false)];
    return all.slice(0, ITEMS_MAX);
  }
}
