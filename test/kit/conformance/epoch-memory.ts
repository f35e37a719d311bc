/**
 * What every durable EpochMemory must do (law 17), as tests that run on any adapter: what was told
 * to be remembered outlives the process, wherever that ends; and what can't be trusted any more is
 * never taken for an empty memory of the same data.
 */

import { cpSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import type { Epoch } from "../../../src/common/base/brands.ts";
import type { EpochMemory, RememberedEpoch } from "../../../src/library/fence/epochs/epochs.ts";
import { errorOf, span } from "../../library/client/support.ts";
import { testFolder, withTempDir } from "../folders.ts";

/** As one process has it open. */
export interface OpenMemory extends EpochMemory {
  readonly dataUuid: string;
  close(): Promise<void>;
}

/** What a process left behind that ended in the middle of a write. */
export interface Remains {
  readonly dataDir: string;
  /** How many of the batches it was told to be durable. */
  readonly told: number;
  /** Where it ended, for people. */
  readonly step: string;
}

export interface EpochStorage {
  /** The file or folder of the memory in a data directory. */
  readonly entry: string;
  /** Opens the memory as the next process on the data directory does. */
  open(dataDir: string): Promise<OpenMemory>;
  /** The file in a data directory that the last epochs were written to. */
  newestFile(dataDir: string): string;
  /**
   * Has a process remember the batches in a new data directory, one after another, and end; then
   * the next one, which ends a step later, until each step of the first opening and of every write
   * was the last. Gives out what each left behind.
   */
  endAtEveryStep(batches: readonly Batch[], check: (left: Remains) => Promise<void>): Promise<void>;
}

export type Batch = readonly RememberedEpoch[];

function entry(start: string, end: string, epoch: number, keyspace = "k"): RememberedEpoch {
  return { keyspace, span: span(start, end), epoch: epoch as Epoch };
}

/** Grants, a split's two sides, a merge's whole, a late old epoch, and the largest there can be. */
const BATCHES: readonly Batch[] = [
  [entry("", "h", 5), entry("h", "", 6), entry("", "", 3, "other")],
  [entry("c", "h", 9), entry("h", "p", 9)],
  [entry("a", "p", 7)],
  [entry("", "p", 12), entry("p", "", Number.MAX_SAFE_INTEGER)],
];
/** Most of the time goes into waiting for the disk. */
const DISK_TIMEOUT_MS = 60_000;
const PROBES = ["a", "d", "k", "z"];

/** The fence of some keys of both keyspaces. */
function fencesOf(memory: EpochMemory): number[] {
  return ["k", "other"].flatMap((keyspace) =>
    PROBES.map((key) => memory.highWater(keyspace, span(key, `${key}!`))),
  );
}

/** The same, by the law's own words: the largest epoch of any span that ever held the key. */
function fencesAfter(count: number): number[] {
  const epochs = BATCHES.slice(0, count).flat();
  return ["k", "other"].flatMap((keyspace) =>
    PROBES.map((key) => {
      const holding = epochs.filter(({ span: { startKey, endKey }, keyspace: held }) => {
        const end = endKey === undefined ? "~" : Buffer.from(endKey).toString();
        return held === keyspace && Buffer.from(startKey).toString() <= key && key < end;
      });
      return Math.max(0, ...holding.map(({ epoch }) => epoch));
    }),
  );
}

async function fill(memory: EpochMemory, batches = BATCHES): Promise<void> {
  for (const batch of batches) await memory.remember(batch);
}

export function epochMemoryConformance(storage: EpochStorage): void {
  test("what is remembered fences each key at once and in the next process (law 17)", async () => {
    const dataDir = testFolder();
    for (const [count, batch] of BATCHES.entries()) {
      const memory = await storage.open(dataDir);
      expect(fencesOf(memory)).toEqual(fencesAfter(count));
      await memory.remember(batch);
      expect(fencesOf(memory)).toEqual(fencesAfter(count + 1));
      await memory.close();
    }
    const last = await storage.open(dataDir);
    expect(fencesOf(last)).toEqual(fencesAfter(BATCHES.length));
    await last.close();
  });

  test("all that is remembered at the same time is there, for keys of any bytes", async () => {
    const dataDir = testFolder();
    const first = await storage.open(dataDir);
    const spans = Array.from({ length: 40 }, (_, at) => ({
      startKey: Uint8Array.of(0, at * 6),
      endKey: Uint8Array.of(0, at * 6 + 6),
    }));
    const epochs = spans.map((one, at) => ({
      keyspace: "k",
      span: one,
      epoch: (at + 1) as Epoch,
    }));
    await Promise.all(epochs.map((one) => first.remember([one])));
    await first.close();
    const next = await storage.open(dataDir);
    expect(spans.map((one) => next.highWater("k", one))).toEqual(epochs.map((one) => one.epoch));
    await next.close();
  });

  test(
    "wherever a process ends, all that it was told is there, and a batch wholly or not",
    async () => {
      let ends = 0;
      await storage.endAtEveryStep(BATCHES, async ({ dataDir, told, step }) => {
        ends++;
        const next = await storage.open(dataDir);
        expect([fencesAfter(told), fencesAfter(told + 1)], step).toContainEqual(fencesOf(next));
        await fill(next);
        await next.close();
        const later = await storage.open(dataDir);
        expect(fencesOf(later), step).toEqual(fencesAfter(BATCHES.length));
        await later.close();
      });
      expect(ends).toBeGreaterThan(4 * BATCHES.length);
    },
    DISK_TIMEOUT_MS,
  );

  test(
    "every rotten byte of what was remembered is found, and named",
    { timeout: DISK_TIMEOUT_MS },
    async () => {
      const dataDir = testFolder();
      await (await storage.open(dataDir)).close();
      const memory = await storage.open(dataDir);
      await fill(memory, BATCHES.slice(0, 1));
      // A write that is cut off at the end may be one that nobody was told of.
      const toldBytes = statSync(storage.newestFile(dataDir)).size;
      await fill(memory);
      await memory.close();
      const file = storage.newestFile(dataDir);
      const sound = readFileSync(file);
      for (let at = 0; at < toldBytes; at++) {
        writeFileSync(
          file,
          sound.map((byte, index) => (index === at ? byte ^ 16 : byte)),
        );
        const error = await errorOf(storage.open(dataDir));
        expect(error, `byte ${at}`).toMatchObject({ name: "NodeDataError", code: "damaged" });
        expect((error as Error).message).toMatch(/^.*re-onboard.*$/);
      }
      writeFileSync(file, sound);
      const next = await storage.open(dataDir);
      expect(fencesOf(next)).toEqual(fencesAfter(BATCHES.length));
      await next.close();
    },
  );

  test("when the file with the last epochs is lost, the others never pass for the memory", async () => {
    const dataDir = testFolder();
    await (await storage.open(dataDir)).close();
    const memory = await storage.open(dataDir);
    await fill(memory);
    await memory.close();
    rmSync(storage.newestFile(dataDir));
    expect(await uuidOrRefusal(storage, dataDir)).not.toBe(memory.dataUuid);
  });

  test("a lost memory and another node's never pass for that of these data", async () => {
    const dataDir = testFolder();
    await withTempDir(async (otherDir) => {
      const [memory, other] = [await storage.open(dataDir), await storage.open(otherDir)];
      await fill(memory);
      await Promise.all([memory.close(), other.close()]);
      const place = path.join(dataDir, storage.entry);
      rmSync(place, { recursive: true });
      expect(await uuidOrRefusal(storage, dataDir)).not.toBe(memory.dataUuid);
      rmSync(place, { recursive: true, force: true });
      cpSync(path.join(otherDir, storage.entry), place, { recursive: true });
      expect(await uuidOrRefusal(storage, dataDir)).not.toBe(memory.dataUuid);
    });
  });

  test("of two that have the same memory open, at most one can remember", async () => {
    const dataDir = testFolder();
    const first = await storage.open(dataDir);
    const second = await storage.open(dataDir).catch((error: unknown) => error);
    const shutOut = second instanceof Error ? second : await errorOf(fill(first));
    expect(shutOut).toMatchObject({ name: "NodeDataError", code: "locked" });
    await first.close();
  });
}

/** The directory knows a node by its data's uuid, and refuses it under another one (law 13). */
async function uuidOrRefusal(storage: EpochStorage, dataDir: string): Promise<string> {
  try {
    const memory = await storage.open(dataDir);
    await memory.close();
    return memory.dataUuid;
  } catch (error) {
    expect(error).toMatchObject({ name: "NodeDataError" });
    return "refused";
  }
}
