import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { CONFIG_DEFAULTS, type ServerConfig } from "../../../src/directory/server/config/schema.ts";
import {
  openDataStore,
  type OpenedDataStore,
} from "../../../src/directory/server/process/data-store.ts";
import { writeDisowned } from "../../../src/directory/storage/data-dir.ts";
import { isDistrust } from "../../../src/common/disk/errors.ts";
import { NodeFileStore } from "../../../src/common/disk/node-files.ts";
import { hardStateOf, pointOf, positionOf, stepOf } from "../../kit/conformance/log-steps.ts";
import { recordingLogger } from "../../integration/net/support.ts";
import { storageErrorOf, submitAndWait } from "../storage/level-harness.ts";
import { testFolder } from "../../kit/folders.ts";

function configOf(dataDir: string): ServerConfig {
  const servers = [1, 2, 3].map((id) => ({ id }));
  const config = { server: { id: 1, dataDir }, cluster: { id: "c1", servers }, shards: 1 };
  return { ...CONFIG_DEFAULTS, ...config } as unknown as ServerConfig;
}

function open(dataDir: string): Promise<OpenedDataStore> {
  return openDataStore(configOf(dataDir), recordingLogger(), () => expect.unreachable());
}

test("a first start makes a store of all groups, which no other server knows yet", async () => {
  const dir = testFolder();
  const made = await open(join(dir, "data"));
  expect(made.isAdmitted).toBe(false);
  expect(made.replicas.map(({ group }) => group)).toEqual([0, 1]);
  expect(made.replicas[0]?.configuration.voters).toEqual([1, 2, 3]);
  await made.store.close();
  const again = await open(join(dir, "data"));
  expect(again.identity).toEqual(made.identity);
  await again.store.close();
});

test.each([
  [false, [0, 1, 2, 3]],
  [true, [0, 1]],
])(
  "with three shards in its file and join %s, a store has the groups %j",
  async (joins, groups) => {
    const base = configOf(testFolder());
    const config = {
      ...base,
      shards: 3,
      cluster: { ...base.cluster, join: joins, isIdGiven: true },
    };
    const made = await openDataStore(config, recordingLogger(), () => expect.unreachable());
    await made.store.close();
    expect(made.replicas.map(({ group }) => group)).toEqual(groups);
  },
);

test("a log whose snapshot is lost is damaged: what it stood for is gone (law 30)", async () => {
  const dir = testFolder();
  const { store } = await open(dir);
  const position = positionOf(7, 1);
  const hardState = hardStateOf(1, undefined, 7);
  await submitAndWait(store, stepOf({ hardState, snapshot: pointOf(position), base: position }));
  await store.close();
  for (let start = 0; start < 2; start++) {
    const error = await storageErrorOf(open(dir), "damaged");
    expect(isDistrust(error)).toBe(true);
    expect(error.place).toEqual({ group: 0, index: 7 });
  }
  mkdirSync(join(dir, "snapshots"));
  writeFileSync(join(dir, "snapshots", "0-7-1-70.snapshot"), "cadasnap");
  await storageErrorOf(open(dir), "damaged");
});

test("a store that others disowned stays disowned, whoever remembers", async () => {
  const dir = testFolder();
  await (await open(dir)).store.close();
  await writeDisowned(new NodeFileStore(dir), "server 2 saw more");
  for (let start = 0; start < 2; start++) {
    const error = await storageErrorOf(open(dir), "disowned");
    expect(error.message).toMatch(/server 2 saw more/);
    expect(isDistrust(error)).toBe(true);
  }
  expect(existsSync(join(dir, "raft"))).toBe(true);
});
