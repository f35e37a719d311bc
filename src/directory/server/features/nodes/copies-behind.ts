/**
 * Counts the copies that a node still has to catch up on after its start, for its readiness.
 */

import { FLEET_AWARE_VERSION } from "../../../../common/base/cluster-version.ts";
import { text, uint } from "../../../../common/base/codec.ts";
import { ok } from "../../../../common/base/result.ts";
import type { DescribeNodeAnswer, DescribeNodeRequest } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { copiesView } from "../../../balancer/view/read-copies.ts";
import { countCopiesBehind } from "../../../balancer/view/rules/stop-turns.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import { shardQuery, type ShardQuery } from "../../calls/shard-queries.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";

const COPIES_BEHIND: ShardQuery<string, number> = shardQuery(
  "CopiesBehind",
  text,
  uint,
  (source, nodeId) => {
    const copies = copiesView(source);
    const node = copies.cluster.nodes.get(nodeId);
    if (node === undefined) return 0;
    return copies.keyspaces.reduce((sum, one) => sum + countCopiesBehind(copies, one, node), 0);
  },
);

/** Counts none while a server may lack the query. */
export async function describeCopiesBehind(
  groups: Serving,
  { allowPartial, countCopiesBehind: isWanted, nodeId }: DescribeNodeRequest,
  context: CallContext,
): Answered<Pick<DescribeNodeAnswer, "copiesBehind">> {
  if (isWanted !== true || groups.rootState.version < FLEET_AWARE_VERSION) return ok({});
  const asked = { query: COPIES_BEHIND, question: nodeId, allowPartial };
  const survey = await surveyShards(groups, asked, context);
  if (!survey.ok) return survey;
  return ok({ copiesBehind: survey.value.parts.reduce((sum, count) => sum + count, 0) });
}
