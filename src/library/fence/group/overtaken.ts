/**
 * Finds the releases that a split or a merge has overtaken, so that this node may still own their
 * keys. A newer epoch in a rejection can come from a new grant, or from a merge with a range that
 * was granted during the drain. The watch may not show either yet, so the directory is asked.
 */

import type { Descriptor, ItemOutcome } from "../../../common/wire/api.ts";
import type { GroupContext } from "./group-context.ts";

/** The longest keys fit into one request, and their routes into its answer. */
const KEYS_PER_LOOKUP = 100;

/** `asOf` is the revision up to which the range is known to have been this node's. */
export async function overtaken<Told extends Descriptor & { readonly asOf: number }>(
  { client, owner, stopped }: Pick<GroupContext, "client" | "owner" | "stopped">,
  told: readonly Told[],
  outcomes: readonly ItemOutcome[],
): Promise<Told[]> {
  const found: Told[] = [];
  const unclear = new Map<string, Told[]>();
  for (const [at, range] of told.entries()) {
    const outcome = outcomes[at];
    if (outcome?.refused === "NOT_FOUND") found.push(range);
    if (outcome?.refused !== "STALE_EPOCH") continue;
    if (outcome.currentEpoch <= range.asOf) found.push(range);
    else unclear.set(range.keyspace, [...(unclear.get(range.keyspace) ?? []), range]);
  }
  for (const [keyspace, ranges] of unclear) {
    for (let from = 0; from < ranges.length; from += KEYS_PER_LOOKUP) {
      const some = ranges.slice(from, from + KEYS_PER_LOOKUP);
      const request = { keyspace, keys: some.map(({ span }) => span.startKey) };
      const { routeOfKey, routes } = await client.directory.lookupBatch(request, {
        signal: stopped,
      });
      const isStillOurs = routes.map(({ descriptor: now }) => {
        const isOurs =
          now.owner?.nodeId === owner.nodeId && now.owner.incarnation === owner.incarnation;
        // A grant sets both to its own revision; only a later split or merge makes them differ.
        return isOurs && now.descriptorRevision > now.epoch;
      });
      found.push(...some.filter((_, at) => isStillOurs[routeOfKey[at] ?? -1] === true));
    }
  }
  return found;
}
