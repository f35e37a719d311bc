/**
 * The one rule for steps that do not help (law 59, decision 0141). A *setback* is a step that has
 * not achieved what it was for. After each one in a row, the next such step waits longer.
 */

export type StepKind =
  | "move"
  | "balanceMove"
  | "handOver"
  | "flush"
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
  /** An owner was to save a range for such a hand-over. The node itself keeps this wait. */
  flush: { firstMs: 2_000, maxMs: 120_000 },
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
