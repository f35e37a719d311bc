/**
 * Fencing high-water marks in a LevelStore's own database, so that they share the data's fate.
 */

import {
  EpochMap,
  type EpochMemory,
  epochToText,
  type RememberedEpoch,
  spanKey,
  textToEpoch,
} from "../fence/index.ts";
import type { EpochMapChange } from "../fence/epochs/epoch-map.ts";
import type { Database, Rows } from "./database.ts";
import type { GroupCommit } from "./group-commit.ts";
import { EPOCH_BOUNDS } from "./layout.ts";

export async function loadEpochs(database: Database, commits: GroupCommit): Promise<EpochMemory> {
  let map = await readMarks(database);
  let isInDoubt = false;
  let gathered: (readonly RememberedEpoch[])[] = [];
  /** The write of what has been gathered, and the last write of any kind. */
  let writing = Promise.resolve();
  let last = writing;

  const recover = async (): Promise<void> => {
    // The write that failed may have reached the disk after all.
    await database.recover();
    map = await readMarks(database);
  };

  const store = async ({ drop, put }: EpochMapChange): Promise<void> => {
    const rows: Rows = new Map();
    for (const old of drop) rows.set(nameOf(old), undefined);
    for (const next of put) rows.set(nameOf(next), Buffer.from(epochToText(next)));
    isInDoubt = true;
    await commits.submit({
      names: [...rows.keys()],
      addTo: (batch) => rows.forEach((stored, name) => batch.set(name, stored)),
    });
    isInDoubt = false;
  };

  const write = async (): Promise<void> => {
    const epochs = gathered.flat();
    gathered = [];
    if (isInDoubt) await recover();
    const change = map.changeFor(epochs);
    await store(change);
    map.apply(change);
  };

  return {
    remember: async (epochs) => {
      if (map.changeFor(epochs).put.length === 0) return;
      if (gathered.push(epochs) === 1) writing = last = last.then(write, write);
      await writing;
    },
    highWater: (keyspace, span) => map.highWater(keyspace, span),
    lowWater: (keyspace, span) => map.lowWater(keyspace, span),
    marks: () => map.marks(),
    markedKeyspaces: () => map.keyspaces(),
    dropMarks: (keyspaces, isGone) => {
      const drop = async (): Promise<void> => {
        if (isInDoubt) await recover();
        const gone = map.marksOf(keyspaces).filter(isGone);
        if (gone.length > 0) await store({ put: [], drop: gone });
        map.remove(gone);
      };
      return (last = last.then(drop, drop));
    },
  };
}

async function readMarks(database: Database): Promise<EpochMap> {
  const map = new EpochMap();
  await database.each(EPOCH_BOUNDS, (name, stored) => {
    const mark = textToEpoch(stored.toString());
    if (mark === undefined) {
      throw new Error(
        `the store's record ${name} is damaged; keep the store, and check that no later ` +
          "release wrote it; if its ranges have other copies, start with an empty directory",
      );
    }
    map.apply({ put: [mark], drop: [] });
    return true;
  });
  return map;
}

function nameOf(mark: RememberedEpoch): string {
  return `${EPOCH_BOUNDS.gte}${spanKey(mark)}`;
}
