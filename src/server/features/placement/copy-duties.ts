/**
 * What the shard's leader does for ranges with local data: it starts the planner's moves and orders
 * the deletion of retired copies. The shard checks each command again.
 */

import type { CopyMetrics } from "../../../admin/port.ts";
import { planCopies } from "../../../balancer/copies/planner.ts";
import type { CopiesView, Transfer } from "../../../balancer/copies/types.ts";
import { copiesView } from "../../../balancer/copies/view.ts";
import { ruleAgainst } from "../../../balancer/rules.ts";
import type { Move } from "../../../balancer/types.ts";
import { awayNodeIds, type ViewSource } from "../../../balancer/view.ts";
import type { Bytes } from "../../../base/bytes.ts";
import { keyspaceProfile, nodeProfile, replicaCount } from "../../../machine/root/state.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import { isCleanUpDue } from "../../../machine/shard/moves/cleanup.ts";
import { missingCopies } from "../../../machine/shard/moves/copies.ts";
import {
  DEFAULT_MOVE_OPTIONS,
  isBeforeCutover,
  MOVE_STEPS,
} from "../../../machine/shard/moves/records.ts";
import type { Logger } from "../../../replica/ports.ts";

const CLEANUP_EVERY_MS = 200;
const OBSERVE_EVERY_MS = 200;
const RANGES_PER_ENTRY = 1_000;
/** Between searches for a better balance, once one has found nothing. */
const BALANCE_EVERY_MS = 1_000;

type Submit = (command: ShardCommand) => Promise<boolean>;

export class CopyDuties {
  readonly #logger: Logger;
  readonly #submit: Submit;
  readonly #copyCursors = new Map<string, Bytes>();
  #observedAtMs = -Infinity;
  #cleanedAtMs = -Infinity;
  #balanceAtMs = 0;
  /** In log time. */
  #loggedUntilMs: number | undefined;

  constructor(logger: Logger, submit: Submit) {
    this.#logger = logger;
    this.#submit = submit;
  }

  /** Every server does this, so that a change of leader does not restart the repair delay. */
  observe(source: ViewSource): void {
    const { nowMs, observations, shard } = source;
    if (nowMs - this.#observedAtMs < OBSERVE_EVERY_MS) return;
    this.#observedAtMs = nowMs;
    observations.noteAway(awayNodeIds(source), nowMs);
    observations.attempts.prune(shard);
  }

  /** Submits its own commands, and leaves the grants to the caller. */
  plan(source: ViewSource): { grants: readonly Move[]; steps: readonly Promise<unknown>[] } {
    if (source.shard.moves.movers.size === 0) return { grants: [], steps: [] };
    const view = copiesView({ ...source, copyCursors: this.#copyCursors });
    const mayBalance = source.nowMs >= this.#balanceAtMs;
    const { grants, transfers } = planCopies(view, mayBalance);
    const isMoving = view.active.some(({ cause }) => cause !== "repair");
    const isIdle = grants.length + transfers.length === 0 && !isMoving;
    if (mayBalance && isIdle) this.#balanceAtMs = source.nowMs + BALANCE_EVERY_MS;
    for (const { range, to } of transfers) {
      source.observations.attempts.note(source.shard, range.rangeId, to.nodeId);
    }
    const steps = transfers.map((one) => this.#start(one));
    if (source.nowMs - this.#cleanedAtMs < CLEANUP_EVERY_MS) return { grants, steps };
    this.#cleanedAtMs = source.nowMs;
    this.#logAborts(source);
    const commands = [...cleanUpDue(source), ...forbidden(view, source), ...hopeless(view)];
    return { grants, steps: [...steps, ...commands.map(this.#submit)] };
  }

  async #start({ cause, fromNodeId, keyspace, range, to }: Transfer): Promise<void> {
    const { descriptorRevision, epoch, rangeId } = range;
    const isStarted = await this.#submit({
      kind: "startMove",
      rangeId,
      expectedEpoch: epoch,
      expectedDescriptorRevision: descriptorRevision,
      toNodeId: to.nodeId,
      fromNodeId,
      addsCopy: fromNodeId === undefined,
      cause,
      options: DEFAULT_MOVE_OPTIONS,
    });
    const fields = { cause, keyspace, rangeId, from: fromNodeId ?? "", to: to.nodeId };
    if (isStarted) this.#logger.info("moveStarted", fields);
  }

  #logAborts({ shard }: ViewSource): void {
    const sinceMs = this.#loggedUntilMs ?? shard.timeMs;
    this.#loggedUntilMs = shard.timeMs;
    for (const { moveId, rangeId, reason, step, untilMs } of shard.moves.finished.values()) {
      if (step !== "aborted" || untilMs <= sinceMs) continue;
      this.#logger.warn("moveAborted", { moveId, rangeId, reason });
    }
  }
}

function cleanUpDue({ logTimeMs, root, shard }: ViewSource): ShardCommand[] {
  const ranges: { rangeId: string; copyCount: number }[] = [];
  for (const rangeId of new Set([...shard.moves.settling.keys(), ...shard.moves.retired.keys()])) {
    const record = shard.rangesById.get(rangeId)?.record;
    if (record === undefined) continue;
    const copyCount = replicaCount(root, record.keyspaceId);
    if (isCleanUpDue(shard, record, copyCount, logTimeMs)) ranges.push({ rangeId, copyCount });
    if (ranges.length === RANGES_PER_ENTRY) break;
  }
  return ranges.length === 0 ? [] : [{ kind: "cleanUp", ranges }];
}

/** A dead node's session outlasts its leases, and a repair should not wait for it to end. */
function hopeless({ active, cluster }: CopiesView): ShardCommand[] {
  return active.flatMap(({ cause, moveId, progress, step, toNodeId }) => {
    const hasNotBegun = step === "prepare" || (step === "copy" && progress.copiedBytes === 0);
    const isSilent = cluster.nodes.get(toNodeId)?.health === "silent";
    if (cause !== "repair" || !hasNotBegun || !isSilent) return [];
    return [{ kind: "abortMove", moveId, why: `${toNodeId} has stopped renewing` } as const];
  });
}

/** The shard does not know the root's rules, and they may change while a move runs (law 26). */
function forbidden({ active, cluster }: CopiesView, { root, shard }: ViewSource): ShardCommand[] {
  return active.filter(isBeforeCutover).flatMap(({ keyspaceId, moveId, toNodeId }) => {
    const node = cluster.nodes.get(toNodeId);
    const name = shard.keyspaces.get(keyspaceId)?.terms.name;
    if (node === undefined || name === undefined) return [];
    // A node that is only shutting down will be back.
    const isDraining = nodeProfile(root, toNodeId).isDrained;
    const { policy } = keyspaceProfile(root, keyspaceId);
    const rule = ruleAgainst({ ...node, isDraining }, { name, policy });
    if (rule === undefined) return [];
    const why = rule === "draining" ? "is draining" : `no longer meets the rules of ${name}`;
    return [{ kind: "abortMove", moveId, why: `${toNodeId} ${why}` } as const];
  });
}

export function copyMetrics({ root, shard }: ViewSource): CopyMetrics {
  const { deletions, endings, retired } = shard.moves;
  const moves = shard.moves.unfinished();
  const steps = MOVE_STEPS.filter((step) => !(step in endings));
  const missing = [...root.keyspaceReplicas.entries()].flatMap(([keyspaceId, copyCount]) => {
    const keyspace = shard.keyspaces.get(keyspaceId);
    if (keyspace === undefined) return [];
    return [[keyspace.terms.name, missingCopies(shard, keyspaceId, copyCount)] as const];
  });
  const lists = [...retired.values(), ...deletions.values()];
  return {
    unfinished: Object.fromEntries(
      steps.map((step) => [step, moves.filter((move) => move.step === step).length]),
    ),
    ended: { ...endings },
    missing: Object.fromEntries(missing),
    undeleted: lists.reduce((sum, list) => sum + list.length, 0),
  };
}
