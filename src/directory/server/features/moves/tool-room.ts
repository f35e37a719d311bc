/**
 * Law 52 for nodes that copy with their store's own tool. Such a receiver only states its free
 * space, so the shard's leader aborts the copies that would take its reserve, and remembers them as
 * a library node remembers those that it has refused.
 */

import { REFUSAL_MS, REFUSED_COPIES_MAX, type RefusedCopy } from "../../../../common/base/room.ts";
import { faultIn, PHRASES } from "../../../../common/base/text/faults.ts";
import type { CopiesView } from "../../../balancer/view/copies.ts";
import type { AbortMove } from "../../../machine/shard/moves/commands.ts";
import type { ShardState } from "../../../machine/shard/state.ts";

/** Earlier moves to a node come first, and keep the room that they still need. */
export function movesWithoutRoom({ active, cluster }: CopiesView): AbortMove[] {
  const promisedBytes = new Map<string, number>();
  const copying = active.filter(({ step }) => step === "copy" || step === "catchUp");
  return copying
    .toSorted((a, b) => a.moveId - b.moveId)
    .flatMap(({ moveId, progress, toNodeId }) => {
      const node = cluster.nodes.get(toNodeId);
      if (node?.usesOwnTool !== true || node.room === undefined) return [];
      const leftBytes = Math.max(1, progress.totalBytes - progress.copiedBytes);
      const neededBytes = (promisedBytes.get(toNodeId) ?? 0) + leftBytes;
      if (neededBytes > node.room.roomBytes)
        return [{ kind: "abortMove", moveId, why: `${PHRASES.noRoom} on ${toNodeId}` } as const];
      promisedBytes.set(toNodeId, neededBytes);
      return [];
    });
}

export function copiesRefusedBy({ moves, timeMs }: ShardState, nodeId: string): RefusedCopy[] {
  const neededBytes = new Map<string, number>();
  for (const { progress, rangeId, reason, toNodeId, untilMs } of moves.finished.values()) {
    if (toNodeId === nodeId && faultIn(reason) === "noRoom" && timeMs - untilMs < REFUSAL_MS)
      neededBytes.set(rangeId, Math.max(1, progress.totalBytes, progress.copiedBytes));
  }
  const refused = Array.from(neededBytes, ([rangeId, bytes]) => ({ rangeId, neededBytes: bytes }));
  return refused.slice(-REFUSED_COPIES_MAX);
}
