/**
 * Witnesses. Damage can hide a row or uncover its older version, and neither fails a checksum. So
 * each value's checksum is stored a second time, far from it, and a read compares the two.
 */

import { type Bounds, checksumIn, nameOfWitness, witnessName } from "../layout.ts";
import { type Db, openRows, READ_ROWS, type Row, type Rows, type Snapshot } from "../opening.ts";

/** A row of release 0.3.0 has no witness. */
export function isWitnessed(stored: Buffer | undefined, witness: Buffer | undefined): boolean {
  const checksum = stored && checksumIn(stored);
  return checksum && witness ? checksum.equals(witness) : checksum === witness;
}

/** Visits every name that has a value or a witness, in order, until `visit` returns false. */
export async function visitPairs(
  db: Db,
  { gte, lt, snapshot: given }: Bounds & { readonly snapshot?: Snapshot | undefined },
  visit: (name: string, stored: Buffer | undefined, witness: Buffer | undefined) => boolean,
): Promise<void> {
  const snapshot = given ?? db.snapshot();
  const values = new Cursor(openRows(db, { gte, lt, snapshot }));
  const witnesses = new Cursor(
    openRows(db, { gte: witnessName(gte), lt: witnessName(lt), snapshot }),
  );
  try {
    for (;;) {
      if (values.isSpent || witnesses.isSpent) await Promise.all([values.fill(), witnesses.fill()]);
      const [value, witness] = [values.row, witnesses.row];
      const witnessed = witness && nameOfWitness(witness[0]);
      const name =
        value && !(witnessed !== undefined && witnessed < value[0]) ? value[0] : witnessed;
      if (name === undefined) return;
      const stored = name === value?.[0] ? values.take() : undefined;
      if (!visit(name, stored, name === witnessed ? witnesses.take() : undefined)) return;
    }
  } finally {
    await Promise.all([values.close(), witnesses.close()]);
    if (given === undefined) await snapshot.close();
  }
}

class Cursor {
  readonly #iterator: Rows;
  #rows: readonly Row[] = [];
  #at = 0;
  #count = 4;
  #hasEnded = false;

  constructor(iterator: Rows) {
    this.#iterator = iterator;
  }

  /** `fill` has to come before the next `row`. */
  get isSpent(): boolean {
    return !this.#hasEnded && this.#at === this.#rows.length;
  }

  get row(): Row | undefined {
    return this.#rows[this.#at];
  }

  take(): Buffer | undefined {
    return this.#rows[this.#at++]?.[1];
  }

  async fill(): Promise<void> {
    if (!this.isSpent) return;
    this.#count = Math.min(4 * this.#count, READ_ROWS);
    [this.#rows, this.#at] = [await this.#iterator.nextv(this.#count), 0];
    this.#hasEnded = this.#rows.length === 0;
  }

  close(): Promise<void> {
    return this.#iterator.close();
  }
}
