// What release 0.2.0 stored opens and restores whole: ./data, written by record-data.ts.
import { cpSync, readFileSync } from "node:fs";
import path from "node:path";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../src/client/grpc/index.ts";
import { DemoClient, NodeStubs } from "../../../src/demo/client.ts";
import { cleanUp, freshFolder } from "../../integration/cli/processes.ts";
import { DevCluster, TODAY, WAIT_MS } from "../dev-cluster.ts";
import { toJson } from "../stored-contents.ts";
import { BASE_PORT, clusterContents, DATA, type Expected, ONE_SERVER } from "./contents.ts";
import { KEYSPACE, NODE_IDS, ReplicatedNodes } from "./nodes.ts";

const expected = JSON.parse(readFileSync(path.join(DATA, "expected.json"), "utf8")) as Expected;

afterEach(cleanUp);

test("a split shard and its replicated nodes open with every range, copy and value", async () => {
  const opened = await open("dev", []);
  expect(opened.contents).toMatchObject(expected.directory);
  expect(opened.contents.ranges.map(({ descriptor }) => descriptor.group)).toEqual([1, 1, 2, 2]);
  await expectEveryCopyWhole(opened);
});

test("a backup restores both shards, and the nodes keep what was written after it", async () => {
  const backup = path.join(DATA, "cluster.backup");
  const opened = await open("restored", ["--restore", backup, "--owners-stopped"]);
  const { keyspaces, nodes, ranges } = expected.directory;
  expect(opened.contents).toMatchObject({
    keyspaces,
    nodes: nodes.map(({ nodeId }) => ({ nodeId })),
    ranges: ranges.map(({ descriptor: { group, rangeId, span } }) => ({
      descriptor: { group, rangeId, span },
    })),
  });
  await expectEveryCopyWhole(opened);
});

/** Starts today's server in a copy of the data, because opening changes the files. */
async function open(dataDir: string, flags: readonly string[]) {
  const folder = freshFolder();
  cpSync(DATA, folder, { recursive: true });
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
async function expectEveryCopyWhole({
  client,
  cluster,
  folder,
}: Awaited<ReturnType<typeof open>>): Promise<void> {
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
    const repeated = await store.put(Buffer.from(writtenOnce), Buffer.from("written twice"));
    expect(repeated.value, `the receipt on ${id}`).toEqual({ epoch, replayed: true });
    for (const [key, value] of Object.entries(expected.values)) {
      expect(String((await store.get(Buffer.from(key))).value), `${key} on ${id}`).toBe(value);
    }
  }
  expect(await cluster.must("range check --data")).toContain("no differences");
}
