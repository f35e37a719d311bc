/**
 * Planning a shard split: where the new group's revisions start, and where a large shard is cut.
 */

import { REVISION_INDEX_LIMIT, type Revision } from "../../../../common/base/brands.ts";
import { WHOLE_SPAN } from "../../../../common/base/span.ts";
import type { PlanSplit } from "../../../machine/root/splits.ts";
import type { SplitSpan } from "../../../machine/shard/split/records.ts";
import { judgeSplit, SPLIT_RANGES_MAX } from "../../../machine/shard/split/seal.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { serverOf } from "../../../replica/host.ts";
import type { ShardGroup } from "../../groups/cluster-groups.ts";

type Cut = Pick<SplitSpan, "keyspaceId" | "startKey">;

/**
 * A split is committed only while the new group is this far ahead of the parent. The parent would
 * need hours at full speed to catch up, and its leader's next step is the fence.
 */
export const HEAD_START = 500_000_000;

export function planOf({ access, state }: ShardGroup, cut: Cut): PlanSplit {
  const index = state.revision % REVISION_INDEX_LIMIT;
  const firstRevision = (state.revision - (index % HEAD_START) + 4 * HEAD_START) as Revision;
  const serverIds = access.replica.core.configuration.configuration.voters.map(serverOf);
  return { kind: "planSplit", parent: state.group, ...cut, serverIds, firstRevision };
}

/** The upper half of the largest keyspace that can be split now, or as much as one split takes. */
export function automaticCut(state: ShardState): Cut | undefined {
  const largestFirst = state.keyspaces.toValues().toSorted((a, b) => b.ranges.size - a.ranges.size);
  const worthMin = Math.max(2, (largestFirst[0]?.ranges.size ?? 0) / 2);
  for (const { ranges, terms } of largestFirst.filter((one) => one.ranges.size >= worthMin)) {
    const count = Math.min(ranges.size >> 1, SPLIT_RANGES_MAX);
    const { startKey } = ranges.indexed(WHOLE_SPAN).at(ranges.size - count).record;
    const cut = { keyspaceId: terms.keyspaceId, startKey };
    if (judgeSplit(state, cut) === undefined) return cut;
  }
  return undefined;
}
