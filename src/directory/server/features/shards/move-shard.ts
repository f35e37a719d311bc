/**
 * MoveShard. The root records the goal, and the shard's leader carries the move out
 * (shards/shard-mover.ts) whether or not the caller waits.
 */

import { type GroupId, ROOT_GROUP, type ServerId } from "../../../../common/base/brands.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { quorumSize } from "../../../raft/quorum.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { describeShard, headerOf } from "../../groups/cluster-groups.ts";
import { changeRoot } from "../../calls/group-calls.ts";
import type { Phrases } from "../../calls/refusals.ts";
import type { Handler } from "../serving.ts";
import { eligibleServers } from "./shard-placer.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";

export const moveShard: Handler<"moveShard"> = async (
  groups,
  { group, serverIds: named },
  context,
) => {
  const up = await groups.holders.poll();
  const unread = await readBarrier(groups.root, context);
  if (unread !== undefined) return failed(unread);
  const shard = groups.shards.get(group);
  if (shard === undefined) {
    const phrase = groups.errors.root.shardNotFound;
    return failed(refusal(phrase.reason, phrase.text(String(group)), { field: "group" }));
  }
  const { revision: asOf, shardPlacements } = groups.rootState;
  const recorded = shardPlacements.get(group)?.serverIds;
  const isPinned = named.length > 0;
  const serverIds = isPinned ? named.toSorted((a, b) => a - b) : recorded;
  if (serverIds === undefined) return ok({ header: headerOf(groups, ROOT_GROUP) });
  if (serverIds.join() !== recorded?.join()) {
    const held = describeShard(groups, shard);
    const from = held?.serverIds ?? recorded ?? [];
    const unfit =
      refuseServers(serverIds, eligibleServers(groups)) ??
      refuseRisk(group, { from, to: serverIds, up });
    if (unfit !== undefined) return failed(unfit);
  }
  return await changeRoot(
    groups,
    { command: { kind: "placeShard", group, serverIds, isPinned, asOf } },
    context,
  );
};

function refuseServers(
  named: readonly ServerId[],
  eligible: readonly ServerId[],
): Refusal | undefined {
  const field = "server_ids";
  if (new Set(named).size !== named.length || ![3, 5].includes(named.length)) {
    const message = "name three or five different servers, so that a quorum survives a failure";
    return refusal("INVALID", message, { field });
  }
  const stranger = named.find((id) => !eligible.includes(id));
  if (stranger === undefined) return undefined;
  const message = `server ${stranger} is not a voter; choose among ${eligible.join(", ")}`;
  return refusal("NOT_FOUND", message, { field });
}

function refuseRisk(
  group: GroupId,
  { from, to, up }: Record<"from" | "to" | "up", readonly ServerId[]>,
): Refusal | undefined {
  const stays = (cause: string, why: string): Refusal =>
    refusal("MEMBERS_STAY", `shard ${group} is unchanged: ${why}`, {
      metadata: { group: String(group), cause },
    });
  for (const voters of [from, to]) {
    const silent = voters.filter((id) => !up.includes(id));
    const needed = quorumSize(voters.length);
    if (voters.length - silent.length >= needed) continue;
    return stays(
      "wouldLoseQuorum",
      `a quorum of servers ${voters.join(", ")} needs ${needed}, and these are unreachable: ` +
        `${silent.join(", ")}; bring them back first`,
    );
  }
  const absent = to.find((id) => !from.includes(id) && !up.includes(id));
  return absent && stays("lagging", `server ${absent} is unreachable; start it, or name another`);
}

export const ROOT_ERRORS: Phrases<"shardMoving"> = {
  shardMoving: {
    reason: "MEMBERS_STAY",
    text: (group) => `metadata shard ${group} is moving to other servers; try again afterwards`,
  },
};
