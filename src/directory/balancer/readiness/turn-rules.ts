/**
 * How the queue of restarts (turns.ts) meets the planner: which hand-overs wait for their target's
 * turn, and what a plan leaves in the queue.
 */

import type { Draft } from "../draft.ts";
import { obstacleOf, serves } from "../rules.ts";
import type { ClusterView, KeyspaceView, MoveReason, RangeView } from "../types.ts";
import type { ViewSource } from "../view.ts";
import type { Readiness } from "./readiness.ts";
import { fitnessOf } from "./rules.ts";
import type { Demand } from "./turns.ts";

/** The other reasons are faults, for which no range can wait. */
const PLANNED: readonly MoveReason[] = ["balance", "load", "drain", "rules"];

/** The turns in one keyspace, for one picture of the cluster. */
export class TurnRules {
  readonly #source: ViewSource;
  readonly #readiness: Readiness;
  readonly #keyspace: KeyspaceView;
  readonly #nodes: ClusterView["nodes"];
  #holderIds: ReadonlySet<string> | undefined;

  constructor(
    source: ViewSource,
    readiness: Readiness,
    keyspace: KeyspaceView,
    nodes: ClusterView["nodes"],
  ) {
    this.#source = source;
    this.#readiness = readiness;
    this.#keyspace = keyspace;
    this.#nodes = nodes;
  }

  /** `range` is left out by a policy that takes only ranges which are being served. */
  mustWait(reason: MoveReason, fromId: string, toId: string, range?: RangeView): boolean {
    const { processes, turns } = this.#readiness;
    const from = processes.get(fromId);
    if (!PLANNED.includes(reason) || from?.lastReport?.isOutOfTime === true) return false;
    const isServed = (range?.failure ?? from?.fault) === undefined;
    if (!isServed || this.#nodes.get(fromId)?.health !== "up") return false;
    // A new leader does not know yet whether the target restarts, so the owner's kind decides.
    if (this.#isUnheard(toId))
      return this.#isUnheard(fromId) || turns.stateOf(fromId) !== undefined;
    if (turns.stateOf(toId)?.needsTurn !== true) return false;
    return !(this.#holderIds ??= this.#holders()).has(toId);
  }

  /** A node whose reports have stopped may be frozen, and holds up no other. */
  #holders(): ReadonlySet<string> {
    const [source, readiness, keyspace] = [this.#source, this.#readiness, this.#keyspace];
    const nodes = [...this.#nodes.values()].filter(
      (node) => node.health === "up" && serves(node, keyspace),
    );
    if (nodes.some(({ nodeId }) => this.#isUnheard(nodeId))) return new Set();
    const ids = nodes.map(({ nodeId }) => nodeId).filter((id) => readiness.isListening(source, id));
    const instanceCount = nodes.filter((node) => obstacleOf(node, keyspace) === undefined).length;
    const isShared = keyspace.partInShard !== undefined;
    return readiness.turns.holders(ids, { instanceCount, isShared }, source.nowMs);
  }

  #isUnheard(nodeId: string): boolean {
    return fitnessOf(this.#keyspace, { nodeId }).state === "unheard";
  }
}

/** Whether the node's ranges should come together, because they may restart its service. */
export function gathers(readiness: Readiness | undefined, nodeId: string): boolean {
  const state = readiness?.turns.stateOf(nodeId);
  return state !== undefined && (state.needsTurn || state.isRestarting);
}

export function queueForTurns({ nowMs, readiness, shard }: ViewSource, draft: Draft): void {
  if (readiness === undefined) return;
  const demands = new Map<string, Demand>();
  for (const [nodeId, { isOptional, keyspace }] of draft.awaitingTurns) {
    const isPartial = isOptional && draft.unfinished.has(keyspace);
    if (gathers(readiness, nodeId)) demands.set(nodeId, { isWaiting: true, isPartial });
  }
  for (const step of draft.steps) {
    if (step.kind === "handOver" && gathers(readiness, step.toNodeId))
      demands.set(step.toNodeId, { isWaiting: false, isPartial: false });
  }
  const isReceiving = (nodeId: string): boolean =>
    draft.isPaced ||
    shard.succeeding.has(nodeId) ||
    [...readiness.asks.standing.values()].some(({ to }) => to?.nodeId === nodeId) ||
    [...(readiness.processes.get(nodeId)?.conditions.values() ?? [])].some((it) => it.isPreparing);
  for (const nodeId of readiness.turns.notePlan(demands, isReceiving, nowMs))
    readiness.summon(nodeId, nowMs);
}
