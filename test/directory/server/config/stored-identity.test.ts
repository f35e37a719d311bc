// Which configurations open a data directory, and as which cluster (law 47).
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { StorageError } from "../../../../src/common/disk/errors.ts";
import { loadConfig } from "../../../../src/directory/server/config/load.ts";
import {
  openDataStore,
  withStoredId,
} from "../../../../src/directory/server/process/data-store.ts";
import { hardStateOf, stepOf } from "../../../kit/conformance/log-steps.ts";
import { recordingLogger } from "../../../integration/net/support.ts";
import { testFolder } from "../../../kit/folders.ts";
import { submitAndWait } from "../../storage/level-harness.ts";

const ID = "f".repeat(32);

function listOf(count: number, host = "old") {
  return Array.from({ length: count }, (_, at) => {
    const [grpc, peer, http] = [1, 2, 3].map((port) => `${host}-${at + 1}:${port}`);
    return { id: at + 1, grpc, peer, http };
  });
}

function load(dataDir: string, more: object, holdsStore = true) {
  const cluster = { name: "demo", servers: listOf(3), ...more };
  const file = { name: "s.yaml", text: JSON.stringify({ server: { id: 1, dataDir }, cluster }) };
  return loadConfig({ file, env: {}, flags: {}, holdsStore: () => holdsStore });
}

function configOf(dataDir: string, more = {}) {
  const loaded = load(dataDir, more);
  return loaded.ok ? loaded.value.config : expect.fail(loaded.error.join());
}

async function start(dataDir: string, more = {}, use?: "admit" | "vote") {
  const config = configOf(dataDir, more);
  const opened = await openDataStore(config, recordingLogger(), () => expect.unreachable());
  if (use === "admit") await opened.memory.admit();
  if (use === "vote")
    await submitAndWait(opened.store, stepOf({ hardState: hardStateOf(1, undefined, 0) }));
  await opened.store.close();
  const { id } = (await withStoredId(config, opened)).cluster;
  return { id, store: opened.identity.storeUuid, isJoined: opened.isJoined };
}

test.each(["admit", "vote"] as const)(
  "a store that was used (%s) holds under any list",
  async (use) => {
    const dir = testFolder();
    const first = await start(dir, {}, use);
    for (const servers of [listOf(3, "new"), listOf(1), listOf(4), listOf(5)])
      expect(await start(dir, { servers })).toEqual(first);
    expect(await start(dir, { join: true })).toEqual(first);
  },
);

test("the volume of another cluster is refused, and cluster.id allows a new name", async () => {
  const dir = testFolder();
  const first = await start(dir, {}, "admit");
  await expect(start(dir, { name: "prod" })).rejects.toThrow(`demo (${first.id}), not to prod`);
  await expect(start(dir, { id: ID })).rejects.toThrow(`not to ${ID}`);
  expect(await start(dir, { name: "prod", id: first.id })).toEqual(first);
  expect(await start(dir, { name: "prod" })).toEqual(first);
});

test.each([undefined, "", "\0\0\0", `${ID} demo\n`])(
  "a name file of %j proves nothing",
  async (text) => {
    const dir = testFolder();
    const first = await start(dir, {}, "admit");
    rmSync(join(dir, "cluster-name"));
    if (text !== undefined) writeFileSync(join(dir, "cluster-name"), text);
    const moved = { servers: listOf(3, "new") };
    await expect(start(dir, moved)).rejects.toThrow("set cluster.id to its id");
    expect(await start(dir)).toEqual(first);
    expect(await start(dir, moved)).toEqual(first);
  },
);

test("a quarantined server that has moved still answers for its cluster", async () => {
  const dir = testFolder();
  const { id } = await start(dir, {}, "admit");
  const error = new StorageError("damaged", { dir, what: "rotten" });
  expect((await withStoredId(configOf(dir, { servers: listOf(5) }), error)).cluster.id).toBe(id);
});

test("a first start can be corrected, and the unused stores are kept aside", async () => {
  const dir = testFolder();
  const mistyped = await start(dir, { servers: listOf(3, "typo") });
  expect(await start(dir, { servers: listOf(2) })).toEqual(mistyped);
  expect((await start(dir)).id).toBe(configOf(dir).cluster.id);
  expect(await start(dir, { id: ID })).toMatchObject({ id: ID, isJoined: false });
  const joining = await start(dir, { id: ID, join: true });
  expect(joining).toMatchObject({ id: ID, isJoined: true });
  expect(await start(dir, { servers: listOf(1) })).toEqual(joining);
  expect(readdirSync(dir).filter((name) => name.startsWith("before-"))).toHaveLength(3);
});

test.each([{ servers: listOf(2) }, { join: true }, { join: true, id: ID, servers: listOf(1) }])(
  "the rules of a first start hold only for an empty directory (%#)",
  (more) => {
    expect([load("/data", more, false).ok, load("/data", more, true).ok]).toEqual([false, true]);
  },
);

test("a founder that has met a peer is the same store after a typo", async () => {
  const dir = testFolder();
  const open = () => openDataStore(configOf(dir), recordingLogger(), () => expect.unreachable());
  const first = await open();
  await first.memory.remember(2, "store of 2");
  await first.store.close();
  await start(dir, { name: "dmeo" });
  const again = await open();
  await again.store.close();
  expect([again.identity, again.memory.storeOf(2)]).toEqual([first.identity, "store of 2"]);
});
