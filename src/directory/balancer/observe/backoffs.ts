/**
 * Retry delays of ranges whose moves cannot converge. Each such move copies the range in vain, so
 * it doubles the delay before the next. Every server counts them, so a new leader keeps the delays.
 * The shard lists only its latest moves, which a large drain replaces within minutes.
 */

import { CANNOT_CONVERGE } from "../../../common/base/text/convergence.ts";
import { spansEqual } from "../../../common/base/span.ts";
import type { MoveRecord } from "../../machine/shard/moves/records.ts";
import type { ShardState } from "../../machine/shard/state.ts";
import type { RangeRecord } from "../../machine/shard/types.ts";

const FIRST_DELAY_MS = 4_000;
const DELAY_MS_MAX = 600_000;
/** A failure is forgotten after this time, unless the range is being moved again. */
const MEMORY_MS = 6 * DELAY_MS_MAX;

export interface Backoff {
  /** The latest move that could not converge, or a later one that has succeeded. */
  readonly move: MoveRecord;
  /** How many could not, since a move of the range last succeeded. */
  readonly failureCount: number;
  /** A log time. */
  readonly retryAtMs: number;
}

export class Backoffs {
  /** By range id. */
  readonly #backoffs = new Map<string, Backoff>();

  /** Returns undefined after a split or merge, because the new range may well converge. */
  of(record: RangeRecord): Backoff | undefined {
    const backoff = this.#backoffs.get(record.rangeId);
    return backoff && spansEqual(backoff.move, record) ? backoff : undefined;
  }

  rangeIds(): Iterable<string> {
    return this.#backoffs.keys();
  }

  observe({ moves, timeMs }: ShardState): void {
    const isOld = (move: MoveRecord): boolean => timeMs - move.untilMs >= MEMORY_MS;
    for (const move of moves.finished.values()) {
      if (!isOld(move)) this.#count(move);
    }
    for (const [rangeId, { move }] of this.#backoffs) {
      if (isOld(move) && !moves.active.has(rangeId)) this.#backoffs.delete(rangeId);
    }
  }

  #count(move: MoveRecord): void {
    const { moveId, rangeId, reason, step, untilMs } = move;
    const known = this.#backoffs.get(rangeId);
    if (known !== undefined && moveId <= known.move.moveId) return;
    if (step === "aborted" && reason.includes(CANNOT_CONVERGE)) {
      const earlierCount = known && spansEqual(known.move, move) ? known.failureCount : 0;
      const retryAtMs = untilMs + Math.min(DELAY_MS_MAX, FIRST_DELAY_MS * 2 ** earlierCount);
      this.#backoffs.set(rangeId, { move, failureCount: earlierCount + 1, retryAtMs });
    } else if (step !== "aborted" && known !== undefined) {
      this.#backoffs.set(rangeId, { move, failureCount: 0, retryAtMs: untilMs });
    }
  }
}
