/**
 * The splits and moves by which a shard's leader has tried to spread load (law 59). Whether one has
 * helped shows only in later reports. So each is noted as a setback at once, and its row goes on
 * only if the planner then wants the same step again.
 */

import { type Setback, Setbacks } from "../setbacks.ts";
import { LOAD_WINDOW_MS } from "./loads.ts";

/** Twice the parts of one split. A range that keeps growing at one end has ever more. */
const PARTS_MAX = 64;
/** A range that is moved again so soon after its wait has not stayed where it was sent. */
const AGAIN_MS = 3 * LOAD_WINDOW_MS;

export type SplitReason = "load" | "size";

export interface PastSplit {
  /** The ranges that have come of it, the oldest first. */
  readonly partIds: Set<string>;
  /** Of the whole. */
  readonly bytes: number;
}

export class PastSteps {
  /** By the id of each part. */
  readonly #splits: Record<SplitReason, Setbacks<PastSplit>> = {
    load: new Setbacks("split"),
    size: new Setbacks("split"),
  };
  readonly #moves = new Setbacks<undefined>("loadMove");

  /** Returns undefined unless the planner has split the range off, or split something off it. */
  splitOf(rangeId: string, reason: SplitReason): Setback<PastSplit> | undefined {
    const split = this.#splits[reason].of(rangeId);
    return split !== undefined && split.facts.partIds.size > 1 ? split : undefined;
  }

  moveOf(rangeId: string): Setback<undefined> | undefined {
    return this.#moves.of(rangeId);
  }

  /** `isRepeat`: the range's last split has not helped. */
  noteSplit(
    rangeId: string,
    { bytes, isRepeat, reason }: { reason: SplitReason; isRepeat: boolean; bytes: number },
    nowMs: number,
  ): void {
    if (!isRepeat) this.#splits[reason].clear(rangeId);
    this.#splits[reason].note(rangeId, { partIds: new Set([rangeId]), bytes }, nowMs);
  }

  /** The ranges before and after a split, whoever has asked for it. The left one comes first. */
  noteParts(rangeIds: readonly string[]): void {
    for (const splits of Object.values(this.#splits)) {
      const split = splits.of(rangeIds[0] ?? "");
      if (split === undefined) continue;
      const { partIds } = split.facts;
      for (const rangeId of rangeIds) {
        splits.set(rangeId, split);
        partIds.add(rangeId);
      }
      for (const oldestId of partIds) if (partIds.size > PARTS_MAX) partIds.delete(oldestId);
    }
  }

  noteMove(rangeId: string, nowMs: number): void {
    if (nowMs >= (this.#moves.of(rangeId)?.untilMs ?? 0) + AGAIN_MS) this.#moves.clear(rangeId);
    this.#moves.note(rangeId, undefined, nowMs);
  }

  prune(nowMs: number): void {
    for (const setbacks of [...Object.values(this.#splits), this.#moves]) setbacks.prune(nowMs);
  }
}
