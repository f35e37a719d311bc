/**
 * The load of each storage node in each keyspace of a shard, for one round. The changes of owner
 * that are under way, and those that the round has planned so far, count as done.
 */

import { FLOWS, RESOURCES, type Usage } from "../../../../common/base/usage.ts";
import { movesOwner } from "../../../machine/shard/moves/records.ts";
import { knownHolder, type RangeSlot } from "../../../machine/shard/types.ts";
import { shiftedBy } from "../../observe/load/account.ts";
import { plus, type Sums, type Vector, vectorOf, ZERO } from "../../observe/load/loads.ts";
import type { LoadWindows } from "../../observe/load/windows.ts";
import { replicaCount } from "../../../machine/root/state.ts";
import type { NodeView } from "../cluster.ts";
import type { ViewSource } from "../read-cluster.ts";
import { LOAD_TUNING, type LoadedNode } from "./picture.ts";

/** A node that uses less of a resource is not worth relieving of it. */
const NOISE: Usage = {
  requests: 10,
  readCpuMicros: 10_000,
  writeCpuMicros: 10_000,
  logBytes: 2 ** 17,
  networkBytes: 2 ** 17,
  storedBytes: 2 ** 30,
  compactionDebtBytes: 2 ** 30,
};

const MEASURED = ["logBytes", "networkBytes", "storedBytes"] as const;
export const STORED_BYTES: number = RESOURCES.indexOf("storedBytes");
/** With so many changes under way few others are planned, so the further ones need not be read. */
const UNDER_WAY_MAX = 10 * LOAD_TUNING.scaledMovesMax;
const NONE: Sums = { mean: ZERO, floor: ZERO };

interface Changes {
  /** By node: the load that it gains. */
  readonly shifts: Map<string, Vector>;
  movesUnderWay: number;
  bytesUnderWay: number;
}

export class NodeLoads {
  readonly windows: LoadWindows;
  readonly #source: ViewSource;
  /** By keyspace id. */
  readonly #changes = new Map<number, Changes>();
  /** By node: the sum of its shifts, and that of its accounts. */
  readonly #shifts = new Map<string, Vector>();
  readonly #totals = new Map<string, Sums>();
  readonly #averages = new Map<number, Vector>();

  constructor(source: ViewSource, windows: LoadWindows) {
    this.#source = source;
    this.windows = windows;
    const seen = new Set<RangeSlot>();
    for (const [slot, toId, isCopy] of this.#underWay()) {
      const ownerId = slot?.status.owner?.nodeId;
      if (!slot || !ownerId || ownerId === toId || seen.has(slot)) continue;
      const [changes, load] = [this.changesOf(slot.keyspaceId), this.ofRange(slot)];
      if (!this.#isTrial(slot, toId)) {
        this.shift(slot.keyspaceId, ownerId, load, -1);
        this.shift(slot.keyspaceId, toId, load, 1);
      }
      changes.movesUnderWay++;
      if (isCopy) changes.bytesUnderWay += load[STORED_BYTES] ?? 0;
      if (seen.add(slot).size === UNDER_WAY_MAX) break;
    }
  }

  /** It will probably fail too, and then other moves must not have filled the range's place. */
  #isTrial({ record }: RangeSlot, toId: string): boolean {
    const { observations, shard } = this.#source;
    if (!observations.failedMoves.failAt(shard, toId)) return false;
    return shard.moves.active.get(record.rangeId)?.cause === "balance";
  }

  *#underWay(): Generator<readonly [RangeSlot | undefined, toId: string, isCopy: boolean]> {
    const { readiness, shard } = this.#source;
    for (const move of shard.moves.active.values())
      if (movesOwner(move)) yield [shard.rangesById.get(move.rangeId), move.toNodeId, true];
    for (const { epoch, rangeId, to } of readiness?.asks.standing.values() ?? []) {
      const slot = shard.rangesById.get(rangeId);
      if (to && slot?.status.epoch === epoch && !slot.status.successor)
        yield [slot, to.nodeId, false];
    }
    for (const [toId, slots] of shard.succeeding) for (const one of slots) yield [one, toId, false];
  }

  changesOf(keyspaceId: number): Changes {
    let changes = this.#changes.get(keyspaceId);
    if (changes === undefined) {
      changes = { shifts: new Map(), movesUnderWay: 0, bytesUnderWay: 0 };
      this.#changes.set(keyspaceId, changes);
    }
    return changes;
  }

  /** The load arrives at the node (1), or leaves it (-1). */
  shift(keyspaceId: number, nodeId: string, load: Vector, sign: 1 | -1): void {
    for (const shifts of [this.changesOf(keyspaceId).shifts, this.#shifts])
      shifts.set(nodeId, plus(shifts.get(nodeId) ?? ZERO, load, sign));
  }

  /** A range whose last owner has not reported for a whole window counts as an average one. */
  ofRange(slot: RangeSlot): Vector {
    const { keyspaceId, record } = slot;
    const tracked = this.windows.windowOf(record)?.mean;
    if (tracked !== undefined) return tracked;
    const lastId = record.owner?.nodeId ?? knownHolder(slot.holder)?.nodeId;
    if (lastId !== undefined && this.windows.isReporting(lastId))
      return this.windows.untracked(keyspaceId);
    let average = this.#averages.get(keyspaceId);
    if (average === undefined) {
      const { ranges, unownedCount = 0 } = this.#source.shard.keyspaces.get(keyspaceId) ?? {};
      const ownedCount = Math.max(1, (ranges?.size ?? 0) - unownedCount);
      const accounts = this.windows.accountsOf(keyspaceId);
      average = accounts.reduce((sum, { sums }) => plus(sum, sums.mean, 1 / ownedCount), ZERO);
      this.#averages.set(keyspaceId, average);
    }
    return average;
  }

  /** Whether the node's whole load is known: it reports, or it has nothing to report on. */
  isKnown(nodeId: string): boolean {
    if (this.windows.isReporting(nodeId)) return this.windows.isWarm();
    const held = this.#source.shard.sessions.get(nodeId)?.held.toValues() ?? [];
    return held.every(({ size }) => size === 0);
  }

  /** With replicas, stored bytes are no load, because a hand-over moves none of them. */
  ofNode(keyspaceId: number, nodeId: string): Sums {
    const shift = this.#changes.get(keyspaceId)?.shifts.get(nodeId);
    const sums = shiftedBy(this.#measured(keyspaceId, nodeId), shift ?? ZERO);
    if (replicaCount(this.#source.root, keyspaceId) === 1) return sums;
    return { mean: sums.mean.with(STORED_BYTES, 0), floor: sums.floor.with(STORED_BYTES, 0) };
  }

  /** What is left in the account of a node without ranges is the error of an estimate. */
  #measured(keyspaceId: number, nodeId: string): Sums {
    const account = this.windows.accountOf(keyspaceId, nodeId);
    if (account === undefined) return NONE;
    const { root, shard } = this.#source;
    const hasRanges =
      account.windows.size > 0 || shard.sessions.get(nodeId)?.held.get(keyspaceId)?.size;
    return hasRanges || replicaCount(root, keyspaceId) > 1 ? account.sums : NONE;
  }

  /** What the scales need of each node. */
  weights(
    keyspaceId: number,
    nodes: readonly NodeView[],
  ): Pick<LoadedNode, "nodeId" | "capacity" | "requestsMax" | "others">[] {
    let part: number | undefined;
    return nodes.map(({ capacity, nodeId }) => {
      const stated = this.windows.limitOf(nodeId);
      const requestsMax = stated && stated * (part ??= this.#partOfLimits(nodes));
      return { nodeId, capacity, requestsMax, others: this.#others(keyspaceId, nodeId) };
    });
  }

  /** Each shard may use as much of the nodes' limits as it has of their lasting requests. */
  #partOfLimits(nodes: readonly NodeView[]): number {
    let [here, all] = [0, 0];
    for (const { nodeId } of nodes) {
      here += this.#totalOf(nodeId).mean[0] ?? 0;
      all += this.windows.leastRequestsOf(nodeId);
    }
    return here > 0 && here < all ? here / all : 1;
  }

  /** Each keyspace evens out its own stored bytes, so only flows count across keyspaces. */
  #others(keyspaceId: number, nodeId: string): Sums | undefined {
    const isOwn = (ids: Iterable<number>): boolean => {
      for (const id of ids) if (id !== keyspaceId) return false;
      return true;
    };
    if (isOwn(this.windows.keyspaceIdsOf(nodeId)) && isOwn(this.#changes.keys())) return undefined;
    const [total, own] = [this.#totalOf(nodeId), this.#measured(keyspaceId, nodeId)];
    const ownShift = this.#changes.get(keyspaceId)?.shifts.get(nodeId) ?? ZERO;
    const shift = plus(this.#shifts.get(nodeId) ?? ZERO, ownShift, -1);
    const rest = (part: keyof Sums): Vector =>
      shift.map((change, at) => {
        const amount = (total[part][at] ?? 0) - (own[part][at] ?? 0) + change;
        return at < FLOWS.length ? Math.max(0, amount) : 0;
      });
    return { mean: rest("mean"), floor: rest("floor") };
  }

  #totalOf(nodeId: string): Sums {
    let total = this.#totals.get(nodeId);
    if (total !== undefined) return total;
    total = NONE;
    for (const keyspaceId of this.windows.keyspaceIdsOf(nodeId)) {
      const { floor, mean } = this.#measured(keyspaceId, nodeId);
      total = { mean: plus(total.mean, mean), floor: plus(total.floor, floor) };
    }
    this.#totals.set(nodeId, total);
    return total;
  }

  /**
   * Some nodes measure no bytes. Beside nodes that do, it would look idle and be given
   * their ranges, so such a figure counts as noise.
   */
  noise(keyspaceId: number, nodes: readonly LoadedNode[]): Vector {
    const noise = { ...NOISE };
    const older = nodes.filter(({ nodeId }) => !this.windows.measuresBytes(nodeId));
    for (const resource of older.length === nodes.length ? [] : MEASURED) {
      const at = RESOURCES.indexOf(resource);
      const isLacking = older.some(
        ({ nodeId, rangeCount }) =>
          rangeCount > 0 && this.windows.sumsOf(keyspaceId, nodeId)?.mean[at] === 0,
      );
      if (isLacking) noise[resource] = Infinity;
    }
    return vectorOf(noise);
  }
}
