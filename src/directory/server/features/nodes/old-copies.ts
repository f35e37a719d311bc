/**
 * Counts the copies that have moved away from a storage node and are still on its disk. A copy is
 * first retired, then its deletion is ordered, and it counts until the node has confirmed that.
 */

import { struct, text, uint } from "../../../../common/base/codec.ts";
import { ok } from "../../../../common/base/result.ts";
import type { DescribeNodeAnswer, DescribeNodeRequest } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import { shardQuery, type ShardQuery } from "../../calls/shard-queries.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";

interface OldCopies {
  readonly retired: number;
  readonly ordered: number;
}

const NONE: OldCopies = { retired: 0, ordered: 0 };

const OLD_COPIES: ShardQuery<string, OldCopies> = shardQuery(
  "OldCopies",
  text,
  struct({ retired: uint, ordered: uint }),
  ({ shard }, nodeId) => {
    const { deletions, movers, retired } = shard.moves;
    // Only a node with a mover deletes anything.
    if (!movers.has(nodeId)) return NONE;
    const lists = retired.toValues().filter((list) => list.some((one) => one.nodeId === nodeId));
    return { retired: lists.length, ordered: deletions.get(nodeId)?.length ?? 0 };
  },
);

export async function countOldCopies(
  groups: Serving,
  { allowPartial, nodeId }: DescribeNodeRequest,
  context: CallContext,
): Answered<Pick<DescribeNodeAnswer, "oldCopies" | "oldCopiesKept" | "unavailableGroups">> {
  const asked = { query: OLD_COPIES, question: nodeId, allowPartial };
  const survey = await surveyShards(groups, asked, context);
  if (!survey.ok) return survey;
  const { parts, unavailableGroups } = survey.value;
  const oldCopiesKept = parts.reduce((sum, { retired }) => sum + retired, 0);
  const oldCopies = parts.reduce((sum, { ordered }) => sum + ordered, oldCopiesKept);
  return ok({ oldCopies, oldCopiesKept, unavailableGroups });
}
