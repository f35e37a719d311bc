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
import type { Database, Rows } from "./database.ts";
import type { GroupCommit } from "./group-commit.ts";
import { EPOCH_BOUNDS } from "./layout.ts";

export async function loadEpochs(database: Database, commits: GroupCommit): Promise<EpochMemory> {
  let map = await readMarks(database);
  let isInDoubt = false;
  let gathered: (readonly RememberedEpoch[])[] = [];
  let writing = Promise.resolve();

  const write = async (): Promise<void> => {
    const epochs = gathered.flat();
    gathered = [];
    if (isInDoubt) {
      // The write that failed may have reached the disk after all.
      await database.recover();
      map = await readMarks(database);
    }
    const change = map.changeFor(epochs);
    const rows: Rows = new Map();
    for (const old of change.drop) rows.set(nameOf(old), undefined);
    for (const next of change.put) rows.set(nameOf(next), Buffer.from(epochToText(next)));
    isInDoubt = true;
    await commits.submit({
      names: [...rows.keys()],
      addTo: (batch) => rows.forEach((stored, name) => batch.set(name, stored)),
    });
    isInDoubt = false;
    map.apply(change);
  };

  return {
    remember: async (epochs) => {
      if (map.changeFor(epochs).put.length === 0) return;
      if (gathered.push(epochs) === 1) writing = writing.then(write, write);
      await writing;
    },
    highWater: (keyspace, span) => map.highWater(keyspace, span),
    lowWater: (keyspace, span) => map.lowWater(keyspace, span),
    marks: () => map.marks(),
  };
}

async function readMarks(database: Database): Promise<EpochMap> {
  const map = new EpochMap();
  await database.each(EPOCH_BOUNDS, (name, stored) => {
    const mark = textToEpoch(stored.toString());
    if (mark === undefined) {
      throw new Error(`the store's record ${name} is damaged; start with an empty directory`);
    }
    map.apply({ put: [mark], drop: [] });
    return true;
  });
  return map;
}

function nameOf(mark: RememberedEpoch): string {
  return `${EPOCH_BOUNDS.gte}${spanKey(mark)}`;
}
