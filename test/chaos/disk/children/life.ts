/**
 * The process that is recorded: `life.ts DIR SCRIPT` takes a real log store through a script. What
 * it asks and is told goes to standard output at once, and so has its place among the system calls.
 */

import { writeSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import type { Bytes } from "../../../../src/common/base/bytes.ts";
import type { DurableStep } from "../../../../src/directory/replica/ports.ts";
import { openLevelDb } from "../../../../src/directory/storage/level-db.ts";
import { createLogStore, openLogStore } from "../../../../src/directory/storage/log/log-store.ts";
import { NodeFileStore } from "../../../../src/common/disk/node-files.ts";
import type { Mark } from "../judge.ts";
import { IDENTITY, REPLICAS, Script } from "../script.ts";

class Interrupted extends Error {}

class Files extends NodeFileStore {
  lastOverwrite = Promise.resolve();
  #wasInterrupted = false;

  override writeSynced(file: string, offset: number, bytes: Bytes): Promise<void> {
    this.lastOverwrite = super.writeSynced(file, offset, bytes);
    return this.lastOverwrite;
  }

  /** The first creation ends before its last act, so that the second has remains to deal with. */
  override publish(from: string, to: string): Promise<void> {
    if (to !== "raft.initialised" || this.#wasInterrupted) return super.publish(from, to);
    this.#wasInterrupted = true;
    return Promise.reject(new Interrupted());
  }
}

const [dir = "", name] = process.argv.slice(2);
const disk = { files: new Files(dir), openDb: openLevelDb };
const timers = new Set<() => void>();

await create().catch((error: Error) => {
  if (!(error.cause instanceof Interrupted)) throw error;
  return create();
});
mark("created");
let { store } = await open();
for (const act of new Script(name === "crowded" ? name : Number(name)).acts) {
  if (act.kind === "submit") await submit(act.steps);
  else if (act.kind === "letSecondPass") await letSecondPass();
  else {
    await store.close();
    ({ store } = await open());
  }
}
await store.close();

function create(): Promise<void> {
  return createLogStore({ dir, identity: IDENTITY, replicas: REPLICAS }, disk);
}

function open(): ReturnType<typeof openLogStore> {
  const after = (_: number, run: () => void) => {
    timers.add(run);
    return () => void timers.delete(run);
  };
  const onFatal = (): void => {
    mark("failed");
    void store.close().finally(() => process.exit(0));
  };
  const compactedBytesMin = name === "crowded" ? Infinity : 1_000;
  return openLogStore(
    { dir, expect: IDENTITY, timers: { after }, onFatal, compactedBytesMin },
    disk,
  );
}

async function submit(steps: readonly DurableStep[]): Promise<void> {
  const told: Promise<void>[] = [];
  for (const step of steps) {
    mark("submitted");
    told.push(
      new Promise((resolve) => store.submit({ ...step, onDurable: () => resolve(mark("told")) })),
    );
    await Promise.resolve();
  }
  await Promise.all(told);
}

async function letSecondPass(): Promise<void> {
  const due = [...timers];
  timers.clear();
  for (const run of due) run();
  await setImmediate();
  await disk.files.lastOverwrite;
  mark("secondPassed");
}

function mark(word: Mark): void {
  writeSync(1, `${word}\n`);
}
