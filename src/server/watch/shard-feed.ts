/**
 * A server's replicas of the shards as what watches are served from. The state is looked up at
 * each use: an installed snapshot brings another one.
 */

import { FIRST_SHARD, type GroupId } from "../../base/brands.ts";
import { ok } from "../../base/result.ts";
import { matchesParties, type WatchFilter } from "../../fanout/filter.ts";
import type { RecordList } from "../../fanout/watch-cursor.ts";
import { rangesOfNode } from "../../machine/shard/ranges/ranges.ts";
import type { RangeRecord } from "../../machine/shard/types.ts";
import type { ReadLevel } from "../../replica/requests/group-access.ts";
import {
  type ClusterGroups,
  findKeyspace,
  type ShardGroup,
  countdown,
} from "../services/common/cluster-groups.ts";
import { shardHeader, toRangeRecord } from "../services/common/records.ts";
import { refuseUnavailable } from "../services/common/refusals.ts";
import type { Feed, FindFeed } from "./feed.ts";
import type { ShardState } from "../../machine/shard/state.ts";
import { termsOf } from "../../machine/shard/keyspaces/deletion.ts";
import { notOpen, openShard } from "../services/spans/open-shard.ts";

/** Only the first, until the operator has enabled the others. */
export function shardsInUse({ rootState }: ClusterGroups): readonly GroupId[] {
  return (rootState.usesAllShards ? rootState.cluster?.shardGroups : undefined) ?? [FIRST_SHARD];
}

export function shardFeeds(groups: ClusterGroups): FindFeed<RangeRecord> {
  return async (name, timeoutMs, group) => {
    const place = name === undefined ? undefined : await findKeyspace(groups, name, timeoutMs);
    if (place?.ok === false) return place;
    const first = place?.value.shard.access.group ?? FIRST_SHARD;
    const shard = await openShard(groups, group ?? first, countdown(groups, { timeoutMs }));
    if (!shard.ok) return shard;
    return ok({ feed: feedOf(groups, shard.value), keyspaceId: place?.value.keyspaceId });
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
      if (permission.kind !== "ready") return refuseUnavailable(access, permission);
      // A replica that had not loaded its first snapshot looked like an open shard without ranges.
      return shard.state.inbound === undefined ? undefined : notOpen(access.group);
    },
    records: (filter) => frozenRecords(shard.state, filter),
    isDeleted: (id) => id <= shard.state.deletedKeyspaceIdMax && !shard.state.keyspaces.has(id),
    handedOn: () =>
      shard.state.handedOn.map(({ endKey, group, keyspaceId, revision, startKey }) => {
        const keyspace = termsOf(shard.state, keyspaceId)?.name ?? `deleted-${keyspaceId}`;
        return { keyspaceId, keyspace, span: { startKey, endKey }, group, revision };
      }),
    originRevision: () => shard.state.origin?.revision,
    header: (revision) => shardHeader(groups, shard, revision),
    toRangeRecord: (record) => toRangeRecord(shard.state, record),
  };
}

/** The records that match, by keyspace and key. They are made when their frame is sent. */
function frozenRecords(state: ShardState, filter: WatchFilter): RecordList<RangeRecord> {
  const { keyspaceId, nodeId, span } = filter;
  const sets =
    nodeId === undefined
      ? state.keyspaces.toValues().map(({ ranges }) => ranges)
      : rangesOfNode(state, nodeId);
  const lists = sets
    .filter(({ rows }) => rows.keyspaceId === (keyspaceId ?? rows.keyspaceId))
    .map((set) =>
      nodeId === undefined ? set : set.filter(({ status }) => matchesParties(filter, status)),
    )
    .map((set) => set.freeze(span));
  // Records are read in order, so the search goes on from the list of the last one.
  let [list, start] = [0, 0];
  return {
    length: lists.reduce((sum, { length }) => sum + length, 0),
    at(position) {
      if (position < start) [list, start] = [0, 0];
      for (let one = lists[list]; one !== undefined; one = lists[++list]) {
        if (position < start + one.length) return one.at(position - start);
        start += one.length;
      }
      return undefined;
    },
  };
}
