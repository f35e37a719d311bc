/**
 * The draft of one round's plan, which the policies fill in turn. Its counts include the steps so
 * far, so each policy sees the cluster as the earlier ones will leave it.
 */

import type { LoadAdvisor } from "./by-load/advisor.ts";
import { type Sweep, turnOf } from "../view/agenda/sweep.ts";
import { Levels } from "../view/load/levels.ts";
import { Budget } from "./budget.ts";
import type { CopiedKeyspace, CopiesView } from "../view/copies.ts";
import { isOptional } from "../observe/readiness/asks.ts";
import { isMassLoss } from "../view/rules/eligibility.ts";
import { copySharesOf, Shares } from "../view/shares.ts";
import { changesOwner, type Grant, type Step } from "../step.ts";
import {
  type ClusterView,
  type KeyspaceView,
  type NodeView,
  type RangeView,
} from "../view/cluster.ts";
import type { ViewSource } from "../view/read-cluster.ts";

/** What a round knows besides the cluster. A policy does nothing without the part that it needs. */
export interface Round {
  /** This counts the caller's rounds. */
  readonly number?: number;
  readonly source?: ViewSource;
  readonly copies?: CopiesView | undefined;
  readonly advisor?: LoadAdvisor;
  /** Kept from round to round, so that balancing by count can take short turns. */
  readonly sweep?: Sweep | undefined;
}

/** A range that is expected to go back to its home. */
export interface Return {
  readonly keyspace: KeyspaceView;
  readonly range: RangeView;
  /** The node that has it, or is about to. */
  readonly fromNodeId: string;
  readonly to: NodeView;
}

const NO_COPIES = { keyspaces: [], active: [], zones: new Map() };
/** Hand-overs that one plan counts as made although they have to wait. */
const DEFERRED_MAX = 4_000;

export class Draft {
  readonly steps: Step[] = [];
  /** The keyspaces whose grants wait in the queue, and those grants. They are not in `steps`. */
  readonly queuing: Set<KeyspaceView> = new Set();
  readonly queued: Grant[] = [];
  readonly round: Round;
  readonly budget: Budget;
  /** This leaves out the keyspaces that a restore holds back. */
  readonly cluster: ClusterView;
  readonly copies: CopiesView;
  readonly owners: Shares;
  readonly copyShares: Shares;
  /** It follows `owners`. Only a round with a keyspace that is balanced by load has it. */
  readonly levels: Levels | undefined;
  /** By range id. `owners` counts them at their homes already. */
  readonly returns: Map<string, Return> = new Map();
  /** The keyspaces in which a repair waits for a node to take its copy back. */
  readonly delayed: Set<CopiedKeyspace> = new Set();
  /** Whether the steps so far concern keyspaces with local data, the others, or both. */
  readonly busy: Set<Data> = new Set();
  /** The keyspaces with steps left out, because their nodes have yet to see many earlier grants. */
  readonly paced: Set<KeyspaceView> = new Set();
  /** The keyspaces whose unowned ranges were read, and are left to the next plan. */
  readonly waiting: Set<string> = new Set();
  /** By node id: the hand-overs that wait for its turn to restart. `owners` counts them as made. */
  readonly awaitingTurns: Map<string, { keyspace: string; isOptional: boolean }> = new Map();
  /** The keyspaces whose balancing waits for a node that has just joined, or a range just moved. */
  readonly unfinished: Set<string> = new Set();
  deferredCount = 0;
  readonly #urgent = new Set<Data>();

  constructor(cluster: ClusterView, round: Round) {
    this.round = round;
    this.budget = new Budget(cluster, round.source);
    const keyspaces = cluster.keyspaces.filter(({ name }) => !this.budget.blocked.has(name));
    this.cluster = { ...cluster, keyspaces };
    this.copies = round.copies ?? { ...NO_COPIES, cluster };
    this.owners = new Shares(this.cluster);
    this.copyShares = copySharesOf(cluster, this.copies);
    const { advisor, source } = round;
    const hasLoads = advisor && source && keyspaces.some(({ isByLoad }) => isByLoad);
    this.levels = hasLoads ? new Levels(source, cluster, advisor.loadsOf(source)) : undefined;
  }

  /** Returns whether the budget has admitted the step. */
  propose(keyspace: KeyspaceView, step: Step, range?: RangeView): boolean {
    if (step.kind === "handOver") {
      const { fromNodeId = "", reason, toNodeId } = step;
      if (keyspace.turns?.mustWait(reason, fromNodeId, toNodeId, range) === true)
        return this.#awaitTurn(keyspace, step);
    }
    const verdict = this.budget.take(keyspace, step);
    if (verdict === "refused") return false;
    if (step.kind === "grant" && this.queuing.has(keyspace)) this.queued.push(step);
    else if (verdict === "paced") this.paced.add(keyspace);
    else this.steps.push(step);
    if (step.kind === "split" || step.kind === "merge") return true;
    const data = keyspace.hasLocalData ? "local" : "other";
    this.busy.add(data);
    if (!isOptional(step)) this.#urgent.add(data);
    this.#cancelReturn(step.rangeId);
    const shares = step.kind === "move" ? this.copyShares : this.owners;
    const fromNodeId = step.kind === "grant" ? undefined : step.fromNodeId;
    shares.move(keyspace, fromNodeId, step.toNodeId);
    if (changesOwner(step)) this.levels?.move(step, fromNodeId, step.toNodeId);
    return true;
  }

  get isPaced(): boolean {
    return this.paced.size > 0;
  }

  /** The plan has counted as many hand-overs that must wait as it has time for. */
  get isOverlong(): boolean {
    return this.deferredCount >= DEFERRED_MAX;
  }

  #awaitTurn(keyspace: KeyspaceView, step: Grant): false {
    const { fromNodeId, rangeId, toNodeId } = step;
    if (this.budget.hasStep(rangeId)) return false;
    this.budget.reserve(rangeId);
    // Drains are planned before balance, so the first step is the most urgent.
    if (!this.awaitingTurns.has(toNodeId))
      this.awaitingTurns.set(toNodeId, { keyspace: keyspace.name, isOptional: isOptional(step) });
    this.#cancelReturn(rangeId);
    this.owners.move(keyspace, fromNodeId, toNodeId);
    this.levels?.move(step, fromNodeId, toNodeId);
    this.deferredCount++;
    return false;
  }

  /** Its unowned ranges wait. So does balancing, or its hand-overs would keep the nodes busy. */
  awaitGrants({ hasLocalData }: KeyspaceView): void {
    this.#urgent.add(hasLocalData ? "local" : "other");
  }

  #cancelReturn(rangeId: string): void {
    const expected = this.returns.get(rangeId);
    if (expected === undefined) return;
    this.returns.delete(rangeId);
    this.owners.add(expected.keyspace, expected.to.nodeId, -1);
    this.levels?.move(expected.range, expected.to.nodeId, expected.fromNodeId);
  }

  /** Where a range that must leave its owner goes: home if it may, or to the lightest node. */
  targetOf(
    keyspace: KeyspaceView,
    range: RangeView,
    nodes: readonly NodeView[],
  ): NodeView | undefined {
    const homeId = this.returns.get(range.rangeId)?.to.nodeId;
    const home = homeId === undefined ? undefined : nodes.find(({ nodeId }) => nodeId === homeId);
    return home ?? this.lightest(keyspace, range, nodes);
  }

  /** The best owner for the range among the nodes: by load where that is known, or by count. */
  lightest(
    keyspace: KeyspaceView,
    range: RangeView,
    nodes: readonly NodeView[],
    counts: Shares = this.owners,
  ): NodeView | undefined {
    const best = this.levels?.narrow(keyspace, range, nodes) ?? nodes;
    return "nodeId" in best ? best : counts.lightest(keyspace, best);
  }

  /** The order in which ranges that need a new owner should get one. */
  inOrder<T extends RangeView>(keyspace: KeyspaceView, ranges: Iterable<T>): Iterable<T> {
    return this.levels?.heaviestFirst(keyspace, ranges) ?? ranges;
  }

  /** Proposes a change of owner that copies no data. */
  grant(keyspace: KeyspaceView, reason: Grant["reason"], range: RangeView, to: NodeView): boolean {
    const { holder, ownerId, rangeId } = range;
    const kind = ownerId === undefined ? "grant" : "handOver";
    const fromNodeId = ownerId ?? holder?.nodeId;
    return this.propose(
      keyspace,
      { kind, reason, rangeId, fromNodeId, toNodeId: to.nodeId },
      range,
    );
  }

  /**
   * Counts a hand-over that has to wait as if it were made. A slow or busy node then holds up no
   * other, and no other is given its share. Returns false once the plan has done enough of this.
   */
  defer(keyspace: KeyspaceView, from: NodeView, to: NodeView, range?: RangeView): boolean {
    this.owners.move(keyspace, from.nodeId, to.nodeId);
    if (range !== undefined) this.levels?.move(range, from.nodeId, to.nodeId);
    return ++this.deferredCount < DEFERRED_MAX;
  }

  /** Balancing waits for mandatory steps, but a long repair holds up only other local data. */
  isCalm(data: Data): boolean {
    return !this.#urgent.has(data) && !isMassLoss(this.cluster);
  }

  /** The keyspaces that match. Where one round cannot look at all of them, they take turns. */
  inTurn(matches: (keyspace: KeyspaceView) => boolean): readonly KeyspaceView[] {
    const { keyspaces, nodes } = this.cluster;
    return turnOf(keyspaces.filter(matches), nodes.size, this.round.number ?? 0);
  }
}

type Data = "local" | "other";
