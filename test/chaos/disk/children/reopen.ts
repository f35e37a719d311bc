/**
 * The process that starts on what a crash left: it is sent a data directory and answers what it
 * found. A process of its own, because LevelDB may abort or spin on bytes that it did not write.
 */

import { assert, defined } from "../../../../src/common/base/assert.ts";
import { inspectDataDir } from "../../../../src/directory/storage/data-dir.ts";
import { isDistrust, StorageError } from "../../../../src/common/disk/errors.ts";
import {
  createLogStore,
  type OpenedLogStore,
  openLogStore,
} from "../../../../src/directory/storage/log/log-store.ts";
import { entryOf, hardStateOf, stepOf } from "../../../kit/conformance/log-steps.ts";
import type { Found } from "../judge.ts";
import { digestOf, IDENTITY, REPLICAS } from "../script.ts";

process.on("message", (dir: string) => {
  void examine(dir)
    .catch((error: unknown): Found => ({ kind: "failed", what: String(error) }))
    .then((found) => process.send?.(found));
});

async function examine(dir: string): Promise<Found> {
  const opened = await start(dir);
  if (opened instanceof StorageError) {
    const again = await start(dir);
    if (again instanceof StorageError) return { kind: "flagged", what: opened.message };
    await again.store.close();
    return { kind: "failed", what: `trusted at the second start, after: ${opened.message}` };
  }
  await goOn(opened);
  const isNew = opened.identity.storeUuid !== IDENTITY.storeUuid;
  return { kind: "opened", digest: digestOf(opened.replicas), isNew };
}

/** As a server does. Answers the error for which it would take no part, and throws any other. */
async function start(dir: string): Promise<OpenedLogStore | StorageError> {
  try {
    if ((await inspectDataDir(dir)) !== "initialised") {
      const identity = { ...IDENTITY, storeUuid: "another" };
      await createLogStore({ dir, identity, replicas: REPLICAS });
    }
    const timers = { after: () => () => {} };
    return await openLogStore({
      dir,
      expect: IDENTITY,
      timers,
      onFatal: () => process.exit(1),
      onTorn() {},
    });
  } catch (error) {
    if (error instanceof StorageError && isDistrust(error)) return error;
    throw error;
  }
}

/** What was left is in the way of nothing: one more step is kept, and so is all before it. */
async function goOn({ dir, store, replicas }: OpenedLogStore): Promise<void> {
  const first = defined(replicas[0], "a store has a group");
  const hardState = hardStateOf(first.hardState.term + 1, 1, first.hardState.commitIndex);
  const entry = entryOf(first.base.index + first.entries.length + 1, hardState.term);
  await new Promise<void>((onDurable) => {
    store.submit(stepOf({ hardState, entries: [entry], onDurable }));
  });
  await store.close();
  const again = await start(dir);
  if (again instanceof StorageError) throw again;
  await again.store.close();
  const expected = replicas.with(0, { ...first, hardState, entries: [...first.entries, entry] });
  assert(digestOf(again.replicas) === digestOf(expected), "a recovered store keeps its next step");
}
