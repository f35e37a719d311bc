/**
 * What the last release makes of a storage node's files after today's library has had them. It
 * opens the node's own data, and rejects a mover's store without harming it.
 */

import { cpSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import type { Epoch } from "../../src/common/base/brands.ts";
import { WHOLE_SPAN } from "../../src/common/base/span.ts";
import * as nodeData from "../../src/library/fence/stores/node-data.ts";
import * as level from "../../src/library/level/index.ts";
import * as holdings from "../../src/library/replication/holdings/holdings.ts";
import { LAST_RELEASE, moduleOf, releasedBuild } from "../kit/processes/builds.ts";
import { freshFolder } from "../kit/processes/cleanups.ts";
import { COUNTERS_DATA } from "./counters/counters.ts";

const released = await releasedBuild(LAST_RELEASE);
const today = { ...level, ...holdings };
const old = {
  ...moduleOf<typeof level>(released, "level/index.js"),
  ...moduleOf<typeof holdings>(released, "mover/holdings.js"),
  ...moduleOf<typeof nodeData>(released, "fence/stores/node-data.js"),
};
const UNREADABLE = "#holdings cannot be read; use the release that wrote it";

/** A node's directory as the last release has left it. */
function releasedNode(): string {
  const dir = freshFolder();
  cpSync(path.join(COUNTERS_DATA, "a"), dir, { recursive: true });
  return dir;
}

/** Opens a store as a node does at its start, and returns how many ranges it holds. */
async function start(
  build: typeof today,
  dir: string,
  work?: (store: level.LevelStore) => Promise<unknown>,
): Promise<number> {
  const store = await build.openLevelStore(path.join(dir, "values"));
  try {
    const { length } = (await build.Holdings.load(store)).all();
    await work?.(store);
    return length;
  } finally {
    await store.close();
  }
}

test.each([
  ["has only started", undefined, UNREADABLE],
  [
    "has written",
    (store: level.LevelStore) =>
      store.write({ namespace: "kv", entries: [{ key: Buffer.of(1), value: Buffer.of(2) }] }),
    "a record of the change log is damaged",
  ],
])("a cadastre/level node that %s cannot go back, and can go on", async (_, work, error) => {
  const dir = releasedNode();
  const count = await start(old, dir);
  expect(count).toBeGreaterThan(0);
  await start(today, dir, work);
  await expect(start(old, dir)).rejects.toThrow(error);
  expect(await start(today, dir)).toBe(count);
});

test("a store that the last release can read itself is rejected by its holdings", async () => {
  const store = await old.openLevelStore(path.join(releasedNode(), "values"));
  await today.Holdings.load(store);
  await expect(old.Holdings.load(store)).rejects.toThrow(UNREADABLE);
  await store.close();
});

test("a node's own data goes back with its identity and its epochs", async () => {
  const dir = releasedNode();
  const upgraded = await nodeData.openNodeData(dir);
  await upgraded.noteStore?.(7);
  await upgraded.remember([{ keyspace: "new", span: WHOLE_SPAN, epoch: 9 as Epoch }]);
  await upgraded.close();
  const back = await old.openNodeData(dir);
  expect([back.dataUuid, back.highWater("new", WHOLE_SPAN)]).toEqual([upgraded.dataUuid, 9]);
  await back.close();
});

test("the last release opens node data that records its clusters", async () => {
  const dir = freshFolder();
  const data = await nodeData.openNodeData(dir);
  await data.origins?.note(["kv"], "c1");
  await data.remember([{ keyspace: "kv", span: WHOLE_SPAN, epoch: 7 as Epoch }]);
  await data.close();
  const reopened = await old.openNodeData(dir);
  expect([reopened.dataUuid, reopened.highWater("kv", WHOLE_SPAN)]).toEqual([data.dataUuid, 7]);
  await reopened.close();
});
