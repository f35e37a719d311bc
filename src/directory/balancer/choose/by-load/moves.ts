/**
 * The load planner's search for moves. It reads a node's ranges from the hottest down, only as far
 * as it needs them, and offers each to the lightest nodes.
 */

import type { SplitReason } from "../../observe/load/past-steps.ts";
import type { Step } from "../../step.ts";
import type { Scales, Weighed } from "../../view/load/scales.ts";
import {
  type Finding,
  LOAD_TUNING as TUNING,
  type LoadedRange,
  type LoadPicture,
  type Unhelpful,
} from "../../view/load/picture.ts";

interface Candidate {
  readonly range: LoadedRange;
  readonly to: Weighed;
  readonly worth: number;
}

interface Reading {
  readonly read: Set<LoadedRange>;
  readonly unread: Iterator<LoadedRange, undefined>;
}

export class MoveSearch {
  readonly steps: Step[] = [];
  /** The nodes that can shed nothing more now. */
  readonly blocked: Set<Weighed> = new Set();
  readonly #picture: LoadPicture;
  readonly #scales: Scales;
  /** Both lists have the lightest node first. The second has only those that may take a range. */
  readonly #nodes: Weighed[];
  readonly #takers: Weighed[];
  readonly #readings = new Map<Weighed, Reading>();
  readonly #takenCounts = new Map<Weighed, number>();
  #byId: ReadonlyMap<string, Weighed> | undefined;
  #bytes: number;

  constructor(picture: LoadPicture, scales: Scales) {
    this.#picture = picture;
    this.#scales = scales;
    this.#bytes = picture.bytesUnderWay;
    this.#nodes = scales.nodes.toSorted(byLevel);
    this.#takers = this.#nodes.filter((node) => this.#mayTake(node));
  }

  /** Always from the busiest node. One that can shed nothing drops out, and blocks no other. */
  shed(overloaded: readonly Weighed[]): void {
    const { effort, movesUnderWay, rangeCount } = this.#picture;
    const scaled = Math.min(TUNING.scaledMovesMax, Math.floor(rangeCount / TUNING.rangesPerMove));
    const room = Math.max(TUNING.movesMax, scaled) - movesUnderWay;
    const sources = overloaded.toReversed().sort(byLevel);
    while (this.steps.length < room && effort.spent < TUNING.effortMax) {
      const from = sources.at(-1);
      if (from === undefined || from.level <= TUNING.stopBelow) return;
      const best = this.#bestMove(from, "now");
      if (best !== undefined) this.#move(from, best, sources);
      else if (sources.pop()) this.blocked.add(from);
    }
  }

  /** A closed node makes no other seem overloaded. One move at a time shows when it works again. */
  tryClosed(): void {
    if (this.steps.length + this.#picture.movesUnderWay > 0) return;
    const closed = this.#takers.filter(({ given }) => given.isClosed === true);
    if (closed.length === 0) return;
    for (const from of this.#nodes.slice(-TUNING.targetsMax).reverse()) {
      const ceiling = this.#scales.lastingLevel(from) - TUNING.trialGap;
      const targets = closed.filter(({ level }) => level < ceiling);
      const best = this.#bestMove(from, "now", targets);
      if (best?.to.given.isClosed === true) return this.#move(from, best, []);
    }
  }

  /** Whether a move would help, but for the budget, a residence time or an unsteady target. */
  mustWait(node: Weighed): boolean {
    return this.#bestMove(node, "later") !== undefined;
  }

  /** Lists the node's ranges above a size that the plan leaves with it, the largest first. */
  *rangesAbove(node: Weighed, size: number): Generator<LoadedRange> {
    const { read, unread } = this.#readings.get(node) ?? this.#startReading(node);
    for (const range of read) {
      if (this.#scales.size(node, range) <= size) return;
      yield range;
    }
    for (let range = unread.next().value; range; range = unread.next().value) {
      if (range.load === undefined) continue;
      read.add(range);
      if (this.#scales.size(node, range) <= size) return;
      yield range;
    }
  }

  #startReading(node: Weighed): Reading {
    const hottest = this.#picture.hottestOf(node.nodeId, (load) => this.#scales.weigh(node, load));
    const reading = { read: new Set<LoadedRange>(), unread: hottest[Symbol.iterator]() };
    this.#readings.set(node, reading);
    return reading;
  }

  #move(from: Weighed, { range, to }: Candidate, sources: Weighed[]): void {
    const { needsCopy, nodeId: fromNodeId, rangeId } = range;
    const step = {
      kind: "handOver",
      reason: "load",
      rangeId,
      fromNodeId,
      toNodeId: to.nodeId,
    } as const;
    this.steps.push(needsCopy ? { ...step, kind: "move", ownerId: fromNodeId } : step);
    this.#readings.get(from)?.read.delete(range);
    this.#takenCounts.set(to, (this.#takenCounts.get(to) ?? 0) + 1);
    this.#bytes += range.copyBytes;
    if (!this.#mayTake(to)) remove(this.#takers, to);
    const lists = [sources, this.#nodes, this.#takers];
    const withFrom = lists.filter((list) => remove(list, from));
    const withTo = lists.filter((list) => remove(list, to));
    this.#scales.add(from, range.load?.mean ?? [], -1);
    this.#scales.add(to, range.load?.mean ?? [], 1);
    for (const list of withFrom) list.splice(countBelow(list, from), 0, from);
    for (const list of withTo) list.splice(countBelow(list, to), 0, to);
  }

  #bestMove(
    from: Weighed,
    when: "now" | "later",
    targets: readonly Weighed[] = when === "now" ? this.#takers : this.#nodes,
  ): Candidate | undefined {
    const [scales, { effort }] = [this.#scales, this.#picture];
    const gainMin = Math.min(TUNING.gainMin, TUNING.gainsMin / from.given.rangeCount);
    const [huge, isCrowded] = [[...this.rangesAbove(from, 1)], scales.isCrowded(from)];
    let best: Candidate | undefined;
    for (const range of this.rangesAbove(from, gainMin)) {
      effort.spent++;
      const size = scales.size(from, range);
      // Tiny ranges would trickle from one overloaded node to the next, and then move again.
      const limit = size < TUNING.gainMin ? TUNING.stopBelow : Infinity;
      const ceiling = Math.min(limit, from.level - TUNING.gainMin);
      if ((targets[0]?.level ?? Infinity) > ceiling) break;
      if (when === "now" && !this.#mayMove(range)) continue;
      const load = range.load?.mean;
      // Other keyspaces may decide the level by a resource that this range hardly uses.
      if (!isCrowded && scales.level(from, load, -1) > from.level - gainMin) continue;
      // A hot key that overloads any node stays, and its neighbours leave instead.
      const isHopeless = (to: Weighed): boolean =>
        !isCrowded &&
        scales.size(to, range) > TUNING.startAbove &&
        scales.size(to, range) >= size &&
        huge.every((other) => other === range) &&
        (unsplittable(range) ?? unhelpfulSplits(range, "load", scales)) !== undefined;
      let looks = 0;
      for (const to of this.#replicasOf(range, when) ?? targets) {
        effort.spent++;
        if (to.level > ceiling || looks === TUNING.targetsMax) break;
        if (!range.mayGoTo(to.nodeId)) continue;
        looks++;
        const after = scales.level(to, load);
        if (after > ceiling || (range.wasMoved === true && after > clearlyBelow(from, size)))
          continue;
        const cost = 1 + range.copyBytes / TUNING.bytesPerHandOver;
        const worth = scales.gain(range, from, to) / cost;
        if (worth > (best?.worth ?? 0) && !isHopeless(to)) best = { range, to, worth };
      }
      if (best && (when === "later" || (size < TUNING.lightBelow && best.range.copyBytes === 0)))
        break;
    }
    return best;
  }

  #replicasOf({ replicaIds }: LoadedRange, when: "now" | "later"): Weighed[] | undefined {
    if (replicaIds === undefined) return undefined;
    const byId = (this.#byId ??= new Map(this.#nodes.map((node) => [node.nodeId, node])));
    const nodes = replicaIds.flatMap((nodeId) => byId.get(nodeId) ?? []);
    return nodes.filter((node) => when === "later" || this.#mayTake(node)).sort(byLevel);
  }

  #mayTake(node: Weighed): boolean {
    const { isSteady, room = Infinity } = node.given;
    return isSteady && room > (this.#takenCounts.get(node) ?? 0);
  }

  /** A range above the whole budget of bytes may move when no other is being copied. */
  #mayMove(range: LoadedRange): boolean {
    const fits = this.#bytes === 0 || this.#bytes + range.copyBytes <= TUNING.bytesMax;
    const isAffordable = fits || range.copyBytes === 0;
    const mustStay = range.residentMs < TUNING.residenceMs || range.unhelpfulMoves !== undefined;
    return isAffordable && !range.isBusy && !mustStay && range.isSlowToLoad !== true;
  }
}

/** Why a split would leave the range's load in one piece. */
export function unsplittable({ isOneTenant, load }: LoadedRange): Finding["kind"] | undefined {
  if ((load?.hottestKeyShare ?? 0) >= TUNING.hotKeyShare) return "hotKey";
  if (isOneTenant === true) return "hotTenant";
  return load?.isAppendOnly === true ? "appendOnly" : undefined;
}

/** What a split of the range would divide. */
export function amountOf(range: LoadedRange, reason: SplitReason, scales: Scales): number {
  return reason === "size" ? range.bytes : scales.part(range.load?.mean ?? []);
}

/** The row of splits after which the range has nearly as much load, or as many bytes, as before. */
export function unhelpfulSplits(
  range: LoadedRange,
  reason: SplitReason,
  scales: Scales,
): Unhelpful | undefined {
  const { amount = Infinity, count = 0, waitMs = 0 } = range.lastSplit?.(reason) ?? {};
  const isUnsplit = amountOf(range, reason, scales) >= TUNING.unsplitShare * amount;
  return isUnsplit ? { count, waitMs } : undefined;
}

/** Nodes that differ by one range would pass the excess round for ever, on noise alone. */
function clearlyBelow({ level }: Weighed, size: number): number {
  return Math.max(TUNING.stopBelow, level - Math.min(size / 2, TUNING.clearGain));
}

function byLevel(a: Weighed, b: Weighed): number {
  return a.level - b.level;
}

function countBelow(sorted: readonly Weighed[], { level }: Weighed): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as Weighed).level < level) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns whether the node was in the list. */
function remove(sorted: Weighed[], node: Weighed): boolean {
  const at = sorted.indexOf(node, countBelow(sorted, node));
  if (at >= 0) sorted.splice(at, 1);
  return at >= 0;
}
