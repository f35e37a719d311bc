/** What was known at which time, for everything that may show nothing older (laws 1 and 19). */

export interface Answered {
  readonly endedAt: number;
  readonly revision: number;
}

export class Floors {
  /** Ascending by time, and so by revision. */
  readonly #steps: Answered[] = [];

  constructor(answers: readonly Answered[]) {
    let floor = 0;
    for (const answer of answers.toSorted((a, b) => a.endedAt - b.endedAt)) {
      if (answer.revision <= floor) continue;
      floor = answer.revision;
      this.#steps.push(answer);
    }
  }

  /** The largest revision of what had been answered by a time; 0: nothing had. */
  at(time: number): number {
    let low = 0;
    let high = this.#steps.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#steps[middle]?.endedAt ?? Infinity) <= time) low = middle + 1;
      else high = middle;
    }
    return this.#steps[low - 1]?.revision ?? 0;
  }
}
