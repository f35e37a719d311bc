import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openStore, storageErrorOf, withUsedStore } from "../../storage/level-harness.ts";
import { startLoneServer } from "../cli/lone-server.ts";
import { BINARY, ROOT } from "../../kit/processes/builds.ts";
import { startProgram } from "../../kit/processes/child.ts";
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

// LevelDB's lock is lost if the process closes any descriptor of LOCK. A server runs nobody else's
// code, so it is enough that its own checks, checkpoints and compactions never open that file.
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
