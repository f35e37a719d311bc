/**
 * What earlier releases make of a storage node's files after today's library has had them. They
 * open the node's own data, and 0.3.0 rejects a mover's store without harming it.
 */

import { cpSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Epoch } from "../../src/common/base/brands.ts";
import { WHOLE_SPAN } from "../../src/common/base/span.ts";
import { connect } from "../../src/index.ts";
import * as nodeData from "../../src/library/fence/stores/node-data.ts";
import * as level from "../../src/library/level/index.ts";
import * as holdings from "../../src/library/replication/holdings/holdings.ts";
import { openStore } from "../../src/library/replication/store/open-store.ts";
import { VirtualClock } from "../../src/testing/index.ts";
import {
  CLUSTER_VERSIONS,
  LAST_RELEASE,
  moduleOf,
  type Release,
  releasedBuild,
  TODAY,
} from "../kit/processes/builds.ts";
import { freshFolder } from "../kit/processes/cleanups.ts";
import { RealCluster } from "../kit/processes/cluster.ts";
import { NodeGroup } from "../kit/processes/nodes.ts";
import { WAIT_MS } from "../kit/processes/waiting.ts";
import {
  counterNode,
  Counters,
  COUNTERS_DATA,
  COUNTERS_DATA_0_4,
  COUNTERS_DATA_0_5,
  COUNTERS_DATA_0_6,
  COUNTERS_DATA_0_7,
  repeated,
  SOLE,
  throughRoutes,
} from "./counters/counters.ts";

const released = await releasedBuild("0.3.0");
const today = { ...level, ...holdings };
const old = {
  ...moduleOf<typeof level>(released, "level/index.js"),
  ...moduleOf<typeof holdings>(released, "mover/holdings.js"),
};
const UNREADABLE = "#holdings cannot be read; use the release that wrote it";
const RECORDED = [
  ["0.3.0", COUNTERS_DATA],
  ["0.4.0", COUNTERS_DATA_0_4],
  ["0.5.0", COUNTERS_DATA_0_5],
  ["0.6.0", COUNTERS_DATA_0_6],
  ["0.7.0", COUNTERS_DATA_0_7],
] as const;

async function openNodeDataWith(release: Release, dir: string): Promise<nodeData.NodeData> {
  const build = await releasedBuild(release);
  return moduleOf<typeof nodeData>(build, "fence/stores/node-data.js").openNodeData(dir);
}

/** A node's directory as a release has left it. */
function releasedNode(data: string = COUNTERS_DATA): string {
  const dir = freshFolder();
  cpSync(path.join(data, "a"), dir, { recursive: true });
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

test("a store that 0.3.0 can read itself is rejected by its holdings", async () => {
  const store = await old.openLevelStore(path.join(releasedNode(), "values"));
  await today.Holdings.load(store);
  await expect(old.Holdings.load(store)).rejects.toThrow(UNREADABLE);
  await store.close();
});

test.each(RECORDED)("node data goes back to %s with its id and epochs", async (release, data) => {
  const dir = releasedNode(data);
  const upgraded = await nodeData.openNodeData(dir);
  await upgraded.noteStore?.(7);
  await upgraded.remember([{ keyspace: "new", span: WHOLE_SPAN, epoch: 9 as Epoch }]);
  await upgraded.close();
  const back = await openNodeDataWith(release, dir);
  expect([back.dataUuid, back.highWater("new", WHOLE_SPAN)]).toEqual([upgraded.dataUuid, 9]);
  await back.close();
});

test("0.6.0 keeps the lineage of node data that remembers generations and purges", async () => {
  const [dir, lineage] = [freshFolder(), "1".repeat(32)];
  const record = {
    lineage,
    unproven: [],
    seen: undefined,
    generations: [{ generation: 1, generationId: "2".repeat(32), lineage }],
    purges: [{ keyspace: "kv", epochFloor: 0 as Epoch, upTo: 9 as Epoch }],
  };
  const data = await nodeData.openNodeData(dir);
  await data.lineage?.write(record);
  await data.close();
  const again = await nodeData.openNodeData(dir);
  expect(again.lineage?.stored).toEqual(record);
  await again.close();
  const back = await openNodeDataWith("0.6.0", dir);
  expect(back.lineage?.stored?.lineage).toBe(lineage);
  await back.noteStore?.(7);
  await back.close();
  const forth = await nodeData.openNodeData(dir);
  expect(forth.lineage?.stored?.lineage).toBe(lineage);
  await forth.close();
});

test.each(RECORDED)("%s opens node data that records its clusters", async (release) => {
  const dir = freshFolder();
  const data = await nodeData.openNodeData(dir);
  await data.origins?.note(["kv"], "c1");
  await data.remember([{ keyspace: "kv", span: WHOLE_SPAN, epoch: 7 as Epoch }]);
  await data.close();
  const reopened = await openNodeDataWith(release, dir);
  expect([reopened.dataUuid, reopened.highWater("kv", WHOLE_SPAN)]).toEqual([data.dataUuid, 7]);
  await reopened.close();
});

test("a store with an identity goes back to 0.4.0, and is its node's own afterwards", async () => {
  const [dir, build, clock] = [
    releasedNode(COUNTERS_DATA_0_4),
    await releasedBuild("0.4.0"),
    new VirtualClock(),
  ];
  const startToday = async () => {
    const [data, store] = [
      await nodeData.openNodeData(dir),
      await level.openLevelStore(`${dir}/values`),
    ];
    const opened = await openStore(
      store,
      { nodeId: "a", data, epochs: data, isLocal: () => true },
      clock,
    );
    await Promise.all([data.close(), store.close()]);
    expect([opened.identity.kind, opened.emptiedEpoch]).toEqual(["own", 0]);
    return opened.holdings.all().length;
  };
  const count = await startToday();
  const data = await openNodeDataWith("0.4.0", dir);
  const store = await moduleOf<typeof level>(build, "level/index.js").openLevelStore(
    `${dir}/values`,
  );
  type Opener = { openStore(...parts: unknown[]): ReturnType<typeof openStore> };
  const opener = moduleOf<Opener>(build, "replication/store/open-store.js");
  const opened = await opener.openStore(store, data, "a", clock, undefined, data);
  expect([opened.emptiedEpoch, opened.holdings.all().length]).toEqual([0, count]);
  // This rewrites the directory's record without the ids.
  await data.origins?.note(["new"], "c1");
  await Promise.all([data.close(), store.close()]);
  expect(await startToday()).toBe(count);
});

// Whole nodes run here, so the directory has every record that today's library writes in service.
test("a node that today's library has started goes back to the last release, and forward again", async () => {
  // At a higher fleet version, a node of that release could not register.
  const cluster = await RealCluster.start(1, { maxClusterVersion: CLUSTER_VERSIONS[LAST_RELEASE] });
  const cadastre = connect(cluster.endpoints, { timeoutMs: WAIT_MS });
  onTestFinished(() => cadastre.close());
  const nodes = new NodeGroup(cluster.endpoints, freshFolder(), counterNode());
  await nodes.start("a", TODAY);
  await cadastre.ensureKeyspace(SOLE, { partitions: 2, data: "local", replicas: 1 });
  const counters = new Counters();
  const send = throughRoutes(await cadastre.routes(SOLE));
  await counters.incrementEach(send);
  const last = await releasedBuild(LAST_RELEASE);
  for (const build of [last, TODAY, last]) {
    await nodes.stop("a", "SIGKILL");
    await nodes.start("a", build);
    expect(await repeated(send, counters.acknowledged)).toEqual(counters.acknowledged);
    await counters.incrementEach(send);
    expect(await counters.faults(send)).toEqual([]);
  }
});
