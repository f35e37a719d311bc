/**
 * A node's regular call to one metadata shard. It announces the node's transfer address, and brings
 * back two kinds of work: data to delete, and requests to list what the node holds.
 */

import type { Epoch, GroupId } from "../base/brands.ts";
import { sleep } from "../client/wait.ts";
import type { CheckInAnswer, Deletion, DeletionRef } from "../wire/api.ts";
import { gapsIn } from "./holding.ts";
import { ignoreRefusal, RETRY_MS } from "./owner/follower.ts";
import type { MoverContext } from "./ports.ts";
import { isRangeMover, type KeyRange, namespaceOf } from "./range-mover.ts";

const CHECK_IN_MS = 1_000;

export interface CheckInParts extends MoverContext {
  /** Whether the node was granted any key of the range under an epoch above this revision. */
  readonly isGrantedAfter: (range: KeyRange, revision: number) => boolean;
  /** Stops serving, sending and receiving the range. */
  readonly retire: (range: KeyRange, revision: number) => void;
  readonly onAnswered: (group: GroupId) => void;
}

/** Runs until the node stops. */
export async function checkInRegularly(parts: CheckInParts, group: GroupId): Promise<void> {
  const { client, endpoint, owner, stopped: signal, timers, warn } = parts;
  /** Deletions run in the background, so that a long one does not look like a dead node. */
  const running = new Set<string>();
  const deleted: DeletionRef[] = [];
  let retryMs = RETRY_MS / 4;
  while (!signal.aborted) {
    const reported = [...deleted];
    const request = { owner, group, address: endpoint.address, deleted: reported };
    const answer = await client.moves.checkIn(request, { signal }).catch(ignoreRefusal);
    if (answer !== undefined) {
      parts.onAnswered(group);
      for (const one of deleted.splice(0, reported.length)) running.delete(nameOf(one));
      for (const deletion of answer.deletions.filter((one) => !running.has(nameOf(one)))) {
        const { deletionId, rangeId } = deletion;
        running.add(nameOf(deletion));
        void deleteData(parts, deletion).then(
          () => deleted.push({ rangeId, deletionId }),
          (error: unknown) => {
            running.delete(nameOf(deletion));
            warn(error);
          },
        );
      }
      await reportHoldings(parts, group, answer);
    }
    retryMs = answer === undefined ? Math.min(2 * retryMs, CHECK_IN_MS) : CHECK_IN_MS;
    await sleep(timers, retryMs, signal);
  }
}

/**
 * Drops what the node has in the span, except what it has owned or received since the deletion was
 * ordered (law 25): the order may be old. The holding goes first, so that half-deleted data is
 * never taken for a copy.
 */
export function deleteData(parts: CheckInParts, deletion: Deletion): Promise<void> {
  const { holdings, isBusy, isGrantedAfter, retire, store } = parts;
  const { deletionId, keyspace, retiredEpoch } = deletion;
  return holdings.locked(deletion, async () => {
    const known = holdings.within(deletion);
    const spans = known.map(({ span }) => span);
    // A store that replicates by itself has no holdings from before a restart.
    const unknown = (isRangeMover(store) ? [] : gapsIn(deletion.span, spans)).map((span) => {
      const epoch = parts.epochs.highWater(keyspace, span) || retiredEpoch;
      return { keyspace, span, namespace: namespaceOf(deletion), epoch, copyId: 0 };
    });
    for (const holding of [...known.filter(({ role }) => role !== "dropped"), ...unknown]) {
      const { copyId = 0, epoch, namespace, span } = holding;
      if (Math.max(epoch, copyId) > deletionId || isGrantedAfter(holding, deletionId)) continue;
      retire(holding, deletionId);
      if (isBusy(holding)) throw new Error(`range ${deletion.rangeId} still has a running request`);
      const range = { keyspace, namespace, span };
      await holdings.write({ ...range, role: "dropping", epoch });
      await store.drop(range);
      await holdings.write({ ...range, role: "dropped", epoch });
    }
  });
}

async function reportHoldings(
  { client, holdings, owner, stopped: signal }: CheckInParts,
  group: GroupId,
  { checkId }: CheckInAnswer,
): Promise<void> {
  if (checkId === 0) return;
  const held = holdings
    .all()
    .filter(({ role }) => role === "owner" || role === "copy")
    .map(({ epoch, keyspace, span }) => ({ keyspace, span, epoch: epoch as Epoch }));
  await client.moves
    .reportHoldings({ owner, group, checkId, holdings: held }, { signal })
    .catch(ignoreRefusal);
}

function nameOf({ deletionId, rangeId }: DeletionRef): string {
  return `${rangeId}/${deletionId}`;
}
