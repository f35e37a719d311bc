/**
 * The executor, which turns the steps of all policies into commands. An owner that reports its
 * readiness is asked before a hand-over, and the successor is recorded when the owner is ready (law
 * 40). Any other owner learns of the hand-over from the recorded successor.
 */

import type { LoadAdvisor } from "../../../balancer/choose/by-load/advisor.ts";
import { reviewAsks } from "../../../balancer/choose/review.ts";
import { newPreparation } from "../../../balancer/view/rules/preparations.ts";
import {
  causeOf,
  type Grant,
  isEmptyCopy,
  isGrant,
  shownKind,
  type Step,
} from "../../../balancer/step.ts";
import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import { defined } from "../../../../common/base/assert.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import { DEFAULT_MOVE_OPTIONS } from "../../../machine/shard/moves/records.ts";
import { keyspaceOf, ownerOf } from "../../../machine/shard/ranges/ranges.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type { Owner, RangeSlot } from "../../../machine/shard/types.ts";
import type { Logger } from "../../../replica/ports.ts";
import type { ShardGroup } from "../../groups/cluster-groups.ts";
import { STEP_TIMEOUT_MS } from "../../groups/duty-runner.ts";

const SUMMONED_PER_ENTRY = 1_000;

export class Executor {
  /** Ranges that this server's plans have granted or begun to hand over, by reason. */
  readonly moveCounts: Record<string, number> = {};
  readonly #shard: ShardGroup;
  readonly #advisor: LoadAdvisor;
  readonly #logger: Logger;

  constructor(shard: ShardGroup, advisor: LoadAdvisor, logger: Logger) {
    this.#shard = shard;
    this.#advisor = advisor;
    this.#logger = logger;
  }

  /** Returns a promise for each command that it has proposed. */
  start(source: ViewSource, steps: readonly Step[]): Promise<unknown>[] {
    const { nowMs, observations, readiness, shard } = source;
    const direct: Step[] = [];
    for (const step of steps) {
      if (step.kind === "move") observations.attempts.note(shard, step.rangeId, step.toNodeId);
      const mayAsk = step.kind === "handOver" && !awaitsLeaseEnd(slotOf(shard, step.rangeId));
      if (mayAsk && readiness?.isReporter(source, step.fromNodeId ?? "")) {
        const { record } = slotOf(shard, step.rangeId);
        const preparation = newPreparation(source, readiness, record, step.toNodeId);
        readiness.asks.add(record, step.reason, targetOf(shard, step), nowMs, preparation);
        const isEarly = readiness.asks.standing.get(step.rangeId)?.state === "preparing";
        readiness.summon(isEarly ? step.toNodeId : (step.fromNodeId ?? ""), nowMs);
      } else direct.push(step);
    }
    if (direct.length < steps.length) this.review(source);
    else if (readiness) this.#summon(readiness.toSummon);
    return batches(shard, direct).map((batch) => this.#carryOut(source, batch));
  }

  /** Proposes the hand-overs whose owners need not be waited for any longer. */
  review({ readiness, ...source }: ViewSource): void {
    const due = readiness ? reviewAsks({ ...source, readiness }) : [];
    if (readiness) this.#summon(readiness.toSummon);
    for (const batch of batches(source.shard, due, ({ ask }) => ask.refusalCount > 0)) {
      for (const { ask } of batch) ask.state = "proposed";
      void this.#carryOut(source, batch).then((isDone) => {
        for (const { ask } of batch) {
          ask.state = isDone ? "recorded" : "ready";
          if (!isDone) ask.refusalCount++;
        }
      });
    }
  }

  /** A summons that fails is left to the next review. */
  #summon(toSummon: Set<string>): void {
    const all = [...toSummon];
    toSummon.clear();
    while (all.length > 0) {
      const nodeIds = all.splice(0, SUMMONED_PER_ENTRY);
      void this.submit({ kind: "summon", nodeIds }).then((isDone) => {
        if (!isDone) for (const nodeId of nodeIds) toSummon.add(nodeId);
      });
    }
  }

  /** Returns whether the shard has carried the command out. */
  async submit(command: ShardCommand, reason?: string): Promise<boolean> {
    const request = { requestId: undefined, command, actor: "planner", reason };
    const outcome = await this.#shard.access.submitOnce(request, STEP_TIMEOUT_MS);
    return outcome.kind === "applied" && outcome.answer.result.kind !== "refused";
  }

  /** If any step of the batch is outdated, none is carried out, and another plan follows. */
  async #carryOut({ nowMs, shard }: ViewSource, batch: readonly Step[]): Promise<boolean> {
    const step = defined(batch[0], "a batch is not empty");
    const { kind, rangeId, reason } = step;
    const slot = slotOf(shard, rangeId);
    const keyspace = keyspaceOf(shard, slot).terms.name;
    const ownerId = slot.status.owner?.nodeId;
    const isForLoad = reason === "load" || kind === "split";
    const grants = batch.filter(isGrant);
    const why = isForLoad ? "load" : grants[0]?.reason;
    const atOnce = !("toNodeId" in step) && this.#advisor.isUnasked(ownerId ?? "");
    if (!(await this.submit(commandOf(shard, step, batch, atOnce), why))) return false;
    if (reason === "rest") return true;
    if (isForLoad) this.#advisor.noteStep(keyspace, step, nowMs);
    if (isGrant(step)) this.moveCounts[reason] = (this.moveCounts[reason] ?? 0) + batch.length;
    const from = listed(batch.map((one) => ("toNodeId" in one ? one.fromNodeId : ownerId)));
    const to = listed(batch.map((one) => ("toNodeId" in one ? one.toNodeId : undefined)));
    const fields = { keyspace, rangeId, from, to };
    if (isForLoad) this.#logger.info("loadBalanced", { step: shownKind(step), ...fields });
    else if (kind === "move") this.#logger.info("moveStarted", { cause: reason, ...fields });
    else this.#logger.info("rangesPlaced", { reason, keyspace, ranges: batch.length, from, to });
    return true;
  }
}

/**
 * Grants of one keyspace and one reason share a command. It is all or nothing, so a step that may
 * well be refused goes alone. So do moves, except those of one keyspace's empty ranges to one node.
 */
function batches<T extends Step>(
  shard: ShardState,
  steps: readonly T[],
  goesAlone?: (step: T) => boolean,
): T[][] {
  const byName = new Map<string, T[]>();
  for (const step of steps) {
    const { rangeId, reason } = step;
    const waits = step.kind === "handOver" && awaitsLeaseEnd(slotOf(shard, rangeId));
    const isAlone = !isGrant(step) || waits || reason === "load" || goesAlone?.(step) === true;
    const shared = isEmptyCopy(step) ? `to ${step.toNodeId}` : isAlone ? undefined : reason;
    const name = shared === undefined ? rangeId : `${shared} ${slotOf(shard, rangeId).keyspaceId}`;
    const batch = byName.get(name) ?? [];
    batch.push(step);
    byName.set(name, batch);
  }
  return [...byName.values()];
}

/** An owner that has not accepted a range cannot confirm its copies, so its lease has to end. */
function awaitsLeaseEnd({ status }: RangeSlot): boolean {
  return status.replicas.length > 1 && status.acceptedEpoch !== status.epoch;
}

/** The step is the first of its batch. */
function commandOf(
  shard: ShardState,
  step: Step,
  batch: readonly Step[],
  atOnce: boolean,
): ShardCommand {
  const expected = (rangeId: string) => {
    const { descriptorRevision, epoch } = slotOf(shard, rangeId).status;
    return { rangeId, expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
  };
  const range = expected(step.rangeId);
  switch (step.kind) {
    case "grant":
    case "handOver": {
      const grants = batch.filter(isGrant);
      const items = grants.map((one) => Object.assign(expected(one.rangeId), targetOf(shard, one)));
      const onlyUnowned = step.kind === "grant";
      const handOver = !onlyUnowned && !awaitsLeaseEnd(slotOf(shard, step.rangeId));
      return { kind: "grant", items, onlyUnowned, handOver };
    }
    case "move": {
      const { fromNodeId, toNodeId } = step;
      if (step.isEmpty === true) {
        return { kind: "copyEmpty", toNodeId, ranges: batch.map((one) => expected(one.rangeId)) };
      }
      const move = { ...range, toNodeId, fromNodeId, addsCopy: fromNodeId === undefined };
      return { kind: "startMove", ...move, cause: causeOf(step), options: DEFAULT_MOVE_OPTIONS };
    }
    case "split": {
      const splitKey = defined(step.keys[0], "a split has a key");
      return { kind: "splitRange", ...range, splitKey, atOnce };
    }
    case "merge":
      return { kind: "mergeRanges", left: range, right: expected(step.rightId), atOnce };
  }
}

function slotOf({ rangesById }: ShardState, rangeId: string): RangeSlot {
  return defined(rangesById.get(rangeId), "a step is planned from the present state");
}

function targetOf({ sessions }: ShardState, { toNodeId }: Grant): Owner {
  return ownerOf(defined(sessions.get(toNodeId), "only a node with a session is a target"));
}

function listed(nodeIds: readonly (string | undefined)[]): string {
  return [...new Set(nodeIds)].filter((id) => id !== undefined).join();
}
