/**
 * The warm-up before the recorded rounds. V8 compiles hot code on background threads, which compete
 * with the load for the cores, so a Node process can need many rounds to reach its rate.
 */

export const WARM_UP_ROUNDS_MAX = 8;
const TOLERANCE = 1.1;

export interface Contestant {
  readonly name: string;
  /** Runs one round, and returns its rate. */
  readonly round: () => Promise<number>;
  /** It has no compiler, so it need not go on for as long as the others. */
  readonly isPrecompiled?: boolean;
}

/** Runs rounds in turns until every rate has settled. Returns the names of those that have not. */
export async function warmUp(contestants: readonly Contestant[]): Promise<string[]> {
  const unsteady = new Map(contestants.map((one) => [one, [] as number[]]));
  for (let round = 0; round < WARM_UP_ROUNDS_MAX && unsteady.size > 0; round++) {
    for (const one of contestants) {
      if (one.isPrecompiled && !unsteady.has(one)) continue;
      const rates = unsteady.get(one) ?? [];
      rates.push(await one.round());
      if (isSteady(rates)) unsteady.delete(one);
    }
  }
  return [...unsteady.keys()].map(({ name }) => name);
}

/**
 * Compares the last two rounds with the two before them, or with the first. The better of each pair
 * counts, because a checkpoint or a full garbage collection can slow any single round.
 */
function isSteady(rates: readonly number[]): boolean {
  if (rates.length < 3) return false;
  const [before, last] = [Math.max(...rates.slice(-4, -2)), Math.max(...rates.slice(-2))];
  return last <= before * TOLERANCE && before <= last * TOLERANCE;
}
