// The node's own store, on a real disk: what is remembered stays; damage and a second user are
// told by name.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { Level } from "level";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { openNodeData } from "../../../../src/library/fence/stores/node-data.ts";
import { NodeDataError } from "../../../../src/library/fence/epochs/node-data-error.ts";
import type { ProcessStart } from "../../../../src/library/fence/process/process-start.ts";
import { errorOf, span } from "../../client/support.ts";
import {
  type Batch,
  epochMemoryConformance,
  type Remains,
} from "../../../kit/conformance/epoch-memory.ts";
import { epoch } from "../support.ts";
import { testFolder, withTempDir } from "../../../kit/folders.ts";

const STORE_FOLDER = "cadastre-node";

let dataDir = "";

beforeEach(() => {
  dataDir = testFolder();
});

const ONE = { keyspace: "k", span: span("", "m"), epoch: epoch(7) };
const TWO = { keyspace: "k", span: span("m", ""), epoch: epoch(2 ** 52) };

epochMemoryConformance({
  entry: STORE_FOLDER,
  open: openNodeData,
  newestFile,
  endAtEveryStep,
});

function newestFile(dir: string): string {
  const names = readdirSync(path.join(dir, STORE_FOLDER));
  const log = names.find((name) => name.endsWith(".log")) ?? expect.fail("no write-ahead file");
  return path.join(dir, STORE_FOLDER, log);
}

/** LevelDB's write-ahead file as the end of a process leaves it: cut off in each of its records. */
async function endAtEveryStep(
  batches: readonly Batch[],
  check: (left: Remains) => Promise<void>,
): Promise<void> {
  const data = await openNodeData(dataDir);
  const file = newestFile(dataDir);
  const ends = [statSync(file).size];
  for (const batch of batches) {
    await data.remember(batch);
    ends.push(statSync(file).size);
  }
  await data.close();
  for (const [told, end] of ends.entries()) {
    const start = ends[told - 1] ?? 0;
    for (const cut of [start, start + 1, Math.floor((start + end) / 2), end - 1, end]) {
      await withTempDir(async (left) => {
        cpSync(dataDir, left, { recursive: true });
        truncateSync(newestFile(left), cut);
        const step = `${cut} bytes`;
        await check({ dataDir: left, told: Math.max(0, cut === end ? told : told - 1), step });
      });
    }
  }
}

test("a lineage record that comes in the same turn as epochs is in their write", async () => {
  const data = await openNodeData(dataDir);
  const record = { lineage: "one", unproven: [], seen: undefined };
  const remembered = data.remember([ONE]);
  const written = data.lineage?.write(record);
  await remembered;
  const bytes = statSync(newestFile(dataDir)).size;
  await written;
  expect(statSync(newestFile(dataDir)).size).toBe(bytes);
  await data.noteStore(1);
  await data.close();
  const next = await openNodeData(dataDir);
  expect([next.lineage?.stored, [...(next.marks?.() ?? [])]]).toMatchObject([record, [ONE]]);
  await next.close();
});

test("the uuid is made once", async () => {
  const first = await openNodeData(dataDir);
  expect(first.dataUuid).toMatch(/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/);
  await first.close();
  const second = await openNodeData(dataDir);
  expect(second.dataUuid).toBe(first.dataUuid);
  await second.close();
});

test("every start is counted, with the boot and the locked file of this process (law 13)", async () => {
  const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  const starts: (ProcessStart | undefined)[] = [];
  for (let at = 0; at < 3; at++) {
    const data = await openNodeData(dataDir);
    starts.push(data.start);
    await data.close();
  }
  const { dev, ino } = statSync(path.join(dataDir, STORE_FOLDER, "PROCESS.lock"), { bigint: true });
  const lockFile = `${dev}:${ino}`;
  const lock = { bootId: boot, lockFile, lockSurvivesClose: true };
  expect(starts).toEqual([1, 2, 3].map((startCount) => ({ ...lock, startCount })));
});

test("the machine is the kernel's boot id, which containers on one host share", async () => {
  const data = await openNodeData(dataDir);
  await data.close();
  expect(data.machine).toBe(readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim());
});

test("a copy of the directory has another locked file, so that it proves nothing (law 13)", async () => {
  const original = await openNodeData(dataDir);
  // Copied while it is open: the start was counted then, and not when it was closed.
  const copyDir = `${dataDir}-copy`;
  try {
    cpSync(dataDir, copyDir, { recursive: true });
    const copy = await openNodeData(copyDir);
    expect(copy.dataUuid).toBe(original.dataUuid);
    expect(copy.start?.startCount).toBe(2);
    expect(copy.start?.lockFile).not.toBe(original.start?.lockFile);
    await copy.close();
  } finally {
    await original.close();
    rmSync(copyDir, { recursive: true, force: true });
  }
});

test("a process that was copied voids the proof of the next one (law 13)", async () => {
  const copied = await openNodeData(dataDir);
  await copied.voidProof();
  await copied.voidProof();
  await copied.close();
  const next = await openNodeData(dataDir);
  expect([copied.start?.startCount, next.start?.startCount]).toEqual([1, 3]);
  await next.close();
});

test("a lower epoch lowers nothing, and a covering one replaces what it covers", async () => {
  const data = await openNodeData(dataDir);
  await data.remember([ONE, TWO]);
  await data.remember([{ ...ONE, epoch: epoch(3) }]);
  expect(data.highWater("k", span("a", "b"))).toBe(7);
  await data.remember([{ keyspace: "k", span: span("", ""), epoch: epoch(2 ** 52 + 1) }]);
  await data.close();
  const keys = await storedKeys();
  expect(keys.filter((key) => key.startsWith("epoch/"))).toHaveLength(1);
});

test("a second user of the directory is refused by name, and the first keeps the kernel's lock (law 13)", async () => {
  const data = await openNodeData(dataDir);
  const error = await errorOf(openNodeData(dataDir));
  expect(error).toBeInstanceOf(NodeDataError);
  expect(error).toMatchObject({ code: "locked" });
  expect((error as Error).message).toContain("in use by this process already");

  const folder = path.join(dataDir, STORE_FOLDER);
  const script = `
    const { Level } = require("level");
    new Level(process.argv[1]).open().then(
      () => console.log("opened"),
      (error) => console.log(error.cause.code),
    );`;
  const said = execFileSync(process.execPath, ["-e", script, folder], { encoding: "utf8" });
  expect(said.trim()).toBe("LEVEL_LOCKED");
  await data.close();
  await (await openNodeData(dataDir)).close();
});

/** What a second process gets when it opens the directory: its start, or the error's code. */
function openElsewhere(env: NodeJS.ProcessEnv = process.env): unknown {
  const module = new URL("../../../../src/library/fence/stores/node-data.ts", import.meta.url).href;
  const script = `
    const { openNodeData } = await import(${JSON.stringify(module)});
    const got = await openNodeData(process.argv[1]).then((data) => data.start, (e) => e.code);
    console.log(JSON.stringify(got ?? "no proof"));`;
  const loader = new URL("../../../typescript.mjs", import.meta.url).href;
  const args = ["--import", loader, "--input-type=module", "-e", script, dataDir];
  return JSON.parse(execFileSync(process.execPath, args, { env, encoding: "utf8" }));
}

test("a process that backs up its own directory keeps it locked (law 13)", async () => {
  const data = await openNodeData(dataDir);
  onTestFinished(() => data.close());
  const folder = path.join(dataDir, STORE_FOLDER);
  for (const name of readdirSync(folder)) readFileSync(path.join(folder, name));
  expect(openElsewhere()).toBe("locked");
});

test("without the flock program the directory opens, and the start proves nothing (law 13)", () => {
  expect(openElsewhere({ ...process.env, PATH: "" })).toBe("no proof");
  expect(openElsewhere()).toMatchObject({ startCount: 2, lockSurvivesClose: true });
});

test("while another process has the directory open, it is refused by name", async () => {
  await (await openNodeData(dataDir)).close();
  const script = `
    const { Level } = require("level");
    new Level(process.argv[1]).open().then(() => process.stdout.write("open"));
    process.stdin.resume();`;
  const other = spawn(process.execPath, ["-e", script, path.join(dataDir, STORE_FOLDER)]);
  await once(other.stdout, "data");
  const error = await errorOf(openNodeData(dataDir));
  expect(error).toMatchObject({ code: "locked" });
  expect((error as Error).message).toContain("in use by another process");
  other.kill("SIGKILL");
  await once(other, "exit");
  await (await openNodeData(dataDir)).close();
});

test.each([
  ["another value", "epoch/", (value: string) => value.replace("7}", "8}")],
  ["another checksum", "epoch/", (value: string) => `00000000${value.slice(8)}`],
  ["a value cut short", "meta", (value: string) => value.slice(0, -3)],
  ["another count", "start", (value: string) => `${value}0`],
])("a record with %s is found when the directory is opened", async (_what, prefix, damage) => {
  const data = await openNodeData(dataDir);
  await data.remember([ONE]);
  await data.close();
  await withStore(async (store) => {
    for await (const [key, value] of store.iterator()) {
      if (key.startsWith(prefix)) await store.put(key, damage(value));
    }
  });
  const error = await errorOf(openNodeData(dataDir));
  expect(error).toMatchObject({ code: "damaged" });
  expect((error as Error).message).not.toContain("\n");
  expect((error as Error).message).toContain("re-onboard");
});

test("a record that was moved to another key is found, too", async () => {
  const data = await openNodeData(dataDir);
  await data.remember([ONE]);
  await data.close();
  await withStore(async (store) => {
    for await (const [key, value] of store.iterator()) {
      if (key.startsWith("epoch/")) await store.put(`${key}0`, value);
    }
  });
  expect(await errorOf(openNodeData(dataDir))).toMatchObject({ code: "damaged" });
});

test("epochs without a uuid are not given a new one", async () => {
  const data = await openNodeData(dataDir);
  await data.remember([ONE]);
  await data.close();
  await withStore((store) => store.del("meta"));
  expect(await errorOf(openNodeData(dataDir))).toMatchObject({ code: "damaged" });
});

test("a directory that can't be one is unusable, in one line", async () => {
  const file = path.join(dataDir, "file");
  writeFileSync(file, "");
  const error = await errorOf(openNodeData(file));
  expect(error).toMatchObject({ code: "unusable" });
  expect((error as Error).message).not.toContain("\n");
});

async function withStore(act: (store: Level) => Promise<void>): Promise<void> {
  const store = new Level(path.join(dataDir, STORE_FOLDER));
  await store.open();
  await act(store);
  await store.close();
}

async function storedKeys(): Promise<string[]> {
  const keys: string[] = [];
  await withStore(async (store) => {
    for await (const key of store.keys()) keys.push(key);
  });
  return keys;
}

test("no flipped bit in a table makes an epoch forgotten unnoticed (law 17)", async () => {
  const data = await openNodeData(dataDir);
  await data.remember([ONE, TWO]);
  await data.close();
  // An opening makes a table of the write-ahead file.
  await (await openNodeData(dataDir)).close();
  const names = readdirSync(path.join(dataDir, STORE_FOLDER));
  const table = path.join(STORE_FOLDER, names.find((name) => name.endsWith(".ldb")) ?? "");
  const bytes = readFileSync(path.join(dataDir, table));
  for (let at = 0; at < bytes.length; at += 3) {
    await withTempDir(async (copy) => {
      cpSync(dataDir, copy, { recursive: true });
      writeFileSync(path.join(copy, table), bytes.with(at, (bytes[at] as number) ^ 16));
      const opened = await openNodeData(copy).catch((error: NodeDataError) => error);
      if (opened instanceof NodeDataError) return;
      const known = [ONE, TWO].map((one) => opened.highWater("k", one.span));
      await opened.close();
      expect(known, `byte ${at}`).toEqual([ONE.epoch, TWO.epoch]);
    });
  }
}, 60_000);

test("a table of many epochs, whose index LevelDB would compress, is verified to its first byte", async () => {
  const data = await openNodeData(dataDir);
  const keys = Array.from({ length: 200 }, (_, at) => `user${10_000 + at}`);
  await data.remember(keys.map((key) => ({ ...ONE, span: span(key, `${key}z`) })));
  await data.close();
  await (await openNodeData(dataDir)).close();
  const folder = path.join(dataDir, STORE_FOLDER);
  const table = path.join(folder, readdirSync(folder).find((name) => name.endsWith(".ldb")) ?? "");
  const bytes = readFileSync(table);
  writeFileSync(table, bytes.with(0, (bytes[0] as number) ^ 1));
  const error = await errorOf(openNodeData(dataDir));
  expect((error as Error).message).toContain("a block with a wrong checksum at byte 0");
});

test("behind a rejected write nothing reaches LevelDB, which would put it behind a torn record", async () => {
  const probe = new Level(path.join(dataDir, "probe"));
  await probe.open();
  const batches = Object.getPrototypeOf(probe.batch()) as { write(): Promise<void> };
  await probe.close();
  const reason = new Error("no space");
  const write = vi.spyOn(batches, "write").mockRejectedValueOnce(reason);
  onTestFinished(() => write.mockRestore());
  const data = await openNodeData(dataDir);
  const { size } = statSync(newestFile(dataDir));
  await expect(data.remember([ONE])).rejects.toBe(reason);
  await expect(data.remember([TWO])).rejects.toBe(reason);
  await expect(data.voidProof()).rejects.toBe(reason);
  await data.close();
  expect(statSync(newestFile(dataDir)).size).toBe(size);
  await (await openNodeData(dataDir)).close();
});

test("only marks that are known to be from other clusters are dropped, and for good", async () => {
  const first = await openNodeData(dataDir);
  const covered = { keyspace: "k", span: span("c", "p"), epoch: epoch(9) };
  const kept = ["both", "unknown"].map((keyspace) => ({ ...ONE, keyspace }));
  await first.origins?.note(["k", "both"], "old");
  await first.origins?.note(["both"], "new");
  await first.noteStore?.(3);
  await first.remember([ONE, TWO, covered, ...kept]);
  await first.close();
  const second = await openNodeData(dataDir);
  expect(second.origins?.foreignKeyspaces("new")).toEqual(["k"]);
  await second.origins?.dropForeign(["k", "both", "unknown"], "new");
  expect(second.highWater("k", ONE.span)).toBe(0);
  await second.close();
  const third = await openNodeData(dataDir);
  onTestFinished(() => third.close());
  expect([...(third.marks?.() ?? [])]).toMatchObject(kept.map(({ keyspace }) => ({ keyspace })));
  expect([third.dataUuid, third.storeSerial]).toEqual([first.dataUuid, 3]);
});
