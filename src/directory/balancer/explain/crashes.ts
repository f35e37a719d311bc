/**
 * The verdicts on crashes as lines for operators. `explain` and the list of problems share them.
 */

import type { Suspects } from "../observe/blame/suspects.ts";

/** Nodes or ranges that one message names. */
const NAMED_MAX = 5;

export function releaseText(victimIds: readonly string[]): string {
  return `${victimIds.length} nodes have just crashed, and no range explains it`;
}

/** The evidence, with the range as "it". */
export function suspicionText({ crashCount, isAlone, rangeIds, victimIds }: Suspects): string {
  const only = isAlone ? "is the only range that" : `is among ${rangeIds.length} that`;
  const present = `${isAlone ? "was" : "were"} present at ${crashCount} crashes`;
  return `it ${only} ${present}, on the nodes ${named(victimIds)}`;
}

export function parkedText(suspects: Suspects): string {
  const { parkedMs, rangeIds } = suspects;
  const grant = `cadastre grant --range ${rangeIds.join()} --to NODE`;
  const next = parkedMs > 0 ? `in ${seconds(parkedMs)}` : "once a node is free for it";
  return (
    `${suspicionText(suspects)}, so it is parked, and is tried again ${next}; find the cause in ` +
    `their logs and deploy the fix, or end the wait with \`${grant}\``
  );
}

export function named(ids: readonly string[]): string {
  const more = ids.length > NAMED_MAX ? ` and ${ids.length - NAMED_MAX} more` : "";
  return ids.slice(0, NAMED_MAX).join(", ") + more;
}

function seconds(ms: number): string {
  return `${Math.ceil(ms / 1_000)}s`;
}
