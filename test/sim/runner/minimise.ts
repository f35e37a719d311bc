/**
 * Makes a failing seed small: runs it again and again with fewer of its troubles, for as long as
 * it fails in the same way (delta debugging on complements; Zeller and Hildebrandt, 2002).
 */

import { type Failure, SeedFailure } from "./seed-failure.ts";

/** A part of `items` that still `fails`, and does not without any single one of its own. */
export async function shrink<Item>(
  items: readonly Item[],
  fails: (part: readonly Item[]) => Promise<boolean>,
): Promise<readonly Item[]> {
  let kept = items;
  for (let size = items.length; kept.length > 0; size = Math.ceil(size / 2)) {
    const before = kept;
    // From the end: what is left out there changes nothing that came before it.
    for (let end = kept.length; end > 0; end -= size) {
      const part = [...kept.slice(0, Math.max(0, end - size)), ...kept.slice(end)];
      if (await fails(part)) kept = part;
    }
    if (size === 1 && kept === before) break;
  }
  return kept;
}

/** The troubles that a failure needs. `rerun` runs its seed with these alone. */
export async function minimise(
  { what, troubles }: Failure,
  rerun: (keep: readonly string[]) => unknown,
): Promise<readonly string[]> {
  return await shrink(troubles, async (keep) => {
    try {
      await rerun(keep);
      return false;
    } catch (error) {
      if (!(error instanceof SeedFailure)) throw error;
      return kindOf(error.what) === kindOf(what);
    }
  });
}

/** An accusation without its ids and revisions; the number of a rule stands before a colon. */
function kindOf(what: string): string {
  return what.replaceAll(/\d+(?![\d:])/g, "#");
}
