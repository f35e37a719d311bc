// Servers of this release meet a cluster of 0.7.0 that is held at version 7. The tests are the
// steps of one upgrade and run in order.
import { cp, rm } from "node:fs/promises";
import { afterEach, beforeAll, expect, test } from "vitest";
import { SUPPORTED_VERSION } from "../../../src/common/base/cluster-version.ts";
import type { StatusJson } from "../../../src/directory/admin/status-json.ts";
import { BINARY, releasedBuild } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

const IDS = [1, 2, 3];
const OLD = (await releasedBuild("0.7.0")).binary;
const STEP = /reach version 8 under release 0\.7\.0, .* or stop all servers/;
let next = { binary: OLD, hold: "7" };
const cluster = await RealCluster.prepare(
  3,
  {},
  { binaryOf: () => next.binary, envOf: () => ({ CADASTRE_MAX_CLUSTER_VERSION: next.hold }) },
);
const oldCli = new Verbs(OLD, cluster.endpoints);
const savedDir = (id: number): string => `${cluster.dataDir(id)}-at-7`;

async function startAll(binary: string, hold: string, ids = IDS): Promise<void> {
  next = { binary, hold };
  await Promise.all(ids.map((id) => cluster.startServer(id)));
  await cluster.waitReady(ids);
}

async function stopAll(): Promise<void> {
  await Promise.all(IDS.filter((id) => cluster.isRunning(id)).map((id) => cluster.terminate(id)));
}

async function putBack(...ids: number[]): Promise<void> {
  for (const id of ids) {
    await rm(cluster.dataDir(id), { recursive: true });
    await cp(savedDir(id), cluster.dataDir(id), { recursive: true });
  }
}

function untilVersion(version: number, ids = IDS): Promise<void> {
  return until(async () => {
    const seen = await Promise.all(ids.map((id) => cluster.metric(id, "cadastre_cluster_version")));
    return seen.every((one) => one === version);
  }, WAIT_MS);
}

/** The terms and log ends of server 3, which the old release reports while it has no peer. */
async function storedOnThree(): Promise<unknown> {
  next = { binary: OLD, hold: "7" };
  await cluster.startServer(3);
  let status: StatusJson | undefined;
  await until(async () => (status = await cluster.status<StatusJson>(3)) !== undefined, WAIT_MS);
  await cluster.terminate(3);
  return status?.groups.map(({ lastIndex, term }) => ({ lastIndex, term }));
}

beforeAll(async () => {
  await startAll(OLD, "7");
  await untilVersion(7);
  await oldCli.must("keyspace create kept");
  await stopAll();
  // A second election stores the commit index, so that there is a log to replay at a start.
  await startAll(OLD, "7");
  await stopAll();
  for (const id of IDS) await cp(cluster.dataDir(id), savedDir(id), { recursive: true });
});

afterEach(stopAll);

test.each([
  ["7", "maxClusterVersion holds this server at 7"],
  ["", "runs an older release in a cluster below it"],
  ["8", "runs an older release in a cluster below it"],
])("with the hold '%s', a new server exits without a write or a vote", async (hold, obstacle) => {
  const before = await storedOnThree();
  await startAll(OLD, "7", [1, 2]);
  await oldCli.must(`keyspace create missed${hold}`);
  const env = { CADASTRE_MAX_CLUSTER_VERSION: hold };
  const server = start(BINARY, ["serve", "--config", `${cluster.dataDir(3)}.yaml`], { env });
  expect(await server.ended).toMatchObject({ code: 1 });
  const lastLine = server.stderr().trim().split("\n").at(-1);
  expect(lastLine).toContain(obstacle);
  expect(lastLine).toMatch(STEP);
  await stopAll();
  expect(await storedOnThree()).toEqual(before);
});

test("a follower's hold is found through a leader without one", async () => {
  next = { binary: OLD, hold: "7" };
  await cluster.startServer(1);
  await startAll(OLD, "", [2]);
  for (const group of [0, 1]) {
    await oldCli.run(`cluster transfer-leader --group ${group} --to 2`);
    await until(async () => (await cluster.leaderOf(group)) === 2, WAIT_MS);
  }
  const server = start(BINARY, ["serve", "--config", `${cluster.dataDir(3)}.yaml`]);
  expect(await server.ended).toMatchObject({ code: 1 });
  expect(server.stderr()).toMatch(STEP);
});

test("a server that was down while the version rose catches up with this release", async () => {
  await startAll(OLD, "");
  await untilVersion(8);
  await stopAll();
  // It has answered the leader's question, and was gone before the entry reached it.
  await putBack(3);
  await startAll(OLD, "", [1, 2]);
  await startAll(BINARY, "", [3]);
  await untilVersion(8);
  expect(await new Verbs(BINARY, cluster.endpoints.slice(2)).must("keyspace list")).toContain(
    "kept",
  );
});

test("after a crash at version 8, a new server helps an old one to a quorum", async () => {
  await putBack(...IDS);
  await startAll(OLD, "");
  await untilVersion(8);
  // No election follows the raise, so no server has stored that it is committed.
  await Promise.all(IDS.map((id) => cluster.kill(id)));
  for (const wasDown of [false, true]) {
    if (wasDown) await putBack(3);
    next = { binary: OLD, hold: "8" };
    await cluster.startServer(1);
    // A hold that the cluster has passed stops nothing.
    await startAll(BINARY, wasDown ? "8" : "7", [3]);
    await untilVersion(8, [1, 3]);
    await Promise.all([1, 3].map((id) => cluster.kill(id)));
  }
});

test("with a lost member, the others serve nobody until it is removed", async () => {
  await putBack(...IDS);
  await startAll(BINARY, "", [1, 2]);
  const cli = new Verbs(BINARY, cluster.endpoints.slice(0, 2));
  const [status, listing] = await Promise.all([
    cli.run("status"),
    cli.run("keyspace list --timeout 3s"),
  ]);
  expect(status.exit).toBe(7);
  expect(status.stdout).toContain("the cluster is below version 8, and serves nobody");
  expect(listing.stderr).toMatch(/is at version 7, .* `cadastre cluster remove`/);
  await cli.must("cluster remove 3");
  await untilVersion(SUPPORTED_VERSION, [1, 2]);
  expect(await cli.must("keyspace list")).toContain("kept");
});

test("a lost member is removed although it holds a placed shard", async () => {
  const five = await RealCluster.prepare(
    5,
    {},
    {
      binaryOf: () => next.binary,
      envOf: () => ({ CADASTRE_MAX_CLUSTER_VERSION: next.hold }),
    },
  );
  next = { binary: OLD, hold: "7" };
  await five.startServers();
  await five.waitReady();
  await new Verbs(OLD, five.endpoints).must("shard move --group 1 --to 3,4,5");
  await Promise.all(five.servers.map(({ id }) => five.terminate(id)));
  next = { binary: BINARY, hold: "" };
  await Promise.all([1, 2, 3, 4].map((id) => five.startServer(id)));
  await five.waitReady([1, 2, 3, 4]);
  await five.verbs.must("cluster remove 5");
  await five.verbs.must("keyspace create served");
  await five.stop();
});

test("all servers that start with this release together raise the version", async () => {
  await putBack(...IDS);
  await startAll(BINARY, "");
  await untilVersion(SUPPORTED_VERSION);
  expect(await cluster.verbs.must("keyspace list")).toContain("kept");
});
