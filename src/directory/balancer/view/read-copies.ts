/**
 * The picture of local data. Like the main one, it reads ranges only when they are asked for.
 */

import { thinOut } from "../../../common/base/collections/thin-out.ts";
import { defined } from "../../../common/base/assert.ts";
import { EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { machinesOf } from "../../machine/root/registry/machines.ts";
import { keyspaceProfile, repairAfterMs, replicaCount } from "../../machine/root/state.ts";
import { isDeleting } from "../../machine/shard/moves/copies.ts";
import { isStalled } from "../../machine/shard/moves/in-sync.ts";
import { isBeforeCutover, type MoveRecord, movesOwner } from "../../machine/shard/moves/records.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import type {
  RangeRecord,
  RangeReplica,
  RangeSlot,
  RangeStatus,
} from "../../machine/shard/types.ts";
import type { ClusterView, KeyspaceView, RangeView } from "./cluster.ts";
import { TUNING } from "../tuning.ts";
import { clusterView, rangeView, type ViewSource } from "./read-cluster.ts";
import type { Machines } from "./rules/machines.ts";
import { isUsable } from "./rules/missing-copies.ts";
import { type CopiedKeyspace, type CopiedRange, type CopiesView } from "./copies.ts";
import { isBelowMinInSync } from "./rules/urgency.ts";
import { SpreadSearch } from "./spread-search.ts";

export interface LiveCopiesView extends CopiesView {
  rangeOf(keyspace: Keyspace, slot: RangeSlot): CopiedRange;
}

/** The keyspaces with local data whose copies the planner looks after. */
export function tendedKeyspaces(
  { root, shard }: ViewSource,
  among: readonly Keyspace[] = shard.keyspaces.toValues(),
): Keyspace[] {
  const active = shard.moves.active.toValues();
  return among.filter(({ isClosed, terms }) => {
    const { dataKind, keyspaceId } = terms;
    const { isDeleting: isGoing, policy } = keyspaceProfile(root, keyspaceId);
    if (dataKind !== "local" || isClosed || isGoing) return false;
    const isTended = policy.placement === "auto" || replicaCount(root, keyspaceId) > 1;
    return isTended || active.some((move) => move.keyspaceId === keyspaceId);
  });
}

export function copiesView(
  source: ViewSource,
  local: readonly Keyspace[] = tendedKeyspaces(source),
): LiveCopiesView {
  const { shard } = source;
  const active = shard.moves.active.toValues();
  const cluster = clusterView(source, local);
  const machines = new Map(machinesOf(source.root).entries());
  const ranges = new Ranges(source, cluster, machines);
  const zones = new Map([...shard.moves.movers.entries()].map(([id, { zone }]) => [id, zone]));
  return {
    cluster,
    zones,
    machines,
    active,
    abortedTo(nodeId) {
      const setback = source.observations.failedMoves.byTarget.of(nodeId);
      return setback && { ...setback, agoMs: source.logTimeMs - setback.atMs };
    },
    keyspaces: local.map((keyspace, at) => {
      const moves = active.filter((move) => move.keyspaceId === keyspace.terms.keyspaceId);
      return ranges.keyspaceOf(keyspace, cluster.keyspaces[at] as KeyspaceView, moves);
    }),
    withCopies: (range) => ranges.of(range),
    rangeOf: (keyspace, slot) => ranges.of(rangeView(source, keyspace, slot)),
  };
}

class Ranges {
  readonly #source: ViewSource;
  readonly #cluster: ClusterView;
  readonly #machines: Machines;

  constructor(source: ViewSource, cluster: ClusterView, machines: Machines) {
    this.#machines = machines;
    this.#cluster = cluster;
    this.#source = source;
  }

  keyspaceOf(keyspace: Keyspace, view: KeyspaceView, moves: readonly MoveRecord[]): CopiedKeyspace {
    const { root, shard } = this.#source;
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
    const hasStandIn = ({ intendedReplicas, replicas }: RangeStatus): boolean =>
      intendedReplicas !== undefined && replicas.length >= copyCount;
    const mayHaveStandIns = copyCount > 1 && keyspace.importedBy !== undefined;
    return {
      view,
      copyCount,
      copyCounts,
      sharing: this.#sharing(keyspace, view),
      unowned: this.#all(view.unowned),
      unready: this.#unready(view),
      repairAfterMs: repairAfterMs(root, keyspaceId),
      isRepairing: moves.some(({ cause }) => cause === "repair"),
      damaged: (...search) => this.#damaged(keyspace, { copyCount, view }, ...search),
      empty: this.#empty(keyspace, copyCount),
      withStandIns: mayHaveStandIns ? this.#search(keyspace, "standIns", hasStandIn) : [],
      ownedBy: (nodeId) => this.#all(view.rangesOf(nodeId)),
      replicatedOn: (nodeId) => this.#replicas(keyspace, listed.get(nodeId) ?? [], nodeId),
      dependingOn: (nodeId) => this.#depending(keyspace, view, listed.get(nodeId) ?? [], nodeId),
      retiredFrom: (nodeId) => this.#retired(keyspace, nodeId),
    };
  }

  of(range: RangeView): CopiedRange {
    const { logTimeMs, observations, shard } = this.#source;
    const { inSyncIds = [], ownerId, rangeId } = range;
    const { record } = defined(shard.rangesById.get(rangeId), "the range was just read");
    return {
      ...range,
      stalledIds: inSyncIds.filter((nodeId) => isStalled(shard, record, nodeId, logTimeMs)),
      copyIds: inSyncIds.length > 0 || ownerId === undefined ? inSyncIds : [ownerId],
      intendedIds: record.intendedReplicas ?? [],
      move: shard.moves.of(rangeId),
      retiredIds: shard.moves.retired.get(rangeId)?.map(({ nodeId }) => nodeId) ?? [],
      aborted: this.#abortedOf(range, record),
      lostMsAt: (nodeId) => logTimeMs - observations.attempts.lostAtMs(shard, rangeId, nodeId),
      isDeletedAt: (nodeId) => isDeleting(shard, record, nodeId),
      isBelowMinInSync: () => isBelowMinInSync(this.#source, record),
    };
  }

  /** A range that takes no writes cannot outrun its copy, and needs it at once. */
  #abortedOf({ failure }: RangeView, record: RangeRecord): CopiedRange["aborted"] {
    const { logTimeMs, observations } = this.#source;
    const setback = observations.failedMoves.of(record);
    if (setback === undefined) return undefined;
    const isUrgent = failure !== undefined || isBelowMinInSync(this.#source, record);
    return { ...setback, agoMs: logTimeMs - setback.atMs, isUrgent };
  }

  #sharing(keyspace: Keyspace, view: KeyspaceView): NonNullable<CopiedKeyspace["sharing"]> {
    const fleet = { cluster: this.#cluster, machines: this.#machines };
    const search = new SpreadSearch(this.#source, fleet, keyspace, view);
    const read = (slot: RangeSlot): CopiedRange => this.of(rangeView(this.#source, keyspace, slot));
    return { isOver: () => search.isOver(), ranges: () => search.next().map(read) };
  }

  *#damaged(
    keyspace: Keyspace,
    { copyCount, view }: Pick<CopiedKeyspace, "copyCount" | "view">,
    ...[search, accepts]: Parameters<CopiedKeyspace["damaged"]>
  ): Generator<CopiedRange> {
    const { moves } = this.#source.shard;
    const { keyspaceId } = keyspace.terms;
    const wanted = search === "urgent" ? (view.minInSync ?? 1) : copyCount;
    if (wanted === 1) return;
    const stalled = search === "routine" ? [] : this.#stalled(keyspace);
    const seen = new Set<string>();
    for (const range of stalled) {
      seen.add(range.rangeId);
      yield range;
    }
    const listed = [...(moves.copies.get(keyspaceId) ?? [])];
    const usable = new Map(listed.filter(([id]) => isUsable(this.#cluster.nodes.get(id), view)));
    const total = [...usable.values()].reduce((sum, { size }) => sum + size, 0);
    // The lists include the copies that are being built.
    const built = moves.active.toValues().filter((move) => move.keyspaceId === keyspaceId);
    if (total - built.length >= copyCount * keyspace.ranges.size) return;
    const matches = ({ acceptedEpoch, epoch, owner, replicas }: RangeStatus): boolean => {
      const isBusy = acceptedEpoch !== epoch || replicas.some(({ inSync }) => !inSync);
      if (isBusy && search !== "all") return false;
      let count = 0;
      for (const { inSync, nodeId } of replicas) if (inSync && usable.has(nodeId)) count++;
      return count < wanted && accepts(owner?.nodeId ?? "", replicas);
    };
    for (const range of this.#search(keyspace, search, matches)) {
      if (!seen.has(range.rangeId)) yield range;
    }
  }

  *#empty(keyspace: Keyspace, copyCount: number): Generator<CopiedRange> {
    const { moves, rangesById } = this.#source.shard;
    for (const [nodeId, rangeIds] of moves.emptyRanges.entries()) {
      if (this.#cluster.nodes.get(nodeId)?.health !== "up") continue;
      for (const rangeId of rangeIds) {
        const slot = rangesById.get(rangeId);
        if (slot?.keyspaceId !== keyspace.terms.keyspaceId || moves.active.has(rangeId)) continue;
        const { owner, replicas } = slot.status;
        if (owner?.nodeId !== nodeId || replicas.length >= copyCount) continue;
        yield this.of(rangeView(this.#source, keyspace, slot));
      }
    }
  }

  *#stalled(keyspace: Keyspace): Generator<CopiedRange> {
    const { moves, rangesById } = this.#source.shard;
    for (const rangeId of moves.stalls.keys()) {
      const slot = rangesById.get(rangeId);
      if (slot?.keyspaceId !== keyspace.terms.keyspaceId) continue;
      const range = this.of(rangeView(this.#source, keyspace, slot));
      if (range.ownerId !== undefined && range.stalledIds.length > 0) yield range;
    }
  }

  *#unready(view: KeyspaceView): Generator<CopiedRange> {
    for (const nodeId of view.counts.keys()) yield* this.#all(view.unreadyOf?.(nodeId) ?? []);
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

  *#depending(
    keyspace: Keyspace,
    view: KeyspaceView,
    ids: Iterable<string>,
    nodeId: string,
  ): Generator<CopiedRange> {
    const { moves, rangesById } = this.#source.shard;
    const isOther = (copy: RangeReplica): boolean =>
      copy.inSync && copy.nodeId !== nodeId && isUsable(this.#cluster.nodes.get(copy.nodeId), view);
    for (const rangeId of ids) {
      const slot = rangesById.get(rangeId);
      if (slot === undefined) continue;
      const hasEnough = slot.status.replicas.filter(isOther).length >= (view.minInSync ?? 1);
      if (hasEnough && !moves.stalls.has(rangeId)) continue;
      const range = this.of(rangeView(this.#source, keyspace, slot));
      if (range.copyIds.includes(nodeId)) yield range;
    }
  }

  *#retired(keyspace: Keyspace, nodeId: string): Generator<CopiedRange> {
    const { moves, rangesById } = this.#source.shard;
    for (const [rangeId, copies] of moves.retired.entries()) {
      const slot = copies.some((one) => one.nodeId === nodeId) && rangesById.get(rangeId);
      if (slot && slot.keyspaceId === keyspace.terms.keyspaceId)
        yield this.of(rangeView(this.#source, keyspace, slot));
    }
  }

  /** The owned ranges that match. Each round goes on where the last one stopped. */
  *#search(
    keyspace: Keyspace,
    search: "urgent" | "routine" | "all" | "standIns",
    matches: (status: RangeStatus) => boolean,
  ): Generator<CopiedRange> {
    const cursors = this.#source.copyCursors;
    const name = `${search} ${keyspace.terms.keyspaceId}`;
    const { keyspaces } = this.#source.shard;
    if (cursors?.has(name) === false)
      thinOut(cursors, (old) => !keyspaces.has(Number(old.split(" ")[1])));
    const { ranges } = keyspace;
    let looks = search === "all" ? ranges.size : Math.min(ranges.size, TUNING.looksMax);
    for (const from of [cursors?.get(name) ?? EMPTY_BYTES, EMPTY_BYTES]) {
      for (const slot of ranges.valuesFrom(from)) {
        const { status } = slot;
        const isLast = looks-- === 0;
        if (!isLast && (status.owner === undefined || !matches(status))) continue;
        cursors?.set(name, slot.record.startKey);
        if (isLast) return;
        yield this.of(rangeView(this.#source, keyspace, slot));
      }
    }
  }
}
