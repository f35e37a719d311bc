/**
 * The placement planner (laws 34 and 35): a pure function from a picture of the cluster to the next
 * moves. Unowned ranges come first, then draining and unready ranges, and balance last. It keeps
 * nothing between calls, because hand-overs that are under way show in the picture.
 */

import {
  fittest,
  Intake,
  isAtRest,
  mandatoryMax,
  suitsBalance,
  takesShare,
} from "./readiness/rules.ts";
import { eligibleNodes, isMassLoss, judgeUnowned, ruleAgainst } from "./rules.ts";
import { Shares } from "./shares.ts";
import {
  type ClusterView,
  type KeyspaceView,
  type Move,
  type NodeView,
  type RangeView,
  TUNING,
} from "./types.ts";

/** Of one node's ranges, in search of one that may move. */
const LOOKS_MAX = 2_000;
/** Moves that one plan counts as made although they have to wait. */
const DEFERRED_MAX = 4_000;

/** `round` counts the caller's plans. Where one cannot look at all keyspaces, they take turns. */
export function plan(cluster: ClusterView, round = 0): readonly Move[] {
  const draft = new Plan(cluster);
  const turn = <T>(all: readonly T[]): readonly T[] => {
    const size = Math.ceil(TUNING.comparisonsMax / 4 / Math.max(1, cluster.nodes.size));
    const start = (round % Math.max(1, Math.ceil(all.length / size))) * size;
    return all.slice(start, start + size);
  };
  const lacking = cluster.keyspaces.filter(({ unownedCount }) => unownedCount > 0);
  for (const keyspace of turn(lacking)) draft.placeUnowned(keyspace);
  // Ranges with local data have their own planner, in copies/.
  const movable = turn(cluster.keyspaces.filter(({ hasLocalData }) => !hasLocalData));
  for (const keyspace of movable) draft.vacate(keyspace);
  for (const keyspace of movable) draft.rescue(keyspace);
  if (draft.moves.length > 0 || isMassLoss(cluster)) return draft.moves;
  const whole = movable.filter(
    ({ heldBy, isByLoad, unownedCount }) => unownedCount === 0 && !isByLoad && !heldBy,
  );
  const areEven = whole.map((keyspace) => draft.balance(keyspace, "keyspace"));
  // Evening out the totals any sooner would move ranges that have to move back.
  if (draft.moves.length === 0 && areEven.every(Boolean)) {
    for (const keyspace of whole) draft.balance(keyspace, "total");
  }
  return draft.moves;
}

class Plan {
  readonly moves: Move[] = [];
  readonly #cluster: ClusterView;
  readonly #shares: Shares;
  readonly #intake = new Intake();
  readonly #planned = new Set<string>();
  #grantCount = 0;
  #deferredCount = 0;
  #comparisons = 0;
  #handOverCount: number;

  constructor(cluster: ClusterView) {
    this.#cluster = cluster;
    this.#shares = new Shares(cluster);
    this.#handOverCount = cluster.movesUnderWay;
  }

  placeUnowned(keyspace: KeyspaceView): void {
    const eligible = eligibleNodes(this.#cluster, keyspace);
    if (eligible.length === 0 && !keyspace.hasLocalData) return;
    const { comparisonsMax, grantsMax } = TUNING;
    const grantCountMax = Math.min(grantsMax, comparisonsMax / this.#cluster.nodes.size);
    const free: RangeView[] = [];
    for (const range of keyspace.unowned) {
      if (this.#grantCount + free.length >= grantCountMax) break;
      const verdict = judgeUnowned(this.#cluster, keyspace, range);
      if (verdict.kind === "return") this.#add(keyspace, "return", range, verdict.node);
      else if (verdict.kind === "anywhere") free.push(range);
      else if (verdict.kind === "failover") {
        const to = this.#shares.lightest(keyspace, preferSteady(verdict.nodes));
        if (to !== undefined) this.#add(keyspace, "failover", range, to);
      }
    }
    const targets = bestTargets(keyspace, eligible);
    for (const range of free) {
      const { epoch } = range;
      const own = hasHistory(range) ? bestTargets(keyspace, eligible, range) : targets;
      const to = this.#shares.lightest(keyspace, own);
      if (to !== undefined) this.#add(keyspace, epoch === 0 ? "assign" : "failover", range, to);
    }
  }

  /** Takes ranges from the nodes that may not keep them. */
  vacate(keyspace: KeyspaceView): void {
    let eligible: readonly NodeView[] | undefined;
    let targets: readonly NodeView[] | undefined;
    for (const nodeId of keyspace.counts.keys()) {
      const node = this.#cluster.nodes.get(nodeId);
      const rule = node && ruleAgainst(node, keyspace);
      if (node === undefined || rule === undefined) continue;
      eligible ??= eligibleNodes(this.#cluster, keyspace);
      targets ??= bestTargets(keyspace, eligible);
      const countMax = mandatoryMax(this.#cluster, nodeId);
      for (const range of movableRanges(keyspace, nodeId, 0)) {
        const own = hasHistory(range) ? bestTargets(keyspace, eligible, range) : targets;
        const to = this.#shares.lightest(keyspace, own);
        if (to === undefined || this.#handOverCount >= countMax) break;
        if (this.#intake.admitsDrain(keyspace, range, node, to)) {
          this.#add(keyspace, rule === "draining" ? "drain" : "rules", range, to);
        } else if (!this.#defer(keyspace, node, to)) break;
      }
    }
  }

  /** Takes ranges from owners that cannot serve them. */
  rescue(keyspace: KeyspaceView): void {
    let targets: readonly NodeView[] | undefined;
    for (const nodeId of keyspace.counts.keys()) {
      for (const range of keyspace.unreadyOf?.(nodeId) ?? []) {
        targets ??= eligibleNodes(this.#cluster, keyspace).filter((to) => takesShare(keyspace, to));
        if (targets.length === 0 || this.#comparisons > TUNING.comparisonsMax) return;
        if (this.#handOverCount >= mandatoryMax(this.#cluster, nodeId)) break;
        if (!isAtRest(range) || this.#planned.has(range.rangeId)) continue;
        this.#comparisons += targets.length;
        const rescuers = preferSteady(this.#intake.rescuers(keyspace, range, targets));
        const to = this.#shares.lightest(keyspace, rescuers);
        if (to !== undefined) this.#add(keyspace, "unready", range, to);
      }
    }
  }

  /**
   * Moves ranges from the heaviest node to the lightest, and answers whether that has reached its
   * end. If either must be left alone for now, it waits: any other move might have to be undone.
   */
  balance(keyspace: KeyspaceView, goal: "keyspace" | "total"): boolean {
    const eligible = eligibleNodes(this.#cluster, keyspace);
    const steady = eligible.filter((node) => !node.isFlapping && takesShare(keyspace, node));
    const { balanceMovesMax, nodesPerBalanceMove } = TUNING;
    const movesMax = Math.max(balanceMovesMax, Math.floor(steady.length / nodesPerBalanceMove));
    const sources = new Map<NodeView, Offers>();
    const deferredBefore = this.#deferredCount;
    for (;;) {
      const from = this.#shares.heaviest(keyspace, eligible);
      const to = this.#shares.lightest(keyspace, steady);
      if (from === undefined || to === undefined) return true;
      const gain = this.#shares.gain(keyspace, from, to);
      if (gain !== "keyspace" && gain !== goal) return this.#deferredCount === deferredBefore;
      if (to.upMs < TUNING.settleMs || this.#handOverCount >= movesMax) return false;
      const offers = sources.get(from) ?? new Offers(keyspace, from);
      sources.set(from, offers);
      const hasRoom = this.#intake.hasRoom(keyspace, to);
      const range = hasRoom ? offers.take(to) : undefined;
      if (range !== undefined) this.#add(keyspace, "balance", range, to);
      else if ((hasRoom && offers.passed.length === 0) || !this.#defer(keyspace, from, to))
        return false;
    }
  }

  /**
   * Counts a move that has to wait as if it were made. A slow or busy node then holds up no other,
   * and no other is given its share. Returns false once the plan has done enough of this.
   */
  #defer(keyspace: KeyspaceView, from: NodeView, to: NodeView): boolean {
    this.#shares.add(keyspace, from.nodeId, -1);
    this.#shares.add(keyspace, to.nodeId, 1);
    return ++this.#deferredCount < DEFERRED_MAX;
  }

  #add(keyspace: KeyspaceView, reason: Move["reason"], range: RangeView, to: NodeView): void {
    this.moves.push({ reason, keyspace: keyspace.name, range, to });
    this.#planned.add(range.rangeId);
    this.#intake.take(keyspace, to);
    this.#shares.add(keyspace, to.nodeId, 1);
    if (range.ownerId === undefined) {
      this.#grantCount++;
    } else {
      this.#handOverCount++;
      this.#shares.add(keyspace, range.ownerId, -1);
    }
  }
}

function hasHistory({ failedOn, untrustedNodeId }: RangeView): boolean {
  return failedOn !== undefined || untrustedNodeId !== undefined;
}

function bestTargets(
  keyspace: KeyspaceView,
  eligible: readonly NodeView[],
  range?: RangeView,
): readonly NodeView[] {
  const trusted = eligible.filter(({ nodeId }) => nodeId !== range?.untrustedNodeId);
  return preferSteady(fittest(keyspace, trusted, range));
}

/** The ranges that balancing may take from one node, read only as far as they are needed. */
class Offers {
  /** Those that were read and passed over. */
  readonly passed: RangeView[] = [];
  /** The nodes that none of the remaining ranges suits. */
  readonly #unsuited = new Set<NodeView>();
  readonly #unread: Iterator<RangeView, undefined>;

  constructor(keyspace: KeyspaceView, { nodeId }: NodeView) {
    this.#unread = movableRanges(keyspace, nodeId, TUNING.residenceMs);
  }

  /** A range that has been put off, or has failed on the target, comes after all the others. */
  take(to: NodeView): RangeView | undefined {
    if (this.#unsuited.has(to)) return undefined;
    for (let range = this.#unread.next().value; range; range = this.#unread.next().value) {
      const isUntried = range.putOffMs === undefined && range.failedOn?.has(to.nodeId) !== true;
      if (isUntried && suitsBalance(range, to)) return range;
      this.passed.push(range);
    }
    const at = this.passed.findIndex((range) => suitsBalance(range, to));
    if (at < 0) this.#unsuited.add(to);
    return at < 0 ? undefined : this.passed.splice(at, 1)[0];
  }
}

/** A flapping node is better than none. */
export function preferSteady(nodes: readonly NodeView[]): readonly NodeView[] {
  const steady = nodes.filter(({ isFlapping }) => !isFlapping);
  return steady.length > 0 ? steady : nodes;
}

function* movableRanges(
  keyspace: KeyspaceView,
  nodeId: string,
  ageMsMin: number,
): Generator<RangeView, undefined> {
  let looks = 0;
  for (const range of keyspace.rangesOf(nodeId)) {
    if (looks++ === LOOKS_MAX) return;
    if (isAtRest(range) && range.ageMs >= ageMsMin) yield range;
  }
}
