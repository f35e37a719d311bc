import { appendFileSync, cpSync, readdirSync, statSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openStore, storageErrorOf, withUsedStore } from "../../directory/storage/level-harness.ts";
import { startLoneServer } from "../cli/lone-server.ts";
import { testFolder } from "../../kit/folders.ts";
import { BINARY, ROOT } from "../../kit/processes/builds.ts";
import { outputOf, startProgram } from "../../kit/processes/child.ts";
import { cleanUp } from "../../kit/processes/cleanups.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { until } from "../../kit/processes/waiting.ts";

/** Opens a LevelDB, says so or why not, and holds it until its input ends. */
const HOLDER = `
  const { Level } = require("level");
  const db = new Level(process.argv[1]);
  const answer = db.open().then(() => "held", (error) => error.cause.code);
  answer.then((text) => process.stdout.write(text));
  process.stdin.resume().on("end", () => process.exit());
`;

/** What another process answers that opens the store, and how to end it. */
async function openElsewhere(
  dir: string,
): Promise<{ readonly answer: string; readonly end: () => Promise<void> }> {
  const args = ["-e", HOLDER, join(dir, "raft")];
  const holder = startProgram(process.execPath, args, { cwd: ROOT, hasInput: true });
  const end = async (): Promise<void> => {
    holder.child.stdin?.end();
    await holder.ended;
  };
  await until(() => holder.stdout() !== "");
  return { answer: holder.stdout(), end };
}

test("a data directory that another process uses is refused, until that process ends", async () => {
  await withUsedStore(async (dir) => {
    const holder = await openElsewhere(dir);
    expect(holder.answer).toBe("held");
    const error = await storageErrorOf(openStore(dir), "dataDirInUse");
    expect(error.message).toMatch(/stop the process that uses it/);
    await holder.end();
    await (await openStore(dir)).store.close();
  });
});

test("a refused second open in this process does not give the lock away", async () => {
  await withUsedStore(async (dir) => {
    const alias = join(dir, "alias");
    symlinkSync(dir, alias);
    const { store } = await openStore(dir);
    await storageErrorOf(openStore(dir), "dataDirInUse");
    await storageErrorOf(openStore(alias), "dataDirInUse");
    const other = await openElsewhere(dir);
    expect(other.answer).toBe("LEVEL_LOCKED");
    await other.end();
    await store.close();
  });
});

// A server of an earlier release heeds only LevelDB's lock, which is lost if this process closes
// any descriptor of LOCK. So its checks, checkpoints and compactions must never open that file.
test("a running server still holds its lock after its start-up checks and a checkpoint", async () => {
  onTestFinished(cleanUp);
  const env = {
    CADASTRE_STORAGE_CHECKPOINT_BYTES_MIN: "1024",
    CADASTRE_STORAGE_LOG_TRAILING_BYTES: "0",
  };
  const server = await startLoneServer({ env });
  const keys = Array.from({ length: 200 }, (_, at) => `key-${1_000 + at}`).join(",");
  await new Verbs(BINARY, [server.grpc]).must("keyspace create k --split-at", keys);
  await server.running.says("checkpointTaken");
  const other = await openElsewhere(server.dataDir);
  await other.end();
  expect(other.answer).toBe("LEVEL_LOCKED");
});

test("the unfinished write of a process with only LevelDB's lock is not cut off", async () => {
  await withUsedStore(async (dir) => {
    const holder = await openElsewhere(dir);
    const wal = join(
      dir,
      "raft",
      `${readdirSync(join(dir, "raft")).find((one) => one.endsWith(".log"))}`,
    );
    appendFileSync(wal, "half");
    await storageErrorOf(openStore(dir), "dataDirInUse");
    expect(statSync(wal).size).toBe(4);
    await holder.end();
  });
});

test("the Raft log stays locked after its process has copied it", async () => {
  await withUsedStore(async (dir) => {
    const { store } = await openStore(dir);
    cpSync(dir, testFolder(), { recursive: true });
    const other = startProgram("flock", ["-n", join(dir, "raft", "PROCESS.lock"), "true"]);
    expect((await other.ended).code).toBe(1);
    await store.close();
  });
});

/** Opens a store, reads all its files as a backup does, and holds it until its input ends. */
const BACKER = `
  const fs = require("node:fs");
  const [entry, open, dir] = process.argv.slice(1);
  require(entry)[open](dir).then((store) => {
    for (const name of fs.readdirSync(dir, { recursive: true }))
      if (fs.statSync(dir + "/" + name).isFile()) fs.readFileSync(dir + "/" + name);
    console.log("held");
    process.stdin.resume().on("end", () => store.close());
  }, (error) => console.log(error.message));
`;
const PERMISSION = process.allowedNodeEnvironmentFlags.has("--permission")
  ? "--permission"
  : "--experimental-permission";
const RIGHTS = [
  PERMISSION,
  "--allow-fs-read=*",
  "--allow-addons",
  ...["--allow-net"].filter((flag) => process.allowedNodeEnvironmentFlags.has(flag)),
];

const OPENERS = [
  ["cadastre/level", "openLevelStore"],
  ["cadastre/fence", "openNodeData"],
];
const SETTINGS = ["with flock", "without flock", "without the right to start it"];

test.each(OPENERS.flatMap((opener) => SETTINGS.map((setting) => [...opener, setting])))(
  "%s %s, %s, keeps a second process out after a backup, until the first is killed",
  async (entry, open, setting) => {
    const parent = testFolder();
    const isConfined = setting.includes("right");
    const flags = isConfined ? [...RIGHTS, `--allow-fs-write=${parent}/*`] : [];
    const args = [...flags, "-e", BACKER, entry, open, join(parent, "data")];
    const options = { cwd: ROOT, env: setting === "without flock" ? { PATH: "" } : {} };
    const first = startProgram(process.execPath, args, { ...options, hasInput: true });
    await until(() => first.stdout() !== "");
    expect(first.stdout()).toBe("held\n");
    expect(await outputOf(startProgram(process.execPath, args, options))).toContain(
      "by another process",
    );
    first.child.kill("SIGKILL");
    await first.ended;
    expect(first.stderr().includes("--allow-child-process")).toBe(
      isConfined && open === "openNodeData",
    );
    expect(await outputOf(startProgram(process.execPath, args, options))).toMatch(/^held/);
  },
);
