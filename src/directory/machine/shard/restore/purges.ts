/**
 * Purges that the nodes remember (law 57). A node that was down during a purge still has the data,
 * and a rebuilt cluster knows of no order to delete it. So the name goes on above the purged
 * epochs, and that node gets the order again. If the map serves the data, the keyspace stops.
 */

import { type Epoch, generationOf, type Revision } from "../../../../common/base/brands.ts";
import { DURABILITY_VERSION as version } from "../../common/versions.ts";
import { largest } from "../../../../common/base/collections/extremes.ts";
import { WHOLE_SPAN } from "../../../../common/base/span.ts";
import { MOVE_LIMITS } from "../moves/records.ts";
import type { Keyspace, ShardState } from "../state.ts";
import { type Claim, claimsOf, type PurgeClaim } from "./claims.ts";
import { addWitnesses } from "./halting.ts";
import { type Holders, isStored } from "./holders.ts";
import { deletionWitness } from "./witnesses.ts";

/** A shard ignores the purges of further names. */
const PURGES_MAX = 10_000;

/** Keeps the latest purge of each name. The report that follows puts them into effect. */
export function notePurges(state: ShardState, reported: readonly PurgeClaim[]): void {
  const { purges } = claimsOf(state);
  for (const purge of reported) {
    const known = purges.get(purge.name);
    const isNews = known ? purge.upTo > known.upTo : purges.size < PURGES_MAX;
    if (isNews && generationAt(purge.upTo) < state.generation) purges.set(purge.name, purge);
  }
}

/** To be called after each part of a report, before its entry ends. */
export function followPurges(state: ShardState, holders: Holders, isLast: boolean): void {
  const tables = claimsOf(state);
  if (tables.purges.size === 0) return;
  const keyspaces = new Map(state.keyspaces.toValues().map((one) => [one.terms.name, one]));
  for (const purge of tables.purges.toValues()) {
    const keyspace = keyspaces.get(purge.name);
    const { deletedUpTo } = tables.historyOf(purge.name);
    if (purge.upTo > deletedUpTo && keyspace?.isClosed !== true)
      followPurge(state, holders, { purge, keyspace, isLast });
  }
}

function followPurge(
  state: ShardState,
  holders: Holders,
  at: { readonly purge: PurgeClaim; readonly keyspace?: Keyspace | undefined; isLast: boolean },
): void {
  const { isLast, keyspace, purge } = at;
  const { epochFloor, name, nodeId } = purge;
  const tables = claimsOf(state);
  const history = tables.historyOf(name);
  const claims = tables
    .within(name, WHOLE_SPAN)
    .flatMap((segment) => segment.claims)
    .filter((one) => one.epochFloor !== undefined);
  const [live, dead] = [claims.filter((one) => !isGone(one, purge)), claims.filter(isOf(purge))];
  const upTo = largest([purge.upTo, ...dead.map(({ epoch }) => epoch)]) as Epoch;
  if (!history.isInBackup) {
    const [last] = live.toSorted((a, b) => b.epoch - a.epoch);
    const newest = { epoch: last?.epoch ?? upTo, epochFloor: last?.epochFloor ?? upTo };
    tables.names.set(name, { ...history, newest });
    if (keyspace && keyspace.epochFloor !== newest.epochFloor) holders.settle(keyspace, []);
  }
  // After an earlier restore, the operator has gone on with the keyspace.
  if (live.some((one) => one.epochFloor === epochFloor)) return;
  if (keyspace?.epochFloor === epochFloor) {
    if (!dead.some((one) => isStored(one) || one.kind === "recorded")) return;
    addWitnesses(state, [deletionWitness({ nodeId, keyspace: name, epoch: purge.upTo }, version)]);
  } else if (isLast && !history.isInBackup) orderAgain(state, { ...purge, upTo });
}

/** The order keeps its old revision, so that the node spares its marks of a later keyspace. */
function orderAgain(state: ShardState, purge: PurgeClaim): void {
  const tables = claimsOf(state);
  const { epochFloor, name, upTo } = purge;
  const hasData = (claim: Claim): boolean => isOf(purge)(claim) && isStored(claim);
  const nodeIds = new Set<string>();
  for (const segment of tables.within(name, WHOLE_SPAN)) {
    if (!segment.claims.some(hasData)) continue;
    for (const { nodeId } of segment.claims.filter(hasData)) nodeIds.add(nodeId);
    const claims = segment.claims.map((one): Claim => {
      return hasData(one) ? { ...one, kind: "trace", position: undefined } : one;
    });
    tables.put({ ...segment, claims });
  }
  const order = {
    ...WHOLE_SPAN,
    deletionId: upTo as number as Revision,
    rangeId: "purge.0",
    keyspaceId: 0,
    retiredEpoch: upTo,
    keyspace: name,
    epochFloor,
  };
  const { purges } = state.moves;
  for (const nodeId of nodeIds)
    purges.set(nodeId, [...(purges.get(nodeId) ?? []), order].slice(-MOVE_LIMITS.purgesPerNode));
}

/** Within one generation a floor names one keyspace, whatever the epochs of its other shards. */
function isOf({ epochFloor, upTo }: PurgeClaim): (claim: Claim) => boolean {
  return (claim) =>
    claim.epochFloor === epochFloor && generationAt(claim.epoch) <= generationAt(upTo);
}

/** The keyspaces that had the name before the purged one were deleted too. */
function isGone(claim: Claim, purge: PurgeClaim): boolean {
  const isEarlier = (claim.epochFloor ?? 0) < purge.epochFloor && claim.epoch <= purge.upTo;
  return isEarlier || isOf(purge)(claim);
}

function generationAt(epoch: Epoch): number {
  return generationOf(epoch as number as Revision);
}
