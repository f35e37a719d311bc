// The manual's way back: all servers of the last release are upgraded with `maxClusterVersion`,
// rolled back, and upgraded for good, under load. The tests are these steps and run in order.
import path from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { SUPPORTED_VERSION } from "../../../src/common/base/cluster-version.ts";
import type { StatusJson } from "../../../src/directory/admin/status-json.ts";
import {
  LAST_RELEASE,
  BINARY,
  CLUSTER_VERSIONS,
  releasedBuild,
} from "../../kit/processes/builds.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { demoNodeWithStore, NodeGroup } from "../../kit/processes/nodes.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { type Load, startLoad } from "./load.ts";

const IDS = [1, 2, 3];
/** Both groups take snapshots often, drop the log before them, and compare their replicas. */
const CONFIG = {
  storage: { checkpointBytesMin: 1_024, logTrailingBytes: 0 },
  integrity: { checkEveryMs: 1_000 },
};
const STEP_MS = 300_000;

const released = await releasedBuild(LAST_RELEASE);
const oldVersion = CLUSTER_VERSIONS[LAST_RELEASE];
const heldBy = (ids: string): string => ` (held by maxClusterVersion on server ${ids})`;
let binary = released.binary;
let hold = "";
const cluster = await RealCluster.prepare(3, CONFIG, {
  binaryOf: () => binary,
  envOf: () => ({ CADASTRE_MAX_CLUSTER_VERSION: hold }),
});
const oldCli = new Verbs(released.binary, cluster.endpoints);
const newCli = cluster.verbs;
const at = (name: string): string => path.join(cluster.dir, name);
let load: Load;
let firstGrants: string[];

beforeAll(async () => {
  await cluster.startServers();
  await cluster.waitReady();
  // A range of this manual keyspace would stay unowned after a lapse.
  await oldCli.must("keyspace create kv --kind hash --partitions 4 --data shared");
  const program = await demoNodeWithStore(oldCli, cluster.dir);
  const nodes = new NodeGroup(cluster.endpoints, cluster.dir, program);
  await Promise.all([
    nodes.start("old", released),
    nodes.start("new"),
    oldCli.must("keyspace create padding"),
  ]);
  await oldCli.must("grant --all --keyspace kv --to old,new");
  load = await startLoad(released, cluster.endpoints, "kv");
  await load.progress();
  firstGrants = await grants();
}, STEP_MS);

afterAll(() => {
  (load as Load | undefined)?.close();
});

async function grants(): Promise<string[]> {
  const { ranges } = await load.client.directory.listRanges({ keyspace: "kv" });
  return ranges.map(({ descriptor }) => `${descriptor.owner?.nodeId} ${descriptor.epoch}`);
}

/** With the binary and the variable as they are now. */
async function restart(...ids: number[]): Promise<void> {
  for (const id of ids) {
    expect(await cluster.terminate(id)).toBe(0);
    await cluster.startServer(id);
    await cluster.waitReady();
    await load.progress();
  }
}

/** Fills both logs until every server has a snapshot of each that is newer than this call. */
async function untilSnapshots(): Promise<void> {
  const groups = async (): Promise<StatusJson["groups"]> => {
    const statuses = await Promise.all(IDS.map((id) => cluster.status<StatusJson>(id)));
    return statuses.flatMap((status) => status?.groups ?? []);
  };
  let before: StatusJson["groups"] = [];
  await until(async () => (before = await groups()).length === 6, WAIT_MS);
  const padding = { keyspace: "padding", importId: "padding" };
  const keys = [Buffer.of(), Buffer.alloc(4_000, 1)];
  const rows = keys.map((startKey) => ({ startKey, intendedNodeId: undefined }));
  const node = { dataUuid: "0".repeat(32), addresses: ["127.0.0.1:1"], zone: "", capacity: 0 };
  await until(async () => {
    await load.client.keyspaces.stageImport({ ...padding, part: 0, rows });
    await load.client.keyspaces.abortImport(padding);
    await load.client.ownership.register({ ...node, nodeId: "padding", labels: {} });
    const now = await groups();
    return before.every((one, nth) => Number(now[nth]?.snapshotIndex) > Number(one.lastIndex));
  }, WAIT_MS);
}

function untilVersion(version: number): Promise<void> {
  return until(async () => {
    const seen = await Promise.all(IDS.map((id) => cluster.metric(id, "cadastre_cluster_version")));
    return seen.every((one) => one === version);
  }, WAIT_MS);
}

test("the version is held when all are upgraded", { timeout: STEP_MS }, async () => {
  await untilVersion(oldVersion);
  [binary, hold] = [BINARY, String(oldVersion)];
  await restart(...IDS);
  await untilSnapshots();
  await newCli.must("backup save", at("held.backup"));
  expect(await newCli.must("status")).toContain(
    `cluster version ${oldVersion}${heldBy("1, 2, 3")}`,
  );
});

test("the old release runs again, and reads the backup", { timeout: STEP_MS }, async () => {
  binary = released.binary;
  await restart(...IDS);
  await untilVersion(oldVersion);
  await oldCli.must("backup verify", at("held.backup"));
});

test(
  "after the next upgrade, the version rises with the last hold",
  { timeout: STEP_MS },
  async () => {
    [binary, hold] = [BINARY, String(oldVersion)];
    await restart(1);
    hold = "";
    await restart(2, 3);
    expect(await newCli.must("status")).toContain(`${oldVersion}${heldBy("1")}`);
    await restart(1);
    await untilVersion(SUPPORTED_VERSION);
    await newCli.must("keyspace update padding --replicas 1");
  },
);

test("no lease and no write was lost", { timeout: STEP_MS }, async () => {
  expect(there(firstGrants[0])).toMatch(/^old /);
  expect(await grants()).toEqual(firstGrants);
  expect(await load.lostWrites()).toEqual([]);
});
