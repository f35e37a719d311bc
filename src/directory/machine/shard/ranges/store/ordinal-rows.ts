/**
 * The rows of the ranges whose ids have one prefix, by ordinal. An import, like a snapshot of it,
 * gives consecutive ordinals consecutive rows, which two numbers describe. An array is made only
 * when that stops being true.
 */

export class OrdinalRows {
  #firstRow = 0;
  #length = 0;
  #rows: (number | undefined)[] | undefined;

  get(ordinal: number): number | undefined {
    if (this.#rows !== undefined) return this.#rows[ordinal];
    return ordinal < this.#length ? this.#firstRow + ordinal : undefined;
  }

  /** undefined: no range has this ordinal any more. */
  set(ordinal: number, row: number | undefined): void {
    if (this.#length === 0) this.#firstRow = row ?? 0;
    const isNext = ordinal === this.#length && row === this.#firstRow + ordinal;
    if (isNext && this.#rows === undefined) this.#length++;
    else (this.#rows ??= this.#toArray())[ordinal] = row;
  }

  *entries(): Generator<readonly [ordinal: string, row: number]> {
    for (const [ordinal, row] of Object.entries(this.#rows ?? this.#toArray())) {
      if (row !== undefined) yield [ordinal, row];
    }
  }

  #toArray(): (number | undefined)[] {
    return Array.from({ length: this.#length }, (_, ordinal) => this.#firstRow + ordinal);
  }
}
