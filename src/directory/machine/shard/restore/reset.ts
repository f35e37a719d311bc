/**
 * A shard's first state in a new generation (law 31). It keeps the map, each range's last epoch and
 * where its data was. Every session, lease, successor and staged import ends.
 *
 * This runs offline, and the state is then written as a snapshot and loaded again. So what is
 * derived from the ranges, such as counts and reminders, need not be kept right here.
 */

import { type Epoch, type Revision, revisionToEpoch } from "../../../../common/base/brands.ts";
import { FLEET_AWARE_VERSION } from "../../../../common/base/cluster-version.ts";
import { DELETED_KEPT, deleteKeyspace } from "../keyspaces/deletion.ts";
import { NO_GRACE } from "../leases/grace.ts";
import { orderPurge } from "../moves/cleanup.ts";
import { setMinInSync } from "../moves/in-sync.ts";
import { changeSlot } from "../ranges/slots.ts";
import type { EntryScope, Keyspace, ShardState } from "../state.ts";
import { type Holder, type KeyspaceTerms, knownHolder, UNKNOWN_HOLDER } from "../types.ts";
import { raiseVersion } from "../upgrade.ts";
import { gateOf, type RestorePoint } from "./gate.ts";
import { witnessesOf } from "./witnesses.ts";
import { type Claim, claimsOf, type NameHistory } from "./claims.ts";
import { COPIES_VERSION } from "../../common/versions.ts";

export interface ShardReset extends RestorePoint {
  readonly clusterVersion: number;
  readonly awaitedNodeIds: readonly string[];
  readonly acceptsLoss: boolean;
  /** Keyspaces that are dropped only because the recovered root never heard of them. */
  readonly lostKeyspaceIds: readonly number[];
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
  // From version 9 the gate records removals, which may come before any command of that version.
  const hasPartners = reset.clusterVersion >= FLEET_AWARE_VERSION;
  raiseVersion(state, scope, hasPartners ? FLEET_AWARE_VERSION : COPIES_VERSION);
  const { addressChanges, imports, incarnations, overlaps, sessions } = state;
  for (const map of [sessions, incarnations, addressChanges, overlaps, imports]) map.clear();
  gate.foreignEpochs.clear();
  gate.settled.clear();
  witnessesOf(state).reset();
  state.grace = NO_GRACE;
  // `origin` and `handedOn` stay: they lead to a range by its id, and to a key's history.
  state.seal = state.outbound = undefined;
  // The saved state may itself be of a restore that still waited for reports.
  const unfinished = gate.awaited.size > 0 ? gate.point : undefined;
  let knownUpTo: number = unfinished?.fromRevision ?? reset.fromRevision;
  const histories = historiesOf(state, reset);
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
  if (reset.acceptsLoss) gate.awaited.clear();
  for (const nodeId of reset.awaitedNodeIds) gate.awaited.set(nodeId, nodeId);
  beginClaims(state, reset, histories);
}

/** A later history of a name overrides an earlier one. */
function historiesOf(state: ShardState, reset: ShardReset): NameHistory[] {
  const savedAt = revisionToEpoch(reset.fromRevision);
  const blank = { isInBackup: false, newest: undefined };
  const deleted = state.deletedKeyspaces.map(({ name }) => {
    const deletedUpTo = claimsOf(state).names.get(name)?.deletedUpTo ?? savedAt;
    return { ...blank, name, deletedUpTo };
  });
  const present = state.keyspaces.toValues().map(({ epochFloor, terms: { keyspaceId, name } }) => {
    const isInBackup = reset.recordedTerms(keyspaceId) !== undefined;
    const isWanted = isInBackup || reset.lostKeyspaceIds.includes(keyspaceId);
    const deletedUpTo = isWanted ? epochFloor : revisionToEpoch(state.revision);
    return { ...blank, name, isInBackup, deletedUpTo };
  });
  return [...deleted, ...present];
}

/** The first claims are those of the saved state. The ranges still list their copies here. */
function beginClaims(
  state: ShardState,
  reset: ShardReset,
  histories: readonly NameHistory[],
): void {
  const tables = claimsOf(state);
  const hasForgotten = state.deletedKeyspaces.length >= DELETED_KEPT;
  const deletedUpTo = (hasForgotten ? reset.fromRevision : 0) as Epoch;
  tables.rules = { acceptsLoss: reset.acceptsLoss, deletedUpTo };
  tables.names.clear();
  tables.segments.clear();
  tables.purges.clear();
  for (const history of histories) tables.names.set(history.name, history);
  for (const { epochFloor, ranges, terms } of state.keyspaces.values()) {
    if (terms.dataKind !== "local") continue;
    for (const { holder = UNKNOWN_HOLDER, record } of ranges.values()) {
      const { acceptedEpoch: epoch, endKey, replicas, startKey } = record;
      if (epoch === 0) continue;
      const facts = { incarnation: 0, epoch, epochFloor, position: undefined };
      const listed = replicas
        .filter(({ inSync, nodeId }) => inSync && nodeId !== holder.nodeId)
        .map(({ nodeId, syncedEpoch }): Claim => {
          return { ...facts, kind: "listed", nodeId, dataUuid: "", epoch: syncedEpoch };
        });
      const recorded: Claim = { ...facts, ...holder, kind: "recorded" };
      for (const one of [recorded, ...listed]) tables.add(terms.name, { startKey, endKey }, one);
    }
  }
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
