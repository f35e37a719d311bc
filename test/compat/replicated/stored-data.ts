/** Checks that what a release stored opens and restores whole. */

import { cpSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { hexToBytes } from "../../../src/common/base/bytes.ts";
import { decodeToken } from "../../../src/directory/server/features/heartbeat/token.ts";
import * as library from "../../../src/index.ts";
import { connect } from "../../../src/library/client/grpc/index.ts";
import type { Client } from "../../../src/library/client/index.ts";
import { DemoClient, NodeStubs } from "../../../src/cli/demo/client.ts";
import { TODAY } from "../../kit/processes/builds.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { NodeGroup } from "../../kit/processes/nodes.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import {
  counterNode,
  Counters,
  type Recorded,
  repeated,
  type Send,
  SOLE,
  startGateway,
  throughGateway,
  throughRoutes,
} from "../counters/counters.ts";
import { HEARTBEAT_NODE_ID, resumeToken } from "../counters/heartbeat.ts";
import { assertStateWhole, VISITS } from "../counters/visits.ts";
import { DevCluster } from "../dev-cluster.ts";
import { toJson } from "../stored-contents.ts";
import { clusterContents, DATA, type Expected, ONE_SERVER } from "./contents.ts";
import { KEYSPACE, NODE_IDS, ReplicatedNodes } from "./nodes.ts";

export interface Opened {
  readonly client: Client;
  readonly cluster: DevCluster;
  readonly contents: Expected["directory"];
  readonly data: string;
  /** Holds the copy of the data. */
  readonly folder: string;
}

interface NewCluster {
  readonly cadastre: library.Cadastre;
  readonly cluster: DevCluster;
  readonly nodes: NodeGroup;
}

export interface Recording {
  readonly data: string;
  /** The one that the data was recorded with. */
  readonly basePort: number;
  /** The shard of each range. */
  readonly groups: readonly number[];
  readonly expectWhole: (opened: Opened) => Promise<void>;
}

export function testRecording(recording: Recording): void {
  const { data, expectWhole, groups } = recording;
  const expected = expectedIn<Pick<Expected, "directory">>(data);

  test("the shards and their replicated nodes open with every range, copy and value", async () => {
    const opened = await open(recording, "dev", []);
    expect(opened.contents).toMatchObject(expected.directory);
    expect(opened.contents.ranges.map(({ descriptor }) => descriptor.group)).toEqual(groups);
    await expectWhole(opened);
  });

  test("a backup restores the shards, and the nodes keep what was written after it", async () => {
    const backup = path.join(data, "cluster.backup");
    const opened = await open(recording, "restored", ["--restore", backup, "--owners-stopped"]);
    const { keyspaces, nodes, ranges } = expected.directory;
    const saved = nodes.filter(({ nodeId }) => nodeId !== HEARTBEAT_NODE_ID);
    expect(opened.contents).toMatchObject({
      keyspaces,
      nodes: saved.map(({ nodeId }) => ({ nodeId })),
      ranges: ranges.map(({ descriptor: { group, rangeId, span } }) => ({
        descriptor: { group, rangeId, span },
      })),
    });
    await expectWhole(opened);
  });
}

export function testArchive(data: string): void {
  test("an export archive loads into a new cluster with other bounds", async () => {
    const { cadastre, cluster, nodes } = await newCluster();
    await nodes.start("a");
    await cadastre.ensureKeyspace("loaded", { partitions: 2, data: "local", replicas: 1 });
    await cluster.must("data import loaded --from", path.join(data, "export"));
    const counters = new Counters(expectedIn<Recorded>(data).increments);
    expect(await counters.faults(throughRoutes(await cadastre.routes("loaded")))).toEqual([]);
  });
}

export function testStateArchive(data: string): void {
  test("an export archive with state loads into a new cluster, and its alarms fire", async () => {
    const { cadastre, cluster, nodes } = await newCluster();
    await nodes.start("a");
    await cadastre.ensureKeyspace(VISITS, { partitions: 2, state: true, replicas: 1 });
    await cluster.must(`data import ${VISITS} --from`, path.join(data, "export-state"));
    await assertStateWhole(await cadastre.routes(VISITS), there(expectedIn<Recorded>(data).visits));
  });
}

export function testToken(recording: Recording, form: number): void {
  test(`a Heartbeat node goes on with its token of form ${form}, and does not register again`, async () => {
    const hex = there(expectedIn<Recorded>(recording.data).token);
    const recorded = there(decodeToken(hexToBytes(hex)));
    expect(hexToBytes(hex)[0]).toBe(form);
    expect(recorded.cursors).toHaveLength(1);
    const { cluster } = await open(recording, "dev", []);
    const next = there(decodeToken(await resumeToken(there(cluster.endpoints[0]), hex)));
    expect(next.incarnation).toBe(recorded.incarnation);
    expect(next.cursors[0]?.sequence).toBeGreaterThan(there(recorded.cursors[0]).sequence);
  });
}

export async function newCluster(): Promise<NewCluster> {
  const folder = freshFolder();
  const cluster = await DevCluster.start(TODAY, path.join(folder, "dev"), undefined, ONE_SERVER);
  const nodes = new NodeGroup(cluster.endpoints, folder, counterNode());
  return { cadastre: connectTo(cluster), cluster, nodes };
}

function connectTo({ endpoints }: DevCluster): library.Cadastre {
  const cadastre = library.connect(endpoints, { timeoutMs: WAIT_MS });
  onTestFinished(() => cadastre.close());
  return cadastre;
}

/** The counters have their values, replay their operations, and go on. */
export async function expectCounting(counters: Counters, send: Send): Promise<void> {
  expect(await counters.faults(send)).toEqual([]);
  expect(await repeated(send, counters.acknowledged)).toEqual(counters.acknowledged);
  await counters.incrementEach(send);
  expect(await counters.faults(send)).toEqual([]);
}

export function expectedIn<Contents>(data: string): Contents {
  return JSON.parse(readFileSync(path.join(data, "expected.json"), "utf8")) as Contents;
}

/** Starts today's server in a copy of the data, because opening changes the files. */
export async function open(
  { basePort, data }: Recording,
  dataDir: string,
  flags: readonly string[],
): Promise<Opened> {
  const folder = freshFolder();
  cpSync(data, folder, { recursive: true });
  const cluster = await DevCluster.start(TODAY, path.join(folder, dataDir), basePort, [
    ...ONE_SERVER,
    ...flags,
  ]);
  const client = connect(cluster.endpoints, { defaultDeadlineMs: WAIT_MS });
  onTestFinished(() => client.close());
  const contents = JSON.parse(toJson(await clusterContents(client))) as Expected["directory"];
  return { client, cluster, contents, data, folder };
}

/** Each node in turn owns all ranges, and must answer with every value and with the receipt. */
export async function expectEveryCopyWhole({ client, cluster, folder }: Opened): Promise<void> {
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
export async function expectEveryIdReplayed({
  client,
  cluster,
  data,
  folder,
}: Opened): Promise<void> {
  const { increments, sole, visits } = expectedIn<Recorded>(data);
  const counters = new Counters(increments);
  const nodes = new ReplicatedNodes(client, cluster.endpoints, folder, counterNode());
  await cluster.must("balancer pause --for 1h");
  const [url] = await Promise.all([
    startGateway(cluster),
    ...NODE_IDS.map((id) => nodes.start(id, TODAY)),
  ]);
  if (sole !== undefined) {
    await expectCounting(new Counters(sole), throughRoutes(await connectTo(cluster).routes(SOLE)));
  }
  if (visits !== undefined) {
    const routes = await connectTo(cluster).routes(VISITS);
    await assertStateWhole(routes, visits);
    await expectCounting(new Counters(visits), throughRoutes(routes));
  }
  const send = throughGateway(url);
  for (const id of NODE_IDS) {
    await nodes.handOver([id]);
    expect(await repeated(send, increments), `the receipts on ${id}`).toEqual(increments);
    await counters.incrementEach(send);
    expect(await counters.faults(send), `the counters on ${id}`).toEqual([]);
  }
  expect(await cluster.must("range check --data")).toContain("no differences");
}
