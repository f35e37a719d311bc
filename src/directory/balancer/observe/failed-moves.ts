/**
 * The setbacks of moves, by range and by target. Every server counts them in log time, so a new
 * leader keeps the waits. The shard itself lists only its latest moves, which a large drain
 * replaces within minutes.
 */

import { spansEqual } from "../../../common/base/span.ts";
import type { MoveRecord } from "../../machine/shard/moves/records.ts";
import type { ShardState } from "../../machine/shard/state.ts";
import type { RangeRecord } from "../../machine/shard/types.ts";
import { waitAfter } from "../../../common/base/time/step-waits.ts";
import { type Setback, Setbacks } from "./setbacks.ts";

export interface AbortedMoves {
  /** The latest. */
  readonly move: MoveRecord;
  /** The targets of all in the row. */
  readonly targetIds: ReadonlySet<string>;
}

export class FailedMoves {
  readonly byRange: Setbacks<AbortedMoves> = new Setbacks("move");
  /** Balancing picks another range after each failure, so only the target's row would grow. */
  readonly byTarget: Setbacks<MoveRecord> = new Setbacks("move");
  #counted = new Set<MoveRecord>();
  #revision = -1;
  /** By move id: when it was first seen to have stopped its range for the change of owner. */
  #stoppedAtMs = new Map<number, number>();

  /** Returns undefined after a split or merge, because the new range may well move. */
  of(record: RangeRecord): Setback<AbortedMoves> | undefined {
    const setback = this.byRange.of(record.rangeId);
    return setback && spansEqual(setback.facts.move, record) ? setback : undefined;
  }

  /** Whether the latest move to the node's present process was aborted. */
  failAt({ sessions }: ShardState, nodeId: string): boolean {
    const moveId = this.byTarget.of(nodeId)?.facts.moveId ?? -1;
    return moveId > (sessions.get(nodeId)?.openedRevision ?? Infinity);
  }

  /** Must precede every plan, which would otherwise repeat a move that has just been aborted. */
  observe({ moves, revision, timeMs }: ShardState): void {
    if (revision === this.#revision) return;
    this.#revision = revision;
    const ended = [...moves.finished.values()].filter((move) => !this.#counted.has(move));
    if (ended.length > 0) this.#counted = new Set(moves.finished.values());
    for (const move of ended) {
      const costMs = move.untilMs - (this.#stoppedAtMs.get(move.moveId) ?? move.untilMs);
      this.#countForRange(move, costMs);
      this.#countForTarget(move, costMs);
    }
    const stopping = moves.active
      .toValues()
      .filter(({ step }) => step === "handOver" || step === "cutover");
    this.#stoppedAtMs = new Map(
      stopping.map(({ moveId }) => [moveId, this.#stoppedAtMs.get(moveId) ?? timeMs]),
    );
    this.byRange.prune(
      timeMs,
      (rangeId, row) =>
        moves.active.has(rangeId) || timeMs - row.atMs < 2 * waitAfter("balanceMove", row),
    );
    this.byTarget.prune(timeMs);
  }

  #countForRange(move: MoveRecord, costMs: number): void {
    const { moveId, rangeId, step, toNodeId, untilMs } = move;
    const last = this.byRange.of(rangeId)?.facts.move;
    if (last !== undefined && moveId <= last.moveId) return;
    if (step !== "aborted" || (last && !spansEqual(last, move))) this.byRange.clear(rangeId);
    if (step !== "aborted") return;
    const targetIds = new Set(this.byRange.of(rangeId)?.facts.targetIds).add(toNodeId);
    this.byRange.note(rangeId, { move, targetIds }, untilMs, costMs);
  }

  /** Moves that ran side by side are one setback. */
  #countForTarget(move: MoveRecord, costMs: number): void {
    const { startedMs, step, toNodeId, untilMs } = move;
    const lastMs = this.byTarget.of(toNodeId)?.atMs ?? -Infinity;
    if (step !== "aborted" && untilMs >= lastMs) this.byTarget.clear(toNodeId);
    if (step === "aborted" && startedMs > lastMs)
      this.byTarget.note(toNodeId, move, untilMs, costMs);
  }
}
