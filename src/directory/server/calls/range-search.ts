/**
 * Finding a range by its id. The id names the shard that made the range, and splits can only have
 * taken it to that shard's descendants. A shard that lacks it says which children may have it.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import { failed } from "../../../common/base/result.ts";
import type { ShardState } from "../../machine/shard/state.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import { type ClusterGroups, lacksQuorum } from "../groups/cluster-groups.ts";
import type { Answered } from "../peers/methods.ts";

/** The revision at which a range was made. */
export function birthOf(rangeId: string): number {
  return Number(rangeId.split(".")[1]);
}

export function noSuchRange(rangeId: string, state?: ShardState): Refusal {
  const heirs = state?.handedOn.filter(({ revision }) => revision >= birthOf(rangeId)) ?? [];
  const mayBeIn = heirs.map(({ group }) => group).join();
  const metadata = { range_id: rangeId, ...(mayBeIn && { may_be_in: mayBeIn }) };
  const message = `there is no range ${rangeId}; it may have been merged, list the ranges again`;
  return refusal("NOT_FOUND", message, { metadata, field: "range_id" });
}

/** `ask` calls one shard, which answers {@link noSuchRange} if it lacks the range. */
export function searchRange<Answer>(
  groups: ClusterGroups,
  rangeId: string,
  ask: (group: GroupId) => Answered<Answer>,
): Answered<Answer> {
  const search = async (group: GroupId): Answered<Answer> => {
    // A shard without a quorum cannot name its heirs, so all younger shards are asked first.
    for (const other of lacksQuorum(groups, group) ? groups.shards.keys() : []) {
      const found = other > group && !lacksQuorum(groups, other) ? await ask(other) : undefined;
      if (found?.ok === true) return found;
    }
    const answer = await ask(group);
    if (answer.ok) return answer;
    // The id names no shard of this cluster.
    if (answer.error.reason === "WRONG_GROUP") return failed(noSuchRange(rangeId));
    const heirs = answer.error.metadata["may_be_in"]?.split(",");
    if (heirs === undefined) return answer;
    const searches = heirs.map((heir) => search(Number(heir) as GroupId));
    // The heir that has the range answers without waiting for the others (law 41).
    const last = Promise.all(searches).then(
      (all) =>
        all.find((one) => one.ok) ??
        all.find((one) => !one.ok && one.error.reason !== "NOT_FOUND") ??
        failed(noSuchRange(rangeId)),
    );
    return Promise.race(searches.map(async (one) => ((await one).ok ? one : last)));
  };
  // Starting at a replica that has it spares the ancestors, which may be unavailable.
  const holder = [...groups.shards].findLast(([, { state }]) => state.rangesById.has(rangeId))?.[0];
  const maker = Number(/^(\d{1,9})\./.exec(rangeId)?.[1]) || 1;
  return search(holder ?? (maker as GroupId));
}
