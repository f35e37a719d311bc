/**
 * The copy planner's picture. Like the main one, it reads ranges only when they are asked for.
 */

import { type Bytes, EMPTY_BYTES } from "../../base/bytes.ts";
import { keyspaceProfile, replicaCount } from "../../machine/root/state.ts";
import { isDeleting } from "../../machine/shard/moves/copies.ts";
import { isBeforeCutover, type MoveRecord, movesOwner } from "../../machine/shard/moves/records.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import type { RangeSlot, RangeStatus } from "../../machine/shard/types.ts";
import type { KeyspaceView, RangeView } from "../types.ts";
import { clusterView, rangeView, type ViewSource } from "../view.ts";
import { type CopiedKeyspace, type CopiedRange, type CopiesView, COPY_TUNING } from "./types.ts";

export interface LiveCopiesView extends CopiesView {
  rangeOf(keyspace: Keyspace, slot: RangeSlot): CopiedRange;
}

export function copiesView(source: ViewSource): LiveCopiesView {
  const { root, shard } = source;
  const active = shard.moves.active.toValues();
  const local = shard.keyspaces.toValues().filter(({ isClosed, terms }) => {
    const { dataKind, keyspaceId } = terms;
    const { isDeleting: isGoing, policy } = keyspaceProfile(root, keyspaceId);
    if (dataKind !== "local" || isClosed || isGoing) return false;
    const isTended = policy.placement === "auto" || replicaCount(root, keyspaceId) > 1;
    return isTended || active.some((move) => move.keyspaceId === keyspaceId);
  });
  const cluster = clusterView(source, local);
  const ranges = new Ranges(source);
  const zones = new Map([...shard.moves.movers.entries()].map(([id, { zone }]) => [id, zone]));
  const sinceMs = source.logTimeMs - COPY_TUNING.balanceRetryMs;
  const failed = shard.moves.finished
    .toValues()
    .filter(({ step, untilMs }) => step === "aborted" && untilMs > sinceMs);
  return {
    cluster,
    zones,
    active,
    failedTargetIds: new Set(failed.map(({ toNodeId }) => toNodeId)),
    keyspaces: local.map((keyspace, at) => {
      const moves = active.filter((move) => move.keyspaceId === keyspace.terms.keyspaceId);
      return ranges.keyspaceOf(keyspace, cluster.keyspaces[at] as KeyspaceView, moves);
    }),
    rangeOf: (keyspace, slot) => ranges.of(rangeView(source, keyspace, slot)),
  };
}

class Ranges {
  readonly #source: ViewSource;
  /** By range id. */
  readonly #lastMoves: ReadonlyMap<string, MoveRecord>;

  constructor(source: ViewSource) {
    this.#source = source;
    const finished = source.shard.moves.finished.toValues();
    this.#lastMoves = new Map(finished.map((move) => [move.rangeId, move]));
  }

  keyspaceOf(keyspace: Keyspace, view: KeyspaceView, moves: readonly MoveRecord[]): CopiedKeyspace {
    const { copyCursors, root, shard, standInCursors } = this.#source;
    const { keyspaceId } = keyspace.terms;
    const copyCount = replicaCount(root, keyspaceId);
    const listed = shard.moves.copies.get(keyspaceId) ?? new Map<string, Set<string>>();
    const sizes = [...listed].map(([nodeId, rangeIds]) => [nodeId, rangeIds.size] as const);
    const copyCounts = new Map(copyCount > 1 ? sizes : view.counts);
    const add = (nodeId: string | undefined, count: number): void => {
      if (nodeId !== undefined) copyCounts.set(nodeId, (copyCounts.get(nodeId) ?? 0) + count);
    };
    for (const nodeId of view.counts.keys()) add(nodeId, 0);
    for (const move of moves.filter(isBeforeCutover)) {
      // The owners' counts include hand-overs, and the lists include copies that are being built.
      if (move.step === "handOver" && copyCount === 1) continue;
      add(move.fromNodeId, -1);
      if (copyCount === 1 && movesOwner(move)) add(move.toNodeId, 1);
    }
    const total = [...copyCounts.values()].reduce((sum, count) => sum + count, 0);
    const isWhole = copyCount === 1 || total >= copyCount * keyspace.ranges.size;
    const isLacking = ({ replicas }: RangeStatus): boolean => replicas.length < copyCount;
    const hasStandIn = (one: RangeStatus): boolean =>
      one.intendedReplicas !== undefined && !isLacking(one);
    const mayHaveStandIns = copyCount > 1 && keyspace.importedBy !== undefined;
    return {
      view,
      copyCount,
      copyCounts,
      unowned: this.#all(view.unowned),
      lacking: isWhole ? [] : this.#search(keyspace, copyCursors, isLacking),
      withStandIns: mayHaveStandIns ? this.#search(keyspace, standInCursors, hasStandIn) : [],
      ownedBy: (nodeId) => this.#all(view.rangesOf(nodeId)),
      replicatedOn: (nodeId) => this.#replicas(keyspace, listed.get(nodeId) ?? [], nodeId),
    };
  }

  of(range: RangeView): CopiedRange {
    const { logTimeMs, shard } = this.#source;
    const { inSyncIds = [], ownerId, rangeId } = range;
    const last = this.#lastMoves.get(rangeId);
    return {
      ...range,
      copyIds: inSyncIds.length > 0 || ownerId === undefined ? inSyncIds : [ownerId],
      intendedIds: shard.rangesById.get(rangeId)?.status.intendedReplicas ?? [],
      move: shard.moves.of(rangeId),
      retiredIds: shard.moves.retired.get(rangeId)?.map(({ nodeId }) => nodeId) ?? [],
      aborted:
        last?.step === "aborted" ? { move: last, agoMs: logTimeMs - last.untilMs } : undefined,
      isDeletedAt: (nodeId) => {
        const record = shard.rangesById.get(rangeId)?.record;
        return record !== undefined && isDeleting(shard, record, nodeId);
      },
    };
  }

  *#all(ranges: Iterable<RangeView>): Generator<CopiedRange> {
    for (const range of ranges) yield this.of(range);
  }

  *#replicas(keyspace: Keyspace, ids: Iterable<string>, nodeId: string): Generator<CopiedRange> {
    for (const rangeId of ids) {
      const slot = this.#source.shard.rangesById.get(rangeId);
      if (slot === undefined) continue;
      const range = this.of(rangeView(this.#source, keyspace, slot));
      if (range.ownerId !== nodeId && range.copyIds.includes(nodeId)) yield range;
    }
  }

  /** The owned ranges that match. Each round goes on where the last one stopped. */
  *#search(
    keyspace: Keyspace,
    cursors: Map<number, Bytes> | undefined,
    matches: (status: RangeStatus) => boolean,
  ): Generator<CopiedRange> {
    const { keyspaceId } = keyspace.terms;
    let looks = 0;
    const from = cursors?.get(keyspaceId) ?? EMPTY_BYTES;
    for (const [startKey, slot] of keyspace.ranges.entriesFrom(from)) {
      cursors?.set(keyspaceId, startKey);
      if (looks++ === COPY_TUNING.looksMax) return;
      if (slot.status.owner === undefined || !matches(slot.status)) continue;
      yield this.of(rangeView(this.#source, keyspace, slot));
    }
    cursors?.delete(keyspaceId);
  }
}
