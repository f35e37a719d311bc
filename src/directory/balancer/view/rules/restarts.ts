/**
 * Which hand-overs wait for their target's turn in the queue of restarts (turns.ts).
 */

import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import type { NodeSource } from "../../observe/health.ts";
import type { MoveReason } from "../../step.ts";
import { obstacleOf, serves } from "./eligibility.ts";
import type { ClusterView, KeyspaceView, NodeView, RangeView } from "../cluster.ts";
import type { Readiness } from "../../observe/readiness/readiness.ts";
import { fitnessOf } from "./ready-nodes.ts";
import { stopsInRestart } from "./stops.ts";
import { turnCountOf } from "../../observe/readiness/turns.ts";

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
    const owner = this.#nodes.get(fromId);
    if (!isServed || owner?.health !== "up" || stopsInRestart(this.#readiness, owner)) return false;
    // A new leader does not know yet whether the target restarts, so the owner's kind decides.
    if (this.#isUnheard(toId))
      return this.#isUnheard(fromId) || turns.stateOf(fromId) !== undefined;
    if (turns.stateOf(toId)?.needsTurn !== true) return false;
    return !(this.#holderIds ??= this.#holders()).has(toId);
  }

  /**
   * Those of the targets that may take the owner's ranges. The ranges of an instance that stops
   * during a restart wait for no turn, so they go to no more targets than may restart at a time.
   * Every shard picks the same ones, and balancing evens the counts out later.
   */
  narrow(owner: NodeView, targets: readonly NodeView[]): readonly NodeView[] {
    if (!stopsInRestart(this.#readiness, owner)) return targets;
    const { turns } = this.#readiness;
    const free = targets.filter(({ nodeId }) => turns.stateOf(nodeId)?.needsTurn !== true);
    if (free.length > 0) return free;
    // A service that is starting already may have to start once more for these ranges.
    const rankOf = ({ nodeId }: NodeView): number => (turns.stateOf(nodeId)?.isRestarting ? 1 : 0);
    return targets
      .toSorted((a, b) => rankOf(a) - rankOf(b) || compareStrings(a.nodeId, b.nodeId))
      .slice(0, turnCountOf(targets.length));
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
