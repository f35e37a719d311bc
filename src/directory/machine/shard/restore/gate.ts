/**
 * What holds grants back after a restore (law 31). There are three reasons:
 *
 *   oldLeases      owners of the old cluster may still serve. No session opens meanwhile, and
 *                  without a session nothing can be granted in any way.
 *   epochReports   a node that has not reported may have newer local data than all that have.
 *   generation     a node remembers an epoch that this cluster could issue again.
 *
 * Witnesses of lost state (witnesses.ts) hold grants back in the same way, until the next restore.
 */

import { type Epoch, type Revision, REVISION_INDEX_LIMIT } from "../../../../common/base/brands.ts";
import { FLEET_AWARE_VERSION } from "../../../../common/base/cluster-version.ts";
import { struct, text, uint } from "../../../../common/base/codec.ts";
import { type OrderedMap, stringMap } from "../../../../common/base/collections/ordered-map.ts";
import { mapTable, perState, type Table, table } from "../../common/snapshot/table.ts";
import { type Refused, refused } from "../answers.ts";
import type { ShardState } from "../state.ts";
import { epochCodec, type KeyspaceTerms, revisionCodec } from "../types.ts";
import { claimsOf } from "./claims.ts";
import { witnessesOf } from "./witnesses.ts";
import { hadNoRestoreGuards } from "../../past/rules.ts";
import { MOVES_VERSION } from "../../common/versions.ts";

export interface RestorePoint {
  /** Of every grant up to this revision, the saved state tells who accepted it. */
  readonly fromRevision: Revision;
  /** Keyspaces with higher ids were created after the restore. */
  readonly lastKeyspaceId: number;
  /** The log time at which every lease of the old cluster has ended. */
  readonly grantsAtMs: number;
}

export interface RestoreGate {
  /** undefined in a cluster that was never restored. */
  point: RestorePoint | undefined;
  /** The ids of the nodes that have yet to report their epochs. */
  readonly awaited: OrderedMap<string, string>;
  /** The nodes that have reported or were removed, so that no partner brings them back. */
  readonly settled: OrderedMap<string, string>;
  /** By node id: the highest epoch that it remembers and this cluster did not issue. */
  readonly foreignEpochs: OrderedMap<string, Epoch>;
}

export const gateOf: (state: ShardState) => RestoreGate = perState<RestoreGate>(() => ({
  point: undefined,
  awaited: stringMap(),
  settled: stringMap(),
  foreignEpochs: stringMap(),
}));

export const GATE_TABLES: readonly Table<ShardState>[] = [
  table<ShardState, { readonly kind: "point"; readonly point: RestorePoint }>({
    position: 80,
    records: {
      point: {
        tag: 80,
        version: MOVES_VERSION,
        after: ["start"],
        fields: struct({
          point: struct<RestorePoint>({
            fromRevision: revisionCodec,
            lastKeyspaceId: uint,
            grantsAtMs: uint,
          }),
        }),
      },
    },
    cut(state) {
      const { point } = gateOf(state);
      return point === undefined ? [] : [{ kind: "point", point }];
    },
    load: (state) => ({ take: ({ point }) => void (gateOf(state).point = point) }),
  }),
  mapTable({
    tag: 81,
    version: MOVES_VERSION,
    map: (state: ShardState) => gateOf(state).awaited,
    key: (nodeId: string) => nodeId,
    value: text,
  }),
  mapTable({
    tag: 82,
    version: MOVES_VERSION,
    map: (state: ShardState) => gateOf(state).foreignEpochs,
    key: text,
    value: epochCodec,
  }),
  mapTable({
    tag: 86,
    version: FLEET_AWARE_VERSION,
    map: (state: ShardState) => gateOf(state).settled,
    key: (nodeId: string) => nodeId,
    value: text,
  }),
];

export interface Blocked extends Refused {
  readonly reason: "oldLeasesRun" | "epochsAwaited" | "generationUsed" | "stateLost";
}

function blocked(reason: Blocked["reason"], subject: string, waitMs?: number): Blocked {
  return { ...refused(reason, subject, { waitMs }), reason };
}

/**
 * Why nothing of the keyspace may be granted; undefined: nothing holds it back. Without a keyspace,
 * why no session may open.
 */
export function restoreBlock(
  state: ShardState,
  terms?: KeyspaceTerms,
  timeMs: number = state.timeMs,
): Blocked | undefined {
  const witnessId = terms && witnessesOf(state).against(terms);
  if (witnessId !== undefined) return blocked("stateLost", witnessId);
  if (state.generation === 0) return undefined;
  const { awaited, foreignEpochs, point } = gateOf(state);
  if (point === undefined) return undefined;
  if (foreignEpochs.size > 0) {
    const used = Math.floor((highestForeign(state)?.epoch ?? 0) / REVISION_INDEX_LIMIT);
    return blocked("generationUsed", String(used + 1));
  }
  const waitMs = Math.ceil(point.grantsAtMs - timeMs);
  if (waitMs > 0) return blocked("oldLeasesRun", "", waitMs);
  // With claims, a new keyspace may continue one that was created after the backup.
  const lastId = claimsOf(state).rules === undefined ? point.lastKeyspaceId : Infinity;
  const waits = terms?.dataKind === "local" && terms.keyspaceId <= lastId;
  const [nodeId] = awaited.last() ?? [];
  return waits && nodeId !== undefined ? blocked("epochsAwaited", nodeId) : undefined;
}

/** The names of the keyspaces in which nothing may be granted. */
export function blockedKeyspaces(state: ShardState, timeMs: number): ReadonlySet<string> {
  const isOpen = gateOf(state).awaited.size === 0 && !restoreBlock(state, undefined, timeMs);
  const all = isOpen && witnessesOf(state).nodeIds.length === 0 ? [] : state.keyspaces.toValues();
  const waiting = all.filter(({ terms }) => restoreBlock(state, terms, timeMs) !== undefined);
  return new Set(waiting.map(({ terms }) => terms.name));
}

/** The nodes that the shard waits for. Without local data it needs no report yet. */
export function missingReports(state: ShardState): string[] {
  const isLocal = state.keyspaces.toValues().some(({ terms }) => terms.dataKind === "local");
  return isLocal || claimsOf(state).rules === undefined ? gateOf(state).awaited.toValues() : [];
}

/** Whether a restore is still finding out where the data is, and which epochs were used. */
export function isCollectingReports(state: ShardState): boolean {
  if (state.generation === 0) return false;
  return restoreBlock(state) !== undefined || missingReports(state).length > 0;
}

/**
 * Whether a report can still add to the awaited nodes. Once grants have begun it cannot, because
 * the stale list of a late node would then stop every failover.
 */
export function isHearingNodes(state: ShardState): boolean {
  const { awaited, point } = gateOf(state);
  return point !== undefined && (awaited.size > 0 || point.grantsAtMs > state.timeMs);
}

/** The node has reported all that it has, or the operator has given it up. */
export function endWaitFor(state: ShardState, nodeId: string): void {
  const { awaited, settled } = gateOf(state);
  if (state.version >= FLEET_AWARE_VERSION && isHearingNodes(state)) settled.set(nodeId, nodeId);
  awaited.delete(nodeId);
}

/**
 * Whether the shard was rebuilt from its nodes, and the operator has yet to say that no node is
 * missing. Until then it cannot tell a new keyspace from one whose nodes nobody has named (law 49).
 */
export function isRebuilding(state: ShardState): boolean {
  const { point } = gateOf(state);
  if (state.generation === 0 || point?.fromRevision !== 0 || point.lastKeyspaceId > 0) return false;
  return isGuarded(state) && claimsOf(state).rules?.acceptsLoss === false;
}

/** Whether a restore holds spans without claims back, and hears witnesses. */
export function isGuarded(state: ShardState): boolean {
  return !hadNoRestoreGuards(state);
}

export function highestForeign(state: ShardState): { nodeId: string; epoch: Epoch } | undefined {
  const all = [...gateOf(state).foreignEpochs.entries()].map(([nodeId, epoch]) => ({
    nodeId,
    epoch,
  }));
  return all.toSorted((a, b) => b.epoch - a.epoch)[0];
}

/**
 * A node that the restore waits for is removed only if the operator accepts a loss. And while no
 * session can open, a node without one need not be down. Returns why it has to stay.
 */
export function removeFromGate(
  state: ShardState,
  nodeId: string,
  acceptsDataLoss: boolean,
): Refused | undefined {
  if (!acceptsDataLoss) {
    const isAwaited = missingReports(state).includes(nodeId);
    const block = isAwaited ? refused("epochsAwaited", nodeId) : restoreBlock(state);
    if (block !== undefined) return block;
  }
  endWaitFor(state, nodeId);
  gateOf(state).foreignEpochs.delete(nodeId);
  return undefined;
}
