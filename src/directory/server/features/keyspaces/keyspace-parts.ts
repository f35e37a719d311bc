/**
 * A keyspace's parts in the shards, for totals and checks over all of its spans.
 */

import { list, optional, struct, text, uint } from "../../../../common/base/codec.ts";
import { ok } from "../../../../common/base/result.ts";
import type { RootState } from "../../../machine/root/state.ts";
import { leasesRemainingMs } from "../../../machine/shard/keyspaces/deletion.ts";
import { missingCopies } from "../../../machine/shard/moves/copies.ts";
import { lastPartition } from "../../../machine/shard/ranges/numbering.ts";
import type { SplitId } from "../../../machine/shard/ranges/store/row-keys.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type { CallHost } from "../../calls/call-host.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import { isElsewhere } from "../../groups/cluster-groups.ts";
import { waitingQuery, type ShardQuery, shardQuery } from "../../calls/shard-queries.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import type { Answered } from "../../peers/methods.ts";

/** In an error message. */
export const OWNERS_NAMED_MAX = 5;

export interface KeyspacePart {
  readonly keyspaceId: number;
  readonly rangeCount: number;
  readonly unownedCount: number;
  readonly missingCount: number;
  /** The root revision of the lease terms in force. */
  readonly updatedRevision: number;
  /** The id of the part's last range, unless some of its ranges were split or merged. */
  readonly lastPartition?: SplitId | undefined;
}

export interface KeyspaceUse {
  readonly ownedCount: number;
  /** One more than are named, if there are so many. */
  readonly ownerIds: readonly string[];
  readonly leasesMs: number;
}

/** Asks about the keyspace with this id; 0: about all. */
export const KEYSPACE_PARTS: ShardQuery<number, readonly KeyspacePart[]> = shardQuery(
  "NumberedParts",
  uint,
  list(
    struct<KeyspacePart>({
      keyspaceId: uint,
      rangeCount: uint,
      unownedCount: uint,
      missingCount: uint,
      updatedRevision: uint,
      lastPartition: optional(struct<SplitId>({ prefix: text, ordinal: uint })),
    }),
  ),
  ({ root, shard }, id) =>
    (id === 0 ? [...shard.keyspaces.keys()] : [id]).flatMap(
      (one) => partIn(root, shard, one) ?? [],
    ),
);

export const KEYSPACE_USE: ShardQuery<number, KeyspaceUse> = waitingQuery(
  "KeyspaceUse",
  uint,
  struct<KeyspaceUse>({ ownedCount: uint, ownerIds: list(text), leasesMs: uint }),
  ({ shard }, keyspaceId) => {
    const keyspace = shard.keyspaces.get(keyspaceId);
    if (keyspace === undefined) return { ownedCount: 0, ownerIds: [], leasesMs: 0 };
    const owners = shard.sessions.toValues().filter(({ held }) => held.get(keyspaceId)?.size);
    return {
      ownedCount: keyspace.ranges.size - keyspace.unownedCount,
      ownerIds: owners.slice(0, OWNERS_NAMED_MAX + 1).map(({ nodeId }) => nodeId),
      leasesMs: Math.max(0, Math.ceil(leasesRemainingMs(shard, keyspace))),
    };
  },
);

/** A keyspace that lies in one shard on this server is read as it is here, without a leader. */
export async function partsOf(
  groups: CallHost,
  keyspaceId: number,
  context: CallContext,
): Answered<readonly KeyspacePart[]> {
  const { keyspaces, split } = groups.rootState;
  const spans = keyspaces.get(keyspaceId)?.spans ?? [];
  const group = spans[0]?.group;
  if (group === undefined) return ok([]);
  const shard = isElsewhere(groups, group) ? undefined : groups.shards.get(group);
  if (shard === undefined || spans.length > 1 || split?.keyspaceId === keyspaceId) {
    const asked = { query: KEYSPACE_PARTS, question: keyspaceId, keyspaceId };
    const survey = await surveyShards(groups, asked, context);
    return survey.ok ? ok(survey.value.parts.flat()) : survey;
  }
  const part = partIn(groups.rootState, shard.state, keyspaceId);
  return ok(part === undefined ? [] : [part]);
}

function partIn(root: RootState, shard: ShardState, keyspaceId: number): KeyspacePart | undefined {
  const keyspace = shard.keyspaces.get(keyspaceId);
  if (keyspace === undefined) return undefined;
  const { ranges, unownedCount, updatedRevision } = keyspace;
  const replicas = root.keyspaces.get(keyspaceId)?.replicas;
  const missingCount = replicas === undefined ? 0 : missingCopies(shard, keyspaceId, replicas);
  return {
    keyspaceId,
    rangeCount: ranges.size,
    unownedCount,
    missingCount,
    updatedRevision,
    lastPartition: lastPartition(shard, keyspace),
  };
}
