/**
 * What a node shows to a cluster of the local data that it has, and what it says when that cluster
 * is not the data's own (law 49).
 */

import {
  type Epoch,
  generationOf,
  type GroupId,
  type Revision,
} from "../../../common/base/brands.ts";
import { WHOLE_SPAN } from "../../../common/base/span.ts";
import type { KeyEpoch } from "../../../common/wire/api.ts";
import { KEY_EPOCHS_MAX } from "../../../common/wire/limits.ts";
import type { EpochMemory, RememberedEpoch } from "../epochs/epochs.ts";

/** A store with a mover. It records the lineage too, because it may outlive the directory. */
export interface LineageStore {
  /** As of the opening. */
  readonly lineage: string | undefined;
  record(lineage: string): Promise<void>;
  /** As of the opening. It rises after writes, and after each change of the node's ranges. */
  readonly step: number;
  recordStep(step: number): Promise<void>;
  /** What the store has, or once had, of each span. */
  copies(): Promise<readonly (RememberedEpoch & { readonly isDropped: boolean })[]>;
}

/**
 * The highest epochs of the node's local data. The store's records count where it has any. In the
 * other keyspaces that `isLocal` names, the high-water marks are all that is known.
 */
export async function highestEpochs(
  epochs: EpochMemory,
  store: LineageStore | undefined,
  isLocal: (keyspace: string) => boolean,
): Promise<KeyEpoch[]> {
  const copies = (await store?.copies()) ?? [];
  const recorded = new Set(copies.map(({ keyspace }) => keyspace));
  const all: RememberedEpoch[] = copies.filter(({ isDropped }) => !isDropped);
  const isMarked = (keyspace: string): boolean => isLocal(keyspace) && !recorded.has(keyspace);
  if (markedKeyspaces(epochs).some(isMarked))
    for (const mark of epochs.marks?.() ?? []) if (isMarked(mark.keyspace)) all.push(mark);
  return all
    .sort((a, b) => b.epoch - a.epoch)
    .slice(0, KEY_EPOCHS_MAX)
    .map(({ epoch, keyspace, span }) => {
      return { keyspace, key: span.startKey, epoch, group: 0 as GroupId };
    });
}

export function markedKeyspaces(epochs: EpochMemory): string[] {
  const named = epochs.markedKeyspaces?.();
  if (named !== undefined) return [...named];
  return [...new Set(Array.from(epochs.marks?.() ?? [], ({ keyspace }) => keyspace))];
}

export function highestGeneration(epochs: EpochMemory, shown: readonly KeyEpoch[]): number {
  const marks = markedKeyspaces(epochs).map((name) => epochs.highWater(name, WHOLE_SPAN));
  return generationOfEpoch(Math.max(0, ...marks, ...shown.map(({ epoch }) => epoch)) as Epoch);
}

export function generationOfEpoch(epoch: Epoch): number {
  return generationOf(epoch as number as Revision);
}

/** The rebuild comes before the deletion, so that nobody gives real data up unknowingly. */
export function otherClusterText(nodeId: string, place: string, hasStore: boolean): string {
  const folders = hasStore ? `${place} and its store` : place;
  return (
    `the local data of storage node ${nodeId} belongs to another cluster than the one that ` +
    "answers, so the node serves none of it, and waits for its own; check the endpoints, and " +
    "that the servers have their volumes; if their state is lost, restore a backup or run " +
    `\`cadastre cluster rebuild\`; if the data was only a test, stop the node and delete ${folders}`
  );
}
