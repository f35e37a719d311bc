/**
 * Deleting a keyspace in its shard. It is closed first, so that its leases run out; its ranges are
 * dropped only when no owner can still serve one. Revisions go on, so a keyspace that takes the
 * name later starts above every old epoch.
 */

import { refused, type ShardResult } from "../answers.ts";
import { effectiveMs } from "../leases/grace.ts";
import { orderPurge } from "../moves/cleanup.ts";
import { afterKeyspaceDeletion } from "../moves/hooks.ts";
import { withdrawMap } from "../ranges/ranges.ts";
import type { EntryScope, Keyspace, ShardState } from "../state.ts";
import type { KeyspaceTerms } from "../types.ts";
import { closeClaims } from "../restore/hooks.ts";

/**
 * Closes a keyspace, and drops it if no lease in it runs; otherwise it is refused with how long to
 * wait, and stays closed. Idempotent. From cluster version 2.
 */
export interface DeleteKeyspace {
  readonly kind: "deleteKeyspace";
  readonly keyspaceId: number;
  /** The storage nodes are ordered to delete its data. From cluster version 4. */
  readonly purgesData?: boolean | undefined;
}

/** Deleted keyspaces whose names are kept. */
export const DELETED_KEPT = 1_000;

export function deleteKeyspace(
  state: ShardState,
  scope: EntryScope,
  { keyspaceId, purgesData }: DeleteKeyspace,
): ShardResult {
  const keyspace = state.keyspaces.get(keyspaceId);
  if (keyspace === undefined) return { kind: "done" };
  keyspace.isClosed = true;
  const waitMs = leasesRemainingMs(state, keyspace);
  if (waitMs > 0) return refused("keyspaceClosed", keyspace.terms.name, { waitMs });
  for (const rangeId of Array.from(state.untrusted.keys())) {
    if (state.rangesById.get(rangeId)?.keyspaceId === keyspaceId) state.untrusted.delete(rangeId);
  }
  if (purgesData === true) orderPurge(state, keyspace);
  const changes = withdrawMap(state, keyspace);
  for (const session of state.sessions.toValues()) {
    session.held.delete(keyspaceId);
    session.standings.delete(keyspaceId);
    if (session.standings.size === 0) state.sessions.delete(session.nodeId);
  }
  for (const staging of state.imports.toValues()) {
    if (staging.keyspaceId === keyspaceId) state.imports.delete(staging.importId);
  }
  state.keyspaces.delete(keyspaceId);
  afterKeyspaceDeletion(state, keyspaceId);
  closeClaims(state, keyspace.terms.name);
  state.deletedKeyspaces = [...state.deletedKeyspaces, keyspace.terms].slice(-DELETED_KEPT);
  state.deletedKeyspaceIdMax = Math.max(state.deletedKeyspaceIdMax, keyspaceId);
  // Released clients reject causes that they do not know. This one already retires whole maps.
  scope.events.push({ cause: "rangesDefined", keyspaceId, changes });
  return { kind: "done" };
}

/** How long an owner may still serve a range of the keyspace, at most, in ms of log time. */
export function leasesRemainingMs(state: ShardState, { terms }: Keyspace): number {
  const { keyspaceId } = terms;
  let endMs: number = state.timeMs;
  for (const { held, standings } of state.sessions.values()) {
    const standing = standings.get(keyspaceId);
    if (standing === undefined || (held.get(keyspaceId)?.size ?? 0) === 0) continue;
    endMs = Math.max(endMs, effectiveMs(standing, state.grace));
  }
  for (const [rangeId, { untilMs }] of state.overlaps.entries()) {
    const isOurs = state.rangesById.get(rangeId)?.record.keyspaceId === keyspaceId;
    if (isOurs) endMs = Math.max(endMs, untilMs);
  }
  return endMs - state.timeMs;
}

/** Of a keyspace that exists or was deleted recently. */
export function termsOf(state: ShardState, keyspaceId: number): KeyspaceTerms | undefined {
  return (
    state.keyspaces.get(keyspaceId)?.terms ??
    state.deletedKeyspaces.findLast((terms) => terms.keyspaceId === keyspaceId)
  );
}
