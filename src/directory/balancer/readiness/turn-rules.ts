/**
 * Which hand-overs wait for their target's turn in the queue of restarts (turns.ts).
 */

import type { NodeSource } from "../node-view.ts";
import { obstacleOf, serves } from "../rules.ts";
import type { ClusterView, KeyspaceView, MoveReason, RangeView } from "../types.ts";
import type { Readiness } from "./readiness.ts";
import { fitnessOf } from "./rules.ts";

/** The other reasons are faults, for which no range can wait. */
const PLANNED: readonly MoveReason[] = ["balance", "load", "drain", "rules"];

/** The turns in one keyspace, for one picture of the cluster. */
export class TurnRules {
  readonly #source: NodeSource;
  readonly #readiness: Readiness;
  readonly #keyspace: KeyspaceView;
  readonly #nodes: ClusterView["nodes"];
  #holderIds: ReadonlySet<string> | undefined;

  constructor(
    source: NodeSource,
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
