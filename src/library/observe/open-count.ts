/**
 * A warning for programs that open a connection or a route cache for each request and never close
 * it. Nothing else would show that mistake before the process runs out of memory or descriptors.
 */

import type { Log } from "./log.ts";

const WARN_ABOVE = 100;
/** By connection and keyspace, since a program may well use hundreds of keyspaces. */
const ROUTES = new WeakMap<object, Map<string, OpenCount>>();

export class OpenCount {
  readonly #problem: string;
  readonly #onNone: (() => void) | undefined;
  #count = 0;
  #hasWarned = false;

  /** `onNone` is called when the last one is closed. */
  constructor(what: string, remedy: string, onNone?: () => void) {
    this.#onNone = onNone;
    this.#problem = `over ${WARN_ABOVE} ${what} are open, and each keeps its memory; ${remedy}`;
  }

  /** Counts one more, until the returned function is first called. */
  add(log: Log | undefined): () => void {
    if (++this.#count > WARN_ABOVE && !this.#hasWarned) {
      this.#hasWarned = true;
      const problem = this.#problem;
      if (log === undefined) process.emitWarning(problem, { code: "CADASTRE_NOT_CLOSED" });
      else log.write("warn", "not closed", { problem });
    }
    let isOpen = true;
    return () => {
      if (isOpen && --this.#count === 0) this.#onNone?.();
      isOpen = false;
    };
  }
}

export function countRoutes(
  host: { readonly log?: Log | undefined },
  keyspace: string,
): () => void {
  const counts = ROUTES.get(host) ?? new Map<string, OpenCount>();
  const count =
    counts.get(keyspace) ??
    new OpenCount(
      `route caches of keyspace ${keyspace}`,
      "call routes() once and share the result, or close() each one",
      () => void counts.delete(keyspace),
    );
  ROUTES.set(host, counts.set(keyspace, count));
  return count.add(host.log);
}
