/**
 * The unanswered calls of one stream, by consecutive ids. A Map would do, but V8 keeps replacing a
 * busy Map's table, and the discarded tables carry finished calls into the old generation.
 */

export class SentCalls<Call> {
  /** From the oldest unanswered call on. Deadlines bound how long a gap can stay. */
  readonly #calls: (Call | undefined)[] = [];
  #firstId = 1;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get isLastOpen(): boolean {
    return this.#calls.at(-1) !== undefined;
  }

  /** Returns the call's id. */
  add(call: Call): number {
    this.#size++;
    return this.#firstId + this.#calls.push(call) - 1;
  }

  /** Removes a call. Call {@link trim} after a batch of these. */
  take(id: number): Call | undefined {
    const call = this.#calls[id - this.#firstId];
    if (call === undefined) return undefined;
    this.#calls[id - this.#firstId] = undefined;
    this.#size--;
    return call;
  }

  /** Removes the calls that pass a test, and returns them oldest first. */
  takeAll(isOver: (call: Call) => boolean = () => true): Call[] {
    const taken: Call[] = [];
    this.#calls.forEach((call, at) => {
      if (call === undefined || !isOver(call)) return;
      this.take(this.#firstId + at);
      taken.push(call);
    });
    this.trim();
    return taken;
  }

  trim(): void {
    const open = this.#calls.findIndex((call) => call !== undefined);
    this.#firstId += this.#calls.splice(0, open < 0 ? Infinity : open).length;
  }
}
