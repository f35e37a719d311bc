/**
 * The placement planner (laws 34 and 35): a pure function from a picture of the cluster to the next
 * moves. Unowned ranges come first, draining second, balance last. It keeps nothing between calls,
 * because hand-overs that are under way show in the picture.
 */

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
  #grantCount = 0;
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
    const targets = preferSteady(eligible);
    for (const range of free) {
      const { epoch, untrustedNodeId } = range;
      const trusted =
        untrustedNodeId === undefined
          ? targets
          : preferSteady(eligible.filter(({ nodeId }) => nodeId !== untrustedNodeId));
      const to = this.#shares.lightest(keyspace, trusted);
      if (to !== undefined) this.#add(keyspace, epoch === 0 ? "assign" : "failover", range, to);
    }
  }

  /** Takes ranges from the nodes that may not keep them. */
  vacate(keyspace: KeyspaceView): void {
    let targets: readonly NodeView[] | undefined;
    for (const nodeId of keyspace.counts.keys()) {
      const node = this.#cluster.nodes.get(nodeId);
      const rule = node && ruleAgainst(node, keyspace);
      if (rule === undefined) continue;
      targets ??= preferSteady(eligibleNodes(this.#cluster, keyspace));
      for (const range of movableRanges(keyspace, nodeId, 0)) {
        const to = this.#shares.lightest(keyspace, targets);
        if (to === undefined || this.#handOverCount >= TUNING.drainMovesMax) return;
        this.#add(keyspace, rule === "draining" ? "drain" : "rules", range, to);
      }
    }
  }

  /**
   * Moves ranges from the heaviest node to the lightest, and answers whether that has reached its
   * end. If either must be left alone for now, it waits: any other move might have to be undone.
   */
  balance(keyspace: KeyspaceView, goal: "keyspace" | "total"): boolean {
    const eligible = eligibleNodes(this.#cluster, keyspace);
    const steady = eligible.filter(({ isFlapping }) => !isFlapping);
    const { balanceMovesMax, nodesPerBalanceMove } = TUNING;
    const movesMax = Math.max(balanceMovesMax, Math.floor(steady.length / nodesPerBalanceMove));
    const sources = new Map<NodeView, Iterator<RangeView, undefined>>();
    for (;;) {
      const from = this.#shares.heaviest(keyspace, eligible);
      const to = this.#shares.lightest(keyspace, steady);
      if (from === undefined || to === undefined) return true;
      const gain = this.#shares.gain(keyspace, from, to);
      if (gain !== "keyspace" && gain !== goal) return true;
      if (to.upMs < TUNING.settleMs || this.#handOverCount >= movesMax) return false;
      const source = sources.get(from) ?? movableRanges(keyspace, from.nodeId, TUNING.residenceMs);
      sources.set(from, source);
      const range = source.next().value;
      if (range === undefined) return false;
      this.#add(keyspace, "balance", range, to);
    }
  }

  #add(keyspace: KeyspaceView, reason: Move["reason"], range: RangeView, to: NodeView): void {
    this.moves.push({ reason, keyspace: keyspace.name, range, to });
    this.#shares.add(keyspace, to.nodeId, 1);
    if (range.ownerId === undefined) {
      this.#grantCount++;
    } else {
      this.#handOverCount++;
      this.#shares.add(keyspace, range.ownerId, -1);
    }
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
    if (range.isAccepted && range.successorId === undefined && range.ageMs >= ageMsMin) yield range;
  }
}
