/**
 * Partial partitions between real processes: a leader that hears too few to commit gives way to a
 * majority that hears each other, and a single link that fails changes nothing that matters.
 */

import { mkdtempSync, rmSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { afterEach, expect, test } from "vitest";
import type { Incarnation, Revision } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import type { ServerChannel } from "../../../src/library/client/channel.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { grpcChannel } from "../../../src/library/client/grpc/grpc-channel.ts";
import { ignoreFailure } from "../../chaos/history/ask-grant.ts";
import type { GroupStatus } from "../../../src/common/wire/api.ts";
import { ChaosCluster } from "../../chaos/chaos-cluster.ts";
import { between, type Way } from "../../chaos/faults/links.ts";
import { SENT_AGAIN } from "../../kit/sent-again.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { eventually, pace, until, WAIT_MS } from "../../kit/processes/waiting.ts";

const SHARD = 1 as never;
const CUT = { kind: "swallowed" } as const;
const OWNER = { nodeId: "writer", incarnation: 0 as Incarnation };
const KEYSPACE = "partial";

let cluster: ChaosCluster;
let client: Client;
let channels: readonly ServerChannel[];
let owner = OWNER;
const folders: string[] = [];

afterEach(async () => {
  client.close();
  for (const channel of channels) channel.close();
  await cluster.stop();
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true, force: true });
});

async function startCluster(servers: number): Promise<void> {
  const logFolder = mkdtempSync(path.join(os.tmpdir(), "cadastre-test-"));
  folders.push(logFolder);
  cluster = await ChaosCluster.start({ servers, prng: Prng.fromSeed(1), logFolder });
  client = realClient(cluster.endpoints, "partial-partition");
  channels = cluster.endpoints.map((endpoint) => grpcChannel(endpoint));
  const kind = { kind: "range", hashFunction: undefined, leaseMode: "exclusive" } as const;
  const lease = { leaseDurationMs: 60_000, renewIntervalMs: 1_000 } as const;
  await client.keyspaces.createKeyspace({ name: KEYSPACE, ...kind, dataKind: "none", ...lease });
  const { incarnation } = await client.ownership.register({
    nodeId: OWNER.nodeId,
    dataUuid: "0".repeat(32),
    addresses: ["127.0.0.1:1"],
    zone: "",
    labels: {},
    capacity: 0,
  });
  owner = { ...OWNER, incarnation };
  await client.ownership.openSession({ owner, group: SHARD });
}

/** One entry of the shard; answers its revision. */
async function write(): Promise<Revision | undefined> {
  const asOf = client.seenRevision(SHARD) ?? (0 as Revision);
  const request = { owner, group: SHARD, asOf, except: [], ...SENT_AGAIN };
  const answer = await client.ownership
    .renew(request, { deadlineMs: WAIT_MS })
    .catch(ignoreFailure);
  return answer?.header.revision;
}

/** What a server says of its own replica of the shard. */
async function shardAt(id: number): Promise<GroupStatus | undefined> {
  const answer = await channels[id - 1]?.services.cluster.getStatus({}, { timeoutMs: 1_000 });
  return answer?.ok === true ? answer.value.groups.find(({ group }) => group === SHARD) : undefined;
}

async function termAt(id: number): Promise<number> {
  return (await eventually(`server ${id} answers`, WAIT_MS, () => shardAt(id))).term;
}

async function leaderAmong(ids: readonly number[]): Promise<number | undefined> {
  for (const id of ids) if ((await shardAt(id))?.role === "leader") return id;
  return undefined;
}

/** The revision that a server gives as the present one; undefined: it refuses. */
async function linearizableReadAt(id: number): Promise<number | undefined> {
  const request = {
    keyspace: KEYSPACE,
    key: new Uint8Array(0),
    read: { kind: "linearizable" },
  } as const;
  const answer = await channels[id - 1]?.services.directory.lookup(request, { timeoutMs: 500 });
  return answer?.ok === true ? answer.value.header.revision : undefined;
}

async function knownLeader(): Promise<number> {
  let leader: number | undefined;
  await until(async () => (leader = await leaderAmong(cluster.ids)) !== undefined);
  return leader ?? 0;
}

test("of five, three that hear each other elect a leader within 10 terms, and the one that hears only one of them steps down and serves no old read", async () => {
  await startCluster(5);
  const old = await knownLeader();
  const [x = 0, y = 0, z = 0, isolated = 0] = cluster.ids.filter((id) => id !== old);
  const majority = [x, y, z];
  const ways: Way[] = [
    ...[y, z, isolated].flatMap((other) => between(old, other)),
    ...majority.flatMap((other) => between(isolated, other)),
  ];
  const termBefore = await termAt(old);
  const heal = cluster.links.impose(ways, CUT);
  const next = await eventually("the majority has a leader", WAIT_MS, () => leaderAmong(majority));
  await until(async () => (await shardAt(old))?.role !== "leader", WAIT_MS);
  expect((await termAt(next)) - termBefore).toBeLessThanOrEqual(10);

  for (let round = 0; round < 8; round++) {
    const written = await write();
    expect(written, "the majority takes writes").toBeDefined();
    const [atOld, atIsolated] = await Promise.all([old, isolated].map(linearizableReadAt));
    // By way of x it may hear of the present; alone it must not answer.
    expect(atOld ?? Infinity).toBeGreaterThanOrEqual(written ?? 0);
    expect(atIsolated).toBeUndefined();
  }
  heal();
  for (const id of cluster.ids) {
    await until(async () => (await linearizableReadAt(id)) !== undefined, 20_000);
  }
  expect(cluster.violations).toEqual([]);
});

/** At this pace, the writes span eight of the longest election timeouts or more. */
const WRITES = 100;
const EVERY_MS = 100;

test("of three, the loss of the link between the leader and one other stops no write and changes the leader once at most", async () => {
  await startCluster(3);
  const leader = await knownLeader();
  const other = cluster.ids.find((id) => id !== leader) ?? 0;
  const termBefore = await termAt(leader);
  const heal = cluster.links.impose(between(leader, other), CUT);
  const leaders: number[] = [leader];
  for (let round = 0; round < WRITES; round++) {
    const nextMs = performance.now() + EVERY_MS;
    expect(await write()).toBeDefined();
    const now = await leaderAmong(cluster.ids);
    if (now !== undefined && now !== leaders.at(-1)) leaders.push(now);
    await pace(Math.max(0, nextMs - performance.now()));
  }
  const termAfter = await termAt(leaders.at(-1) ?? 0);
  heal();
  expect(leaders.length).toBeLessThanOrEqual(2);
  expect(termAfter - termBefore).toBeLessThanOrEqual(3);
  await until(async () => (await linearizableReadAt(other)) !== undefined, 20_000);
  expect(cluster.violations).toEqual([]);
});
