/** What the judge complains of, each under the name of what must hold. */

import { BrokenProperty } from "../../sim/properties/must.ts";

/** What was told first, then what is stored, then how the run itself went. */
export type CheckName =
  /** Every answer stands in the log at its revision, and nothing that nobody asked for. */
  | "positions"
  /** The store behind the storage nodes has what was acknowledged, and nothing that was denied. */
  | "acknowledged-writes"
  /** A read shows the map at its revision; a linearizable one nothing older than was known. */
  | "reads"
  /** The answers about each range fit some order, whatever revisions and watches say. */
  | "linearizable"
  /** What a client takes for the present state never goes back (law 19). */
  | "client-order"
  /** Ranges tile their keyspace at every revision (law 24). */
  | "tiling"
  /** No two guards admit a key at the same instant, and none what the log has taken (law 12). */
  | "one-owner"
  /** The epochs of a key rise with every grant (law 3). */
  | "epochs"
  /** A watch tells every revision once and in order, up to the end (law 21). */
  | "watch"
  /** All servers hold the same state at the same index, and all of what they had applied. */
  | "replicas"
  /** Every request is answered, refused or called unknown by its deadline. */
  | "answers"
  /** A server logs an error, ends or abstains when its disk demands it, and only then. */
  | "servers"
  /** A change of members that was begun is through in time. */
  | "members"
  /** What was healed serves again in time. */
  | "recovery";

export interface Violation {
  readonly check: CheckName;
  readonly what: string;
}

const CHECK_OF_PROPERTY: Readonly<Record<number, CheckName>> = {
  14: "reads",
  15: "tiling",
  16: "one-owner",
  17: "epochs",
  20: "watch",
};

/** Runs a check that throws BrokenProperty; anything else it throws is a bug and goes on. */
export function violationOf(check: () => void): Violation | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (!(error instanceof BrokenProperty)) throw error;
    const name = CHECK_OF_PROPERTY[error.property];
    if (name === undefined) throw error;
    return { check: name, what: error.message };
  }
}
