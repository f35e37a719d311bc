/**
 * A server's replicas of the shards as what watches are served from. The state is looked up at
 * each use: an installed snapshot brings another one.
 */

import { failed, ok } from "../../base/result.ts";
import { matchesRecord, matchingRecords } from "../../fanout/filter.ts";
import { rangesOfNode } from "../../machine/shard/ranges/ranges.ts";
import type { RangeRecord } from "../../machine/shard/types.ts";
import type { ReadLevel } from "../../replica/requests/group-access.ts";
import { refusal } from "../../wire/refusal.ts";
import {
  type ClusterGroups,
  findKeyspace,
  type ShardGroup,
} from "../services/common/cluster-groups.ts";
import { shardHeader, toRangeRecord } from "../services/common/records.ts";
import { refuseUnavailable } from "../services/common/refusals.ts";
import type { Feed, FindFeed } from "./feed.ts";

export function shardFeeds(groups: ClusterGroups): FindFeed<RangeRecord> {
  return async (name, timeoutMs) => {
    if (name === undefined) {
      const shard = groups.shards.values().next().value;
      if (shard !== undefined) return ok({ feed: feedOf(groups, shard), keyspaceId: undefined });
      return failed(refusal("TRANSIENT", "there is no metadata shard yet"));
    }
    const place = await findKeyspace(groups, name, timeoutMs);
    if (!place.ok) return place;
    const { keyspaceId, shard } = place.value;
    return ok({ feed: feedOf(groups, shard), keyspaceId });
  };
}

function feedOf(groups: ClusterGroups, shard: ShardGroup): Feed<RangeRecord> {
  const { access } = shard;
  return {
    group: access.group,
    history: shard.history,
    addresses: shard.addresses,
    currentAtMs: () => access.replica.currentAtMs,
    onNews: (run) => shard.onNews(run),
    onProgress: (run) => shard.onProgress(run),
    reach: async (goal, timeoutMs) => {
      const level: ReadLevel =
        goal === "present" ? { kind: "linearizable" } : { kind: "atLeast", revision: goal };
      const permission = await access.read(level, timeoutMs);
      return permission.kind === "ready" ? undefined : refuseUnavailable(access, permission);
    },
    records: (filter) => {
      const { state } = shard;
      if (filter.nodeId === undefined) return matchingRecords(filter, state.keyspaces.entries());
      const ofNode = rangesOfNode(state, filter.nodeId).map(({ record }) => record);
      return ofNode.filter((record) => matchesRecord(filter, record));
    },
    isDeleted: (id) => id <= shard.state.deletedKeyspaceIdMax && !shard.state.keyspaces.has(id),
    header: (revision) => shardHeader(groups, shard, revision),
    toRangeRecord: (record) => toRangeRecord(shard.state, record),
  };
}
