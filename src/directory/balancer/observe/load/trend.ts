/**
 * A forecast of demand: a least-squares line through one sample a minute of the last hour. It sees
 * steady growth, and knows nothing of daily cycles.
 */

const SAMPLE_EVERY_MS = 60_000;
const HISTORY_MS = 3_600_000;
const SAMPLES_MIN = 5;
const AHEAD_MS = 900_000;

export class Trend {
  #samples: { readonly atMs: number; readonly demand: number }[] = [];

  /** Calls `measure` at most once a minute. */
  observe(nowMs: number, measure: () => number): void {
    if (nowMs - (this.#samples.at(-1)?.atMs ?? -Infinity) < SAMPLE_EVERY_MS) return;
    this.#samples = this.#samples.filter(({ atMs }) => nowMs - atMs < HISTORY_MS);
    this.#samples.push({ atMs: nowMs, demand: measure() });
  }

  /** Demand in 15 minutes as a multiple of the latest. undefined: too few samples, or no demand. */
  growth(): number | undefined {
    const samples = this.#samples;
    const latest = samples.at(-1);
    if (latest === undefined || latest.demand === 0 || samples.length < SAMPLES_MIN)
      return undefined;
    const meanMs = samples.reduce((sum, { atMs }) => sum + atMs, 0) / samples.length;
    let [covariance, variance] = [0, 0];
    for (const { atMs, demand } of samples) {
      covariance += (atMs - meanMs) * demand;
      variance += (atMs - meanMs) ** 2;
    }
    return Math.max(0, 1 + ((covariance / variance) * AHEAD_MS) / latest.demand);
  }
}
