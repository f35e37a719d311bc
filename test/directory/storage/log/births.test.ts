/** Logs that begin, end and begin again in a store that is open. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { REPLICA_ID_ROUND, type ReplicaId } from "../../../../src/common/base/brands.ts";
import { NO_CONFIGURATION, tombstoneOf } from "../../../../src/directory/raft/configuration.ts";
import { entryOf, groupOf, hardStateOf, stepOf } from "../../../kit/conformance/log-steps.ts";
import { openStore, storageErrorOf, submitAndWait, usedStore } from "../level-harness.ts";

type Step = Parameters<typeof submitAndWait>[1];

function birth(group: number, term = 0, replicaId = 1): Step {
  const first = { replicaId: replicaId as ReplicaId, configuration: NO_CONFIGURATION };
  return { ...stepOf({ hardState: hardStateOf(term) }), group: groupOf(group), birth: first };
}

/** Returns the replicas that the store had before. */
async function write(dir: string, steps: readonly Step[] = []) {
  const { replicas, store } = await openStore(dir);
  for (const step of steps) await submitAndWait(store, step);
  await store.close();
  return replicas;
}

test("more groups are added than the file of acknowledgements had room for", async () => {
  const dir = await usedStore();
  await write(
    dir,
    Array.from({ length: 150 }, (_, at) => birth(at + 1)),
  );
  expect(await write(dir)).toHaveLength(151);
});

test("a new group may be missing from that file only until its first election", async () => {
  const dir = await usedStore();
  const file = join(dir, "acknowledged");
  const before = readFileSync(file);
  await write(dir, [birth(5, 1)]);
  writeFileSync(file, before);
  const elected = { ...stepOf({ hardState: hardStateOf(2) }), group: groupOf(5) };
  expect(await write(dir, [elected])).toHaveLength(2);
  writeFileSync(file, before);
  await storageErrorOf(openStore(dir), "foreign");
});

test("a replica that follows a tombstone at once has only its own entries", async () => {
  const dir = await usedStore();
  const entries = (length: number, term: number) =>
    Array.from({ length }, (_, at) => entryOf(at + 1, term));
  const { index, term, timeMs } = entryOf(20_001, 3);
  const base = { index, term, timeMs };
  const snapshot = { ...base, configuration: tombstoneOf(1 as ReplicaId) };
  const hardState = { term, votedFor: undefined, commitIndex: index };
  await write(dir, [
    { ...birth(1, 2), entries: entries(20_000, 2) },
    { ...stepOf({ hardState }), group: groupOf(1), base, snapshot },
    { ...birth(1, 3, REPLICA_ID_ROUND + 1), entries: entries(5_000, 1) },
  ]);
  const [, reborn] = await write(dir);
  expect(reborn).toMatchObject({ replicaId: REPLICA_ID_ROUND + 1, snapshot: { index: 0 } });
  expect(reborn?.entries.map((entry) => entry.term)).toEqual(Array(5_000).fill(1));
});
