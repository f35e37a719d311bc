/**
 * A limit on how many ranges do one kind of work at once. A range that a request waits for goes
 * before the idle ones.
 */

export class Turns {
  readonly #max: () => number;
  readonly #waiting = new Map<object, () => void>();
  readonly #urgent = new Set<object>();
  readonly #working = new Set<object>();

  constructor(max: () => number) {
    this.#max = max;
  }

  /** Resolves when it is the caller's turn, or the caller has left. */
  enter(caller: object, isUrgent: boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.set(caller, resolve);
      if (isUrgent) this.hurry(caller);
      this.admit();
    });
  }

  hurry(caller: object): void {
    if (this.#waiting.has(caller)) this.#urgent.add(caller);
  }

  leave(caller: object): void {
    this.#endWait(caller);
    if (this.#working.delete(caller)) this.admit();
  }

  /** Call it when the limit has risen. */
  admit(): void {
    while (this.#working.size < this.#max()) {
      const [next] = this.#urgent.size > 0 ? this.#urgent : this.#waiting.keys();
      if (next === undefined) return;
      this.#working.add(next);
      this.#endWait(next);
    }
  }

  #endWait(caller: object): void {
    this.#waiting.get(caller)?.();
    this.#waiting.delete(caller);
    this.#urgent.delete(caller);
  }
}
