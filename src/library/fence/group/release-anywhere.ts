/**
 * Releases ranges in their shard, and follows those that a shard split has taken elsewhere. The
 * watch may not show the split yet, so the directory is asked where each range is.
 */

import { leaseCall } from "../../client/calls/lease-call.ts";
import type { GroupId } from "../../../common/base/brands.ts";
import type { Descriptor, ItemOutcome } from "../../../common/wire/api.ts";
import type { GroupContext } from "./group-context.ts";

/** One outcome for each range, in order. */
export async function releaseAnywhere(
  context: Pick<GroupContext, "client" | "owner" | "stopped">,
  group: GroupId,
  released: readonly Descriptor[],
): Promise<readonly ItemOutcome[]> {
  const { client, owner, stopped: signal } = context;
  const ranges = released.map(({ descriptorRevision, epoch, rangeId }) => {
    return { rangeId, epoch, descriptorRevision };
  });
  const { outcomes } = await client.ownership.release(
    { owner, group, ranges },
    leaseCall({ signal }),
  );
  const missing = released.filter((_, at) => outcomes[at]?.mayBeElsewhere === true);
  if (missing.length === 0) return outcomes;
  const groups = await Promise.all(
    missing.map(async ({ keyspace, span }) => {
      const { route } = await client.directory.lookup({ keyspace, key: span.startKey }, { signal });
      return route.descriptor.group;
    }),
  );
  const found = new Map<string, ItemOutcome>();
  // A span only ever goes to a higher group.
  for (const next of new Set(groups.filter((one) => one > group))) {
    const there = missing.filter((_, at) => groups[at] === next);
    for (const outcome of await releaseAnywhere(context, next, there))
      found.set(outcome.rangeId, outcome);
  }
  return outcomes.map((outcome) => found.get(outcome.rangeId) ?? outcome);
}
