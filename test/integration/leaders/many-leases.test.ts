// On real servers: thousands of leases make a fail-over no longer, and when all of them end at
// once, they end in time, in a few entries, and lookups go on meanwhile. What the machine does for
// them is counted in test/machine/shard/leases/many-leases.test.ts.

import { expect, test } from "vitest";
import type { GroupId } from "../../../src/common/base/brands.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { median, percentile } from "../../bench/statistics.ts";
import { grantItem } from "../../kit/virtual/calls.ts";
import { keyOf, killOwner, makeRanges, type SoakOwner, startOwner } from "../soak/owners.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { delay, until } from "../../kit/processes/waiting.ts";

const SHARD = 1 as GroupId;
const OWNERS = ["a", "b", "c", "d"];
const LEASE_MS = 4_000;
const [FEW, MANY] = [10, 2_000];
/** Of one request (wire/limits.ts). */
const GRANTS_MAX = 1_000;
const PATIENT = { deadlineMs: 20_000 };
const KILLS = 3;
/**
 * What luck adds to a fail-over: followers that lose their leader draw timeouts of up to 4 ticks.
 * Two that draw the same may need another election, which says nothing of leases, so the quickest
 * fail-over counts: work that grows with the leases is in each.
 */
const LUCK_MS = 4 * 50;
const LOOKUP_EVERY_MS = 20;
const LOOKUP_MS_MAX = 200;
/** From an expiry's entry to our reading of it, on a busy machine. */
const SLACK_MS = 2_000;

/** Grants the ranges of a keyspace that nobody owns, to each owner in turn. */
async function grantAll(client: Client, keyspace: string, pageSize = MANY): Promise<void> {
  const request = { keyspace, unownedOnly: true, pageSize } as const;
  const { ranges } = await client.directory.listRanges(request, PATIENT);
  const items = ranges.map(({ descriptor }, at) =>
    grantItem(descriptor, { nodeId: OWNERS[at % OWNERS.length] as string }),
  );
  for (let at = 0; at < items.length; at += GRANTS_MAX) {
    const some = items.slice(at, at + GRANTS_MAX);
    await client.ownership.grant({ group: SHARD, items: some, onlyUnowned: true }, PATIENT);
  }
}

async function holdAll(
  client: Client,
  owners: readonly SoakOwner[],
  keyspace: { readonly name: string; readonly ranges: number },
): Promise<void> {
  const { name, ranges } = keyspace;
  await makeRanges(client, { name, ranges, leaseMs: LEASE_MS });
  await grantAll(client, name);
  await until(() => {
    const holds = owners.flatMap(({ seat }) => seat.holds());
    return holds.filter((hold) => hold.keyspace === name && hold.kind === "held").length === ranges;
  });
}

/** From the death of the shard's leader until the next grant is acknowledged, several times. */
async function failOvers(cluster: RealCluster, client: Client): Promise<number[]> {
  const tookMs: number[] = [];
  while (tookMs.length < KILLS) {
    const leader = await cluster.leaderOf(SHARD);
    if (leader === undefined) continue;
    const killedMs = performance.now();
    await cluster.kill(leader);
    await grantAll(client, "spare", 1);
    tookMs.push(performance.now() - killedMs);
    await cluster.startServer(leader);
    await cluster.waitReady([leader]);
  }
  return tookMs;
}

/** At a steady pace, whether the ones before are answered or not, until this is settled. */
async function lookUpDuring(client: Client, what: Promise<void>): Promise<number[]> {
  let isOver = false;
  void Promise.allSettled([what]).then(() => (isOver = true));
  const lookups: Promise<number>[] = [];
  while (!isOver) {
    const sentMs = performance.now();
    const key = keyOf((lookups.length * 37) % MANY);
    const lookup = client.directory.lookup({ keyspace: "many", key });
    lookups.push(
      lookup.then(
        () => performance.now() - sentMs,
        () => Number.POSITIVE_INFINITY,
      ),
    );
    await delay(LOOKUP_EVERY_MS);
  }
  await what;
  return Promise.all(lookups);
}

async function nobodyOwns(client: Client): Promise<void> {
  await until(async () => {
    const { keyspaces } = await client.keyspaces.listKeyspaces({});
    return keyspaces.find(({ name }) => name === "many")?.unownedCount === MANY;
  });
}

async function presentRevision(client: Client): Promise<number> {
  const { header } = await client.directory.lookup({ keyspace: "many", key: keyOf(0) });
  return header.revision;
}

function text(tookMs: readonly number[]): string {
  return tookMs.map((ms) => ms.toFixed(0)).join(", ");
}

test("2,000 leases are no cliff: not for a fail-over, and not when all of them end", async () => {
  const cluster = await RealCluster.start(3);
  const client = realClient(cluster.endpoints, "b05");
  const owners: SoakOwner[] = [];
  try {
    for (const nodeId of OWNERS) owners.push(await startOwner(cluster.endpoints, nodeId));
    await makeRanges(client, { name: "spare", ranges: 2 * KILLS, leaseMs: LEASE_MS });
    await holdAll(client, owners, { name: "few", ranges: FEW });
    const withFew = await failOvers(cluster, client);
    await holdAll(client, owners, { name: "many", ranges: MANY });
    const withMany = await failOvers(cluster, client);

    const diedMs = performance.now();
    await Promise.all(owners.map(killOwner));
    const firstRevision = await presentRevision(client);
    const lookups = await lookUpDuring(client, nobodyOwns(client));
    const endedMs = performance.now() - diedMs;
    const entries = (await presentRevision(client)) - firstRevision;
    process.stdout.write(
      `leader killed to next grant: ${text(withFew)} ms with ${FEW} leases, ` +
        `${text(withMany)} ms with ${MANY}; leases of ${LEASE_MS} ms were over after ` +
        `${endedMs.toFixed(0)} ms and ${entries} entries; ${lookups.length} lookups meanwhile: ` +
        `p50 ${median(lookups).toFixed(1)} ms, p99 ${percentile(lookups, 0.99).toFixed(1)} ms\n`,
    );
    expect(Math.min(...withMany)).toBeLessThan(2 * median(withFew) + LUCK_MS);
    expect(percentile(lookups, 0.99)).toBeLessThan(LOOKUP_MS_MAX);
    expect(endedMs).toBeLessThan(LEASE_MS + SLACK_MS);
    // One for each owner (law 9), and what was under way when they died: not one for each lease.
    expect(entries).toBeLessThanOrEqual(4 * OWNERS.length);
  } finally {
    client.close();
    for (const owner of owners) if (owner.deadAtMs === undefined) await killOwner(owner);
  }
}, 120_000);
