// Nodes on real stores, in virtual time that is slow enough for a disk.
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { compareStrings } from "../../../src/common/base/collections/ordered-map.ts";
import type { StorageNode } from "../../../src/index.ts";
import { type LevelStore, openLevelStore } from "../../../src/library/level/index.ts";
import { createTestCluster, VirtualClock } from "../../../src/testing/index.ts";
import { there } from "../../kit/there.ts";
import { ALL } from "../../library/level/stores.ts";
import { testFolder as freshFolder } from "../../kit/folders.ts";
import { pace, until, WAIT_MS } from "../../kit/processes/waiting.ts";

const KEYS = Array.from({ length: 60 }, (_, key) => `k${key}`);
const PATIENT = { deadlineMs: 600_000 };

function valueOf(key: string): string {
  return createHash("shake128", { outputLength: 600 }).update(key).digest("base64");
}

function flipInLargest(folder: string): void {
  const files = readdirSync(folder).map((name) => path.join(folder, name));
  const file = there(files.toSorted((a, b) => statSync(b).size - statSync(a).size)[0]);
  const bytes = readFileSync(file);
  const index = bytes.lastIndexOf(valueOf("k30").slice(100, 120));
  bytes[index] = there(bytes[index]) ^ 1;
  writeFileSync(file, bytes);
}

const HARMS: Record<string, (folder: string) => unknown> = {
  "a flipped bit in the write-ahead log": flipInLargest,
  "a flipped bit in a table": async (folder) => {
    await (await openLevelStore(folder)).close();
    flipInLargest(folder);
  },
  "a lost manifest": (folder) => rmSync(path.join(folder, "CURRENT")),
};

test.each(Object.entries(HARMS))(
  "after %s of the owner, every read is right and the copy is rebuilt",
  async (_, harm) => {
    const [root, clock] = [freshFolder(), new VirtualClock()];
    const cluster = createTestCluster({ clock });
    const [cadastre, running] = [cluster.connect(), { isOn: true }];
    const ticking = (async () => {
      while (running.isOn) await Promise.all([clock.advance(20), pace(2)]);
    })();
    const nodes = new Map<string, { node: StorageNode; store: LevelStore }>();
    onTestFinished(async () => {
      await cluster.close();
      running.isOn = false;
      await Promise.all([ticking, ...[...nodes.values()].map(({ store }) => store.close())]);
    });
    const start = async (id: string): Promise<void> => {
      const store = await openLevelStore(path.join(root, id));
      const options = { id, address: `${id}:80`, dataDir: id, copyTimeoutMs: 30_000 };
      const node = await cadastre.join({ keyspaces: "all", ...options, mover: store });
      node.on("warning", () => {});
      node.http(async (context, { method }) =>
        method === "PUT" ? store.put(context, context.body) : { body: await store.get(context) },
      );
      nodes.set(id, { node, store });
    };
    const range = async () =>
      there((await cadastre.client.directory.listRanges({ keyspace: "kv" })).ranges[0]).descriptor;
    const isWhole = async (): Promise<boolean> =>
      (await range()).replicas.filter(({ inSync }) => inSync).length === 3 &&
      [...nodes.values()].every(({ store }) => store.damage.in(ALL) === undefined);
    await cadastre.ensureKeyspace("kv", { kind: "range", replicas: 3, minInSync: 2 });
    for (const id of "abc") await start(id);
    await until(isWhole, WAIT_MS);
    const routes = await cadastre.routes("kv");
    for (const key of KEYS)
      await routes.fetch(key, { method: "PUT", body: valueOf(key), ...PATIENT });

    const id = there((await range()).owner).nodeId;
    await there(nodes.get(id)).node.abandon();
    await there(nodes.get(id)).store.close();
    await harm(path.join(root, id));
    await start(id);
    const read = KEYS.map(async (key) => (await routes.fetch(key, PATIENT)).text());
    expect(await Promise.all(read)).toEqual(KEYS.map(valueOf));
    const valuesAt = async (store: LevelStore): Promise<string[]> => {
      const page = await store.snapshot(ALL, 1e9).catch(() => undefined);
      return page?.entries.map(({ value }) => String(value)).toSorted(compareStrings) ?? [];
    };
    const { store } = there(nodes.get(id));
    const patience = { timeout: 60_000, interval: 50 };
    await expect
      .poll(() => valuesAt(store), patience)
      .toEqual(KEYS.map(valueOf).toSorted(compareStrings));
    await expect.poll(isWhole, patience).toBe(true);
  },
  150_000,
);
