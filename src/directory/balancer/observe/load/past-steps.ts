/**
 * The splits and moves by which a shard's leader has tried to spread load (law 59). Whether one has
 * helped shows only in later reports. So each is noted as a setback at once, and its row goes on
 * only if the planner then wants the same step again.
 */

import type { Split } from "../../step.ts";
import { type Setback, Setbacks } from "../setbacks.ts";
import { LOAD_WINDOW_MS } from "./loads.ts";

/** A step that is needed so long after the last one's wait is for a new cause, and begins a row. */
const AGAIN_MS = 10 * LOAD_WINDOW_MS;

export type SplitReason = "load" | "size";

export interface PastSplit {
  /** What a part must fall below: the whole's bytes, or the least share of the load in its row. */
  readonly before: number;
  /** The first two ranges that have come of it. Empty until the owner has agreed. */
  partIds: readonly string[];
}

export class PastSteps {
  /** By the id of each part. */
  readonly #splits: Record<SplitReason, Setbacks<PastSplit>> = {
    load: new Setbacks("split"),
    size: new Setbacks("split"),
  };
  readonly #moves = new Setbacks<undefined>("loadMove");

  /** Returns undefined unless the range has come of one of the planner's recent splits. */
  splitOf(rangeId: string, reason: SplitReason, nowMs: number): Setback<PastSplit> | undefined {
    const split = this.#splits[reason].of(rangeId);
    return split?.facts.partIds.length && nowMs < split.untilMs + AGAIN_MS ? split : undefined;
  }

  moveOf(rangeId: string): Setback<undefined> | undefined {
    return this.#moves.of(rangeId);
  }

  noteSplit({ amount = 0, isRepeat, rangeId }: Split, reason: SplitReason, nowMs: number): void {
    const splits = this.#splits[reason];
    if (isRepeat !== true) splits.clear(rangeId);
    const least = reason === "load" ? splits.of(rangeId)?.facts.before : undefined;
    splits.note(rangeId, { before: Math.min(amount, least ?? amount), partIds: [] }, nowMs);
  }

  /** The two ranges after a split, whoever has asked for it. The left one keeps its id. */
  noteParts(rangeIds: readonly string[]): void {
    for (const splits of Object.values(this.#splits)) {
      const split = splits.of(rangeIds[0] ?? "");
      if (split === undefined) continue;
      if (split.facts.partIds.length === 0) split.facts.partIds = rangeIds;
      for (const rangeId of rangeIds) splits.set(rangeId, split);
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
