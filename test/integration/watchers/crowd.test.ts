/**
 * Real servers under many watchers and under bad ones (law 22): what they cost, and that
 * a restart makes nobody read the map again. The figures are printed.
 */

import { afterAll, beforeAll, expect, test } from "vitest";
import type { GroupId } from "../../../src/common/base/brands.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { connect } from "../../../src/library/client/grpc/process-client.ts";
import type { Descriptor } from "../../../src/common/wire/api.ts";
import { GRPC_STATUS } from "../../../src/common/wire/errors.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { residentBytes } from "../../kit/processes/usage.ts";
import { until } from "../../kit/processes/waiting.ts";
import { onCleanup, WATCH } from "../grpc/harness.ts";
import { rawCall } from "../grpc/raw-call.ts";
import { keyOf, makeRanges } from "../soak/owners.ts";

const WATCHERS = 1_000;
const CONNECTIONS = 10;
const RANGES = 1_000;
const STORM_CHANGES = 50_000;
const KEYSPACE = "map";
const SHARD = 1 as GroupId;
/** Of resident memory, with what the garbage collector has not come to. */
const IDLE_WATCH_BYTES_MAX = 128 * 1024;
/** The window and one frame. */
const SLOW_WATCH_BYTES_MAX = (64 + 512) * 1024;
const PATIENT_MS = 60_000;

let cluster: RealCluster;
let operator: Client;
const ranges: Descriptor[] = [];
let nodes = 0;

beforeAll(async () => {
  cluster = await RealCluster.start();
  operator = connect(cluster.endpoints, { defaultDeadlineMs: PATIENT_MS });
  await makeRanges(operator, { name: KEYSPACE, ranges: RANGES, leaseMs: 600_000 });
  for await (const { descriptor } of operator.scan({ keyspace: KEYSPACE })) ranges.push(descriptor);
});

afterAll(() => operator.close());

/** Grants the first ranges to a new storage node, at once. Answers the revision. */
async function change(count: number): Promise<number> {
  const nodeId = `n${++nodes}`;
  const facts = { dataUuid: "0".repeat(32), addresses: ["n:1"], zone: "", labels: {}, capacity: 0 };
  const { incarnation } = await operator.ownership.register({ nodeId, ...facts });
  await operator.ownership.openSession({ owner: { nodeId, incarnation }, group: SHARD });
  const items = ranges.slice(0, count).map((one) => ({ ...expectedOf(one), nodeId, incarnation }));
  const request = { group: SHARD, items, onlyUnowned: false, nowWhy: "a test" };
  const { header, outcomes } = await operator.ownership.grant(request);
  ranges.splice(0, count, ...outcomes.map(({ range }) => range.descriptor));
  return header.revision;
}

/** What each watcher of the first range was told. Every other connection shares a stream. */
async function crowd(endpoints: readonly string[], count: number): Promise<unknown[][]> {
  const span = { startKey: new Uint8Array(0), endKey: keyOf(1) };
  const follow = async (client: Client, told: unknown[]): Promise<void> => {
    for await (const frame of client.watch({ keyspace: KEYSPACE, span })) {
      if (frame.kind === "snapshot") told.push("snapshot");
      if (frame.kind === "changes") told.push(...frame.revisions.map(({ revision }) => revision));
    }
  };
  const all = Array.from({ length: CONNECTIONS }).flatMap((_, at) => {
    const client = connect(endpoints, { sharesWatchStreams: at % 2 === 1 });
    const some = Array.from({ length: count / CONNECTIONS }, (): unknown[] => []);
    const following = Promise.all(some.map((told) => follow(client, told)));
    onCleanup(async () => {
      client.close();
      await following;
    });
    return some;
  });
  await until(() => all.every((told) => told.length > 0), PATIENT_MS);
  return all;
}

async function openAndCancel(address: string, times: number): Promise<void> {
  const client = connect([address]);
  onCleanup(() => client.close());
  for (let time = 0; time < times; time++) {
    const watch = client.watch({ nodeId: "nobody" })[Symbol.asyncIterator]();
    await watch.next();
    await watch.return?.();
  }
}

async function expectTold(all: readonly unknown[][], revisions: readonly number[]): Promise<void> {
  await until(() => all.every((told) => told.length > revisions.length), PATIENT_MS);
  for (const told of all) expect(told).toEqual(["snapshot", ...revisions]);
}

async function watchesAtServers(): Promise<number> {
  const each = cluster.servers.map(({ id }) => cluster.metric(id, "cadastre_watches"));
  return (await Promise.all(each)).reduce((sum: number, count) => sum + (count ?? 0), 0);
}

function report(what: string, bytes: number): void {
  process.stdout.write(`${what}: ${(bytes / 1024).toFixed(0)} KiB\n`);
}

test("1,000 idle watchers cost little, and none lists again when their server restarts", async () => {
  const before = residentBytes(cluster.pid(1));
  const all = await crowd(cluster.endpoints.slice(0, 1), WATCHERS);
  expect(await cluster.metric(1, "cadastre_watches")).toBe(WATCHERS);
  const each = (residentBytes(cluster.pid(1)) - before) / WATCHERS;
  report("resident for each idle watch", each);
  expect(each).toBeLessThan(IDLE_WATCH_BYTES_MAX);
  const revisions: number[] = [];
  for (const stop of ["kill", "terminate"] as const) {
    await cluster[stop](1);
    revisions.push(await change(1));
    await cluster.startServer(1);
    await cluster.waitReady();
    revisions.push(await change(1));
    await expectTold(all, revisions);
  }
});

test("1,000 watchers behind two routers in a row cost the servers one watch", async () => {
  let { endpoints } = cluster;
  for (const port of await freePorts(2)) {
    const address = `127.0.0.1:${port}`;
    const router = start(BINARY, ["router", "--listen", address, "--endpoints", endpoints.join()]);
    onCleanup(async () => {
      router.child.kill("SIGTERM");
      expect(await router.ended).toMatchObject({ code: 0 });
    });
    await router.says("relaying");
    endpoints = [address];
  }
  const all = await crowd(endpoints, WATCHERS);
  await expectTold(all, [await change(1), await change(1)]);
  expect(await watchesAtServers()).toBe(1);
  const client = connect(endpoints);
  onCleanup(() => client.close());
  const { route } = await client.directory.lookup({ keyspace: KEYSPACE, key: keyOf(0) });
  expect(route.descriptor).toEqual(ranges[0]);
  await expect(client.cluster.getStatus()).rejects.toMatchObject({ reason: "DENIED" });
});

test("who reads nothing, or a byte a second, costs a window and a frame, and is sent away", async () => {
  await until(async () => (await watchesAtServers()) === 0);
  const [address = ""] = cluster.endpoints;
  const { encodeRequest, path } = METHODS.directory.watch;
  const [never, slowly] = [rawCall(address, path, 0), rawCall(address, path, 0)];
  for (const call of [never, slowly]) {
    await call.send(encodeRequest({ ...WATCH, everyRevision: true }));
    call.stream.end();
  }
  // A paused stream gives no window back: each byte more in the settings is one byte read.
  slowly.stream.pause();
  let initialWindowSize = 0;
  const sip = (): void =>
    slowly.stream.session?.settings({ initialWindowSize: ++initialWindowSize });
  const sipping = setInterval(sip, 1_000);
  onCleanup(() => clearInterval(sipping));
  await until(async () => (await watchesAtServers()) === 2);
  const others = await crowd([address], CONNECTIONS);
  const fickle = Array.from({ length: 20 }, () => openAndCancel(address, 500));
  const revisions: number[] = [];
  for (let changes = 0; changes < STORM_CHANGES; changes += RANGES) {
    revisions.push(await change(RANGES));
    await expectTold(others, revisions);
  }
  await Promise.all(fickle);
  await until(async () => (await watchesAtServers()) === others.length, PATIENT_MS);
  clearInterval(sipping);
  for (const [name, call] of Object.entries({ never, slowly })) {
    call.stream.resume();
    call.read();
    expect(await call.end()).toBe(GRPC_STATUS.UNAVAILABLE);
    const bytes = call.messages.join("").length / 2;
    report(`kept over ${STORM_CHANGES} changes for one that reads ${name}`, bytes);
    expect(bytes).toBeLessThan(SLOW_WATCH_BYTES_MAX);
  }
});
