/**
 * Has the shard's leader answer a question about placement, because only the leader knows the
 * nodes' readiness and the hand-overs that it has asked for.
 */

import { COPIES_VERSION } from "../../../base/cluster-version.ts";
import type { CallContext } from "../../../wire/api-services.ts";
import type { ClusterGroups, ShardGroup } from "../../groups/cluster-groups.ts";
import { asOwn, callHolder, type HolderMethod } from "../../peers/holder-calls.ts";

/** undefined: this server leads, or the leader gave no answer. */
export async function leaderAnswer<Request, Answer>(
  groups: ClusterGroups,
  { access: { group, leaderServerId: server } }: ShardGroup,
  call: { readonly method: HolderMethod<Request, Answer>; readonly request: Request },
  { caller, timeoutMs }: CallContext,
): Promise<Answer | undefined> {
  const { rootState, self } = groups;
  if (server === undefined || server === self || rootState.version < COPIES_VERSION)
    return undefined;
  const context = { caller, timeoutMs: timeoutMs / 2 };
  const answer = await callHolder(groups, { ...call, group, server }, context);
  return answer.ok ? asOwn(self, answer.value) : undefined;
}
