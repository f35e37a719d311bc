// Servers and replicated `cadastre/level` nodes of the last release are upgraded one at a time,
// while clients of both builds increment counters, with and without state. The tests are the steps
// of one upgrade and run in order.
import { afterAll, beforeAll, expect, test } from "vitest";
import { SUPPORTED_VERSION } from "../../../src/common/base/cluster-version.ts";
import * as library from "../../../src/index.ts";
import {
  COUNTER_KEYS,
  counterNode,
  Counters,
  repeated,
  type Send,
  throughRoutes,
} from "../../compat/counters/counters.ts";
import { VISITS } from "../../compat/counters/visits.ts";
import {
  CLUSTER_VERSIONS,
  LAST_RELEASE,
  moduleOf,
  releasedBuild,
  TODAY,
} from "../../kit/processes/builds.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { KEYSPACE, NODE_IDS, ReplicatedNodes } from "../../compat/replicated/nodes.ts";

const released = await releasedBuild(LAST_RELEASE);
const oldVersion = CLUSTER_VERSIONS[LAST_RELEASE];
const binaries = new Map<number, string>();
const cluster = await RealCluster.prepare(
  3,
  {},
  { binaryOf: (id) => binaries.get(id) ?? released.binary },
);
const cli = cluster.verbs;
const old = moduleOf<typeof library>(released, "index.js").connect(cluster.endpoints);
const today = library.connect(cluster.endpoints);
const nodes = new ReplicatedNodes(today.client, cluster.endpoints, freshFolder(), counterNode());
const counters = new Counters();
const clients: Send[] = [];
const visits = new Counters();
const visitors: Send[] = [];

beforeAll(async () => {
  await cluster.startServers();
  await cluster.waitReady();
  await Promise.all(NODE_IDS.map((id) => nodes.start(id, released)));
  await old.ensureKeyspace(KEYSPACE, {
    partitions: 2,
    replicas: 3,
    minInSync: 2,
    leaseMs: 5_000,
  });
  await old.ensureKeyspace(VISITS, { partitions: 1, replicas: 3, state: true, leaseMs: 5_000 });
  await nodes.untilCopied();
  await until(() => nodes.isCopied(VISITS), "the state has all its copies", WAIT_MS);
  await cli.must("balancer pause --for 1h");
  for (const cadastre of [old, today]) {
    const routes = await cadastre.routes(KEYSPACE);
    expect(new Set(COUNTER_KEYS.map((key) => routes.peek(key)?.descriptor.rangeId)).size).toBe(2);
    clients.push(throughRoutes(routes));
    visitors.push(throughRoutes(await cadastre.routes(VISITS)));
  }
  for (const send of clients) counters.startWriters(send, 1_000);
  for (const send of visitors) visits.startWriters(send, 2_000);
  await nodes.handOver(["a"]);
});

afterAll(async () => {
  await Promise.allSettled([counters.stop(), visits.stop(), old.close(), today.close(), cleanUp()]);
});

/** What either client wrote before the change, both repeat after it, with the same answers. */
async function expectReplayedAfter(change: () => Promise<unknown>): Promise<void> {
  const first = (await Promise.all(clients.map((send) => counters.incrementEach(send)))).flat();
  await change();
  for (const send of clients) expect(await repeated(send, first)).toEqual(first);
}

async function expectEqualCopies(): Promise<void> {
  await nodes.untilCopied();
  expect(await cli.must("range check --data")).toContain("no differences");
}

async function upgradeNode(id: string): Promise<void> {
  expect(await nodes.stop(id, "SIGTERM")).toBe(0);
  await nodes.start(id, TODAY);
  await nodes.handOver([id]);
}

async function upgradeServers(...ids: number[]): Promise<void> {
  for (const id of ids) {
    expect(await cluster.terminate(id)).toBe(0);
    binaries.set(id, TODAY.binary);
    await cluster.startServer(id);
    await cluster.waitReady();
  }
}

test("an upgraded node replays what it stored before its upgrade", async () => {
  await expectReplayedAfter(() => upgradeNode("a"));
});

test("an old replica replays a new owner's operations, and a new replica an old one's", async () => {
  for (const id of ["b", "a"]) {
    await expectReplayedAfter(() => nodes.handOver([id]));
    await expectEqualCopies();
  }
});

test("the nodes keep their receipts while the first server is upgraded", async () => {
  await expectReplayedAfter(() => upgradeServers(1));
  const { stdout } = await cli.run("status");
  const remark = oldVersion < SUPPORTED_VERSION ? " (the next waits for" : "\n";
  expect(stdout).toContain(`cluster version ${oldVersion}${remark}`);
});

test("on mixed servers, a full copy takes the receipts to an old node and on to a new one", async () => {
  await Promise.all([nodes.start("empty-old", released), nodes.start("empty-new", TODAY)]);
  await expectReplayedAfter(async () => {
    await expectReplayedAfter(() => nodes.handOver(["empty-old"]));
    await expectReplayedAfter(() => nodes.handOver(["empty-new"]));
  });
  await expectEqualCopies();
});

test("on new servers, new replicas replay the operations of a killed old owner", async () => {
  await upgradeServers(2, 3);
  await upgradeNode("b");
  await nodes.handOver(["c"]);
  await expectReplayedAfter(() => nodes.stop("c", "SIGKILL"));
});

test("the last node catches up on the operations that it missed before its upgrade", async () => {
  await expectReplayedAfter(async () => {
    await nodes.start("c", TODAY);
    await nodes.handOver(["c"]);
  });
});

test("a library that is rolled back and forward again is not taken for an older image", async () => {
  for (const build of [released, TODAY]) {
    await expectReplayedAfter(async () => {
      expect(await nodes.stop("c", "SIGTERM")).toBe(0);
      await nodes.start("c", build);
      await nodes.handOver(["c"]);
    });
  }
  const { problems } = await today.client.directory.getVerdict({});
  expect(problems.map(({ kind }) => kind)).not.toContain("storeReplaced");
});

test("the old release's CLI and library accept today's cluster version", async () => {
  const { stdout } = await new Verbs(released.binary, cluster.endpoints).run("status");
  expect(stdout).toContain(`, cluster version ${SUPPORTED_VERSION}\n`);
  expect(await old.ensureKeyspace(KEYSPACE, { replicas: 3 })).toMatchObject({ minInSync: 2 });
});

test("every write has been answered, and every counter is exact on every copy", async () => {
  for (const send of clients) expect(await counters.faults(send)).toEqual([]);
  for (const send of visitors) expect(await visits.faults(send)).toEqual([]);
  await expectEqualCopies();
});
