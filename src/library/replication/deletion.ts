/**
 * Carries out the cluster's orders to delete data: a retired copy, or all of a purged keyspace.
 */

import { gapsIn, spansOverlap } from "../../common/base/span.ts";
import type { Deletion } from "../../common/wire/api.ts";
import { exchange, expectReply } from "./exchange.ts";
import { type HeldRange } from "./holdings/holding.ts";
import type { MoverContext } from "./ports.ts";
import { type KeyRange, namespaceOf } from "./range-mover.ts";
import { mayHaveOnlyWrites } from "./store/damage.ts";
import { keepIfPassedOver, keptPrefix } from "./store/kept-copies.ts";
import { type Fork, UNWRITTEN } from "./holdings/version.ts";

export interface DeletionParts extends MoverContext {
  /** Whether the node was granted any key of the range under an epoch above this revision. */
  readonly isGrantedAfter: (range: KeyRange, revision: number) => boolean;
  /** Stops receiving the copies that began before this revision, even if nothing has arrived. */
  readonly endCopies: (range: HeldRange, revision: number) => void;
  /** Stops serving, sending and receiving the range. */
  readonly retire: (range: HeldRange, revision: number) => void;
}

/** False: the range's owner could not be asked whether it lacks any of the data. */
export async function deleteData(parts: DeletionParts, deletion: Deletion): Promise<boolean> {
  const { keyspace, span } = deletion;
  if (deletion.isPurge === true) await parts.lineage?.history.onPurge(deletion);
  for (const namespace of namespacesOf(parts, deletion)) {
    const range = { keyspace, namespace, span };
    const forks = await forksOfOwner(parts, deletion, range);
    if (forks === undefined) return false;
    await parts.holdings.locked(range, () => dropRange(parts, deletion, range, forks));
    if (deletion.isPurge === true)
      await parts.holdings.locked(range, () => forgetPurged(parts, deletion, range));
  }
  return true;
}

/**
 * Leaves the node as if it had never had the keyspace (law 45). The marks go first: without the
 * record that its data was dropped, a mark would vouch for that data after a restore (law 17).
 * The order stands until it is confirmed, so a crash in between only repeats this.
 */
async function forgetPurged(
  { epochs, holdings, tail }: DeletionParts,
  { deletionId }: Deletion,
  range: HeldRange,
): Promise<void> {
  const { keyspace, namespace, span } = range;
  if (holdings.within(range).some(({ role }) => role !== "dropped")) return;
  if (!namespace.startsWith("#")) {
    const floor = Number(namespace.slice(keyspace.length + 1));
    // These marks have replaced those of an earlier keyspace, so they fence its data too.
    const fencesMore = holdings
      .floorsOf(keyspace)
      .filter((epochFloor) => epochFloor < floor)
      .flatMap((epochFloor) =>
        holdings.within({ namespace: namespaceOf({ keyspace, epochFloor }), span }),
      )
      .some(({ role }) => role !== "dropped");
    if (fencesMore || epochs.dropMarks === undefined) return;
    await epochs.dropMarks(
      [keyspace],
      (mark) => mark.epoch > floor && mark.epoch <= deletionId && spansOverlap(mark.span, span),
    );
  }
  await holdings.erase(range, tail ? [await tail.erasure(range)] : []);
}

function namespacesOf(
  { holdings }: DeletionParts,
  { isPurge, keyspace, namespace = keyspace }: Deletion,
): string[] {
  const known = holdings.namespaces();
  return [
    namespace,
    ...known.filter((one) => isPurge === true && one.startsWith(keptPrefix(namespace))),
  ];
}

async function forksOfOwner(
  parts: DeletionParts,
  { deletionId, isPurge, keeper }: Deletion,
  range: HeldRange,
): Promise<readonly Fork[] | undefined> {
  const hasCopy =
    parts.tail !== undefined && parts.holdings.overlapping(range).some(mayHaveOnlyWrites);
  if (!hasCopy || isPurge === true) return [];
  // Nobody vouches for the data, as after an accepted loss, so this copy may be the last one.
  if (keeper === undefined) return [{ span: range.span, base: UNWRITTEN, epoch: deletionId }];
  try {
    const reply = await exchange(parts, keeper, { kind: "forks", ...range }, parts.copyTimeoutMs);
    return expectReply("forks", reply).forks;
  } catch {
    return undefined;
  }
}

/**
 * Drops what the node has in the span, except what it has owned or received since the deletion was
 * ordered (law 25): the order may be old. The holding goes first, so that half-deleted data is
 * never taken for a copy.
 */
async function dropRange(
  parts: DeletionParts,
  deletion: Deletion,
  whole: HeldRange,
  forks: readonly Fork[],
): Promise<void> {
  const { holdings, isBusy, isGrantedAfter, retire, store, tail } = parts;
  const { deletionId, isPurge = false, keyspace, retiredEpoch } = deletion;
  parts.endCopies(whole, deletionId);
  // A keyspace that has taken the name of a purged one has another namespace, so all of it can go.
  const mayBeInUse = !isPurge || tail === undefined;
  const known = mayBeInUse ? holdings.within(whole) : [];
  const gaps = gapsIn(
    whole.span,
    known.map(({ span }) => span),
  );
  // A store that replicates by itself has no holdings from before a restart.
  const unknown = (tail === undefined || isPurge ? gaps : []).map((span) => {
    const epoch = (tail === undefined && parts.epochs.highWater(keyspace, span)) || retiredEpoch;
    return { ...whole, span, epoch, copyId: 0 };
  });
  for (const holding of [...known.filter(({ role }) => role !== "dropped"), ...unknown]) {
    const { copyId = 0, epoch, span } = holding;
    const range = { ...whole, span };
    const isSpared = (): boolean =>
      mayBeInUse && (Math.max(epoch, copyId) > deletionId || isGrantedAfter(range, deletionId));
    if (epoch <= deletionId) await keepIfPassedOver(parts, range, forks);
    if (isSpared()) continue;
    retire(range, deletionId);
    if (mayBeInUse && isBusy(range))
      throw new Error(`range ${deletion.rangeId} still has a running request`);
    await holdings.write({ ...range, role: "dropping", epoch });
    await store.drop(range);
    await holdings.write({ ...range, role: "dropped", epoch });
  }
}
