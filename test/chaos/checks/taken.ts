/**
 * What the log has taken from an owner, by whatever cause, that owner no longer serves when the
 * world hears of it (laws 10 and 12): it has given up first, or has asked for the change itself.
 */

import type { Epoch } from "../../../src/common/base/brands.ts";
import type { Owner, RevisionChanges } from "../../../src/common/wire/api.ts";
import type { Violation } from "./violation.ts";

/** A storage node's process, as far as this is concerned. */
export interface Serving {
  readonly name: string;
  serves(owner: Owner, rangeId: string, epoch: Epoch): boolean;
}

export function servedThoughTaken(
  { revision, changes }: RevisionChanges,
  processes: readonly Serving[],
): readonly Violation[] {
  return changes.flatMap(({ before, after, cause }) => {
    const owner = before?.descriptor.owner;
    if (before === undefined || owner === undefined) return [];
    const { rangeId, epoch } = before.descriptor;
    const isKept = after?.descriptor.owner !== undefined && after.descriptor.epoch === epoch;
    if (isKept) return [];
    const guilty = processes.filter((process) => process.serves(owner, rangeId, epoch));
    return guilty.map(({ name }): Violation => {
      const what = `${name} serves ${rangeId}@${epoch}, "${cause}" at ${revision}`;
      return { check: "one-owner", what };
    });
  });
}
