/**
 * The planner for ranges with local data (laws 26, 34 and 35). Lost copies come first, draining
 * second, balance last. An in-sync replica takes a range over by a plain hand-over, and any other
 * node by a move. In a manual keyspace it places the replicas, and grants only after a failure.
 */

import { MoveSlots } from "../../machine/shard/moves/moves.ts";
import type { MoveCause } from "../../machine/shard/moves/records.ts";
import { fittest, Intake, mandatoryMax, suitsBalance, takesShare } from "../readiness/rules.ts";
import { isMassLoss, judgeUnowned, mayTakeForBalance, reaches, ruleAgainst } from "../rules.ts";
import { Shares } from "../shares.ts";
import { type Move, type NodeView, TUNING } from "../types.ts";
import { delayLeftMs, repairsOf } from "./repair.ts";
import {
  awaitedIds,
  hasSender,
  heirsOf,
  mayReceive,
  preferredTargets,
  receivers,
  refugesOf,
} from "./rules.ts";
import {
  type CopiedKeyspace,
  type CopiedRange,
  type CopiesView,
  COPY_TUNING,
  type RangeFilter,
  type Transfer,
} from "./types.ts";

export interface CopyPlan {
  readonly grants: readonly Move[];
  readonly transfers: readonly Transfer[];
}

export function planCopies(copies: CopiesView, mayBalance: boolean): CopyPlan {
  const draft = new Draft(copies);
  const automatic = copies.keyspaces.filter(({ view }) => view.policy.placement === "auto");
  for (const keyspace of copies.keyspaces) {
    if (!automatic.includes(keyspace)) draft.failOver(keyspace);
    if (keyspace.copyCount > 1) draft.repair(keyspace, "urgent");
  }
  draft.renewBudget();
  for (const keyspace of copies.keyspaces) {
    if (keyspace.copyCount > 1) draft.repair(keyspace, "routine");
  }
  draft.renewBudget();
  for (const keyspace of copies.keyspaces) draft.vacate(keyspace);
  draft.renewBudget();
  for (const keyspace of automatic) draft.rescue(keyspace);
  const isBusy = draft.grants.length + draft.transfers.length > 0;
  if (!mayBalance || isBusy || isMassLoss(copies.cluster)) return draft;
  draft.renewBudget();
  for (const keyspace of copies.keyspaces) draft.replaceStandIns(keyspace);
  const whole = automatic.filter(({ view }) => view.unownedCount === 0 && !view.heldBy);
  draft.renewBudget();
  // Replicas serve no requests, so they are evened out by count in every keyspace.
  for (const keyspace of whole) {
    if (keyspace.copyCount > 1 || !keyspace.view.isByLoad) draft.balanceCopies(keyspace);
  }
  draft.renewBudget();
  for (const keyspace of whole) {
    if (keyspace.copyCount > 1 && !keyspace.view.isByLoad) draft.balanceOwners(keyspace);
  }
  return draft;
}

class Draft implements CopyPlan {
  readonly grants: Move[] = [];
  readonly transfers: Transfer[] = [];
  readonly #view: CopiesView;
  readonly #slots: MoveSlots;
  readonly #owners: Shares;
  readonly #copies: Shares;
  readonly #intake = new Intake();
  readonly #planned = new Set<string>();
  /** Keyspaces in which a repair waits for a node to take its copy back. */
  readonly #delayed = new Set<CopiedKeyspace>();
  #handOverCount: number;
  #comparisons = 0;
  /** Moves that were put off for lack of a slot, in the present search. */
  #crowdedCount = 0;

  constructor(copies: CopiesView) {
    const counts = new Map(copies.keyspaces.map(({ copyCounts, view }) => [view, copyCounts]));
    this.#view = copies;
    this.#slots = new MoveSlots(copies.active);
    this.#owners = new Shares(copies.cluster);
    this.#copies = new Shares(copies.cluster, (view) => counts.get(view) ?? view.counts);
    this.#handOverCount = copies.cluster.movesUnderWay;
  }

  /** Each purpose has its own budget, so that one that is blocked cannot starve the next. */
  renewBudget(): void {
    this.#comparisons = 0;
  }

  /** The main planner does this for automatic keyspaces. */
  failOver(keyspace: CopiedKeyspace): void {
    const { copyCount, view } = keyspace;
    if (view.unownedCount === 0) return;
    for (const range of keyspace.unowned) {
      if (this.grants.length >= TUNING.grantsMax) return;
      if (!range.isPinned || (copyCount === 1 && range.move?.step !== "cutover")) continue;
      const verdict = judgeUnowned(this.#view.cluster, view, range);
      if (verdict.kind === "return") this.#grant(keyspace, "return", range, verdict.node);
      const to = verdict.kind === "failover" && this.#owners.lightest(view, verdict.nodes);
      if (to) this.#grant(keyspace, "failover", range, to);
    }
  }

  /** Adds missing copies, and replaces those that are listed but cannot take writes. */
  repair(keyspace: CopiedKeyspace, search: "urgent" | "routine"): void {
    const targets = receivers(this.#view, keyspace.view);
    const hasRoom = (nodeId: string): boolean => this.#slots.full("repair", nodeId) === undefined;
    let open = targets.filter(({ nodeId }) => hasRoom(nodeId));
    const couldStart: RangeFilter = (ownerId, listed) =>
      hasRoom(ownerId) &&
      open.some(({ nodeId }) => nodeId !== ownerId && listed.every((one) => one.nodeId !== nodeId));
    this.#crowdedCount = 0;
    for (const range of open.length === 0 ? [] : keyspace.damaged(search, couldStart)) {
      if (!this.#spend(0)) return;
      for (const repair of repairsOf(this.#view, keyspace, range)) {
        const intent = { cause: "repair", range, fromNodeId: repair.fromNodeId } as const;
        const returned = targets.filter(({ nodeId }) => repair.awaitedIds.includes(nodeId));
        if (repair.waitMs > 0) this.#delayed.add(keyspace);
        this.#moveToBest(keyspace, intent, repair.waitMs > 0 ? returned : targets);
      }
      if (this.#planned.has(range.rangeId)) open = open.filter(({ nodeId }) => hasRoom(nodeId));
      if (open.length === 0 || this.#crowdedCount >= COPY_TUNING.crowdedMax) return;
    }
  }

  /** Moves replicas that an import did not list to the intended nodes that have started since. */
  replaceStandIns(keyspace: CopiedKeyspace): void {
    // A failure pauses the whole node, because the shard remembers only the last few moves.
    const targets = receivers(this.#view, keyspace.view).filter(
      ({ isFlapping, nodeId, upMs }) =>
        !isFlapping && upMs >= TUNING.settleMs && !this.#view.failedTargetIds.has(nodeId),
    );
    for (const range of keyspace.withStandIns) {
      if (this.#slots.full("rules") !== undefined || !this.#spend(targets.length)) return;
      if (range.ageMs < TUNING.residenceMs) continue;
      const { copyIds, intendedIds, ownerId } = range;
      const intended = targets.filter(({ nodeId }) => intendedIds.includes(nodeId));
      for (const fromNodeId of copyIds) {
        if (fromNodeId === ownerId || intendedIds.includes(fromNodeId)) continue;
        this.#moveToBest(keyspace, { cause: "rules", range, fromNodeId }, intended);
      }
    }
  }

  /** A node that is only shutting down will be back, so its data stays where it is. */
  vacate(keyspace: CopiedKeyspace): void {
    const { copyCounts, view } = keyspace;
    for (const nodeId of copyCounts.keys()) {
      const node = this.#view.cluster.nodes.get(nodeId);
      const rule = node?.hasMover === true ? ruleAgainst(node, view) : undefined;
      if (node === undefined || rule === undefined) continue;
      const cause = rule === "draining" ? "drain" : "rules";
      const targets = node.isLeaving === true ? [] : receivers(this.#view, view);
      const isAutomatic = view.policy.placement === "auto";
      for (const range of isAutomatic ? some(keyspace.ownedBy(nodeId)) : []) {
        const heir = this.#owners.lightest(
          view,
          fittest(view, heirsOf(this.#view, view, range), range),
        );
        if (heir === undefined) {
          this.#moveToBest(keyspace, { cause, range, fromNodeId: nodeId }, targets);
        } else if (this.#mayHandOver(range) && this.#intake.admitsDrain(view, range, node, heir)) {
          this.#grant(keyspace, cause, range, heir);
        }
      }
      for (const range of some(keyspace.replicatedOn(nodeId))) {
        this.#moveToBest(keyspace, { cause, range, fromNodeId: nodeId }, targets);
      }
    }
  }

  /** Takes ranges from owners that cannot serve them. Like a repair, it waits for no settling. */
  rescue(keyspace: CopiedKeyspace): void {
    const { view } = keyspace;
    let targets: readonly NodeView[] | undefined;
    for (const range of keyspace.unready) {
      targets ??= receivers(this.#view, view).filter((node) => takesShare(view, node));
      if (targets.length === 0 || !this.#spend(targets.length)) return;
      if (!this.#mayHandOver(range)) continue;
      const nodes = this.#intake.rescuers(view, range, refugesOf(this.#view, view, range, targets));
      const to = this.#owners.lightest(view, nodes);
      if (to && range.copyIds.includes(to.nodeId)) this.#grant(keyspace, "unready", range, to);
      else this.#moveToBest(keyspace, { cause: "repair", range, fromNodeId: range.ownerId }, nodes);
    }
  }

  /** Moves copies from the heaviest nodes to the lightest that the zone rule allows. */
  balanceCopies(keyspace: CopiedKeyspace): void {
    const { view } = keyspace;
    if (keyspace.copyCount > 1 && this.#expectsCopies(keyspace)) return;
    const sources = new Set(receivers(this.#view, view));
    const steady = [...sources].filter(
      (node) => !node.isFlapping && (keyspace.copyCount > 1 || takesShare(view, node)),
    );
    // Any move made before a new node may receive might have to be undone.
    if (steady.some(({ upMs }) => upMs < TUNING.settleMs)) return;
    while (this.#spend(2 * steady.length)) {
      const from = this.#copies.heaviest(view, [...sources]);
      if (from === undefined) return;
      const targets = steady.filter((to) => this.#copies.gain(view, from, to) === "keyspace");
      const outcome = targets.length === 0 ? "wait" : this.#shed(keyspace, from, targets);
      if (outcome === "wait") return;
      if (outcome === "stuck") sources.delete(from);
    }
  }

  /** Until absent nodes are back with their copies, the counts show an imbalance that will pass. */
  #expectsCopies(keyspace: CopiedKeyspace): boolean {
    if (keyspace.isRepairing || this.#delayed.has(keyspace)) return true;
    const nodes = [...this.#view.cluster.nodes.values()];
    return nodes.some((node) => node.awayMs !== undefined && delayLeftMs(node, keyspace) > 0);
  }

  /** Moves one copy of the node. The zone rule may keep all of them where they are. */
  #shed(
    keyspace: CopiedKeyspace,
    from: NodeView,
    targets: readonly NodeView[],
  ): "moved" | "wait" | "stuck" {
    const { nodeId } = from;
    const ranges =
      keyspace.copyCount > 1 ? keyspace.replicatedOn(nodeId) : keyspace.ownedBy(nodeId);
    let outcome: "wait" | "stuck" = "stuck";
    let illegalCount = 0;
    for (const range of some(ranges)) {
      if (!this.#spend(targets.length) || illegalCount === COPY_TUNING.illegalMax) break;
      const owner = this.#view.cluster.nodes.get(range.ownerId ?? "");
      const legal = targets
        .filter((to) => mayReceive(this.#view, range, to, nodeId))
        .filter((to) =>
          owner === from
            ? mayTakeForBalance(from, to) && suitsBalance(range, to)
            : reaches(owner, to),
        );
      const to = this.#copies.lightest(keyspace.view, legal);
      if (to === undefined) illegalCount++;
      if (to === undefined || hasJustFailed(range, "balance")) continue;
      if (this.#slots.full("balance", to.nodeId) !== undefined) return "wait";
      if (owner === from && !this.#intake.hasRoom(keyspace.view, to)) return "wait";
      const intent = { cause: "balance", range, fromNodeId: nodeId } as const;
      if (range.ageMs >= TUNING.residenceMs && this.#move(keyspace, intent, to)) return "moved";
      outcome = "wait";
    }
    return outcome;
  }

  /** Whether the plan may still make so many comparisons of nodes, which bounds its time. */
  #spend(comparisons: number): boolean {
    this.#comparisons += comparisons + COPY_TUNING.comparisonsPerLook;
    return this.#comparisons <= TUNING.comparisonsMax;
  }

  /** Evens out the ownership among each range's in-sync copies, which moves no data. */
  balanceOwners(keyspace: CopiedKeyspace): void {
    const { view } = keyspace;
    const nodes = receivers(this.#view, view);
    const sources = new Set(nodes);
    const takers = nodes.filter((node) => takesShare(view, node));
    while (this.#spend(2 * nodes.length) && this.#handOverCount < TUNING.balanceMovesMax) {
      const from = this.#owners.heaviest(view, [...sources]);
      const to = this.#owners.lightest(view, takers);
      if (!from || !to || this.#owners.gain(view, from, to) !== "keyspace") return;
      const chain = this.#chainFrom(keyspace, from);
      const hasRoom = chain.every((link) => this.#intake.hasRoom(view, link.to));
      if (chain.length === 0 || !hasRoom) sources.delete(from);
      else for (const link of chain) this.#grant(keyspace, "balance", link.range, link.to);
    }
  }

  /**
   * The shortest chain of hand-overs that takes one range from the node and gives one to a lighter
   * node. Two nodes of one zone share no range, so a third must pass one on between them.
   */
  #chainFrom(keyspace: CopiedKeyspace, from: NodeView): readonly Link[] {
    const { view } = keyspace;
    const chains = new Map<NodeView, readonly Link[]>([[from, []]]);
    for (const [node, chain] of chains) {
      for (const range of some(keyspace.ownedBy(node.nodeId))) {
        if (!this.#spend(0)) return [];
        if (range.ageMs < TUNING.residenceMs || !this.#isIdle(range)) continue;
        for (const to of heirsOf(this.#view, view, range)) {
          if (chains.has(to) || to.isFlapping || to.upMs < TUNING.settleMs) continue;
          if (!mayTakeForBalance(node, to) || !takesShare(view, to) || !suitsBalance(range, to))
            continue;
          const longer = [...chain, { range, to }];
          if (this.#owners.gain(view, from, to) === "keyspace") return longer;
          chains.set(to, longer);
        }
      }
    }
    return [];
  }

  #mayHandOver(range: CopiedRange): boolean {
    const countMax = mandatoryMax(this.#view.cluster, range.ownerId ?? "");
    return this.#handOverCount < countMax && this.#isIdle(range);
  }

  /** An ask can stand for minutes, so a repair does not wait for it. */
  #isIdle(range: CopiedRange, cause?: MoveCause): boolean {
    const { askedForId, isAccepted, move, rangeId, successorId } = range;
    if (askedForId !== undefined && cause !== "repair") return false;
    const isCopying = move !== undefined && move.step !== "settle" && move.step !== "cleanup";
    return isAccepted && successorId === undefined && !isCopying && !this.#planned.has(rangeId);
  }

  #moveToBest(keyspace: CopiedKeyspace, intent: Intent, nodes: readonly NodeView[]): void {
    const { cause, fromNodeId, range } = intent;
    const isFull = this.#slots.full(cause, range.ownerId ?? "") !== undefined;
    if (isFull || !this.#isIdle(range, cause) || !this.#spend(nodes.length)) return;
    const legal = nodes.filter((node) => mayReceive(this.#view, range, node, fromNodeId));
    const fit = fromNodeId === range.ownerId ? fittest(keyspace.view, legal, range) : legal;
    const best = preferredTargets(this.#view, range, fit);
    const hasIntended = best.some(({ nodeId }) => range.intendedIds.includes(nodeId));
    const mayWait = !hasIntended && fromNodeId === undefined;
    if (mayWait && awaitedIds(this.#view, keyspace.view, range).length > 0) return;
    const to = this.#copies.lightest(keyspace.view, best);
    if (to !== undefined && !hasJustFailed(range, cause)) this.#move(keyspace, intent, to);
  }

  /** Whether the move can start now. */
  #move({ view }: CopiedKeyspace, intent: Intent, to: NodeView): boolean {
    const { cause, fromNodeId, range } = intent;
    const senderId = range.ownerId ?? "";
    const isSettling = range.move?.step === "settle" && cause !== "repair";
    if (isSettling || !this.#isIdle(range, cause) || !hasSender(this.#view, range)) return false;
    const isFull = this.#slots.full(cause, senderId, to.nodeId) !== undefined;
    if (isFull) this.#crowdedCount++;
    if (isFull || range.isDeletedAt(to.nodeId)) return false;
    this.transfers.push({ ...intent, keyspace: view.name, to });
    this.#planned.add(range.rangeId);
    if (fromNodeId === senderId) this.#intake.take(view, to);
    this.#slots.take({ senderId, toNodeId: to.nodeId });
    this.#copies.add(view, to.nodeId, 1);
    if (fromNodeId !== undefined) this.#copies.add(view, fromNodeId, -1);
    return true;
  }

  #grant({ view }: CopiedKeyspace, reason: Move["reason"], range: CopiedRange, to: NodeView): void {
    this.grants.push({ reason, keyspace: view.name, range, to });
    this.#planned.add(range.rangeId);
    this.#intake.take(view, to);
    this.#owners.add(view, to.nodeId, 1);
    if (range.ownerId === undefined) return;
    this.#handOverCount++;
    this.#owners.add(view, range.ownerId, -1);
  }
}

interface Link {
  readonly range: CopiedRange;
  readonly to: NodeView;
}

interface Intent extends Pick<Transfer, "cause" | "fromNodeId"> {
  readonly range: CopiedRange;
}

function hasJustFailed({ aborted }: CopiedRange, cause: MoveCause): boolean {
  const waitMs = cause === "balance" ? COPY_TUNING.balanceRetryMs : COPY_TUNING.retryMs;
  return aborted !== undefined && aborted.agoMs < waitMs;
}

function* some(ranges: Iterable<CopiedRange>): Generator<CopiedRange> {
  let looks = 0;
  for (const range of ranges) {
    if (looks++ === COPY_TUNING.looksMax) return;
    yield range;
  }
}
