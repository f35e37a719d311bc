/**
 * Records the data of a release: a server with a checkpoint of each group, a backup, and three
 * `cadastre/level` nodes that have each owned every range and hold its receipts. From 0.4.0 on,
 * the nodes also have sole copies, table files and receipts that have left the change log, and
 * there is an export archive. From 0.5.0 on, there is a Heartbeat token, and from 0.7.0 on a
 * keyspace with state and alarms. The committed data must keep opening, so
 * never run this to make a failing test pass:
 *
 *     node --import ./test/typescript.mjs test/compat/counters/record-data.ts 0.7.0
 */

import path from "node:path";
import type * as library from "../../../src/index.ts";
import {
  isRelease,
  moduleOf,
  type Release,
  releasedBuild,
  RELEASES,
} from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { DevCluster } from "../dev-cluster.ts";
import { BASE_PORT, ONE_SERVER } from "../replicated/contents.ts";
import { KEYSPACE, NODE_IDS, ReplicatedNodes } from "../replicated/nodes.ts";
import { killAndSave } from "../replicated/recording.ts";
import {
  BASE_PORT_0_5,
  BASE_PORT_0_6,
  BASE_PORT_0_7,
  counterNode,
  Counters,
  COUNTERS_DATA,
  COUNTERS_DATA_0_4,
  COUNTERS_DATA_0_5,
  COUNTERS_DATA_0_6,
  COUNTERS_DATA_0_7,
  type Increment,
  type Recorded,
  SOLE,
  startGateway,
  throughGateway,
  throughRoutes,
} from "./counters.ts";
import { recordToken } from "./heartbeat.ts";
import { setAlarms, VISITS } from "./visits.ts";

const SMALL_LOG = { CADASTRE_STORAGE_CHECKPOINT_BYTES_MIN: "1024" };
const COPIES = "--replicas 3 --min-in-sync 2 --repair-after 30m";
const TARGETS: Partial<Record<Release, string>> = {
  "0.3.0": COUNTERS_DATA,
  "0.4.0": COUNTERS_DATA_0_4,
  "0.5.0": COUNTERS_DATA_0_5,
  "0.6.0": COUNTERS_DATA_0_6,
  "0.7.0": COUNTERS_DATA_0_7,
};
const BASE_PORTS: Partial<Record<Release, number>> = {
  "0.5.0": BASE_PORT_0_5,
  "0.6.0": BASE_PORT_0_6,
  "0.7.0": BASE_PORT_0_7,
};

const [release = ""] = process.argv.slice(2);
const target = isRelease(release) ? TARGETS[release] : undefined;
if (!isRelease(release) || target === undefined)
  throw new Error(`give a release: ${Object.keys(TARGETS).join(", ")}`);
const hasHeartbeat = release !== "0.3.0" && release !== "0.4.0";
const basePort = BASE_PORTS[release] ?? BASE_PORT;
const isExtended = release !== "0.3.0";
if (isExtended) process.env["COUNTERS_LOG_BYTES"] = "4096";
const hasState = RELEASES.indexOf(release) >= RELEASES.indexOf("0.7.0");
process.env["COUNTERS_KEEP_ALARMS"] = "1";
const build = await releasedBuild(release);
const folder = freshFolder();
const startDev = () => DevCluster.start(build, path.join(folder, "dev"), basePort, ONE_SERVER);
let cluster = await startDev();
const cadastre = moduleOf<typeof library>(build, "index.js").connect(cluster.endpoints);
const { client } = cadastre;
const nodes = new ReplicatedNodes(client, cluster.endpoints, folder, counterNode());

try {
  // `dev` passes no settings on, so until the checkpoints are taken its server runs without it.
  await stop(cluster.launcher);
  const config = path.join(cluster.folder, "s1.yaml");
  const server = start(build.binary, ["serve", "--config", config], { env: SMALL_LOG });
  await cluster.must("keyspace create idle");
  await Promise.all(NODE_IDS.map((id) => nodes.start(id, build)));
  await cluster.must(
    `keyspace create ${KEYSPACE} --kind hash --partitions 3 --placement auto ${COPIES}`,
  );
  await nodes.untilCopied();
  const sole = isExtended ? await createSoleCopies() : undefined;
  const visits = hasState ? await createState() : undefined;
  await cluster.must("balancer pause --for 1h");
  const counters = new Counters();
  const direct = throughRoutes(await cadastre.routes(KEYSPACE));
  for (const id of NODE_IDS) {
    await nodes.handOver([id]);
    await counters.incrementEach(direct);
  }
  if (isExtended) await writeTables();
  await untilCheckpointed();
  await stop(server);
  cluster = await startDev();
  await cluster.must("backup save", path.join(folder, "cluster.backup"));
  await nodes.handOver(NODE_IDS);
  await counters.incrementEach(throughGateway(await startGateway(cluster)));
  // This node joins after the backup, because a restore would wait for its report of epochs.
  const token = hasHeartbeat ? await recordToken(there(cluster.endpoints[0])) : undefined;
  const recorded: Recorded = {
    increments: counters.acknowledged,
    ...(sole && { sole: await sole() }),
    ...(visits && { visits: await visits() }),
    ...(token && { token }),
  };
  if (isExtended) await cluster.must(`data export ${KEYSPACE} --to`, path.join(folder, "export"));
  if (hasState) await cluster.must(`data export ${VISITS} --to`, path.join(folder, "export-state"));
  await killAndSave({ client, cluster, folder, nodes }, target, recorded);
} finally {
  await cadastre.close();
  await cleanUp();
}

/** Returns a function that increments the counters once more, and lists all their increments. */
async function createSoleCopies(): Promise<() => Promise<Increment[]>> {
  await cluster.must(
    `keyspace create ${SOLE} --kind hash --partitions 3 --placement auto --replicas 1`,
  );
  const [counters, send] = [new Counters(), throughRoutes(await cadastre.routes(SOLE))];
  await counters.incrementEach(send);
  return () => counters.incrementEach(send).then(() => counters.acknowledged);
}

/** The same for the keyspace with state. Its rows and alarms get into table files. */
async function createState(): Promise<() => Promise<Increment[]>> {
  await cluster.must(
    `keyspace create ${VISITS} --kind hash --partitions 3 --placement auto --state ${COPIES}`,
  );
  await until(() => nodes.isCopied(VISITS), "the state has all its copies", WAIT_MS);
  const routes = await cadastre.routes(VISITS);
  const counters = new Counters();
  await counters.incrementEach(throughRoutes(routes));
  await setAlarms(routes);
  return async () => {
    await until(() => nodes.isCopied(VISITS), "the state has all its copies again", WAIT_MS);
    await counters.incrementEach(throughRoutes(routes));
    return counters.acknowledged;
  };
}

/** LevelDB turns its log into a table when it opens. Node c stays as after its first start. */
async function writeTables(): Promise<void> {
  for (const id of ["a", "b"]) {
    await nodes.stop(id, "SIGKILL");
    await nodes.start(id, build);
    await nodes.untilCopied();
  }
}

async function stop({ child, ended }: Running): Promise<void> {
  child.kill("SIGTERM");
  await ended;
}

/** Adds entries to both groups until their checkpoints hold all that has happened so far. */
async function untilCheckpointed(): Promise<void> {
  const groups = async () => (await client.cluster.getStatus()).groups;
  const before = await groups();
  const padding = { keyspace: "idle", importId: "padding" };
  const rows = ["", "x".repeat(4_000)].map((key) => ({ startKey: Buffer.from(key) }));
  let leaseDurationMs = 10_000;
  const isCovered = async (): Promise<boolean> => {
    await client.keyspaces.stageImport({ ...padding, part: 0, rows });
    await client.keyspaces.abortImport(padding);
    await client.keyspaces.updateKeyspace({ keyspace: "idle", leaseDurationMs: ++leaseDurationMs });
    return (await groups()).every((one, at) => one.snapshotIndex >= (before[at]?.lastIndex ?? 0));
  };
  await until(isCovered, "both groups have taken a checkpoint", WAIT_MS);
}
