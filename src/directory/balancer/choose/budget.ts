/**
 * The budget of one round of planning, which all policies share (laws 35 and 36). It starts from
 * the work that is under way, and every step passes through `take`.
 */

import { roomOf } from "../../machine/shard/grants/pacing.ts";
import { MoveSlots } from "../../machine/shard/moves/moves.ts";
import { MOVE_LIMITS } from "../../machine/shard/moves/records.ts";
import { blockedKeyspaces } from "../../machine/shard/restore/gate.ts";
import { isOptional } from "../observe/readiness/asks.ts";
import { Intake } from "../view/rules/ready-nodes.ts";
import { causeOf, changesOwner, isEmptyCopy, type Step } from "../step.ts";
import type { ClusterView, KeyspaceView } from "../view/cluster.ts";
import { TUNING } from "../tuning.ts";
import type { ViewSource } from "../view/read-cluster.ts";

export class Budget {
  /** The names of the keyspaces in which a restore holds grants back. */
  readonly blocked: ReadonlySet<string>;
  readonly slots: MoveSlots;
  readonly intake: Intake = new Intake();
  /** How many more unowned ranges the present search may grant. */
  grantsLeft = 0;
  /** How many more copies of empty ranges may start. */
  emptyCopiesLeft: number;
  readonly #cluster: ClusterView;
  readonly #source: ViewSource | undefined;
  readonly #rangeIds = new Set<string>();
  readonly #grantsByNode = new Map<string, number>();
  #handOverCount: number;
  readonly #balanceMovesMax: number;
  #comparisons = 0;

  constructor(cluster: ClusterView, source?: ViewSource) {
    this.#cluster = cluster;
    this.#source = source;
    this.#handOverCount = cluster.movesUnderWay;
    const scaled = Math.floor((source?.shard.rangesById.size ?? 0) / TUNING.rangesPerBalanceMove);
    this.#balanceMovesMax = Math.max(
      TUNING.balanceMovesMax,
      Math.min(TUNING.scaledMovesMax, scaled),
    );
    this.blocked = source ? blockedKeyspaces(source.shard, source.logTimeMs) : new Set();
    this.slots = new MoveSlots(source?.shard.moves.limited() ?? []);
    this.emptyCopiesLeft = MOVE_LIMITS.empty - (source?.shard.moves.emptyMoves.size ?? 0);
    this.startSearch();
  }

  /** A "paced" step is counted, but must wait until its node has seen its earlier grants. */
  take(keyspace: KeyspaceView, step: Step): "taken" | "paced" | "refused" {
    if (this.hasStep(step.rangeId) || !this.#admits(keyspace, step)) return "refused";
    this.#rangeIds.add(step.rangeId);
    if (step.kind === "merge") this.#rangeIds.add(step.rightId);
    if (step.kind === "merge" || step.kind === "split") return "taken";
    const { toNodeId } = step;
    if (changesOwner(step)) this.intake.take(keyspace, { nodeId: toNodeId });
    if (isEmptyCopy(step)) this.emptyCopiesLeft--;
    else if (step.kind === "move") this.slots.take({ senderId: step.ownerId, toNodeId });
    else if (step.kind === "grant") this.grantsLeft--;
    else this.#handOverCount++;
    return step.kind === "move" || this.#keepsPace(toNodeId) ? "taken" : "paced";
  }

  /** Keeps other policies from a range whose step has to wait. It uses up nothing. */
  reserve(rangeId: string): void {
    this.#rangeIds.add(rangeId);
  }

  hasStep(rangeId: string): boolean {
    return this.#rangeIds.has(rangeId);
  }

  /**
   * Whether the node may be made to start another mandatory hand-over. Asks can stand for minutes,
   * so those of other nodes do not use up the limit.
   */
  mayTakeFrom(nodeId: string | undefined): boolean {
    let limit: number = TUNING.drainMovesMax;
    for (const [id, count] of this.#cluster.askCounts ?? []) if (id !== nodeId) limit += count;
    return this.#handOverCount < limit;
  }

  /** Whether balancing by count may start another hand-over, or another chain of them. */
  mayBalance(nodeCount = 0): boolean {
    const scaled = Math.floor(nodeCount / TUNING.nodesPerBalanceMove);
    return this.#handOverCount < Math.max(this.#balanceMovesMax, scaled);
  }

  /** Whether the search may still compare so many nodes and read so many ranges. */
  spend(comparisons: number, looks = 1): boolean {
    this.#comparisons += comparisons + looks * TUNING.comparisonsPerLook;
    return this.#comparisons <= TUNING.comparisonsMax;
  }

  /** Each search has its own time and grants, so that a long one cannot starve the next. */
  startSearch(): void {
    this.#comparisons = 0;
    this.grantsLeft = this.#directGrantsMax();
  }

  /** Queued grants reach few nodes at a time, so a plan may have many of them in any fleet. */
  allowQueuedGrants(queuedCount: number): void {
    const { queuedMax, queuedPerNode, queuedPerPlanMin } = TUNING;
    const count = Math.max(queuedPerPlanMin, queuedPerNode * this.#cluster.nodes.size);
    this.#comparisons = 0;
    this.grantsLeft = Math.min(count, queuedMax - queuedCount);
  }

  #directGrantsMax(): number {
    if ((this.#source?.shard.sessions.size ?? 0) > TUNING.smallPlansSessionsMax)
      return TUNING.grantsMax;
    return Math.min(TUNING.grantsMax, TUNING.comparisonsMax / this.#cluster.nodes.size);
  }

  #admits(keyspace: KeyspaceView, step: Step): boolean {
    if (step.kind === "split") return true;
    if (step.kind === "merge") return !this.hasStep(step.rightId);
    if (isEmptyCopy(step)) return this.emptyCopiesLeft > 0;
    const needsRoom = isOptional(step) && changesOwner(step);
    if (needsRoom && !this.intake.hasRoom(keyspace, { nodeId: step.toNodeId })) return false;
    if (step.kind === "move")
      return this.slots.full(causeOf(step), step.ownerId, step.toNodeId) === undefined;
    if (this.blocked.has(keyspace.name)) return false;
    if (step.kind === "handOver") return isOptional(step) || this.mayTakeFrom(step.fromNodeId);
    return this.grantsLeft > 0;
  }

  #keepsPace(nodeId: string): boolean {
    const source = this.#source;
    const session = source?.shard.sessions.get(nodeId);
    if (!source || !session || source.ignoresHolds === true) return true;
    const count = this.#grantsByNode.get(nodeId) ?? 0;
    this.#grantsByNode.set(nodeId, count + 1);
    return count < roomOf(source.shard, session);
  }
}
