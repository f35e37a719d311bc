/**
 * The one rule for steps that do not help (law 59, decision 0141). A *setback* is a step that has
 * not achieved what it was for. After each one in a row, the next such step waits longer.
 */

export type StepKind =
  | "move"
  | "balanceMove"
  | "handOver"
  | "loadMove"
  | "split"
  | "rescue"
  | "sickTrial"
  | "crashTrial";

interface Pace {
  /** The wait after the first setback, and the most to which the number of setbacks raises it. */
  readonly firstMs: number;
  readonly maxMs: number;
  /** Default 2. */
  readonly growth?: number;
}

export const STEP_WAITS: Readonly<Record<StepKind, Pace>> = {
  /** A move was to leave a complete copy on its target. */
  move: { firstMs: 2_000, maxMs: 600_000 },
  /** The same, if only balance depends on it. */
  balanceMove: { firstMs: 600_000, maxMs: 86_400_000 },
  /** An owner was to hand a range over for balance. */
  handOver: { firstMs: 2_000, maxMs: 30_000 },
  /** A range was to stay at the node to which its load had sent it. */
  loadMove: { firstMs: 60_000, maxMs: 3_600_000 },
  /** A split was to divide a range's load or its bytes. */
  split: { firstMs: 120_000, maxMs: 86_400_000 },
  /** An owner was to serve a range. Few nodes are left to try, so this wait grows faster. */
  rescue: { firstMs: 3_000, maxMs: 120_000, growth: 4 },
  /** A sick node was to serve one range. */
  sickTrial: { firstMs: 10_000, maxMs: 120_000 },
  /** A crashing node was to survive a range, or a parked range to spare its node. */
  crashTrial: { firstMs: 20_000, maxMs: 600_000 },
};

/** A step that stops a range is repeated so rarely that it takes a sixteenth of the time. */
const COST_FACTOR = 15;
/** The cost raises the wait to this at most, or to the age of the row if that is more. */
const COST_WAIT_MS_MAX = 600_000;
const AGE_MS_MAX = 86_400_000;
/** A row of setbacks is forgotten so long after its wait has ended. */
const MEMORY_MS = 3_600_000;
/** When one memory has more subjects, it forgets those with the oldest setbacks. */
const SUBJECTS_MAX = 10_000;

/** Setbacks in a row. */
export interface Row {
  readonly count: number;
  /** For how long the last one kept a range from being served, or a node busy. */
  readonly costMs?: number;
  /** The time from the first to the last. */
  readonly ageMs?: number;
}

/** How long the next step waits after the last setback of the row. */
export function waitAfter(step: StepKind, { ageMs = 0, costMs = 0, count }: Row): number {
  const { firstMs, growth = 2, maxMs } = STEP_WAITS[step];
  return Math.max(
    Math.min(maxMs, firstMs * growth ** (count - 1)),
    Math.min(Math.max(COST_WAIT_MS_MAX, Math.min(ageMs, AGE_MS_MAX)), COST_FACTOR * costMs),
  );
}

/** A process that keeps failing waits this long too: little after a short fault, and more later. */
export function waitByAge(ageMs: number): number {
  return Math.min(ageMs, AGE_MS_MAX) / 4;
}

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
