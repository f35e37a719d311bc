// The released library against a cluster whose shard splits while a released storage node runs.
// The tests are the steps of one story.
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type { Client } from "../../src/library/client/index.ts";
import type { NodeData, Seat } from "../../src/library/fence/index.ts";
import { systemTimers } from "../../src/directory/server/transport/system.ts";
import { type Library, libraryOf, releasedBuild } from "../kit/processes/builds.ts";
import { freshFolder } from "../kit/processes/cleanups.ts";
import { RealCluster } from "../kit/processes/cluster.ts";
import { freePorts } from "../kit/processes/ports.ts";
import type { Verbs } from "../kit/processes/verbs.ts";
import { delay, until, WAIT_MS } from "../kit/processes/waiting.ts";

const keyspace = "fruit";
const LEASE_MS = 5_000;
/** One in each range. The last two go to the new shard. */
const KEYS = ["apple", "grape", "melon", "tomato"].map((key) => Buffer.from(key));
const UPGRADE = { reason: "DENIED", message: expect.stringContaining("upgrade") as string };

let cluster: RealCluster;
let verbs: Verbs;
let library: Library;
let old: Client;
let data: NodeData;
let seat: Seat;

beforeAll(async () => {
  library = libraryOf(await releasedBuild("0.1.0"));
  cluster = await RealCluster.start(1);
  verbs = cluster.verbs;
  old = library.connect(cluster.endpoints, { defaultDeadlineMs: WAIT_MS });
  const terms = `--data none --placement manual --lease ${LEASE_MS}ms`;
  await verbs.must(`keyspace create fruit --split-at g,m,t ${terms}`);
  data = await library.openNodeData(freshFolder());
  seat = await takeSeat();
  for await (const { kind } of seat.events()) if (kind === "sessionOpened") break;
  await verbs.must("grant --keyspace fruit --all --to old");
  await until(() => servedCount() === KEYS.length, "the node serves all ranges", WAIT_MS);
}, 300_000);

afterAll(async () => {
  await seat.close({ release: false });
  await data.close();
  old.close();
});

function takeSeat(): Promise<Seat> {
  const { freshNonce, OwnerClock } = library;
  const ports = { clock: new OwnerClock(), timers: systemTimers, epochs: data, freshNonce };
  const node = { nodeId: "old", dataUuid: data.dataUuid, addresses: ["127.0.0.1:1"] };
  return library.takeSeat({ client: old, ...node, ...ports });
}

function servedCount(): number {
  return KEYS.filter((key) => seat.isHeld(keyspace, key)).length;
}

async function listed() {
  return (await old.directory.listRanges({ keyspace })).ranges.map(({ descriptor }) => descriptor);
}

async function readAll(frames: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of frames);
}

test("a running watch ends, and a running node stops serving by its deadline", async () => {
  const watch = old.watch({ keyspace });
  await watch[Symbol.asyncIterator]().next();
  const ended = readAll(watch).catch((error: unknown) => error);
  await verbs.must("shard split --keyspace fruit --at m --yes --wait");
  const leaseOver = delay(LEASE_MS).then(servedCount);
  const allExpired = async (): Promise<boolean> => {
    const ranges = await listed();
    const unowned = KEYS.filter((_, at) => ranges[at]?.owner === undefined);
    expect(unowned.filter((key) => seat.isHeld(keyspace, key))).toEqual([]);
    return unowned.length === KEYS.length;
  };
  await until(allExpired, "the node's leases have expired", WAIT_MS);
  expect(await leaseOver).toBe(0);
  expect(await ended).toMatchObject(UPGRADE);
});

test("new registrations and watches are told to upgrade", async () => {
  await expect(takeSeat()).rejects.toMatchObject({ ...UPGRADE, reason: "INVALID" });
  const span = { startKey: Buffer.from("t"), endKey: undefined };
  for (const input of [{}, { keyspace }, { keyspace, span }, { nodeId: "old" }]) {
    await expect(readAll(old.watch(input))).rejects.toMatchObject(UPGRADE);
  }
});

test("lookups, batches and lists name the present owners in both shards", async () => {
  const [port] = await freePorts(1);
  await verbs.startNode(`demo node new --listen 127.0.0.1:${port}`, freshFolder());
  await verbs.must("keyspace update fruit --lease 2m");
  await verbs.must("grant --keyspace fruit --all --to new");
  const ranges = await listed();
  expect(ranges).toMatchObject([1, 1, 2, 2].map((group) => ({ group, owner: { nodeId: "new" } })));
  const found = await Promise.all(KEYS.map((key) => old.directory.lookup({ keyspace, key })));
  expect(found.map(({ route }) => route.descriptor)).toEqual(ranges);
  const { routeOfKey, routes } = await old.directory.lookupBatch({ keyspace, keys: KEYS });
  expect(routeOfKey.map((at) => routes[at]?.descriptor)).toEqual(ranges);
  for (const range of ranges) {
    const { rangeId } = range;
    expect((await old.directory.getRange({ rangeId })).range.descriptor).toEqual(range);
  }
});

test("a route cache opens without its watch, and looks keys up on demand", async () => {
  const routes = await old.routes({ keyspace }, { deadlineMs: 3_000 });
  const nodes = new library.NodeStubs();
  onTestFinished(() => routes.close().then(() => nodes.close()));
  const values = new library.DemoClient({ routes, nodes, clientId: "old", deadlineMs: WAIT_MS });
  const read = await Promise.all(KEYS.map((key) => values.get(key)));
  expect(read.map(({ route }) => route.descriptor)).toEqual(await listed());
  expect(routes.stats().watchAgeMs).toBeUndefined();
});

test("today's range check and release reach both shards", async () => {
  expect(await verbs.must("range check")).toContain("Checked 1 node: no differences");
  expect(await verbs.must("release --node new --all --yes")).toContain("Released 4 ranges");
  expect((await listed()).filter(({ owner }) => owner)).toEqual([]);
});
