/**
 * The upkeep of moves that have started: the shard's leader aborts those that must not go on, and
 * orders the deletion of retired copies. This only ends work, so it takes nothing from the budget.
 */

import type { CopyMetrics } from "../../../admin/port.ts";
import type { CopiesView } from "../../../balancer/view/copies.ts";
import { ruleAgainst } from "../../../balancer/view/rules/eligibility.ts";
import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import { keyspaceProfile, nodeProfile, replicaCount } from "../../../machine/root/state.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import { isCleanUpDue } from "../../../machine/shard/moves/cleanup.ts";
import type { AbortMove } from "../../../machine/shard/moves/commands.ts";
import { missingCopies } from "../../../machine/shard/moves/copies.ts";
import { usesOwnTool } from "../../../machine/shard/moves/in-sync.ts";
import { isBeforeCutover, MOVE_STEPS } from "../../../machine/shard/moves/records.ts";
import type { Logger } from "../../../replica/ports.ts";
import { movesWithoutRoom } from "../moves/tool-room.ts";

const RANGES_PER_ENTRY = 1_000;

export function moveUpkeep(source: ViewSource, view: CopiesView): ShardCommand[] {
  // The copies of empty ranges share their ids.
  const aborts = new Map(
    [...forbidden(view, source), ...hopeless(view), ...movesWithoutRoom(view)].map((one) => [
      one.moveId,
      one,
    ]),
  );
  return [...cleanUpDue(source), ...aborts.values()];
}

/** `sinceMs` is in log time. */
export function logAborts({ shard }: ViewSource, sinceMs: number, logger: Logger): void {
  for (const { moveId, rangeId, reason, step, untilMs } of shard.moves.finished.values()) {
    if (step !== "aborted" || untilMs <= sinceMs) continue;
    logger.warn("moveAborted", { moveId, rangeId, reason });
  }
}

function cleanUpDue({ logTimeMs, root, shard }: ViewSource): ShardCommand[] {
  const ranges: { rangeId: string; copyCount: number }[] = [];
  for (const rangeId of new Set([...shard.moves.settling.keys(), ...shard.moves.retired.keys()])) {
    const record = shard.rangesById.get(rangeId)?.record;
    if (record === undefined) continue;
    // An owner that keeps no replicas would wait for them for ever.
    const isAlone = usesOwnTool(shard, record.owner?.nodeId ?? "");
    const copyCount = isAlone ? 1 : replicaCount(root, record.keyspaceId);
    if (isCleanUpDue(shard, record, copyCount, logTimeMs)) ranges.push({ rangeId, copyCount });
    if (ranges.length === RANGES_PER_ENTRY) break;
  }
  return ranges.length === 0 ? [] : [{ kind: "cleanUp", ranges }];
}

/** A dead node's session outlasts its leases, and a repair should not wait for it to end. */
function hopeless({ active, cluster }: CopiesView): AbortMove[] {
  return active.flatMap(({ cause, moveId, progress, step, toNodeId }) => {
    const hasNotBegun = step === "prepare" || (step === "copy" && progress.copiedBytes === 0);
    const isSilent = cluster.nodes.get(toNodeId)?.health === "silent";
    if (cause !== "repair" || !hasNotBegun || !isSilent) return [];
    return [{ kind: "abortMove", moveId, why: `${toNodeId} has stopped renewing` } as const];
  });
}

/** The shard does not know the root's rules, and they may change while a move runs (law 26). */
function forbidden({ active, cluster }: CopiesView, { root, shard }: ViewSource): AbortMove[] {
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
  const missing = root.keyspaces.toValues().flatMap(({ keyspaceId, replicas }) => {
    const keyspace = shard.keyspaces.get(keyspaceId);
    if (keyspace === undefined || replicas === undefined) return [];
    return [[keyspace.terms.name, missingCopies(shard, keyspaceId, replicas)] as const];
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
