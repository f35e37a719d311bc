// An imported Cassandra ring runs by itself: real processes, a kill, a shutdown and a drain. The
// tests share one cluster and run in order.
import path from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Client, RouteCache } from "../../../src/library/client/index.ts";
import { DemoClient, NodeStubs } from "../../../src/cli/demo/client.ts";
import type { Descriptor } from "../../../src/common/wire/api.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import type { Running } from "../../kit/processes/child.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { NodeGroup } from "../../kit/processes/nodes.ts";
import type { Verbs } from "../../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

const RING = path.join(ROOT, "test/fixtures/maps/invented-ring-3-nodes-96-tokens.txt");
const RANGE_COUNT = 97;
const [FIRST, SECOND, VICTIM] = ["10.0.0.1", "10.0.0.2", "10.0.0.3"] as const;

const stubs = new NodeStubs();
let cluster: RealCluster;
let cli: Verbs;
let client: Client;
let routes: RouteCache;
let victim: Running;

beforeAll(async () => {
  cluster = await RealCluster.start(1, { log: { level: "info", format: "json" } });
  cli = cluster.verbs;
  client = realClient(cluster.endpoints, "test");
  await cli.must("import --keyspace ring --data none --apply", RING);
  // Until the nodes run, each range waits for the owner that the ring names.
  await cli.must("keyspace update ring --placement auto --reassign-after 10m");
  const nodes = new NodeGroup(cluster.endpoints, cluster.dir);
  await Promise.all([VICTIM, FIRST, SECOND].map((id) => nodes.start(id)));
  victim = nodes.get(VICTIM);
  await cli.must("keyspace update ring --reassign-after 0");
  routes = await client.routes({ keyspace: "ring" });
});

afterAll(() => {
  stubs.close();
  (client as Client | undefined)?.close();
});

async function rangesOf(nodeId: string): Promise<Descriptor[]> {
  const query = { keyspace: "ring", pageSize: RANGE_COUNT };
  const { ranges } = await client.directory.listRanges(query, { deadlineMs: WAIT_MS });
  return ranges.map(({ descriptor }) => descriptor).filter(({ owner }) => owner?.nodeId === nodeId);
}

async function countsOf(...nodeIds: string[]): Promise<number[]> {
  return (await Promise.all(nodeIds.map(rangesOf))).map(({ length }) => length);
}

/** Reads one key of every range, and returns the nodes that answered. */
async function readEveryRange(): Promise<Set<string>> {
  const keys = new Map<string | undefined, Buffer>();
  for (let at = 0; keys.size < RANGE_COUNT && at < 1_000_000; at++) {
    const key = Buffer.from(`key-${at}`);
    keys.set(routes.peek(key)?.descriptor.rangeId, key);
  }
  expect(keys.size).toBe(RANGE_COUNT);
  const reader = new DemoClient({ routes, nodes: stubs, clientId: "reader", deadlineMs: WAIT_MS });
  const answers = await Promise.all([...keys.values()].map((key) => reader.get(key)));
  return new Set(answers.map(({ nodeId }) => nodeId));
}

/** The sizes of the batches that the server has logged as moved from this node for this reason. */
function loggedBatches(reason: string, from: string): number[] {
  const lines = cluster.output.join("").split("\n").slice(0, -1);
  return lines
    .filter((line) => line.includes('"rangesPlaced"'))
    .map((line) => JSON.parse(line) as { reason: string; from: string; ranges: number })
    .filter((record) => record.reason === reason && record.from === from)
    .map(({ ranges }) => ranges);
}

function sum(counts: readonly number[]): number {
  return counts.reduce((total, count) => total + count, 0);
}

function metric(name: string, labels = ""): Promise<number | undefined> {
  return cluster.metric(1, `cadastre_${name}{group="1"${labels}}`);
}

describe("an imported ring with automatic placement", { timeout: 240_000 }, () => {
  test("the ring's owners serve its ranges", async () => {
    expect(await readEveryRange()).toEqual(new Set([FIRST, SECOND, VICTIM]));
    expect(await countsOf(FIRST, SECOND, VICTIM)).toEqual([32, 32, 33]);
  });

  test("after kill -9 of a node every key is served again, with no command", async () => {
    const lost = new Set((await rangesOf(VICTIM)).map(({ rangeId }) => rangeId));
    await victim.stop("SIGKILL");
    expect(await readEveryRange()).toEqual(new Set([FIRST, SECOND]));
    // The ranges of one batch are granted by one log entry, so they share an epoch.
    const ranges = [...(await rangesOf(FIRST)), ...(await rangesOf(SECOND))];
    const epochs = ranges.filter(({ rangeId }) => lost.has(rangeId)).map(({ epoch }) => epoch);
    await until(() => sum(loggedBatches("failover", VICTIM)) === lost.size, WAIT_MS);
    expect(loggedBatches("failover", VICTIM)).toHaveLength(new Set(epochs).size);
    expect(new Set(epochs).size).toBeLessThan(lost.size);
    await until(async () => Math.min(...(await countsOf(FIRST, SECOND))) === 48, WAIT_MS);
  });

  test("the metrics show the failover", async () => {
    await until(async () => (await metric("nodes", ',state="down"')) === 1, WAIT_MS);
    const ring = ',keyspace="ring",placement="auto"';
    expect(await metric("ranges", ring)).toBe(RANGE_COUNT);
    expect(await metric("unowned_ranges", ring)).toBe(0);
    expect(await metric("lease_expiries_total")).toBe(33);
    expect(await metric("owner_changes_total", ',cause="unowned"')).toBe(33);
    expect(await metric("placement_moves_total", ',reason="failover"')).toBe(33);
    expect(await cluster.metric(1, 'cadastre_rpcs_total{method="CommitImport",result="OK"}')).toBe(
      1,
    );
    expect(await cluster.metric(1, 'cadastre_rpc_seconds_count{method="CommitImport"}')).toBe(1);
  });

  test("a node that joins gets its share, and hands it over on SIGTERM", async () => {
    const extra = await cli.startNode("node run extra --quiet", path.join(cluster.dir, "extra"));
    await until(() => extra.output().match(/ accepted /g)?.length === 32, WAIT_MS);
    extra.child.kill("SIGTERM");
    expect(await extra.ended).toEqual({ code: 0, signal: null });
    expect(extra.output().match(/: handed over$/gm)).toHaveLength(32);
    expect(sum(await countsOf(FIRST, SECOND))).toBe(RANGE_COUNT);
  });

  test("node drain --wait returns when the other node has everything", async () => {
    expect(await cli.must(`node drain ${FIRST} --wait`)).toBe(`${FIRST} is drained.\n`);
    expect(await countsOf(FIRST, SECOND)).toEqual([0, RANGE_COUNT]);
    expect(await readEveryRange()).toEqual(new Set([SECOND]));
    expect(loggedBatches("drain", FIRST)).not.toEqual([]);
  });
});
