// Tells the operator of `node drain --wait` why the drain stands still while a range waits for its
// next move, because its earlier moves have failed.
import type { Revision } from "../../../common/base/brands.ts";
import type { Move } from "../../../common/wire/api.ts";
import { asCoordinationError } from "../../../library/client/errors.ts";
import type { CallOptions, Client } from "../../../library/client/index.ts";
import { listShardGroups } from "../directory/keyspaces.ts";

/** The most ranges that one look explains. The others have their turn at the next. */
const EXPLAINED_MAX = 5;

/** Returns a function that gives one line for each new delay of a range on the node. */
export function delayFinder(
  client: Client,
  call: CallOptions,
  nodeId: string,
): () => Promise<string[]> {
  /** By range id: the last failure that was looked into. */
  const seenIds = new Map<string, Revision>();
  return async () => {
    const lines: string[] = [];
    try {
      const failures = await lastFailures(client, call, nodeId);
      const fresh = failures.filter(({ moveId, rangeId }) => seenIds.get(rangeId) !== moveId);
      for (const { moveId, rangeId } of fresh.slice(0, EXPLAINED_MAX)) {
        seenIds.set(rangeId, moveId);
        const { message, reason } = await client.ownership.explainRange({ rangeId }, call);
        if (reason === "retryDelayed") lines.push(`Range ${rangeId}: ${message}.`);
      }
    } catch (error) {
      // The wait does not depend on these lines, and reports an unavailable cluster by itself.
      asCoordinationError(error);
    }
    return lines;
  };
}

async function lastFailures(client: Client, call: CallOptions, nodeId: string): Promise<Move[]> {
  const byRange = new Map<string, Move>();
  for (const group of await listShardGroups(client, call)) {
    let afterMoveId: Revision | undefined;
    do {
      const { hasMore, moves } = await client.moves.listMoves({ group, afterMoveId }, call);
      for (const move of moves) {
        const isFailure = move.fromNodeId === nodeId && move.step === "aborted";
        if (isFailure) byRange.set(move.rangeId, move);
      }
      afterMoveId = hasMore ? moves.at(-1)?.moveId : undefined;
    } while (afterMoveId !== undefined);
  }
  return [...byRange.values()];
}
