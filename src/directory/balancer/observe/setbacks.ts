/**
 * The planner's memory of steps that did not help (law 59, decision 0141).
 */

import { type Row, type StepKind, waitAfter } from "../../../common/base/time/step-waits.ts";

/** A row of setbacks is forgotten so long after its wait has ended. */
const MEMORY_MS = 3_600_000;
/** When one memory has more subjects, it forgets those with the oldest setbacks. */
const SUBJECTS_MAX = 10_000;

/** Says why a grant or a load has more time than usual. */
export function triesText(count: number): string {
  const tries = count === 1 ? "an earlier try was" : `${count} earlier tries were`;
  return `${tries} given up, so this one gets ${timeForTry(1, count)} times as long`;
}

/** How long a grant or a load may take after `count` tries that were given up (law 50). */
export function timeForTry(usualMs: number, count: number): number {
  return usualMs * 2 ** count;
}

export interface Setback<Facts> extends Required<Row> {
  readonly atMs: number;
  /** The next step waits until this time. */
  readonly untilMs: number;
  readonly facts: Facts;
}

/** The setbacks of one kind of step, by the range or node that they concern. */
export class Setbacks<Facts> {
  readonly #step: StepKind;
  /** The oldest first. */
  readonly #rows = new Map<string, Setback<Facts>>();

  constructor(step: StepKind) {
    this.#step = step;
  }

  of(id: string): Setback<Facts> | undefined {
    return this.#rows.get(id);
  }

  entries(): MapIterator<[string, Setback<Facts>]> {
    return this.#rows.entries();
  }

  /** Adds to the subject's row. To begin a new row, `clear` it first. */
  note(id: string, facts: Facts, atMs: number, costMs = 0): void {
    const last = this.#rows.get(id);
    const ageMs = last === undefined ? 0 : last.ageMs + atMs - last.atMs;
    const row = { count: (last?.count ?? 0) + 1, costMs, ageMs };
    this.set(id, { ...row, atMs, untilMs: atMs + waitAfter(this.#step, row), facts });
  }

  /** Gives the subject a row that another has earned. */
  set(id: string, setback: Setback<Facts>): void {
    this.#rows.delete(id);
    this.#rows.set(id, setback);
    const [oldestId = ""] = this.#rows.keys();
    if (this.#rows.size > SUBJECTS_MAX) this.#rows.delete(oldestId);
  }

  clear(id: string): void {
    this.#rows.delete(id);
  }

  /** `isKept` says that a subject's row still matters, however old it is. */
  prune(nowMs: number, isKept?: (id: string, setback: Setback<Facts>) => boolean): void {
    for (const [id, setback] of this.#rows) {
      if (nowMs - setback.atMs < MEMORY_MS) return;
      const isOver = nowMs - setback.untilMs >= MEMORY_MS && isKept?.(id, setback) !== true;
      if (isOver) this.#rows.delete(id);
    }
  }
}
