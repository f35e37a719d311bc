/**
 * What a running node does when its store fails under a staged patch.
 */

import { DELAYS, Retry } from "../../client/retry.ts";
import type { Holding } from "../holdings/holding.ts";
import type { MoverContext } from "../ports.ts";
import type { StagedPatch } from "../store/staged-patch.ts";
import { StoreError } from "../store/watched-store.ts";

const TRIES_MAX = 20;

/**
 * Needs the range's lock. If it throws, the copy is as before or partial. It does not give up on a
 * range that the node has been granted meanwhile, because the takeover waits for the lock.
 */
export async function finishPatch(
  context: MoverContext,
  patch: StagedPatch,
  holding: Holding,
): Promise<void> {
  const { epochs, stopped, tail } = context;
  const afterPiece = async (): Promise<void> => {
    stopped.throwIfAborted();
    // The piece's receipts have entered the log, and the tail must not fall behind it.
    await tail?.pull();
  };
  const retry = new Retry(DELAYS.urgent, context, stopped);
  for (let tries = 1; ; tries++) {
    try {
      return await patch.finish(holding, afterPiece);
    } catch (error) {
      const isGranted = epochs.highWater(holding.keyspace, holding.span) > holding.epoch;
      const isWorthIt = isGranted || (error instanceof StoreError && tries < TRIES_MAX);
      if (stopped.aborted || !isWorthIt) {
        dropPatch(context, patch);
        throw error;
      }
    }
    await retry.wait();
  }
}

/** Runs in the background. What a stopping node leaves behind is settled at its next start. */
export function dropPatch(context: MoverContext, patch: StagedPatch): void {
  const unlessOfStore = (error: unknown): undefined => {
    if (!(error instanceof StoreError)) throw error;
  };
  new Retry(DELAYS.patient, context, context.stopped)
    .until(() => patch.drop().then(() => true, unlessOfStore))
    .catch(context.warn);
}
