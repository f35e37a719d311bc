/**
 * Carries out the planners' changes of owner (law 40). An owner that reports its readiness is asked
 * first, and the successor is recorded when the owner is ready. Any other owner learns of a
 * hand-over from the recorded successor.
 */

import { type Ask, isOptional } from "../../../balancer/readiness/asks.ts";
import type { Readiness } from "../../../balancer/readiness/readiness.ts";
import { takesShare } from "../../../balancer/readiness/rules.ts";
import { muteAfterMs } from "../../../balancer/readiness/types.ts";
import { obstacleOf, ruleAgainst } from "../../../balancer/rules.ts";
import type {
  ClusterView,
  KeyspaceView,
  Move,
  MoveReason,
  NodeView,
  RangeView,
} from "../../../balancer/types.ts";
import { clusterView, rangeView, type ViewSource } from "../../../balancer/view.ts";
import { defined } from "../../../base/assert.ts";
import { bytesEqual, EMPTY_BYTES } from "../../../base/bytes.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import { keyspaceOf } from "../../../machine/shard/ranges/ranges.ts";
import type { RangeRecord } from "../../../machine/shard/types.ts";
import type { Logger } from "../../../replica/ports.ts";

/** A mandatory ask whose target has become unfit waits so long for a plan to name another. */
const RETARGET_MS = 500;
/** After so many grants that failed, an ask is called off so that its range opens again. */
const REFUSALS_MAX = 3;

/** After a withdrawn hand-over, the range is served for so long before its owner is asked again. */
const WITHDRAWN_MS = 2_000;

type Submit = (command: ShardCommand, reason: string) => Promise<boolean>;

export class HandOvers {
  /** Ranges that this server's plans have granted or begun to hand over, by reason. */
  readonly moveCounts: Record<string, number> = {};
  readonly #readiness: Readiness;
  readonly #logger: Logger;
  readonly #submit: Submit;
  /** By range id. */
  readonly #withdrawnAtMs = new Map<string, number>();

  constructor(readiness: Readiness, logger: Logger, submit: Submit) {
    this.#readiness = readiness;
    this.#logger = logger;
    this.#submit = submit;
  }

  /** Returns the grants that it has proposed. */
  start(source: ViewSource, moves: readonly Move[]): readonly Promise<unknown>[] {
    const direct: Move[] = [];
    for (const [rangeId, atMs] of this.#withdrawnAtMs) {
      if (source.nowMs - atMs >= WITHDRAWN_MS) this.#withdrawnAtMs.delete(rangeId);
    }
    for (const move of moves) {
      const { ownerId, rangeId } = move.range;
      if (ownerId === undefined || !this.#readiness.isReporter(source, ownerId)) direct.push(move);
      else if (!this.#withdrawnAtMs.has(rangeId)) {
        const { record } = defined(source.shard.rangesById.get(rangeId), "it was just planned");
        this.#readiness.asks.add(move, record, source.nowMs);
      }
    }
    if (direct.length < moves.length) this.review(source);
    return batches(direct).map((batch) => this.#grant(batch));
  }

  /** Calls off the asks that have lost their purpose, and proposes those that are ready. */
  review(source: ViewSource): void {
    const { standing } = this.#readiness.asks;
    if (standing.size === 0) return;
    const cluster = clusterView(source);
    const due = [...standing.values()].flatMap((ask) => {
      const move = ask.state === "proposed" ? undefined : this.#check(source, cluster, ask);
      return move !== undefined && this.#isDue(source, ask) ? [{ ...move, ask }] : [];
    });
    for (const batch of batches(due, ({ ask }) => ask.refusalCount > 0)) {
      for (const { ask } of batch) ask.state = "proposed";
      void this.#grant(batch).then((isDone) => {
        for (const { ask } of batch) {
          ask.state = isDone ? "recorded" : "ready";
          if (!isDone) ask.refusalCount++;
        }
      });
    }
  }

  /** Updates or ends the ask. Returns its move, if that is still to be made. */
  #check(source: ViewSource, cluster: ClusterView, ask: Ask): Move | undefined {
    const { nowMs, shard } = source;
    const callOff = (): undefined => void this.#readiness.asks.standing.delete(ask.rangeId);
    const slot = shard.rangesById.get(ask.rangeId);
    if (slot === undefined || !isAsAsked(slot.record, ask)) return callOff();
    const stored = keyspaceOf(shard, slot);
    const range = rangeView(source, stored, slot);
    if (range.successorId !== undefined) {
      ask.state = "recorded";
      return undefined;
    }
    if (ask.state === "recorded") this.#withdrawnAtMs.set(ask.rangeId, nowMs);
    const keyspace = cluster.keyspaces.find(({ name }) => name === stored.terms.name);
    const reason = keyspace && presentReason(cluster, keyspace, range, ask);
    if (!keyspace || reason === undefined || ask.state === "recorded") return callOff();
    ask.reason = reason;
    const copying = shard.moves.active.get(ask.rangeId);
    if (copying && (isOptional(ask) || copying.cause !== "repair")) return callOff();
    const to = fitTarget(cluster, keyspace, range, ask);
    ask.to = to;
    if (to === undefined) {
      return isOptional(ask) || nowMs - ask.fitAtMs > RETARGET_MS ? callOff() : undefined;
    }
    ask.fitAtMs = nowMs;
    return { reason, keyspace: keyspace.name, range, to };
  }

  /**
   * Without the owner's answer, a mandatory hand-over goes ahead and an optional one is put off.
   */
  #isDue(source: ViewSource, ask: Ask): boolean {
    const { nowMs, shard } = source;
    const isUnanswered = nowMs - ask.heardAtMs > muteAfterMs(shard.sessions.size);
    if (ask.refusalCount >= REFUSALS_MAX || (isUnanswered && isOptional(ask))) {
      this.#readiness.asks.putOff(ask, nowMs);
      return false;
    }
    const isMute = isUnanswered || !this.#readiness.isListening(source, ask.ownerId);
    return ask.state === "ready" || (isMute && !isOptional(ask));
  }

  /** Moves of one keyspace with one reason. If any is outdated none is made, and a plan follows. */
  async #grant(moves: readonly Move[]): Promise<boolean> {
    const { keyspace, range, reason } = moves[0] as Move;
    const items = moves.map(({ range: { rangeId, epoch, descriptorRevision }, to }) => ({
      rangeId,
      expectedEpoch: epoch,
      expectedDescriptorRevision: descriptorRevision,
      nodeId: to.nodeId,
      incarnation: to.incarnation,
    }));
    const handOver = range.ownerId !== undefined;
    const command = { kind: "grant", items, onlyUnowned: !handOver, handOver } as const;
    if (!(await this.#submit(command, reason))) return false;
    this.moveCounts[reason] = (this.moveCounts[reason] ?? 0) + moves.length;
    const from = listed(moves.map((move) => move.range.ownerId ?? move.range.holder?.nodeId));
    const to = listed(moves.map((move) => move.to.nodeId));
    if (reason === "load") {
      this.#logger.info("loadBalanced", {
        step: "move",
        keyspace,
        rangeId: range.rangeId,
        from,
        to,
      });
    } else this.#logger.info("rangesPlaced", { reason, keyspace, ranges: moves.length, from, to });
    return true;
  }
}

function isAsAsked({ endKey, epoch, owner }: RangeRecord, ask: Ask): boolean {
  const hasSameKeys = bytesEqual(endKey ?? EMPTY_BYTES, ask.endKey ?? EMPTY_BYTES);
  return epoch === ask.epoch && owner?.nodeId === ask.ownerId && hasSameKeys;
}

/** Why the range should still change owner; undefined: it should not. */
function presentReason(
  { nodes }: ClusterView,
  keyspace: KeyspaceView,
  { failure }: RangeView,
  ask: Ask,
): MoveReason | undefined {
  const owner = nodes.get(ask.ownerId);
  const rule = owner && ruleAgainst(owner, keyspace);
  if (rule !== undefined) return rule === "draining" ? "drain" : "rules";
  if (ask.reason === "unready") return ask.reason;
  return isOptional(ask) && !keyspace.heldBy && failure === undefined ? ask.reason : undefined;
}

function fitTarget(
  cluster: ClusterView,
  keyspace: KeyspaceView,
  { inSyncIds }: RangeView,
  ask: Ask,
): NodeView | undefined {
  const to = cluster.nodes.get(ask.to?.nodeId ?? "");
  if (to === undefined || to.incarnation !== ask.to?.incarnation) return undefined;
  if (obstacleOf(to, keyspace) !== undefined || inSyncIds?.includes(to.nodeId) === false)
    return undefined;
  // A drain may have been planned to a sick node, for lack of another.
  ask.isLastResort ??= !takesShare(keyspace, to) && !isOptional(ask) && ask.reason !== "unready";
  return ask.isLastResort || takesShare(keyspace, to) ? to : undefined;
}

/** A grant is all or nothing, so a move that may well be refused goes alone. */
function batches<T extends Move>(moves: readonly T[], goesAlone?: (move: T) => boolean): T[][] {
  const byName = new Map<string, T[]>();
  for (const move of moves) {
    const isAlone = move.reason === "load" || goesAlone?.(move) === true;
    const name = isAlone ? move.range.rangeId : `${move.reason} ${move.keyspace}`;
    const batch = byName.get(name) ?? [];
    batch.push(move);
    byName.set(name, batch);
  }
  return [...byName.values()];
}

function listed(nodeIds: readonly (string | undefined)[]): string {
  return [...new Set(nodeIds)].filter((id) => id !== undefined).join();
}
