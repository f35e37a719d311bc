/**
 * The orders to delete that a check-in brings back: retired copies, and purged keyspaces.
 */

import { COPIES_PROTOCOL } from "../../../../common/base/cluster-version.ts";
import { spanIntersection, spansOverlap } from "../../../../common/base/span.ts";
import type { Deletion, Purge } from "../../../machine/shard/moves/old-copies.ts";
import { MOVE_LIMITS } from "../../../machine/shard/moves/records.ts";
import { witnessesOf } from "../../../machine/shard/restore/witnesses.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type * as api from "../../../../common/wire/api.ts";
import { addressOf } from "./reading.ts";

/** Purges go only to a node whose protocol tells namespaces apart. */
export function deletionsFor(
  shard: ShardState,
  {
    deleted,
    owner: { nodeId },
    protocol = 1,
  }: Pick<api.CheckInRequest, "deleted" | "owner" | "protocol">,
): readonly api.Deletion[] {
  const { deletions, purges } = shard.moves;
  const isCurrent = protocol >= COPIES_PROTOCOL;
  const done = new Set(deleted.map(({ deletionId, rangeId }) => `${deletionId} ${rangeId}`));
  const ofCopies = (deletions.get(nodeId) ?? []).flatMap(
    (order) => ofCopy(shard, order, isCurrent) ?? [],
  );
  const ofKeyspaces = (purges.get(nodeId) ?? []).map((one) => ({
    ...toDeletion(one),
    isPurge: true,
  }));
  return [...ofCopies, ...(isCurrent ? ofKeyspaces : [])]
    .filter(({ deletionId, rangeId }) => !done.has(`${deletionId} ${rangeId}`))
    .filter(({ keyspace: name }) => !witnessesOf(shard).against({ name, dataKind: "local" }))
    .slice(0, MOVE_LIMITS.deletionsPerNode);
}

/** Orders whose keys a split has given to another shard. That one has them too, and the keeper. */
export function handedOnDeletions(shard: ShardState, nodeId: string): readonly api.DeletionRef[] {
  return (shard.moves.deletions.get(nodeId) ?? []).filter((order) => {
    const held = shard.keyspaces.get(order.keyspaceId)?.ranges.span;
    return held !== undefined && !spansOverlap(held, order);
  });
}

/** undefined: the order is held back, because nobody serves the keys to compare them with. */
function ofCopy(shard: ShardState, order: Deletion, compares: boolean): api.Deletion | undefined {
  const keyspace = shard.keyspaces.get(order.keyspaceId);
  const span = keyspace && spanIntersection(order, keyspace.ranges.span);
  const status = span && keyspace?.ranges.containing(span.startKey)?.status;
  if (keyspace === undefined || status === undefined) return undefined;
  const { epochFloor, terms } = keyspace;
  const deletion = toDeletion({ ...order, ...span, keyspace: terms.name, epochFloor });
  const { acceptedEpoch, epoch, owner, replicas } = status;
  if (!compares) return deletion;
  // After an accepted loss this may be the only node left, and it gets no grant until it is done.
  if (owner === undefined)
    return acceptedEpoch === 0 && replicas.length === 0 ? deletion : undefined;
  return acceptedEpoch === epoch
    ? { ...deletion, keeper: addressOf(shard, owner.nodeId) }
    : undefined;
}

function toDeletion(order: Purge): api.Deletion {
  const { deletionId, endKey, epochFloor, keyspace, rangeId, retiredEpoch, startKey } = order;
  const namespace = epochFloor === 0 ? keyspace : `${keyspace}@${epochFloor}`;
  return { rangeId, deletionId, keyspace, namespace, span: { startKey, endKey }, retiredEpoch };
}
