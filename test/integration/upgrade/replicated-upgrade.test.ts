// Servers and replicated storage nodes of 0.2.0 are upgraded one at a time, with their data, under
// load from the library of 0.2.0. The tests are the steps of one upgrade and run in order.
import { afterAll, beforeAll, expect, test } from "vitest";
import { SUPPORTED_VERSION } from "../../../src/common/base/cluster-version.ts";
import { type KeyValues, Writers } from "../../../src/cli/verbs/demo/tour/writers.ts";
import type { Client } from "../../../src/library/client/index.ts";
import type { NodeStubs } from "../../../src/cli/demo/client.ts";
import { type Build, libraryOf, releasedBuild, TODAY } from "../../kit/processes/builds.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import type { Verbs } from "../../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { KEYSPACE, NODE_IDS, ReplicatedNodes } from "../../compat/replicated/nodes.ts";

/** The default minimum needs cluster version 4, and nodes that keep it. */
const SETTINGS =
  "--kind hash --partitions 3 --placement auto --replicas 3 --min-in-sync 1 --lease 5s";
const RAISE_MINIMUM = `keyspace update ${KEYSPACE} --min-in-sync 2`;

const upgraded = new Set<number>();
/** The ranges that have acknowledged a write since `progress` was last called. */
const written = new Set<string>();
let released: Build;
let cluster: RealCluster;
let cli: Verbs;
let client: Client;
let stubs: NodeStubs;
let nodes: ReplicatedNodes;
let writers: Writers;

beforeAll(async () => {
  released = await releasedBuild("0.2.0");
  const binaryOf = (id: number): string => (upgraded.has(id) ? TODAY : released).binary;
  cluster = await RealCluster.prepare(3, {}, { binaryOf });
  const library = libraryOf(released);
  client = library.connect(cluster.endpoints, { defaultDeadlineMs: WAIT_MS });
  stubs = new library.NodeStubs();
  await cluster.startServers();
  await cluster.waitReady();
  cli = cluster.verbs;
  nodes = new ReplicatedNodes(client, cluster.endpoints, freshFolder());
  await Promise.all(NODE_IDS.map((id) => nodes.start(id, released)));
  await cli.must(`keyspace create ${KEYSPACE} ${SETTINGS}`);
  await cli.must("balancer pause --for 1h");
  await nodes.untilCopied();
  writers = new Writers(await releasedKeyValues(), 2);
  await progress();
}, 300_000);

afterAll(async () => {
  const stopped = (writers as Writers | undefined)?.stop();
  client.close();
  stubs.close();
  await Promise.allSettled([stopped, cleanUp()]);
});

async function releasedKeyValues(): Promise<KeyValues> {
  const { DemoClient } = libraryOf(released);
  const routes = await client.routes({ keyspace: KEYSPACE });
  const storeOf = (clientId: string) =>
    new DemoClient({ routes, nodes: stubs, clientId, deadlineMs: WAIT_MS });
  return {
    put: async (key, value) => {
      const { route } = await storeOf(key).put(Buffer.from(key), Buffer.from(value));
      written.add(route.descriptor.rangeId);
      return true;
    },
    get: async (key) => String((await storeOf("reader").get(Buffer.from(key))).value),
  };
}

function progress(): Promise<void> {
  written.clear();
  return nodes.untilEach("every range takes writes", ({ rangeId }) => written.has(rangeId));
}

/** Each node owns a range and feeds both others, before and after a hand-over to the next node. */
async function rotateOwners(): Promise<void> {
  for (const owners of [NODE_IDS, ["b", "c", "a"]]) {
    await nodes.handOver(owners);
    await progress();
    await nodes.untilCopied();
  }
}

async function restart(id: string, build: Build, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
  expect(await nodes.stop(id, signal)).toBe(signal === "SIGTERM" ? 0 : null);
  await progress();
  await nodes.start(id, build);
  await nodes.untilCopied();
}

async function upgradeServer(id: number): Promise<void> {
  expect(await cluster.terminate(id)).toBe(0);
  upgraded.add(id);
  await cluster.startServer(id);
  await cluster.waitReady();
  await progress();
}

async function expectRefused(line: string, message: RegExp): Promise<void> {
  const { exit, stderr } = await cli.run(line);
  expect(stderr, line).toMatch(message);
  expect(exit, line).not.toBe(0);
}

test("on old servers, a new node feeds old replicas and is fed by old owners", async () => {
  await restart("a", TODAY, "SIGTERM");
  await rotateOwners();
  await expectRefused(RAISE_MINIMUM, /needs cluster version 4/);
});

test("the cluster version rises only after the last server", async () => {
  await upgradeServer(1);
  await upgradeServer(2);
  await rotateOwners();
  expect(await cli.must("status")).toContain("cluster version 3 (the next waits for server 3)");
  await upgradeServer(3);
  await until(
    async () => (await cluster.metric(3, "cadastre_cluster_version")) === SUPPORTED_VERSION,
    WAIT_MS,
  );
});

test("on new servers, old and new nodes feed each other, and an old node blocks a minimum", async () => {
  await rotateOwners();
  await restart("b", TODAY, "SIGTERM");
  // Only new nodes are left to bring the copies of the old one up to date.
  await restart("c", released, "SIGTERM");
  await rotateOwners();
  await expectRefused(RAISE_MINIMUM, /node c\b.*upgrade/);
});

test("new replicas take over from a killed old owner, whose upgrade allows the minimum", async () => {
  await restart("c", TODAY, "SIGKILL");
  await cli.must(RAISE_MINIMUM);
  const listed: unknown = JSON.parse(await cli.must("keyspace list -o json"));
  expect(listed).toMatchObject({ keyspaces: [{ minInSync: 2 }] });
  await rotateOwners();
});

test("an old node that joins later gets ranges only of a keyspace without a minimum", async () => {
  await nodes.start("late", released);
  const holders = async (keyspace: string): Promise<string[]> =>
    (await nodes.ranges(keyspace)).flatMap(({ replicas }) => replicas.map(({ nodeId }) => nodeId));
  await cli.must(`keyspace create plain ${SETTINGS}`);
  // The copies of the drained node have nowhere to go but to the old node.
  await cli.must("node drain c");
  await until(async () => {
    const plain = await holders("plain");
    expect(await holders(KEYSPACE)).not.toContain("late");
    return plain.filter((id) => id === "late").length === 3 && !plain.includes("c");
  }, WAIT_MS);
  await cli.must("node undrain c");
  await expectRefused(`move start apple --keyspace ${KEYSPACE} --to late`, /late.*current library/);
});

test("no write has failed, and each node has every acknowledged write", async () => {
  await progress();
  for (const id of NODE_IDS) {
    await nodes.handOver([id]);
    expect((await writers.verify()).lost, `on node ${id}`).toEqual([]);
  }
  expect(writers.takeTally().failed).toBe(0);
});
