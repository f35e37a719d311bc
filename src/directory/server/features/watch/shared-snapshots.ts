/**
 * What watches begin with. A list of a million ranges takes 16 MB and some ten milliseconds, and
 * after a failure thousands of watches begin at one moment: those that ask for the same share it,
 * and are told by the history what has changed since (law 22).
 */

import type { Revision } from "../../../../common/base/brands.ts";
import type { Snapshot } from "../../../fanout/watch-cursor.ts";
import type { Timers } from "../../../replica/ports.ts";

/** Longer than those that come at one moment wait for their turn. */
const KEPT_MS = 1_000;

export class SharedSnapshots<R> {
  readonly #timers: Pick<Timers, "after">;
  readonly #kept = new Map<string, Snapshot<R>>();

  constructor(timers: Pick<Timers, "after">) {
    this.#timers = timers;
  }

  /** One that is not older than `notBefore`; `watcher` names the group and the filter. */
  take(watcher: string, notBefore: Revision, make: () => Snapshot<R>): Snapshot<R> {
    const kept = this.#kept.get(watcher);
    if (kept !== undefined && kept.revision >= notBefore) return kept;
    if (this.#kept.size === 0) this.#timers.after(KEPT_MS, () => this.#kept.clear());
    const made = make();
    this.#kept.set(watcher, made);
    return made;
  }
}
