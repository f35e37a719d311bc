/**
 * The `reshaped` event of a split or merge, which follows the earlier events for its keys.
 */

import type { Participants } from "./participants.ts";
import type { Preparation, RangeEntry } from "./range-entry.ts";
import { rangeOf } from "./range-index.ts";

/** Calls `reshaped` when the parts' listeners have ended, and returns how those ended. */
export async function announce(
  participants: Participants,
  before: RangeEntry[],
  after: RangeEntry[],
): Promise<Preparation> {
  const subject = { before: before.map(rangeOf), after: after.map(rangeOf) };
  const outcomes = await Promise.all(before.map(async ({ status }) => status.preparation));
  if (outcomes.includes("skipped")) return "skipped";
  await participants.call({ name: "reshaped", subject, entry: { before, after } });
  return outcomes.includes("failed") ? "failed" : "prepared";
}
