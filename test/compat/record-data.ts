/**
 * Writes test/compat/data with release 0.1.0: a dev cluster, a storage node's directory, an
 * epoch file and a saved route map, as SIGKILL leaves them. The committed data must keep opening,
 * so run this only to cover more, never to make a failing test pass:
 *
 *     node --import ./test/typescript.mjs test/compat/record-data.ts
 */

import assert from "node:assert/strict";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { Client } from "../../src/library/client/index.ts";
import type * as fencedTable from "../../src/cli/demo/fenced-table.ts";
import type { Epoch } from "../../src/library/fence/index.ts";
import { type Library, libraryOf, moduleOf, releasedBuild } from "../kit/processes/builds.ts";
import { isAlive, type Running, start } from "../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../kit/processes/cleanups.ts";
import { freePorts } from "../kit/processes/ports.ts";
import { until, WAIT_MS } from "../kit/processes/waiting.ts";
import { DevCluster } from "./dev-cluster.ts";
import {
  BASE_PORT,
  DATA,
  directoryContents,
  epochsOf,
  type Expected,
  isData,
  KEYS,
  spanOf,
  toJson,
} from "./stored-contents.ts";

/** Small enough that both groups take checkpoints and drop the log before them. */
const SMALL_LOG = {
  CADASTRE_STORAGE_CHECKPOINT_BYTES_MIN: "1024",
  CADASTRE_STORAGE_LOG_TRAILING_BYTES: "0",
};
const KEYSPACES = [
  "local --data local --split-at g,m,t --replicas 1",
  "shared --data shared --split-at g,m,t",
  "none --data none --split-at g,m,t --mode affinity",
  "hashed --data none --kind hash --partitions 4",
  "slots --data none --kind hash --hash-function crc16-redis --partitions 2",
  "staged --data none",
];
const RUNNER = "node run runner --zone a --label rack=7 --capacity 5 --address runner:1";
const IMPORT = [
  { end: "k", owner: "runner" },
  { start: "k", end: "r", owner: "absent" },
  { start: "r" },
];

const build = await releasedBuild("0.1.0");
const library = libraryOf(build);
const folder = freshFolder();
const at = (name: string): string => path.join(folder, name);

try {
  const small = await DevCluster.start(build, at("dev"), BASE_PORT);
  await stopAll([small.launcher]);
  // `dev` does not pass settings on to its servers, so they are started from its files instead.
  const servers = [1, 2, 3].map((id) =>
    start(build.binary, ["serve", "--config", at(`dev/s${id}.yaml`)], { env: SMALL_LOG }),
  );
  const client = library.connect(small.endpoints, {
    clientId: "recorder",
    defaultDeadlineMs: WAIT_MS,
  });
  const { runner, demo } = await fillCheckpoint(small, client);
  await stopAll(servers);
  const cluster = await DevCluster.start(build, at("dev"), BASE_PORT);
  const nodes = [demo, await fillLog(cluster, client, runner)];
  const grant = await rememberedGrant(client);
  const routes = await saveMap(client);
  const directory = await settledContents(client);
  for (const { snapshotIndex, lastIndex } of (await client.cluster.getStatus()).groups) {
    assert(snapshotIndex > 0 && lastIndex > snapshotIndex, "a group has a checkpoint and a log");
  }
  client.close();
  await killAll([...nodes, cluster.launcher], cluster);
  const epochFile = await writeEpochFile(library);
  rmSync(DATA, { recursive: true, force: true });
  cpSync(folder, DATA, { recursive: true, filter: isData });
  const expected: Expected = { directory, grant, routes, epochFile, ...(await readNodes()) };
  writeFileSync(path.join(DATA, "expected.json"), `${toJson(expected)}\n`);
} finally {
  await cleanUp();
}

async function fillCheckpoint(cluster: DevCluster, client: Client) {
  await client.keyspaces.listKeyspaces({});
  for (const words of KEYSPACES) await cluster.must(`keyspace create ${words} --lease 10m`);
  const [port] = await freePorts(1);
  const runner = await cluster.startNode(RUNNER, at("runner"));
  const demo = await cluster.startNode(`demo node demo --listen 127.0.0.1:${port}`, at("demo"));
  await cluster.must("grant --keyspace local --all --to demo");
  for (const key of KEYS) await cluster.must(`demo put ${key} ${key}-value --keyspace local`);
  await cluster.must("grant --keyspace shared --span ..m --to runner");
  await cluster.must("grant --keyspace none --all --to runner,demo");
  await cluster.must("grant --keyspace hashed --all --to runner,demo");
  const rows = ["", "m"].map((key) => ({ startKey: Buffer.from(key), intendedNodeId: undefined }));
  await client.keyspaces.stageImport({ keyspace: "staged", importId: "half", part: 0, rows });
  await settledContents(client);
  const filled = (await client.cluster.getStatus()).groups;
  const isCheckpointed = async (): Promise<boolean> => {
    await padLogs(client);
    const { groups } = await client.cluster.getStatus();
    return groups.every(({ snapshotIndex }, i) => snapshotIndex >= (filled[i]?.lastIndex ?? 0));
  };
  await until(isCheckpointed, "both groups have taken a checkpoint", WAIT_MS);
  return { runner, demo };
}

/** Adds large entries that change nothing to both groups, which brings on their checkpoints. */
async function padLogs(client: Client): Promise<void> {
  const padding = { keyspace: "slots", importId: "padding" };
  const keys = [Buffer.of(), Buffer.alloc(4_000, 1)];
  const rows = keys.map((startKey) => ({ startKey, intendedNodeId: undefined }));
  await client.keyspaces.stageImport({ ...padding, part: 0, rows });
  await client.keyspaces.abortImport(padding);
  const addresses = Array.from({ length: 8 }, (_, port) => `${"x".repeat(200)}:${port + 1}`);
  const stranger = {
    nodeId: "runner",
    dataUuid: "0".repeat(32),
    zone: "",
    labels: {},
    capacity: 0,
  };
  const registering = client.ownership.register({ ...stranger, addresses });
  await assert.rejects(registering, { reason: "NODE_ID_TAKEN" });
}

/** Answers the runner's second process. */
async function fillLog(cluster: DevCluster, client: Client, runner: Running): Promise<Running> {
  await cluster.must("keyspace create imported --data none --lease 10m");
  const file = path.join(freshFolder(), "map.jsonl");
  writeFileSync(file, IMPORT.map((row) => `${JSON.stringify(row)}\n`).join(""));
  await cluster.must("import --keyspace imported --format jsonl --apply", file);
  await cluster.must("split c --at c --keyspace local");
  await cluster.must("merge apple --keyspace none");
  await settledContents(client);
  await runner.stop("SIGKILL");
  // With leases of ten minutes, only a proven restart gets a session and the ranges back now.
  const restarted = await cluster.startNode(RUNNER, at("runner"));
  await settledContents(client);
  await cluster.must("grant --keyspace none --span t.. --to runner --now recorded");
  await cluster.must("grant --keyspace shared --span ..g --to demo");
  await cluster.must("keyspace update slots --lease 5m --renew 1m");
  return restarted;
}

async function rememberedGrant(client: Client): Promise<Expected["grant"]> {
  const { route } = await client.directory.lookup({ keyspace: "shared", key: Buffer.from("z") });
  const { descriptorRevision, epoch, group, rangeId } = route.descriptor;
  const expected = { expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
  const request = {
    requestId: await client.newRequestId(group),
    group,
    items: [{ rangeId, ...expected, nodeId: "runner", incarnation: undefined }],
    onlyUnowned: false,
    handOver: false,
    nowWhy: undefined,
    reOnboard: false,
  };
  const answer = await client.ownership.grant(request);
  return { request, answer: { ...answer, header: undefined } };
}

async function saveMap(client: Client): Promise<object> {
  const cache = await client.routes({ keyspace: "local", store: library.mapFile(at("local.map")) });
  const routes = KEYS.map((key) => [key, cache.peek(Buffer.from(key))?.descriptor] as const);
  await cache.close();
  return Object.fromEntries(routes);
}

/** The contents once every owner has accepted its ranges. */
async function settledContents(client: Client): Promise<Expected["directory"]> {
  const isSettled = async (): Promise<boolean> =>
    (await directoryContents(client)).ranges.every(
      ({ acceptedEpoch, descriptor }) => !descriptor.owner || acceptedEpoch === descriptor.epoch,
    );
  await until(isSettled, "all grants are accepted");
  return directoryContents(client);
}

async function stopAll(processes: readonly Running[]): Promise<void> {
  for (const { child } of processes) child.kill("SIGTERM");
  await Promise.all(processes.map(({ ended }) => ended));
}

async function killAll(processes: readonly Running[], cluster: DevCluster): Promise<void> {
  const pids = [...cluster.file.servers, ...processes].map(({ pid }) => pid);
  for (const pid of pids) process.kill(pid, "SIGKILL");
  await until(() => !pids.some(isAlive), "all processes have ended");
}

async function writeEpochFile({ openEpochFile }: Library): Promise<Expected["epochFile"]> {
  const file = await openEpochFile({ dataDir: at("epoch-file"), mark: undefined });
  for (const [index, key] of KEYS.entries()) {
    const epoch = (2 ** 44 * index + 7) as Epoch;
    await file.remember([{ keyspace: "local", span: spanOf(key), epoch }]);
  }
  return { dataUuid: file.dataUuid, mark: file.mark, epochs: epochsOf(file, "local") };
}

/** Opening a directory changes it, so this comes after the copy. */
async function readNodes(): Promise<Pick<Expected, "node" | "values">> {
  const data = await library.openNodeData(at("runner"));
  const node = { dataUuid: data.dataUuid, epochs: epochsOf(data, "shared") };
  await data.close();
  const { FencedTable } = moduleOf<typeof fencedTable>(build, "demo/fenced-table.js");
  const table = await FencedTable.open(at("demo/values"));
  const everything = { startKey: Buffer.of(), endKey: undefined };
  const values = { epochs: epochsOf(table, "local"), epoch: table.highWater("local", everything) };
  await table.close();
  return { node, values };
}
