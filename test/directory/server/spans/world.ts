/** A virtual cluster whose keyspace can be split, with a direct client and one behind a router. */

import { defined } from "../../../../src/common/base/assert.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import type { Client } from "../../../../src/library/client/client.ts";
import { RangeTable } from "../../../kit/range-table.ts";
import type { WatchInput } from "../../../../src/library/client/requests.ts";
import type { Descriptor, WatchFrame } from "../../../../src/common/wire/api.ts";
import { clusterWith, join } from "../../../kit/virtual/calls.ts";
import { routerOver, VirtualClients } from "../../../kit/virtual/clients.ts";
import { SHARD, type VirtualClusterOptions } from "../../../kit/virtual/cluster.ts";
import { pass } from "../../../kit/virtual/time.ts";
import { grantItem } from "../../../kit/values.ts";

export const keyspace = "demo";
/** One in each range. All but the first are the start of theirs. */
export const KEYS = ["a", "b", "c", "d", "e", "f", "g", "h"];
export const PATIENT = { deadlineMs: 60_000 };

export async function splittable(options: VirtualClusterOptions = {}) {
  const cluster = await clusterWith(KEYS.slice(1), options);
  const { clock } = cluster;
  const clients = new VirtualClients(cluster);
  const client = clients.client("user");
  const run = <T>(call: Promise<T>) => cluster.result(call);
  const after = (ms: number) => pass(clock, ms);
  // Nobody renews, so sessions and leases must outlast the test.
  const terms = { keyspace, leaseDurationMs: 600_000, renewIntervalMs: 100_000 };
  await run(client.keyspaces.updateKeyspace(terms));
  const leader = await cluster.leader(SHARD);
  const n1 = await join(cluster, leader, "n1");
  await join(cluster, leader, "n2");
  const startRouter = () => {
    const { connect, services, shards } = routerOver(clients.client("router"), clock);
    void shards.run();
    return { router: shards, services, routed: connect() };
  };
  const at = async (key: string) =>
    (await client.directory.lookup({ keyspace, key }, PATIENT)).route.descriptor;
  const split = async (...keys: string[]) => {
    for (const key of keys) {
      await client.keyspaces.splitShard({ keyspace, key: utf8ToBytes(key), enable: true }, PATIENT);
      while ((await client.keyspaces.listShards({}, PATIENT)).split) await after(20);
    }
  };
  const grant = async (key: string, nodeId = "n1") => {
    const { outcomes } = await client.ownership.grant(grantOf([await at(key)], nodeId), PATIENT);
    return defined(outcomes[0], "one item").range.descriptor;
  };
  return {
    after,
    cluster,
    clients,
    client,
    n1,
    run,
    at,
    split,
    grant,
    startRouter,
    ...startRouter(),
  };
}

export function grantOf(descriptors: readonly Descriptor[], nodeId = "n1") {
  const items = descriptors.map((descriptor) => grantItem(descriptor, { nodeId }));
  return { group: descriptors[0]?.group ?? SHARD, items, onlyUnowned: false, nowWhy: "a test" };
}

export async function scanned(client: Client, pageSize?: number) {
  const all: Descriptor[] = [];
  for await (const one of client.scan({ keyspace, pageSize }, PATIENT)) all.push(one.descriptor);
  return all;
}

export function follow(client: Client, input: WatchInput) {
  const table = new RangeTable(input);
  const frames: WatchFrame[] = [];
  const ended = (async () => {
    for await (const frame of client.watch({ everyRevision: true, ...input })) {
      frames.push(frame);
      table.apply(frame);
    }
  })();
  return {
    frames,
    ended,
    map: () => table.ranges().map(({ descriptor }) => descriptor),
    snapshots: () => frames.filter((frame) => frame.kind === "snapshot"),
    changed: () =>
      frames
        .flatMap((frame) => (frame.kind === "changes" ? frame.revisions : []))
        .flatMap(({ changes }) => changes.flatMap(({ after }) => after?.descriptor ?? [])),
  };
}
