// A cluster of the released build is upgraded one server at a time, under load from the released
// library. The tests are the steps of one upgrade and run in order.
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { SUPPORTED_VERSION } from "../../../src/common/base/cluster-version.ts";
import type { StatusJson } from "../../../src/directory/admin/status-json.ts";
import { BINARY, type Build, releasedBuild } from "../../kit/processes/builds.ts";
import type { Running } from "../../kit/processes/child.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { demoNodeWithStore, NodeGroup } from "../../kit/processes/nodes.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { type Load, startLoad } from "./load.ts";

/** Both groups take snapshots often, and drop the log before them. */
const SMALL_LOG = { storage: { checkpointBytesMin: 1_024, logTrailingBytes: 0 } };
const STEP_MS = 300_000;

const upgraded = new Set<number>();
let released: Build;
let cluster: RealCluster;
let oldCli: Verbs;
let newCli: Verbs;
let oldNode: Running;
let oldWatch: Running;
let load: Load;

beforeAll(async () => {
  released = await releasedBuild("0.1.0");
  const binaryOf = (id: number): string => (upgraded.has(id) ? BINARY : released.binary);
  cluster = await RealCluster.start(3, SMALL_LOG, { binaryOf });
  oldCli = new Verbs(released.binary, cluster.endpoints);
  newCli = cluster.verbs;
  // The lease is long because a lapsed range of a manual keyspace would stay unowned.
  await oldCli.must("keyspace create kv --kind hash --partitions 4 --data shared --lease 20s");
  const program = await demoNodeWithStore(oldCli, cluster.dir);
  const nodes = new NodeGroup(cluster.endpoints, cluster.dir, program);
  [oldNode] = await Promise.all([nodes.start("old", released), nodes.start("new")]);
  await oldCli.must("grant --all --to old,new");
  oldWatch = oldCli.spawn("watch --keyspace kv");
  load = await startLoad(released, cluster.endpoints, "kv");
  await load.progress();
}, STEP_MS);

afterAll(() => {
  (load as Load | undefined)?.close();
});

async function restart(id: number, build: "released" | "current"): Promise<void> {
  expect(await cluster.terminate(id)).toBe(0);
  await load.progress();
  if (build === "current") upgraded.add(id);
  else upgraded.delete(id);
  await cluster.startServer(id);
  await cluster.waitReady();
  await Promise.all([0, 1].map((group) => lead(id, group)));
  await load.progress();
}

/** Only a leader writes the log and raises the version, so each build has to lead the others. */
async function lead(id: number, group: number): Promise<void> {
  // A transfer fails while the server is still catching up.
  const line = `cluster transfer-leader --group ${group} --to ${id}`;
  await until(async () => (await oldCli.run(line)).exit === 0, WAIT_MS);
}

/** Fills both logs until the running process of this server has written a snapshot of each. */
async function untilSnapshots(id: number): Promise<void> {
  const groups = async (): Promise<StatusJson["groups"]> => {
    let status: StatusJson | undefined;
    await until(async () => (status = await cluster.status(id)) !== undefined, WAIT_MS);
    return (status as StatusJson).groups;
  };
  const before = await groups();
  const hasSnapshots = async (): Promise<boolean> => {
    const padding = { keyspace: "padding", importId: "padding" };
    const keys = [Buffer.of(), Buffer.alloc(4_000, 1)];
    const rows = keys.map((startKey) => ({ startKey, intendedNodeId: undefined }));
    await load.client.keyspaces.stageImport({ ...padding, part: 0, rows });
    await load.client.keyspaces.abortImport(padding);
    return (await groups()).every(
      ({ snapshotIndex }, at) => Number(snapshotIndex) > Number(before[at]?.lastIndex),
    );
  };
  await oldCli.must("keyspace create padding");
  await until(hasSnapshots, WAIT_MS);
}

describe("a rolling upgrade", { timeout: STEP_MS }, () => {
  test("an upgraded server can be rolled back, also after it has taken snapshots", async () => {
    await restart(1, "current");
    await untilSnapshots(1);
    await restart(1, "released");
    // While server 2 is down, every write needs the server that was rolled back.
    await restart(2, "current");
  });

  test("while one old server is left, status says so and new features are refused", async () => {
    await restart(1, "current");
    const status = await newCli.must("status");
    expect(status).toContain("cluster version 1 (the next waits for server 3)");
    expect(status.match(/^\d .* \(\d\) /gm)?.map((row) => row.at(-3))).toEqual(
      [SUPPORTED_VERSION, SUPPORTED_VERSION, 1].map(String),
    );
    const features = [
      ["keyspace update kv --placement auto", "automatic placement"],
      ["keyspace create other --placement auto", "automatic placement"],
      ["node drain old", "draining a node"],
      ["node remove write-0", "removing a node"],
      ["keyspace delete padding --yes", "deleting a keyspace"],
    ] as const;
    // Through a new server, and through the old one, which would ignore fields it does not know.
    for (const endpoint of [cluster.endpoints.slice(0, 1), cluster.endpoints.slice(2)]) {
      const cli = new Verbs(BINARY, endpoint);
      const refusals = features.map(async ([line, feature]) => {
        const { exit, stderr, stdout } = await cli.run(line);
        expect({ exit, stdout }, line).toEqual({ exit: 6, stdout: "" });
        expect(stderr).toMatch(
          new RegExp(`^cadastre: ${feature} needs cluster version 2.*upgrade .*every server.*\n$`),
        );
      });
      await Promise.all(refusals);
    }
    expect(JSON.parse(await newCli.must("keyspace list -o json"))).toMatchObject({
      keyspaces: ["kv", "padding"].map((name) => ({ name, placement: "manual", deleting: false })),
    });
  });

  test("after the last server, the version rises and an old node's ranges fail over", async () => {
    await restart(3, "current");
    await until(
      async () => (await cluster.metric(3, "cadastre_cluster_version")) === SUPPORTED_VERSION,
      WAIT_MS,
    );
    expect(await newCli.must("status")).toContain(`, cluster version ${SUPPORTED_VERSION}\n`);
    await newCli.must("keyspace update kv --placement auto");
    await newCli.must("keyspace delete padding --yes");
    const owners = async (): Promise<string> => {
      const { ranges } = await load.client.directory.listRanges({ keyspace: "kv" });
      return ranges.map(({ descriptor }) => descriptor.owner?.nodeId).join();
    };
    expect(await owners()).toBe("old,old,new,new");
    oldNode.child.kill("SIGKILL");
    await until(async () => (await owners()) === "new,new,new,new", WAIT_MS);
    await load.progress();
  });

  test("the released CLI still reads, and its watch has seen the failover", async () => {
    await newCli.must("node drain old");
    const lines = ["status", "keyspace list", "node list", "range list kv"];
    const runs = await Promise.all(lines.map((line) => oldCli.run(line)));
    expect(runs).toMatchObject(lines.map(() => ({ exit: 0, stderr: "" })));
    expect(runs[3]?.stdout.match(/ new\b/g)).toHaveLength(4);
    await oldWatch.says(" -> new  granted");
    oldWatch.child.kill("SIGTERM");
    expect(await oldWatch.ended).toEqual({ code: 0, signal: null });
  });

  test("no write has failed, and no acknowledged write is lost", async () => {
    expect(await load.lostWrites()).toEqual([]);
  });
});
