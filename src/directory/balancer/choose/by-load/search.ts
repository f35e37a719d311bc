/**
 * The load planner (law 35): a pure function from one keyspace's measured loads to its next moves,
 * splits and merges. Overloaded nodes shed the ranges with the best gain per cost, and split a
 * range only when moves are not enough.
 */

import { bytesEqual, EMPTY_BYTES } from "../../../../common/base/bytes.ts";
import type { Step } from "../../step.ts";
import { amountOf, MoveSearch, unhelpfulSplits, unsplittable } from "./moves.ts";
import { noteNewcomers } from "./newcomers.ts";
import { Scales, type Weighed } from "../../view/load/scales.ts";
import {
  type Finding,
  LOAD_TUNING as TUNING,
  type LoadedRange,
  type LoadPicture,
  type LoadPlan,
  type LoadState,
} from "../../view/load/picture.ts";

export function planByLoad(picture: LoadPicture): LoadPlan {
  const { effort, movesUnderWay, progress: earlier } = picture;
  const scales = new Scales(picture);
  const before = scales.nodes.map(({ given, level, mean, nodeId }) => {
    return { nodeId, before: level, limitUsed: (mean[0] ?? 0) / (given.requestsMax || Infinity) };
  });
  const overloaded = scales.nodes.filter((node) => {
    const limit = earlier?.sheddingIds.has(node.nodeId) ? TUNING.stopBelow : TUNING.startAbove;
    return node.level > limit && scales.lastingLevel(node) > limit;
  });
  const inTurn = overloaded.filter(({ nodeId }) => !earlier?.searchedIds.has(nodeId));
  const moves = new MoveSearch(picture, scales);
  moves.shed(inTurn);
  moves.tryClosed();
  let isCutShort = effort.spent >= TUNING.effortMax;
  const effortMax = effort.spent + TUNING.effortMax;
  const search = new Reshaping(picture, scales, moves);
  const searchedIds = new Set(earlier?.searchedIds);
  let mustWait = false;
  for (const node of new Set([...moves.blocked, ...inTurn])) {
    if (node.level > TUNING.startAbove) {
      if (!scales.isQuiet) search.splitByLoad(node);
      mustWait ||= moves.mustWait(node);
    }
    if (moves.blocked.has(node)) searchedIds.add(node.nodeId);
    if (effort.spent >= effortMax) break;
  }
  isCutShort ||= effort.spent >= effortMax;
  // Without this, a node that is never blocked could keep the searched ones waiting for good.
  if (!isCutShort || moves.blocked.size === 0) searchedIds.clear();
  search.splitBySize();
  const isComplete = scales.nodes.length === picture.nodes.length;
  const ownFaults = overloaded.filter((node) => !scales.isCrowded(node));
  if (isComplete && ownFaults.length === 0 && !scales.isQuiet) search.merge();
  const steps = [...moves.steps, ...search.steps];
  const state = (): LoadState => {
    if (steps.length > 0) return "balancing";
    if (mustWait) return "waiting";
    if (!isComplete) return "collecting";
    const isStuck = ownFaults.some(({ level }) => level > TUNING.startAbove);
    if (isStuck && !scales.isQuiet) return "stuck";
    if (movesUnderWay > 0) return "balancing";
    return scales.isQuiet ? "idle" : "balanced";
  };
  const isMoving = movesUnderWay + moves.steps.length > 0;
  const shedding = overloaded.filter(({ level }) => isMoving && level > TUNING.stopBelow);
  const sheddingIds = new Set(idsOf(shedding));
  const progress = { searchedIds, sheddingIds, ...noteNewcomers(picture, scales, overloaded) };
  const crowdedIds = idsOf(overloaded.filter((node) => scales.isCrowded(node)));
  const nodes = before.map((one, at) => ({ ...one, after: scales.nodes[at]?.level ?? 0 }));
  return { state: state(), steps, progress, findings: search.findings, crowdedIds, nodes };
}

function idsOf(nodes: readonly { readonly nodeId: string }[]): string[] {
  return nodes.map(({ nodeId }) => nodeId);
}

/** The search for splits and merges, which follows that for moves. */
class Reshaping {
  readonly steps: Step[] = [];
  readonly findings: Finding[] = [];
  readonly #picture: LoadPicture;
  readonly #scales: Scales;
  readonly #moves: MoveSearch;
  readonly #plannedIds: Set<string>;
  #isForTrial: boolean | undefined;

  constructor(picture: LoadPicture, scales: Scales, moves: MoveSearch) {
    this.#picture = picture;
    this.#scales = scales;
    this.#moves = moves;
    this.#plannedIds = new Set(moves.steps.map(({ rangeId }) => rangeId));
  }

  splitByLoad(node: Weighed): void {
    const large = [...this.#moves.rangesAbove(node, TUNING.splitAbove)];
    if (large.length === 0) return;
    for (const { isSlowToLoad, rangeId, unhelpfulMoves: steps } of large) {
      if (steps !== undefined) this.findings.push({ kind: "keepsMoving", rangeId, steps });
      if (isSlowToLoad === true) this.findings.push({ kind: "slowToLoad", rangeId });
    }
    let least = this.#moves.mustWait(node) ? TUNING.splitAtOnceAbove : TUNING.splitAbove;
    // One part is enough for a trial, and more would be in vain if that fails.
    this.#isForTrial ??= this.#areLightOnTrial();
    const partSize = this.#isForTrial ? Infinity : TUNING.partSize;
    for (const range of large) {
      // A range that is large only for a small node can move to another as it is.
      const usual = this.#scales.part(range.load?.mean ?? []) * this.#scales.nodes.length;
      const size = Math.min(this.#scales.size(node, range), usual);
      if (size <= least) return;
      const { rangeId } = range;
      const kind = unsplittable(range);
      if (kind !== undefined) this.findings.push({ kind, rangeId });
      else if (this.#split(range, "load", size / partSize)) least = TUNING.splitAtOnceAbove;
    }
  }

  #areLightOnTrial(): boolean {
    const light = this.#scales.nodes.filter(({ level }) => level < 1);
    return light.length > 0 && light.every(({ given }) => given.isOnTrial === true);
  }

  splitBySize(): void {
    const { effort, splitBytes } = this.#picture;
    if (splitBytes === 0) return;
    const large = this.#picture.stretch().filter(({ bytes }) => bytes > splitBytes);
    const effortMax = effort.spent + TUNING.effortMax;
    for (const range of large) {
      if (range.isOneTenant) this.findings.push({ kind: "largeTenant", rangeId: range.rangeId });
      else if (effort.spent < effortMax) this.#split(range, "size", 2);
    }
  }

  /** Joins cold, small neighbours that have one owner. */
  merge(): void {
    const { nodes, rangeCount, splitBytes } = this.#picture;
    const owners = new Map(this.#scales.nodes.map((node) => [node.nodeId, node]));
    const bytesMax = splitBytes === 0 ? TUNING.mergeBytesMax : splitBytes / 4;
    const spare = rangeCount - nodes.length * TUNING.rangesPerNodeMin;
    const ranges = spare > 0 ? this.#picture.stretch() : [];
    // Where sizes are reported, a range without one may be of any size: reports are limited.
    const hasSizes = splitBytes > 0 || this.#picture.hasSizes;
    const bytesOf = ({ bytes }: LoadedRange): number =>
      hasSizes && bytes === 0 ? Infinity : bytes;
    for (const [at, right] of ranges.entries()) {
      if (this.steps.length >= Math.min(spare, TUNING.splitsMax)) return;
      const [range, node] = [ranges[at - 1], owners.get(right.nodeId)];
      if (node === undefined || range?.nodeId !== node.nodeId || !right.followsPrevious) continue;
      const isOld = Math.min(range.ageMs, right.ageMs) >= TUNING.mergeAfterMs;
      if (!isOld || !this.#isFree(range) || !this.#isFree(right)) continue;
      const size = this.#scales.size(node, range) + this.#scales.size(node, right);
      if (size >= TUNING.mergeBelow || bytesOf(range) + bytesOf(right) > bytesMax) continue;
      const pair = { rangeId: range.rangeId, rightId: right.rangeId };
      this.steps.push({ kind: "merge", reason: "load", ...pair });
      this.#plannedIds.add(range.rangeId).add(right.rangeId);
    }
  }

  #split(range: LoadedRange, reason: "load" | "size", parts: number): boolean {
    const room = Math.min(TUNING.splitsMax, TUNING.rangesMax - this.#picture.rangeCount);
    if (this.steps.length >= room || !this.#isFree(range)) return false;
    const { rangeId } = range;
    const steps = unhelpfulSplits(range, reason, this.#scales);
    if (steps !== undefined) {
      this.findings.push({ kind: reason === "load" ? "stillHot" : "stillLarge", rangeId, steps });
      if (steps.waitMs > 0) return false;
    }
    const known = (reason === "size" ? range.middleKeys : undefined) ?? range.load?.splitKeys ?? [];
    const count = Math.min(known.length + 1, steps ? 2 : Math.max(2, Math.ceil(parts)));
    const places = Array.from({ length: count - 1 }, (_, at) =>
      Math.round(((at + 1) * (known.length + 1)) / count),
    );
    const chosen = known.filter((_, at) => places.includes(at + 1));
    const keys = chosen.filter((key, at) => !bytesEqual(key, chosen[at - 1] ?? EMPTY_BYTES));
    if (range.lacksKeys === true) this.findings.push({ kind: "noSplitKey", rangeId });
    if (keys.length === 0) return false;
    const amount = amountOf(range, reason, this.#scales);
    this.steps.push({
      kind: "split",
      reason,
      rangeId,
      keys,
      amount,
      ...(steps && { isRepeat: true }),
    });
    this.#plannedIds.add(rangeId);
    return true;
  }

  #isFree(range: LoadedRange): boolean {
    return !range.isBusy && !this.#plannedIds.has(range.rangeId);
  }
}
