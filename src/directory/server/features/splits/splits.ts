/**
 * Starting and abandoning a shard split. The root records it, and the leader of the shard carries
 * it out (run.ts) whether or not the caller waits.
 */

import { bytesEqual } from "../../../../common/base/bytes.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { spanContains } from "../../../../common/base/span.ts";
import { SHARDS_MAX } from "../../../machine/root/splits.ts";
import { judgeSplit } from "../../../machine/shard/split/seal.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import type { Handler } from "../serving.ts";
import { planOf } from "./plan.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { askRoot, changeRoot, unexpected } from "../../calls/group-calls.ts";
import { toDescriptor } from "../../calls/records.ts";
import { type Phrases, refuseByShard } from "../../calls/refusals.ts";
import { openShard } from "../../calls/open-shard.ts";

export const splitShard: Handler<"splitShard"> = async (
  groups,
  { enable, key: startKey, keyspace },
  context,
) => {
  const rootUnread = await readBarrier(groups.root, context);
  if (rootUnread !== undefined) return failed(rootUnread);
  const { keyspaceIds, keyspaces, split, usesAllShards } = groups.rootState;
  const keyspaceId = keyspaceIds.get(keyspace) ?? 0;
  const span = keyspaces.get(keyspaceId)?.spans.find((one) => spanContains(one, startKey));
  if (span === undefined) {
    const message = `there is no keyspace "${keyspace}"; create it, or see the list of keyspaces`;
    return failed(refusal("NOT_FOUND", message, { metadata: { keyspace } }));
  }
  const header = headerOf(groups, groups.root.group);
  if (startKey.length > 0 && bytesEqual(span.startKey, startKey))
    return ok({ header, group: span.group });
  if (split?.keyspaceId === keyspaceId && bytesEqual(split.startKey, startKey))
    return ok({ header, group: split.child });
  const parent = await openShard(groups, span.group, context);
  if (!parent.ok) return parent;
  const { access } = parent.value;
  const shardUnread = await readBarrier(access, context);
  if (shardUnread !== undefined) return failed(shardUnread);
  const { state } = parent.value;
  const cut = { keyspaceId, startKey };
  const unfit = judgeSplit(state, cut);
  if (unfit !== undefined) {
    return failed(
      refuseByShard(groups.errors, unfit, state.revision, (range) => toDescriptor(state, range)),
    );
  }
  if (!usesAllShards && enable !== true) {
    const message = "the first split enables several shards for good; confirm with --yes";
    return failed(refusal("BOUNDS_STAY", message, { field: "enable" }));
  }
  const planned = await askRoot(groups, { command: planOf(parent.value, cut) }, context);
  if (!planned.ok) return planned;
  const { result } = planned.value;
  if (result.kind !== "splitPlanned") return failed(unexpected(result.kind));
  return ok({ header: planned.value.header, group: result.child });
};

export const abandonShardSplit: Handler<"abandonShardSplit"> = (groups, { group }, context) => {
  const command = { kind: "abandonSplit", child: group, why: "an operator abandoned it" } as const;
  return changeRoot(groups, { command }, context);
};

export const SHARD_ERRORS: Phrases<
  | "shardSplitting"
  | "splitOutdated"
  | "keyInsideRange"
  | "spanTooLarge"
  | "spanHasMove"
  | "keyspaceSplit"
> = {
  shardSplitting: {
    reason: "TRANSIENT",
    text: (group) => `metadata shard ${group} is in the middle of a split; try again`,
    retryAfterMs: 20,
  },
  splitOutdated: {
    reason: "BOUNDS_STAY",
    text: (group) => `a later step has overtaken the split into shard ${group}`,
  },
  keyInsideRange: {
    reason: "INVALID",
    text: (id) => `the key is inside range ${id}; name the start of a range, or split it first`,
    field: "key",
  },
  spanTooLarge: {
    reason: "INVALID",
    text: (limit) => `one split takes at most ${limit} ranges; split at a higher key first`,
    field: "key",
  },
  spanHasMove: {
    reason: "BOUNDS_STAY",
    text: (id) => `move ${id} in the span has not settled; wait for it, or abort it`,
  },
  keyspaceSplit: {
    reason: "INVALID",
    text: (name) => `keyspace ${name} is split over shards, so its map is fixed; use a new one`,
    field: "keyspace",
  },
};

export const ROOT_ERRORS: Phrases<
  "splitUnderWay" | "splitNotFound" | "splitCommitted" | "tooManyShards"
> = {
  splitUnderWay: {
    reason: "BOUNDS_STAY",
    text: (group) => `metadata shard ${group} is being split; try again when that has ended`,
  },
  splitNotFound: {
    reason: "NOT_FOUND",
    text: (group) => `no split into shard ${group} is under way; see \`cadastre shard list\``,
  },
  splitCommitted: {
    reason: "BOUNDS_STAY",
    text: (group) => `the switch to shard ${group} has begun and cannot be undone; let it finish`,
  },
  tooManyShards: {
    reason: "BOUNDS_STAY",
    text: (limit) =>
      limit === String(SHARDS_MAX)
        ? `a cluster has at most ${limit} metadata shards; use another cluster`
        : `shard ids end at ${limit}; save and restore a backup`,
  },
};
