/**
 * What every read begins and ends with: reaching the level that was asked for, and saying how fresh
 * the answer is (laws 19 and 20).
 */

import { failed, ok, type Result } from "../../../common/base/result.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import type { ReadPermission } from "../../replica/requests/group-access.ts";
import type * as api from "../../../common/wire/api.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import type { ClusterGroups, KeyspacePlace, ShardGroup } from "../groups/cluster-groups.ts";
import { findPart } from "./find-keyspace.ts";
import { shardHeader } from "./records.ts";
import { refuseUnavailable } from "./refusals.ts";

const OVERLOAD_RETRY_MS = 200;
const LOOK_EVERY_MS = 500;

/**
 * The keyspace, once its shard may be read here at the level that the request asks for, and it is
 * the turn of a read that costs so much.
 */
export async function readableKeyspace(
  groups: ClusterGroups,
  request: { readonly keyspace: string; readonly read: api.ReadOptions } & api.ShardChoice,
  context: CallContext,
  cost: number,
): Promise<Result<KeyspacePlace, api.Refusal>> {
  const place = await findPart(groups, request, context);
  if (!place.ok) return place;
  const { keyspaceId, shard } = place.value;
  const permission = await reachLevel(shard, request.read, context);
  if (permission.kind !== "ready") return failed(refuseUnavailable(shard.access, permission));
  const late = await awaitTurn(groups, cost, context);
  if (late !== undefined) return failed(late);
  if (shard.state.keyspaces.has(keyspaceId)) return place;
  const message = `this server has not caught up with keyspace "${request.keyspace}"; try another`;
  const metadata = { keyspace: request.keyspace };
  return failed(refusal("TRANSIENT", message, { metadata, retryAfterMs: 100 }));
}

/**
 * Waits until the shard may be read here at this level. For a revision that may never come it is
 * looked now and then whether the caller still waits: until then its call has a slot.
 */
export async function reachLevel(
  shard: ShardGroup,
  level: api.ReadOptions,
  context: CallContext,
): Promise<ReadPermission> {
  const { access } = shard;
  if (level.kind !== "atLeast") return access.read(level, context.timeoutMs);
  // A revision of another group says nothing about this one.
  if ((level.group ?? access.group) !== access.group) {
    return access.read({ kind: "linearizable" }, context.timeoutMs);
  }
  for (;;) {
    // After a split, a revision without its group may be one that this shard never reaches.
    const { handedOn, origin, revision } = shard.state;
    if (level.group === undefined && revision < level.revision && (origin ?? handedOn[0])) {
      return access.read({ kind: "linearizable" }, context.timeoutMs);
    }
    const leftMs = context.timeoutMs;
    const permission = await access.read(level, Math.min(leftMs, LOOK_EVERY_MS));
    const isBehind = permission.kind === "unavailable" && permission.reason === "behind";
    // One that stops refuses without waiting, and would do so again and again.
    const hasWaited = leftMs - context.timeoutMs > LOOK_EVERY_MS / 2;
    const isOver = context.timeoutMs <= 0 || context.signal?.aborted === true;
    if (!isBehind || !hasWaited || isOver || access.isAstray) return permission;
  }
}

/**
 * The ranges of a keyspace that was found readable, as they are now. Looked up anew after every
 * wait: an installed snapshot brings another state, and the old one would be read as the new.
 */
export function presentKeyspace({
  keyspaceId,
  shard,
}: KeyspacePlace): Result<Keyspace, api.Refusal> {
  const keyspace = shard.state.keyspaces.get(keyspaceId);
  if (keyspace !== undefined) return ok(keyspace);
  return failed(refusal("TRANSIENT", "the keyspace was deleted during the read; try again"));
}

/**
 * Waits until it is the turn of a read, when there are many. A refusal: the caller's time is up.
 * The state may be another one afterwards.
 */
export async function awaitTurn(
  groups: ClusterGroups,
  cost: number,
  context: CallContext,
): Promise<api.Refusal | undefined> {
  await groups.readSlices.turn(cost);
  if (context.timeoutMs > 0) return undefined;
  const message = "too many reads are waiting here; back off, or try another server";
  return refusal("OVERLOADED", message, { retryAfterMs: OVERLOAD_RETRY_MS });
}

export function readAnswer(
  groups: ClusterGroups,
  shard: ShardGroup,
  read: api.ReadOptions,
): api.ReadAnswer {
  const staleness = read.kind === "local" ? shard.access.staleness() : undefined;
  return { header: shardHeader(groups, shard), staleness };
}
