/**
 * A shard's first state in a new generation (law 31). It keeps the map, each range's last epoch and
 * where its data was. Every session, lease, successor and staged import ends.
 *
 * This runs offline, and the state is then written as a snapshot and loaded again. So what is
 * derived from the ranges, such as counts and reminders, need not be kept right here.
 */

import type { Revision } from "../../../base/brands.ts";
import { COPIES_VERSION } from "../../../base/cluster-version.ts";
import { deleteKeyspace } from "../keyspaces/deletion.ts";
import { NO_GRACE } from "../leases/grace.ts";
import { orderPurge } from "../moves/cleanup.ts";
import { setMinInSync } from "../moves/in-sync.ts";
import { changeSlot } from "../ranges/slots.ts";
import type { EntryScope, Keyspace, ShardState } from "../state.ts";
import { type Holder, type KeyspaceTerms, knownHolder, UNKNOWN_HOLDER } from "../types.ts";
import { raiseVersion } from "../upgrade.ts";
import { gateOf, type RestorePoint } from "./gate.ts";

export interface ShardReset extends RestorePoint {
  readonly awaitedNodeIds: readonly string[];
  /** What the root records of a keyspace; undefined: it has no such keyspace. */
  recordedTerms(keyspaceId: number): RecordedTerms | undefined;
  /** The registered node of that id. */
  nodeOf(nodeId: string): Holder | undefined;
}

export interface RecordedTerms extends Pick<KeyspaceTerms, "leaseDurationMs" | "renewIntervalMs"> {
  readonly updatedRevision: Revision;
  readonly minInSync?: number | undefined;
  readonly purgesData?: boolean | undefined;
}

export function resetShard(state: ShardState, scope: EntryScope, reset: ShardReset): void {
  const gate = gateOf(state);
  raiseVersion(state, scope, COPIES_VERSION);
  const { addressChanges, imports, incarnations, overlaps, sessions } = state;
  for (const map of [sessions, incarnations, addressChanges, overlaps, imports]) map.clear();
  gate.foreignEpochs.clear();
  state.grace = NO_GRACE;
  // `origin` and `handedOn` stay: they lead to a range by its id, and to a key's history.
  state.seal = state.outbound = undefined;
  // The saved state may itself be of a restore that still waited for reports.
  const unfinished = gate.awaited.size > 0 ? gate.point : undefined;
  let knownUpTo: number = unfinished?.fromRevision ?? reset.fromRevision;
  for (const keyspace of state.keyspaces.toValues()) {
    const { keyspaceId } = keyspace.terms;
    const recorded = reset.recordedTerms(keyspaceId);
    if (recorded === undefined) {
      deleteKeyspace(state, scope, { kind: "deleteKeyspace", keyspaceId });
      continue;
    }
    const { minInSync = 1, purgesData, updatedRevision, ...durations } = recorded;
    keyspace.terms = { ...keyspace.terms, ...durations };
    keyspace.updatedRevision = updatedRevision;
    setMinInSync(state, keyspaceId, minInSync);
    // By the time the deletion is resumed, the shard has forgotten which nodes have movers.
    if (purgesData === true) orderPurge(state, keyspace);
    knownUpTo = Math.min(knownUpTo, vacate(state, scope, keyspace, reset));
  }
  const { grantsAtMs, lastKeyspaceId } = reset;
  gate.point = { fromRevision: knownUpTo as Revision, lastKeyspaceId, grantsAtMs };
  if (reset.awaitedNodeIds.length === 0) gate.awaited.clear();
  for (const nodeId of reset.awaitedNodeIds) gate.awaited.set(nodeId, nodeId);
}

/** Returns the revision before the first grant that was not accepted yet; Infinity: none is. */
function vacate(
  state: ShardState,
  scope: EntryScope,
  keyspace: Keyspace,
  reset: ShardReset,
): number {
  let knownUpTo = Infinity;
  for (const slot of keyspace.ranges.values()) {
    const { record } = slot;
    const isPending = record.owner !== undefined && record.acceptedEpoch !== record.epoch;
    if (isPending) knownUpTo = Math.min(knownUpTo, record.epoch - 1);
    // A pending assignment is granted when its node opens a session, before the others have
    // reported. With local data it becomes the holder instead, which a report can overrule.
    const named = keyspace.terms.dataKind === "local" ? record.intendedNodeId : undefined;
    const holder =
      named === undefined
        ? slot.holder
        : (knownHolder(slot.holder) ?? reset.nodeOf(named) ?? UNKNOWN_HOLDER);
    changeSlot(state, slot, {
      record: {
        ...record,
        owner: undefined,
        successor: undefined,
        handOverRevision: 0 as Revision,
        intendedNodeId: named === undefined ? record.intendedNodeId : undefined,
        descriptorRevision: scope.revision,
      },
      holder,
    });
  }
  return knownUpTo;
}
