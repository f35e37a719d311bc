// On whole servers in virtual time: thousands of leases add no round trips to a fail-over, and when
// all of them end at once, they end in time, in a few entries, and lookups go on meanwhile. The
// benchmark has the real times, as `failover-leases` and `mass-expiry`.

import { expect, test } from "vitest";
import { median, percentile } from "../../bench/statistics.ts";
import { grantItem, revisionAt } from "../../kit/virtual/calls.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";

const OWNERS = ["a", "b", "c", "d"];
const LEASE_MS = 4_000;
const [FEW, MANY] = [10, 2_000];
const KILLS = 3;
/**
 * What luck adds to a fail-over: followers that lose their leader draw timeouts of up to 4 ticks.
 * Two that draw the same may need another election, which says nothing of leases, so the quickest
 * fail-over counts: work that grows with the leases is in each.
 */
const LUCK_MS = 4 * 50;
const LOOKUP_MS_MAX = 200;
/** A change of leaders gives all leases this long (law 11). */
const GRACE_MS = 4_000;

/** Grants so many ranges of a keyspace that nobody owns, to each owner in turn. */
async function grant({ client }: VirtualNodes, keyspace: string, pageSize: number): Promise<void> {
  const { ranges } = await client.directory.listRanges({ keyspace, unownedOnly: true, pageSize });
  const items = ranges.map(({ descriptor }, at) =>
    grantItem(descriptor, { nodeId: OWNERS[at % OWNERS.length] as string }),
  );
  await client.ownership.grant({ group: SHARD, items, onlyUnowned: true });
}

/** With so many more leases: from the death of the shard's leader until the next grant. */
async function failOvers(placed: VirtualNodes, name: string, leases: number): Promise<number[]> {
  const { cluster } = placed;
  const held = () => [...placed.nodes.values()].flatMap((node) => node.ranges());
  await placed.create({ partitions: leases, leaseMs: LEASE_MS, placement: "manual" }, name);
  for (let half = 0; half < 2; half++) await placed.run(grant(placed, name, leases / 2));
  await placed.pass(LEASE_MS);
  expect(held().filter(({ keyspace }) => keyspace === name)).toHaveLength(leases);
  const tookMs: number[] = [];
  while (tookMs.length < KILLS) {
    const leader = await cluster.leader(SHARD);
    const killedMs = cluster.clock.nowMs();
    cluster.crash(leader);
    await placed.run(grant(placed, "spare", 1));
    tookMs.push(cluster.clock.nowMs() - killedMs);
    cluster.restart(leader);
    await placed.pass(1_000);
  }
  return tookMs;
}

test("2,000 leases are no cliff: not for a fail-over, and not when all of them end", async () => {
  const placed = new VirtualNodes();
  const { client, cluster } = placed;
  for (const id of OWNERS) await placed.join(id);
  await placed.create({ partitions: 2 * KILLS, leaseMs: LEASE_MS, placement: "manual" }, "spare");
  const withFew = await failOvers(placed, "few", FEW);
  const withMany = await failOvers(placed, "kv", MANY);
  expect(Math.min(...withMany)).toBeLessThan(2 * median(withFew) + LUCK_MS);

  await placed.pass(GRACE_MS);
  for (const id of OWNERS) await placed.kill(id);
  await placed.pass(50);
  cluster.endHolds();
  const leader = await cluster.leader(SHARD);
  const firstRevision = revisionAt(cluster, leader, SHARD);
  const lookups: Promise<number>[] = [];
  for (const endMs = cluster.clock.nowMs() + LEASE_MS + 200; cluster.clock.nowMs() < endMs;) {
    const sentMs = cluster.clock.nowMs();
    const key = new Uint8Array(8).fill(lookups.length * 37);
    const lookup = client.directory.lookup({ keyspace: "kv", key, isPosition: true });
    lookups.push(lookup.then(() => cluster.clock.nowMs() - sentMs));
    await placed.pass(20);
  }
  const { keyspaces } = await placed.run(client.keyspaces.listKeyspaces({}));
  expect(keyspaces.find(({ name }) => name === "kv")?.unownedCount).toBe(MANY);
  expect(percentile(await placed.run(Promise.all(lookups)), 0.99)).toBeLessThan(LOOKUP_MS_MAX);
  // One for each owner (law 9), and what was under way when they died: not one for each lease.
  expect(revisionAt(cluster, leader, SHARD) - firstRevision).toBeLessThanOrEqual(4 * OWNERS.length);
}, 60_000);
