// A client, a watch and storage nodes of the last release, against today's servers: through a
// server's failover, a node's failover, a drain and the deletion of their keyspace. The tests are
// the steps of one story, and the watch runs through all of them.
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../src/library/client/grpc/index.ts";
import type { Client, Descriptor } from "../../../src/library/client/index.ts";
import type { DemoClient } from "../../../src/cli/demo/client.ts";
import type { WatchFrame } from "../../../src/common/wire/api.ts";
import { LAST_RELEASE, type Build, libraryOf, releasedBuild } from "../../kit/processes/builds.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { demoNodeWithStore, NodeGroup } from "../../kit/processes/nodes.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { KEYS, toJson } from "../../compat/stored-contents.ts";

const KEYSPACE = "keyspace create fruit --split-at g,m,t --data shared --lease 5s";
const NODE_IDS = ["n1", "n2", "n3"];

let released: Build;
let cluster: RealCluster;
let operator: Client;
let old: Client;
let oldClient: DemoClient;
let nodes: NodeGroup;
const closers: (() => void)[] = [];
/** The ranges as the released watch has told them, by id. */
const watched = new Map<string, Descriptor>();
let watchEnded: Promise<unknown>;

async function setUp(): Promise<void> {
  released = await releasedBuild(LAST_RELEASE);
  const folder = freshFolder();
  cluster = await RealCluster.start(3);
  operator = connect(cluster.endpoints, { defaultDeadlineMs: WAIT_MS });
  await cluster.inProcessVerbs.must(KEYSPACE);
  const program = await demoNodeWithStore(new Verbs(released.binary, cluster.endpoints), folder);
  nodes = new NodeGroup(cluster.endpoints, folder, program);
  await Promise.all(NODE_IDS.map((id) => nodes.start(id, released)));

  const library = libraryOf(released);
  old = library.connect(cluster.endpoints, { defaultDeadlineMs: WAIT_MS });
  watchEnded = follow(old.watch({ keyspace: "fruit" })).catch((error: unknown) => error);
  const stubs = new library.NodeStubs();
  const routes = await old.routes({ keyspace: "fruit" });
  const options = { routes, nodes: stubs, clientId: "old", deadlineMs: WAIT_MS };
  oldClient = new library.DemoClient(options);
  closers.push(
    () => stubs.close(),
    () => old.close(),
    () => operator.close(),
  );
}

async function tearDown(): Promise<void> {
  for (const close of closers.splice(0)) close();
  watched.clear();
  await cleanUp();
  await cluster.stop();
}

async function follow(frames: AsyncIterable<WatchFrame>): Promise<void> {
  for await (const frame of frames) {
    if (frame.kind === "snapshot") {
      watched.clear();
      for (const { descriptor } of frame.ranges) watched.set(descriptor.rangeId, descriptor);
    }
    if (frame.kind !== "changes") continue;
    for (const { before, after } of frame.revisions.flatMap(({ changes }) => changes)) {
      if (before !== undefined) watched.delete(before.descriptor.rangeId);
      if (after !== undefined) watched.set(after.descriptor.rangeId, after.descriptor);
    }
  }
}

/** Waits until the released watch agrees with the servers, and only these nodes own ranges. */
async function untilOwnedBy(allowed: readonly string[]): Promise<Descriptor[]> {
  let present: Descriptor[] = [];
  const agrees = async (): Promise<boolean> => {
    const { ranges } = await operator.directory.listRanges({ keyspace: "fruit" });
    present = ranges.map(({ descriptor }) => descriptor);
    const told = present.map(({ rangeId }) => watched.get(rangeId));
    const isOwned = present.every(({ owner }) => allowed.includes(owner?.nodeId ?? ""));
    return isOwned && watched.size === present.length && toJson(told) === toJson(present);
  };
  await until(agrees, `the watch shows all ranges with ${allowed.join(" or ")}`, WAIT_MS);
  return present;
}

/** Every key still has the value of the step before, and takes a new one. */
async function expectService(before: string | undefined, next: string): Promise<void> {
  for (const key of KEYS.map((text) => Buffer.from(text))) {
    const { value } = await oldClient.get(key);
    expect(value && Buffer.from(value).toString()).toBe(before);
    await oldClient.put(key, Buffer.from(next));
  }
}

/** The nodes that run, with the owner of the first range in front. */
async function ownerFirst(): Promise<[string, ...string[]]> {
  const [first] = await untilOwnedBy(nodes.running());
  const owner = first?.owner?.nodeId ?? "";
  return [owner, ...nodes.running().filter((id) => id !== owner)];
}

beforeAll(setUp, 300_000);
afterAll(tearDown);

test("released nodes take the ranges that automatic placement grants them", async () => {
  await cluster.inProcessVerbs.must("keyspace update fruit --placement auto");
  await untilOwnedBy(NODE_IDS);
  await expectService(undefined, "placed");
});

test("all go on when the shard's leader is killed, and again when the next one is", async () => {
  for (const [before, next] of [
    ["placed", "one"],
    ["one", "two"],
  ] as const) {
    const { header } = await old.directory.listRanges({ keyspace: "fruit" });
    const leader = Number(header.leaderServerId);
    await cluster.kill(leader);
    await expectService(before, next);
    const terms = { leaseDurationMs: 5_000, renewIntervalMs: 1_000 };
    await old.keyspaces.updateKeyspace({ keyspace: "fruit", ...terms });
    await cluster.startServer(leader);
    await cluster.waitReady([leader]);
  }
  await untilOwnedBy(NODE_IDS);
});

test("the ranges of a killed node fail over, and the released client follows them", async () => {
  const [victim, ...others] = await ownerFirst();
  await nodes.stop(victim, "SIGKILL");
  await expectService("two", "failed over");
  await untilOwnedBy(others);
  const isGone = async (): Promise<boolean> => {
    const { nodes: listed } = await old.directory.listNodes({});
    return listed.some(({ nodeId, sessionOpen }) => nodeId === victim && !sessionOpen);
  };
  await until(isGone, "the killed node's session has ended", WAIT_MS);
  await cluster.inProcessVerbs.must(`node remove ${victim}`);
  const { nodes: listed } = await old.directory.listNodes({});
  expect(listed.map(({ nodeId }) => nodeId)).toEqual(others);
});

test("a released node hands its ranges over when it is drained", async () => {
  const [drained, ...others] = await ownerFirst();
  const node = nodes.get(drained);
  const saidBefore = node.output().length;
  const draining = cluster.inProcessVerbs.must(`node drain ${drained} --wait`);
  await expectService("failed over", "drained");
  await draining;
  await untilOwnedBy(others);
  await until(() => node.output().includes("handed over", saidBefore), "a hand-over");
  await expectService("drained", "drained");
});

test("deleting the keyspace ends the watch with NOT_FOUND, and the nodes live on", async () => {
  await cluster.inProcessVerbs.must("keyspace delete fruit --yes --force");
  expect(await watchEnded).toMatchObject({ name: "CoordinationError", reason: "NOT_FOUND" });
  const lookup = old.directory.lookup({ keyspace: "fruit", key: Buffer.from("apple") });
  await expect(lookup).rejects.toMatchObject({ reason: "NOT_FOUND" });
  expect((await old.keyspaces.listKeyspaces({})).keyspaces).toEqual([]);
  expect(nodes.running(), nodes.outputs().join("\n")).toHaveLength(NODE_IDS.length - 1);
});

test("the same nodes and route cache serve a new keyspace of the same name", async () => {
  await cluster.inProcessVerbs.must(`${KEYSPACE} --placement auto`);
  const watching = new AbortController();
  onTestFinished(() => watching.abort());
  void follow(old.watch({ keyspace: "fruit" }, { signal: watching.signal }));
  const [first] = await untilOwnedBy(nodes.running());
  const key = Buffer.from("apple");
  const { route } = await oldClient.put(key, Buffer.from("anew"));
  expect(route.descriptor.rangeId).toBe(first?.rangeId);
  expect((await oldClient.get(key)).value).toEqual(Buffer.from("anew"));
});
