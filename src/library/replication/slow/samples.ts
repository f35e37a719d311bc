/**
 * The last few measurements of one kind of delay. Blame rests on a low estimate of the suspect's
 * delay and a high one of the others', so a slowdown that reaches everybody blames nobody.
 */

const STEADY_COUNT = 8;

export class Samples {
  readonly #all: number[];

  constructor(count: number) {
    this.#all = Array.from({ length: count }, () => 0);
  }

  add(ms: number): void {
    this.#all.shift();
    this.#all.push(Math.max(0, ms));
  }

  hasAbove(limitMs: number): boolean {
    return this.#all.some((ms) => ms > limitMs);
  }

  /**
   * The mean without the worst one, or what all the latest ones took. `runningMs` is the age of a
   * measurement that has not ended.
   */
  lowMs(runningMs = 0): number {
    const meanMs = (this.#sumMs + runningMs - Math.max(runningMs, ...this.#all)) / this.#all.length;
    return Math.max(meanMs, Math.min(...this.#all.slice(-STEADY_COUNT)));
  }

  highMs(runningMs = 0): number {
    return Math.max(this.#sumMs / this.#all.length, this.lastMs, runningMs);
  }

  get lastMs(): number {
    return this.#all.at(-1) ?? 0;
  }

  get #sumMs(): number {
    return this.#all.reduce((a, b) => a + b);
  }
}
