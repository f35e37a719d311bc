// Backup files, the folder of scheduled backups, and data directories, on the real file system.
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { rmSync, statSync, writeFileSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import {
  installStagedStore,
  readLineage,
  stageStore,
} from "../../../src/directory/backup/data-dir.ts";
import { saveBackup } from "../../../src/directory/backup/file.ts";
import { TRIAL_ID_PREFIX } from "../../../src/common/base/trial-cluster.ts";
import { beginGeneration } from "../../../src/directory/backup/generation.ts";
import {
  restoreBackup,
  type RestoreOptions,
  verifyBackup,
} from "../../../src/directory/backup/restore.ts";
import type { Bytes } from "../../../src/common/base/bytes.ts";
import { failed, ok } from "../../../src/common/base/result.ts";
import { BackupSchedule } from "../../../src/directory/server/features/backups/schedule.ts";
import { systemTimers } from "../../../src/directory/server/transport/system.ts";
import { openLogStore } from "../../../src/directory/storage/log/log-store.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { backupOf, imageIn, nextOf, ONE } from "./support.ts";

const HOUR_MS = 3_600_000;
const CLUSTER_ID = "f".repeat(32);
const root = mkdtempSync(join(tmpdir(), "cadastre-backup-"));
const file = join(root, "sound.backup");
let backup: Bytes;

beforeAll(async () => {
  backup = await backupOf((await VirtualNodes.with(["a"])).cluster);
  writeFileSync(file, backup);
});
afterAll(() => rmSync(root, { recursive: true }));

const freshDir = (): string => mkdtempSync(join(root, "d"));
const namesIn = (dir: string): string[] =>
  readdirSync(dir).toSorted((a, b) => Number(a > b) - Number(a < b));

async function restoreInto(dataDir: string, more: Partial<RestoreOptions> = {}, from = file) {
  const verified = await verifyBackup(from);
  return restoreBackup(verified, {
    ...nextOf(verified.image),
    isOldClusterDead: false,
    clusterId: CLUSTER_ID,
    name: "restored",
    targets: [{ serverId: ONE, dataDir }],
    timers: systemTimers,
    ...more,
  });
}

test("only a trial is restored without a generation", async () => {
  const dir = freshDir();
  const refused = restoreInto(dir, { generation: undefined });
  await expect(refused).rejects.toThrow("--generation is missing");
  const remedy = /^give 1 if .*cadastre backup status.*cadastre backup verify/;
  await expect(refused).rejects.toHaveProperty("remedy", expect.stringMatching(remedy));
  expect(namesIn(dir)).toEqual([]);
  const trial = { generation: undefined, clusterId: TRIAL_ID_PREFIX.padEnd(32, "0") };
  expect(await restoreInto(dir, trial)).toMatchObject({ generation: 1 });
});

async function expectOpens(dir: string): Promise<void> {
  const expected = { clusterId: CLUSTER_ID, serverId: ONE };
  const opened = await openLogStore({ dir, expect: expected, timers: systemTimers, onFatal() {} });
  await opened.store.close();
  expect(opened.replicas.map(({ snapshot }) => snapshot.index)).toEqual([1, 1]);
}

test("a backup of format 1, as it was first written, is restored", async () => {
  const stored = new URL("format-1.backup", import.meta.url).pathname;
  const { image } = await verifyBackup(stored);
  expect(image.shards[0]?.state.keyspaces.get(1)?.ranges.size).toBe(12);
  const dir = freshDir();
  await restoreInto(dir, {}, stored);
  await expectOpens(dir);
});

test("a save that breaks off leaves the earlier file, and nothing else", async () => {
  const dir = freshDir();
  const target = join(dir, "b");
  await saveBackup(target, [backup]);
  expect(statSync(target).mode & 0o777).toBe(0o600);
  await expect(saveBackup(target, [backup.subarray(0, 500)])).rejects.toThrow("cut short");
  expect(namesIn(dir)).toEqual(["b"]);
  expect(new Uint8Array(readFileSync(target))).toEqual(backup);
});

test("servers that are restored alike share a lineage, and any difference parts them", async () => {
  const lineageOf = async (more = {}) => (await restoreInto(freshDir(), more)).lineage;
  const plain = await lineageOf();
  expect(await lineageOf()).toBe(plain);
  expect(await lineageOf({ ownersStopped: true })).not.toBe(plain);
  expect(await lineageOf({ generation: 7 })).toMatch(/^7-/);
});

test("a restore that is rejected writes nothing", async () => {
  const dir = freshDir();
  const { clusterId } = (await verifyBackup(file)).header;
  await expect(restoreInto(dir, { clusterId })).rejects.toThrow(
    "id of the cluster that was backed up",
  );
  await expect(restoreInto(dir, { generation: 0 })).rejects.toThrow("not above");
  await expect(restoreInto(dir, { generation: 512 })).rejects.toThrow("at most 512");
  expect(namesIn(dir)).toEqual([]);
  const { lineage } = await restoreInto(dir);
  await expect(restoreInto(dir, { generation: 2 })).rejects.toThrow("already holds");
  expect(await readLineage(dir)).toBe(lineage);
});

test("a crash between any two renames of an installation ends in the new store", async () => {
  const staged = freshDir();
  await restoreInto(staged);
  const old = namesIn(staged);
  writeFileSync(join(staged, "notes.txt"), "the operator's");
  const image = await imageIn(backup);
  beginGeneration(image, nextOf(image, { generation: 2 }));
  const store = { image, clusterId: CLUSTER_ID, lineage: "2-x", serverId: ONE, voters: [ONE] };
  await stageStore(staged, store, systemTimers);
  const [committed, installing] = ["next-generation", "next-generation.installing"];
  const renames = [
    ...old.map((name) => [name, `before-2-x/${name}`]),
    [committed, installing],
    ...namesIn(join(staged, committed)).map((name) => [`${installing}/${name}`, name]),
  ];
  for (let done = 0; done <= renames.length; done++) {
    const dir = freshDir();
    cpSync(staged, dir, { recursive: true });
    mkdirSync(join(dir, "before-2-x"));
    for (const [from = "", to = ""] of renames.slice(0, done))
      renameSync(join(dir, from), join(dir, to));
    await installStagedStore(dir);
    expect(await readLineage(dir)).toBe("2-x");
    expect(namesIn(join(dir, "before-2-x"))).toEqual(old);
    expect(namesIn(dir).filter((name) => !old.includes(name))).toEqual(["before-2-x", "notes.txt"]);
    await expectOpens(dir);
  }
}, 60_000);

test("a store whose commit was reported as failed is not installed by a restart", async () => {
  const dir = freshDir();
  const { lineage } = await restoreInto(dir);
  const image = await imageIn(backup);
  beginGeneration(image, nextOf(image, { generation: 2 }));
  const store = { image, clusterId: CLUSTER_ID, lineage: "2-x", serverId: ONE, voters: [ONE] };
  const handle = await open(file);
  await handle.close();
  const sync = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, "sync");
  sync.mockImplementation(async () => {
    if (namesIn(dir).includes("next-generation")) throw new Error("the sync failed");
  });
  const staging = stageStore(dir, store, systemTimers).finally(() => sync.mockRestore());
  await expect(staging).rejects.toThrow("the sync failed");
  await installStagedStore(dir);
  expect(await readLineage(dir)).toBe(lineage);
});

class Scheduled {
  readonly clock = new VirtualClock();
  readonly dir = freshDir();
  wallShiftMs = Date.UTC(2030, 0, 1);
  isDown = false;
  hang: Promise<void> | undefined;
  bytes = backup;
  schedule = this.start();

  start(): BackupSchedule {
    const pieces = async function* (bytes: Bytes, hang: Promise<void> | undefined) {
      await hang;
      yield bytes;
    };
    return new BackupSchedule({
      dir: this.dir,
      everyMs: HOUR_MS,
      keep: 2,
      prefix: "c-s1-",
      isActive: () => true,
      open: async () =>
        this.isDown
          ? failed(refusal("TRANSIENT", "no leader"))
          : ok({ pieces: pieces(this.bytes, this.hang), close() {} }),
      clock: this.clock,
      wallNowMs: () => this.wallShiftMs + this.clock.nowMs(),
      logger: { debug() {}, info() {}, warn() {}, error() {} },
    });
  }

  /** Returns the hours and minutes in the names of the files. */
  async after(ms: number): Promise<string[]> {
    await this.clock.advance(ms);
    for (let tick = 0; tick < 2; tick++) {
      this.schedule.tick();
      await this.schedule.settled();
    }
    return namesIn(this.dir).map((name) => /^c-s1-\d+T(\d{4})/.exec(name)?.[1] ?? name);
  }
}

test("scheduled backups keep their rhythm over restarts, and delete only their own oldest", async () => {
  const scheduled = new Scheduled();
  const others = ["c-s1-keep-this.backup", "c-s2-20200101T000000.000Z.backup"];
  for (const name of [...others, "c-s1-x.backup.1.partial"])
    writeFileSync(join(scheduled.dir, name), "");
  expect(await scheduled.after(0)).toEqual(["0000", ...others]);
  scheduled.schedule = scheduled.start();
  expect(await scheduled.after(HOUR_MS / 2)).toEqual(["0000", ...others]);
  expect(scheduled.schedule.metrics().last).toEqual({
    atMs: scheduled.wallShiftMs,
    bytes: backup.length,
  });
  expect(await scheduled.after(HOUR_MS / 2)).toEqual(["0000", "0100", ...others]);
  expect(await scheduled.after(HOUR_MS)).toEqual(["0100", "0200", ...others]);
  scheduled.wallShiftMs -= 24 * HOUR_MS;
  expect(await scheduled.after(HOUR_MS)).toEqual(["0300", "0200", ...others]);
});

test("a cluster deletes no backup of another lineage, and none that it cannot read", async () => {
  const scheduled = new Scheduled();
  writeFileSync(join(scheduled.dir, "c-s1-20200101T235900.000Z.backup"), "damaged");
  await scheduled.after(0);
  await scheduled.after(HOUR_MS);
  const empty = new VirtualNodes({ count: 1 });
  await empty.create();
  scheduled.bytes = await backupOf(empty.cluster);
  scheduled.schedule = scheduled.start();
  for (let hours = 0; hours < 2; hours++) await scheduled.after(HOUR_MS);
  expect(await scheduled.after(HOUR_MS)).toEqual(["2359", "0000", "0100", "0300", "0400"]);
  scheduled.bytes = backup;
  expect(await scheduled.after(HOUR_MS)).toEqual(["2359", "0100", "0300", "0400", "0500"]);
});

test("a scheduled backup that fails is counted, deletes nothing, and is tried again soon", async () => {
  const scheduled = new Scheduled();
  await scheduled.after(0);
  await scheduled.after(HOUR_MS);
  scheduled.isDown = true;
  expect(await scheduled.after(HOUR_MS)).toEqual(["0000", "0100"]);
  expect(scheduled.schedule.metrics().failures).toBe(1);
  scheduled.isDown = false;
  expect(await scheduled.after(60_000)).toEqual(["0100", "0201"]);
});

test("backups count as failing from the second failure, until a minute after the fix", async () => {
  const scheduled = new Scheduled();
  scheduled.isDown = true;
  await scheduled.after(0);
  expect(scheduled.schedule.failure()).toBeUndefined();
  await scheduled.after(2_000);
  expect(scheduled.schedule.failure()).toBe("no leader (2 attempts in a row)");
  for (let hour = 0; hour < 12; hour++) await scheduled.after(HOUR_MS);
  scheduled.isDown = false;
  await scheduled.after(60_000);
  expect(scheduled.schedule.failure()).toBeUndefined();
});

test("a backup that hangs counts as failing", async () => {
  const scheduled = new Scheduled();
  await scheduled.after(0);
  const { promise, resolve } = Promise.withResolvers<void>();
  scheduled.hang = promise;
  await scheduled.clock.advance(HOUR_MS);
  scheduled.schedule.tick();
  await scheduled.clock.advance(599_000);
  expect(scheduled.schedule.failure()).toBeUndefined();
  await scheduled.clock.advance(1_000);
  expect(scheduled.schedule.failure()).toBe("a backup has not ended after 10m");
  resolve();
  await scheduled.schedule.settled();
  expect(scheduled.schedule.failure()).toBeUndefined();
});
