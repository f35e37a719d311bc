/**
 * Turns the transactions that work begins by itself, as query builders do, into savepoints. A real
 * COMMIT would keep half of the work, and leave the rest of it unfenced.
 */

import { ISOLATION_LEVELS } from "./options.ts";
import { literal, splitStatements, type Statement } from "./sql/text.ts";

export const SAVEPOINT = "cadastre_nested";
const MAY_CONTROL = /\b(?:begin|transaction|commit|end|rollback|abort)\b/i;
const BEGIN = /^(?:begin|start transaction)\b/;
const END = /^(commit|end|rollback|abort)(?: work| transaction)?(?: and no chain)?$/;
const ROLLBACK_TO = /^rollback(?: work| transaction)? to\b/;
const UNSUPPORTED = /^(?:(?:commit|end|rollback|abort) .*and chain$|prepare transaction\b)/;

export class NestedTransactions {
  readonly #isolation: string;
  #openCount = 0;
  #pendingCount = 0;
  #isBeginPending = false;
  /** Another branch of the work has used the client beside the latest transaction. */
  #areOverlapping = false;
  #hasAmbiguousRollback = false;

  /** `isolation` is the level of the fenced transaction. */
  constructor(isolation: string) {
    this.#isolation = isolation;
  }

  rewrite(sql: string): string {
    if (!MAY_CONTROL.test(sql)) return sql;
    return splitStatements(sql)
      .map((statement) => this.#translate(statement))
      .join(";");
  }

  /** Call it before `rewrite`, and call its result once the query has ended. */
  trackQuery(): () => void {
    // A transaction's own statements wait for its BEGIN.
    this.#areOverlapping ||= this.#isBeginPending;
    this.#pendingCount++;
    return () => {
      this.#pendingCount--;
      this.#isBeginPending = false;
    };
  }

  /** Throws if a commit could keep or lose other writes than the work believes. */
  checkEnded(): void {
    if (this.#hasAmbiguousRollback) {
      throw new Error(
        "a transaction rolled back while overlapping other queries, so nothing was committed; " +
          "run them one after another inside the work",
      );
    }
    if (this.#openCount > 0) {
      throw new Error("the work left a transaction open, so nothing was committed; await its end");
    }
  }

  #translate({ text, words }: Statement): string {
    if (BEGIN.test(words)) return this.#begin(words);
    if (UNSUPPORTED.test(words)) {
      return failWith("a fenced transaction cannot be chained or prepared; use BEGIN and COMMIT");
    }
    if (this.#openCount > 0 && ROLLBACK_TO.test(words)) {
      this.#hasAmbiguousRollback ||= this.#areOverlapping;
    }
    const verb = END.exec(words)?.[1];
    if (verb === undefined) return text;
    // Without a BEGIN there is no savepoint, and the database fails the whole transaction.
    this.#openCount = Math.max(0, this.#openCount - 1);
    if (verb === "commit" || verb === "end") return `RELEASE ${SAVEPOINT}`;
    // On one connection, nothing says which of the open transactions a statement belongs to.
    this.#hasAmbiguousRollback ||= this.#areOverlapping;
    return `ROLLBACK TO ${SAVEPOINT}; RELEASE ${SAVEPOINT}`;
  }

  #begin(words: string): string {
    const stricter = ISOLATION_LEVELS.slice(ISOLATION_LEVELS.indexOf(this.#isolation) + 1);
    const wanted = stricter.find((level) => words.includes(level));
    if (wanted !== undefined) {
      return failWith(
        `the fenced transaction is only ${this.#isolation}; give the fence isolation: "${wanted}"`,
      );
    }
    this.#areOverlapping = ++this.#openCount > 1 || this.#pendingCount > 1;
    this.#isBeginPending = true;
    const mode = words.includes("read only") ? "; SET TRANSACTION READ ONLY" : "";
    return `SAVEPOINT ${SAVEPOINT}${mode}`;
  }
}

/** The database's error reaches promises, callbacks and cursors alike, and prevents the commit. */
function failWith(message: string): string {
  return `DO $$ BEGIN RAISE invalid_transaction_state USING MESSAGE = ${literal(message)}; END $$`;
}
