/**
 * A server's replicas of the shards as what watches are served from. The state is looked up at
 * each use: an installed snapshot brings another one.
 */

import { FIRST_SHARD, type MonotonicMs } from "../../../../common/base/brands.ts";
import { ok } from "../../../../common/base/result.ts";
import { LEASE_MS_DEFAULT, renewMsMax } from "../../../../common/wire/limits.ts";
import { matchesParties, type WatchFilter } from "../../../fanout/filter.ts";
import type { RecordList } from "../../../fanout/watch-cursor.ts";
import { rangesOfNode } from "../../../machine/shard/ranges/ranges.ts";
import type { RangeRecord } from "../../../machine/shard/types.ts";
import type { ReadLevel } from "../../../replica/requests/group-access.ts";
import { findKeyspace, findPart } from "../../calls/find-keyspace.ts";
import type { ClusterGroups, ShardGroup } from "../../groups/cluster-groups.ts";
import { shardHeader, toRangeRecord } from "../../calls/records.ts";
import { refuseUnavailable } from "../../calls/refusals.ts";
import { countdown } from "../../peers/countdown.ts";
import type { Feed, FindFeed } from "./feed.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { termsOf } from "../../../machine/shard/keyspaces/deletion.ts";
import { openShard } from "../../calls/open-shard.ts";
import { topLevelOf } from "../directory/top-level.ts";
import { WHOLE_SPAN } from "../../../../common/base/span.ts";
import type { Shards } from "./merged-watch.ts";

export async function watchedSpans(
  groups: ClusterGroups,
  name: string,
  timeoutMs: number,
): ReturnType<Shards["spansOf"]> {
  const place = await findKeyspace(groups, name, timeoutMs);
  if (!place.ok) return place;
  const { group } = place.value.shard.access;
  return ok(topLevelOf(groups, name)()?.spans ?? [{ span: WHOLE_SPAN, group }]);
}

export function shardFeeds(groups: ClusterGroups): FindFeed<RangeRecord> {
  return async (name, timeoutMs, group) => {
    const context = countdown(groups, { timeoutMs });
    if (name === undefined) {
      const shard = await openShard(groups, group ?? FIRST_SHARD, context);
      return shard.ok ? ok({ feed: feedOf(groups, shard.value), keyspaceId: undefined }) : shard;
    }
    const place = await findPart(groups, { keyspace: name, group }, context);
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
    summonedRevision: (nodeId) => shard.summons.revisionOf(nodeId),
    oldestRenewableView: (nodeId) => shard.state.sessions.get(nodeId)?.changesFloor,
    renewalsCheckWatch: (nodeId, incarnation) => renewsOften(shard.state, nodeId, incarnation),
    // A replica that was deleted ends its watches at once.
    currentAtMs: () =>
      groups.shards.get(access.group) === shard
        ? access.replica.currentAtMs
        : (-Infinity as MonotonicMs),
    onNews: (run) => shard.onNews(run),
    horizon: shard.horizon,
    onProgress: (run) => shard.onProgress(run),
    reach: async (goal, timeoutMs) => {
      const level: ReadLevel =
        goal === "present" ? { kind: "linearizable" } : { kind: "atLeast", revision: goal };
      const permission = await access.read(level, timeoutMs);
      return permission.kind === "ready" ? undefined : refuseUnavailable(access, permission);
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

/** Whether the process has a session, and renews it at least as often as default leases need. */
function renewsOften(state: ShardState, nodeId: string, incarnation: number): boolean {
  const session = state.sessions.get(nodeId);
  if (session?.incarnation !== incarnation) return false;
  let holdsRanges = false;
  for (const [keyspaceId, { size }] of session.held.entries()) {
    const terms = size > 0 ? state.keyspaces.get(keyspaceId)?.terms : undefined;
    if (terms === undefined) continue;
    if (terms.renewIntervalMs <= renewMsMax(LEASE_MS_DEFAULT)) return true;
    holdsRanges = true;
  }
  return !holdsRanges;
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
