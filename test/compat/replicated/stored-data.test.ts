// What releases 0.2.0 (./data) and 0.3.0 (../counters/data) stored opens and restores whole. Both
// have the same server address, so their tests share a file and run in turn.
import { cpSync, readFileSync } from "node:fs";
import path from "node:path";
import { afterEach, describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../src/library/client/grpc/index.ts";
import { DemoClient, NodeStubs } from "../../../src/cli/demo/client.ts";
import { TODAY } from "../../kit/processes/builds.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";
import {
  counterNode,
  Counters,
  COUNTERS_DATA,
  type Increment,
  repeated,
  startGateway,
  throughGateway,
} from "../counters/counters.ts";
import { DevCluster } from "../dev-cluster.ts";
import { toJson } from "../stored-contents.ts";
import { BASE_PORT, clusterContents, DATA, type Expected, ONE_SERVER } from "./contents.ts";
import { KEYSPACE, NODE_IDS, ReplicatedNodes } from "./nodes.ts";

type Opened = Awaited<ReturnType<typeof open>>;

afterEach(cleanUp);

describe.each([
  { release: "0.2.0", data: DATA, groups: [1, 1, 2, 2], expectWhole: expectEveryCopyWhole },
  {
    release: "0.3.0",
    data: COUNTERS_DATA,
    groups: [1, 1, 1, 1],
    expectWhole: expectEveryIdReplayed,
  },
])("release $release", ({ data, expectWhole, groups }) => {
  const expected = expectedIn<Pick<Expected, "directory">>(data);

  test("the shards and their replicated nodes open with every range, copy and value", async () => {
    const opened = await open(data, "dev", []);
    expect(opened.contents).toMatchObject(expected.directory);
    expect(opened.contents.ranges.map(({ descriptor }) => descriptor.group)).toEqual(groups);
    await expectWhole(opened);
  });

  test("a backup restores the shards, and the nodes keep what was written after it", async () => {
    const backup = path.join(data, "cluster.backup");
    const opened = await open(data, "restored", ["--restore", backup, "--owners-stopped"]);
    const { keyspaces, nodes, ranges } = expected.directory;
    expect(opened.contents).toMatchObject({
      keyspaces,
      nodes: nodes.map(({ nodeId }) => ({ nodeId })),
      ranges: ranges.map(({ descriptor: { group, rangeId, span } }) => ({
        descriptor: { group, rangeId, span },
      })),
    });
    await expectWhole(opened);
  });
});

function expectedIn<Recorded>(data: string): Recorded {
  return JSON.parse(readFileSync(path.join(data, "expected.json"), "utf8")) as Recorded;
}

/** Starts today's server in a copy of the data, because opening changes the files. */
async function open(data: string, dataDir: string, flags: readonly string[]) {
  const folder = freshFolder();
  cpSync(data, folder, { recursive: true });
  const cluster = await DevCluster.start(TODAY, path.join(folder, dataDir), BASE_PORT, [
    ...ONE_SERVER,
    ...flags,
  ]);
  const client = connect(cluster.endpoints, { defaultDeadlineMs: WAIT_MS });
  onTestFinished(() => client.close());
  const contents = JSON.parse(toJson(await clusterContents(client))) as Expected["directory"];
  return { client, cluster, contents, folder };
}

/** Each node in turn owns all ranges, and must answer with every value and with the receipt. */
async function expectEveryCopyWhole({ client, cluster, folder }: Opened): Promise<void> {
  const expected = expectedIn<Expected>(DATA);
  const nodes = new ReplicatedNodes(client, cluster.endpoints, folder);
  await cluster.must("balancer pause --for 1h");
  await Promise.all(NODE_IDS.map((id) => nodes.start(id, TODAY)));
  const stubs = new NodeStubs();
  onTestFinished(() => stubs.close());
  const routes = await client.routes({ keyspace: KEYSPACE });
  const { clientId, epoch, key: writtenOnce } = expected.receipt;
  for (const id of NODE_IDS) {
    await nodes.handOver([id]);
    const store = new DemoClient({ routes, nodes: stubs, clientId });
    const again = await store.put(Buffer.from(writtenOnce), Buffer.from("written twice"));
    expect(again.value, `the receipt on ${id}`).toEqual({ epoch, replayed: true });
    for (const [key, value] of Object.entries(expected.values)) {
      expect(String((await store.get(Buffer.from(key))).value), `${key} on ${id}`).toBe(value);
    }
  }
  expect(await cluster.must("range check --data")).toContain("no differences");
}

/** Each node in turn owns all ranges, replays every stored operation, and goes on counting. */
async function expectEveryIdReplayed({ client, cluster, folder }: Opened): Promise<void> {
  const { increments } = expectedIn<{ increments: Increment[] }>(COUNTERS_DATA);
  const counters = new Counters(increments);
  const nodes = new ReplicatedNodes(client, cluster.endpoints, folder, counterNode());
  await cluster.must("balancer pause --for 1h");
  const [url] = await Promise.all([
    startGateway(cluster),
    ...NODE_IDS.map((id) => nodes.start(id, TODAY)),
  ]);
  const send = throughGateway(url);
  for (const id of NODE_IDS) {
    await nodes.handOver([id]);
    expect(await repeated(send, increments), `the receipts on ${id}`).toEqual(increments);
    await counters.incrementEach(send);
    expect(await counters.faults(send), `the counters on ${id}`).toEqual([]);
  }
  expect(await cluster.must("range check --data")).toContain("no differences");
}
