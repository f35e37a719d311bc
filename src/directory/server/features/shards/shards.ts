/**
 * Listing the metadata shards, and the operator's opt-in to using more than the first.
 */

import { defined } from "../../../../common/base/assert.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import type { RootState } from "../../../machine/root/state.ts";
import type * as api from "../../../../common/wire/api.ts";
import { changeRoot } from "../../calls/group-calls.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { describeShard, headerOf, pause, waitUntil } from "../../groups/cluster-groups.ts";
import type { Phrases } from "../../calls/refusals.ts";
import type { Handler } from "../serving.ts";

/** Only the root is read through its leader, so that a shard without one is listed too. */
export const listShards: Handler<"listShards"> = async (groups, _request, { timeoutMs }) => {
  const unread = await readBarrier(groups.root, { timeoutMs });
  if (unread !== undefined) return failed(unread);
  if (groups.holders.remote.length > 0)
    await Promise.race([groups.holders.poll(), pause(groups, timeoutMs / 4)]);
  const { keyspaces, shardPlacements, usesAllShards } = groups.rootState;
  const spans = keyspaces.toValues().flatMap((keyspace) =>
    keyspace.spans.map(({ group, ...span }) => ({
      group,
      keyspace: keyspace.settings.name,
      span,
    })),
  );
  const shards = [...groups.shards].map(([group, shard]) => {
    const held = describeShard(groups, shard);
    const placement = shardPlacements.get(group);
    return {
      group,
      spans: spans
        .filter((one) => one.group === group)
        .map(({ keyspace, span }) => ({ keyspace, span })),
      rangeCount: held?.rangeCount ?? 0,
      uncounted: held === undefined || undefined,
      serverIds: (placement?.isMoving === false ? placement : (held ?? placement))?.serverIds ?? [],
      leaderServerId: shard.access.leaderServerId,
      movingToServerIds: placement?.isMoving ? placement.serverIds : undefined,
      pinned: placement?.isPinned || undefined,
    };
  });
  return ok({
    header: headerOf(groups, groups.root.group),
    shards,
    enabled: usesAllShards,
    ...splitsOf(groups.rootState),
  });
};

function splitsOf({
  abandonedSplit,
  keyspaces,
  split,
}: RootState): Pick<api.ListShardsAnswer, "split" | "abandoned"> {
  const abandoned = abandonedSplit && { group: abandonedSplit.child, why: abandonedSplit.why };
  if (split === undefined) return { abandoned };
  const { child: group, endKey, keyspaceId, parent, phase, startKey } = split;
  const keyspace = defined(keyspaces.get(keyspaceId), "it outlasts its split").settings.name;
  return { abandoned, split: { parent, group, keyspace, span: { startKey, endKey }, phase } };
}

export const enableShards: Handler<"enableShards"> = async (groups, _request, context) => {
  await waitUntil(groups, context, () => groups.rootState.cluster);
  return await changeRoot(groups, { command: { kind: "enableShards" } }, context);
};

export const ROOT_ERRORS: Phrases<"shardNotFound" | "shardsNotEnabled" | "nameInOtherShard"> = {
  nameInOtherShard: {
    reason: "INVALID",
    text: (group) =>
      `this name must stay in metadata shard ${group}, so that its epochs keep rising; ` +
      "leave the shard out, or choose another name",
    field: "shard",
  },
  shardNotFound: {
    reason: "NOT_FOUND",
    text: (group) => `there is no metadata shard ${group}; \`cadastre shard list\` shows them`,
    field: "shard",
  },
  shardsNotEnabled: {
    reason: "INVALID",
    text: (group) =>
      `metadata shard ${group} is not in use yet; upgrade all storage nodes and routers, then ` +
      "run `cadastre shard enable --yes`",
    field: "shard",
  },
};
