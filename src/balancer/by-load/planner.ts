/**
 * The load planner (law 35): a pure function from one keyspace's measured loads to its next moves,
 * splits and merges. Overloaded nodes shed the ranges with the best gain per cost, and split a
 * range only when moves are not enough.
 */

import type { Step } from "../step.ts";
import { Scales, type Weighed } from "./scales.ts";
import {
  type Finding,
  LOAD_TUNING as TUNING,
  type LoadedRange,
  type LoadPicture,
  type LoadPlan,
  type LoadState,
} from "./types.ts";

export function planByLoad(picture: LoadPicture): LoadPlan {
  const scales = new Scales(picture);
  const search = new Search(picture, scales);
  const before = new Map(scales.nodes.map((node) => [node, scales.level(node)]));
  const overloaded = scales.nodes.filter((node) => scales.lastingLevel(node) > TUNING.startAbove);
  search.shed(overloaded);
  const remaining = overloaded.filter((node) => scales.level(node) > TUNING.startAbove);
  for (const node of remaining) search.splitByLoad(node);
  search.splitBySize();
  const isComplete = scales.nodes.length === picture.nodes.length;
  if (isComplete && overloaded.length === 0 && !scales.isIdle) search.merge();
  const state = (): LoadState => {
    if (search.steps.length > 0) return "balancing";
    if (remaining.some((node) => search.mustWait(node))) return "waiting";
    if (!isComplete) return "collecting";
    if (remaining.length > 0) return "stuck";
    if (picture.movesUnderWay > 0) return "balancing";
    return scales.isIdle ? "idle" : "balanced";
  };
  const nodes = [...before].map(([node, level]) => {
    return { nodeId: node.nodeId, before: level, after: scales.level(node) };
  });
  return { state: state(), steps: search.steps, findings: search.findings, nodes };
}

interface Candidate {
  readonly range: LoadedRange;
  readonly to: Weighed;
  readonly worth: number;
}

class Search {
  readonly steps: Step[] = [];
  readonly findings: Finding[] = [];
  readonly #picture: LoadPicture;
  readonly #scales: Scales;
  readonly #planned = new Set<LoadedRange>();
  readonly #takenCounts = new Map<string, number>();
  #moveCount: number;
  #bytes: number;
  #reshapeCount = 0;

  constructor(picture: LoadPicture, scales: Scales) {
    this.#picture = picture;
    this.#scales = scales;
    this.#moveCount = picture.movesUnderWay;
    this.#bytes = picture.bytesUnderWay;
  }

  /** Always from the busiest node. One that can shed nothing drops out, and blocks no other. */
  shed(overloaded: readonly Weighed[]): void {
    const scales = this.#scales;
    const sources = new Set(overloaded);
    while (this.#moveCount < TUNING.movesMax) {
      const [from] = [...sources].toSorted((a, b) => scales.level(b) - scales.level(a));
      if (from === undefined || scales.level(from) <= TUNING.stopBelow) return;
      const best = this.#bestMove(from, (range, to) => this.#mayTake(to) && this.#mayMove(range));
      if (best === undefined) {
        sources.delete(from);
        continue;
      }
      const { range, to } = best;
      const { needsCopy, nodeId: ownerId, rangeId } = range;
      const step = { reason: "load", rangeId, fromNodeId: ownerId, toNodeId: to.nodeId } as const;
      this.steps.push({
        ...step,
        ...(needsCopy ? { kind: "move", ownerId } : { kind: "handOver" }),
      });
      this.#planned.add(range);
      this.#takenCounts.set(to.nodeId, (this.#takenCounts.get(to.nodeId) ?? 0) + 1);
      this.#moveCount++;
      this.#bytes += range.copyBytes;
      scales.move(range, from, to);
    }
  }

  /** Whether a move would help, but for the budget, a residence time or an unsteady target. */
  mustWait(node: Weighed): boolean {
    return this.#bestMove(node, () => true) !== undefined;
  }

  splitByLoad(node: Weighed): void {
    const sized = [...node.ranges].map((range) => ({
      range,
      size: this.#scales.size(node, range),
    }));
    let least = this.mustWait(node) ? TUNING.splitAtOnceAbove : TUNING.splitAbove;
    for (const { range, size } of sized.toSorted((a, b) => b.size - a.size)) {
      if (size <= least) return;
      const kind = unsplittable(range);
      if (kind !== undefined) this.findings.push({ kind, rangeId: range.rangeId });
      else if (this.#split(range, "load", size / TUNING.partSize)) least = TUNING.splitAtOnceAbove;
    }
  }

  splitBySize(): void {
    const { ranges, splitBytes } = this.#picture;
    if (splitBytes === 0) return;
    for (const range of ranges) if (range.bytes > splitBytes) this.#split(range, "size", 2);
  }

  /** Joins cold, small neighbours that have one owner. */
  merge(): void {
    const { nodes, ranges, splitBytes } = this.#picture;
    const owners = new Map(this.#scales.nodes.map((node) => [node.nodeId, node]));
    const bytesMax = splitBytes === 0 ? TUNING.mergeBytesMax : splitBytes / 4;
    const spare = ranges.length - nodes.length * TUNING.rangesPerNodeMin;
    // Where sizes are reported, a range without one may be of any size: reports are limited.
    const hasSizes = splitBytes > 0 || ranges.some(({ bytes }) => bytes > 0);
    const bytesOf = ({ bytes }: LoadedRange): number =>
      hasSizes && bytes === 0 ? Infinity : bytes;
    for (const [at, right] of ranges.entries()) {
      if (this.#reshapeCount >= Math.min(spare, TUNING.splitsMax)) return;
      const [range, node] = [ranges[at - 1], owners.get(right.nodeId)];
      if (node === undefined || range?.nodeId !== node.nodeId || !right.followsPrevious) continue;
      const isOld = Math.min(range.ageMs, right.ageMs) >= TUNING.mergeAfterMs;
      if (!isOld || !this.#isFree(range) || !this.#isFree(right)) continue;
      const size = this.#scales.size(node, range) + this.#scales.size(node, right);
      if (size >= TUNING.mergeBelow || bytesOf(range) + bytesOf(right) > bytesMax) continue;
      const pair = { rangeId: range.rangeId, rightId: right.rangeId };
      this.steps.push({ kind: "merge", reason: "load", ...pair });
      this.#planned.add(range).add(right);
      this.#reshapeCount++;
    }
  }

  #split(range: LoadedRange, reason: "load" | "size", parts: number): boolean {
    const known = range.load?.splitKeys ?? [];
    const count = Math.min(known.length + 1, Math.max(2, Math.ceil(parts)));
    const places = Array.from({ length: count - 1 }, (_, at) =>
      Math.round(((at + 1) * (known.length + 1)) / count),
    );
    const keys = known.filter((_, at) => places.includes(at + 1));
    const isFull = this.#picture.ranges.length + this.#reshapeCount >= TUNING.rangesMax;
    if (keys.length === 0 || isFull || !this.#isFree(range)) return false;
    if (this.#reshapeCount >= TUNING.splitsMax) return false;
    this.steps.push({ kind: "split", reason, rangeId: range.rangeId, keys });
    this.#planned.add(range);
    this.#reshapeCount++;
    return true;
  }

  #bestMove(
    from: Weighed,
    isAllowed: (range: LoadedRange, to: Weighed) => boolean,
  ): Candidate | undefined {
    const scales = this.#scales;
    const ceiling = scales.level(from) - TUNING.gainMin;
    const targets = scales.nodes
      .filter((node) => node !== from)
      .toSorted((a, b) => scales.level(a) - scales.level(b));
    let best: Candidate | undefined;
    for (const range of from.ranges) {
      if (scales.level(from, range, -1) > ceiling) continue;
      // A hot key that overloads any node stays, and its neighbours leave instead.
      const isHopeless = (to: Weighed): boolean =>
        unsplittable(range) !== undefined &&
        scales.size(to, range) > TUNING.startAbove &&
        scales.size(to, range) >= scales.size(from, range) &&
        ![...from.ranges].some((other) => other !== range && scales.size(from, other) > 1);
      let looks = 0;
      for (const to of targets) {
        if (!isAllowed(range, to) || !range.mayGoTo(to.nodeId)) continue;
        if (looks++ === TUNING.targetsMax) break;
        if (scales.level(to, range) > ceiling) continue;
        const cost = 1 + range.copyBytes / TUNING.bytesPerHandOver;
        const worth = scales.gain(range, from, to) / cost;
        if (worth > (best?.worth ?? 0) && !isHopeless(to)) best = { range, to, worth };
      }
    }
    return best;
  }

  #mayTake({ isSteady, nodeId, room = Infinity }: Weighed): boolean {
    return isSteady && room > (this.#takenCounts.get(nodeId) ?? 0);
  }

  /** A range above the whole budget of bytes may move when no other is being copied. */
  #mayMove(range: LoadedRange): boolean {
    const fits = this.#bytes === 0 || this.#bytes + range.copyBytes <= TUNING.bytesMax;
    const isAffordable = fits || range.copyBytes === 0;
    return isAffordable && this.#isFree(range) && range.residentMs >= TUNING.residenceMs;
  }

  #isFree(range: LoadedRange): boolean {
    return !range.isBusy && !this.#planned.has(range);
  }
}

/** Why a split would leave the range's load in one piece. */
function unsplittable({ load }: LoadedRange): Finding["kind"] | undefined {
  if ((load?.hottestKeyShare ?? 0) >= TUNING.hotKeyShare) return "hotKey";
  return load?.isAppendOnly === true ? "appendOnly" : undefined;
}
