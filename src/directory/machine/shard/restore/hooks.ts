/**
 * What new and deleted keyspaces, removed nodes and shard splits mean for the claims of a restore.
 * The other features call these. In a shard without claims they change nothing.
 */

import { type Epoch, revisionToEpoch } from "../../../../common/base/brands.ts";
import { FLEET_AWARE_VERSION } from "../../../../common/base/cluster-version.ts";
import { WHOLE_SPAN } from "../../../../common/base/span.ts";
import type { EntryScope, Keyspace, ShardState } from "../state.ts";
import { type CarriedClaims, type Claim, claimsOf, type Segment } from "./claims.ts";
import { gateOf, isHearingNodes, isRebuilding } from "./gate.ts";
import { claimsIn, Holders } from "./holders.ts";
import { verdictOf } from "./verdict.ts";
import { COPIES_VERSION } from "../../common/versions.ts";

/** A new keyspace continues one of its name that the restore has lost, if nodes reported one. */
export function adoptClaims(state: ShardState, scope: EntryScope, keyspace: Keyspace): void {
  const { newest } = claimsOf(state).historyOf(keyspace.terms.name);
  if (newest === undefined && !isRebuilding(state)) return;
  new Holders(state, scope, keyspace.ranges.size).settle(keyspace);
}

/** No report, however late, brings the data of a deleted keyspace back. */
export function closeClaims(state: ShardState, name: string): void {
  const tables = claimsOf(state);
  if (tables.rules === undefined) return;
  for (const segment of tables.within(name, WHOLE_SPAN)) tables.delete(segment);
  const deletedUpTo = revisionToEpoch(state.revision);
  tables.names.set(name, { name, isInBackup: false, deletedUpTo, newest: undefined });
}

/**
 * A removed node wins nothing. Its epochs still show that older copies are stale, unless the
 * operator accepts the loss: then the next best copy takes its place.
 */
export function withdrawClaims(
  state: ShardState,
  scope: EntryScope,
  { acceptsDataLoss, nodeId }: { readonly nodeId: string; readonly acceptsDataLoss: boolean },
): void {
  const tables = claimsOf(state);
  const keyspaces = new Map(state.keyspaces.toValues().map((one) => [one.terms.name, one]));
  const changed = new Map<Keyspace, Segment[]>();
  for (const segment of tables.segments.toValues()) {
    if (!segment.claims.some((one) => one.nodeId === nodeId)) continue;
    const keyspace = keyspaces.get(segment.name);
    const before = keyspace ? claimsIn(keyspace, segment) : [];
    const { holder } = verdictOf(before, tables.rules?.acceptsLoss === true);
    const isLost = acceptsDataLoss && holder?.nodeId === nodeId;
    const claims = segment.claims.flatMap((one): Claim[] => {
      if (one.nodeId === nodeId) {
        const showsLoss = !acceptsDataLoss && holder === undefined;
        return showsLoss ? [{ ...one, kind: "trace", position: undefined }] : [];
      }
      if (!isLost || one.position !== undefined) return [one];
      // A partial copy still has to be deleted, but its epoch no longer holds the range back.
      return one.kind === "partial" ? [{ ...one, epoch: 0 as Epoch }] : [];
    });
    tables.put({ ...segment, claims });
    // If no copy is left, the removal itself gives the data up, and records that in the history.
    if (keyspace === undefined || (isLost && !claims.some((one) => one.position))) continue;
    if (!changed.has(keyspace)) changed.set(keyspace, []);
    changed.get(keyspace)?.push(segment);
  }
  const holders = new Holders(state, scope);
  for (const [keyspace, spans] of changed) holders.settle(keyspace, spans);
}

/** A new group needs the claims of its keyspace, and of those that may yet be created in it. */
export function* claimsToCarry(state: ShardState, keyspaceId: number): Generator<CarriedClaims> {
  const tables = claimsOf(state);
  if (tables.rules === undefined) return;
  yield { kind: "rules", rules: tables.rules };
  for (const nodeId of gateOf(state).awaited.values()) yield { kind: "awaited", nodeId };
  if (isHearingNodes(state))
    for (const nodeId of gateOf(state).settled.values()) yield { kind: "settled", nodeId };
  const ids = new Map(
    state.keyspaces.toValues().map(({ terms }) => [terms.name, terms.keyspaceId]),
  );
  for (const history of tables.names.values()) {
    if ((ids.get(history.name) ?? keyspaceId) !== keyspaceId) continue;
    yield { kind: "history", history };
    for (const segment of tables.within(history.name, WHOLE_SPAN))
      yield { kind: "segment", segment };
  }
}

export function takeCarriedClaims(state: ShardState, carried: CarriedClaims): void {
  const tables = claimsOf(state);
  // The parent had claims, so every server supports them.
  state.version = Math.max(state.version, COPIES_VERSION);
  if (carried.kind === "rules") tables.rules = carried.rules;
  else if (carried.kind === "history") tables.names.set(carried.history.name, carried.history);
  else if (carried.kind === "segment") tables.put(carried.segment);
  else if (carried.kind === "awaited") gateOf(state).awaited.set(carried.nodeId, carried.nodeId);
  else {
    state.version = Math.max(state.version, FLEET_AWARE_VERSION);
    gateOf(state).settled.set(carried.nodeId, carried.nodeId);
  }
}
