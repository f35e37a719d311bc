// A real server whose wall clock is set, while it runs and while it is down (law 7).
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { keyOf, killOwner, makeRanges, startOwner } from "../soak/owners.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { until } from "../../kit/processes/waiting.ts";
import { setWallClock, wallClockEnv } from "../../kit/processes/wall-clock.ts";

const LEASE_MS = 6_000;
const HOUR_S = 3_600;
const PATIENT = { deadlineMs: 30_000 };

test("a server's wall clock neither ends a lease nor makes it longer", async () => {
  const file = (): string => path.join(cluster.dir, "clock");
  const cluster = await RealCluster.prepare(1, {}, { envOf: () => wallClockEnv(file()) });
  setWallClock(file(), 0);
  await cluster.startServer(1);
  await cluster.waitReady();
  const client = realClient(cluster.endpoints, "operator");
  onTestFinished(() => client.close());
  await makeRanges(client, { name: "k", ranges: 1, leaseMs: LEASE_MS });
  const owner = await startOwner(cluster.endpoints, "n1");
  await until(async () => (await client.directory.listNodes({})).nodes[0]?.sessionOpen === true);
  const { descriptor } = (await client.directory.lookup({ keyspace: "k", key: keyOf(0) })).route;
  const { group, rangeId } = descriptor;
  const items = [{ ...expectedOf(descriptor), nodeId: "n1", incarnation: undefined }];
  const granted = await client.ownership.grant({ group, items, onlyUnowned: true });
  const look = () => client.directory.getRange({ rangeId }, PATIENT);

  for (const { hours, isDown } of [
    { hours: 1, isDown: false },
    { hours: -1, isDown: false },
    { hours: -2, isDown: true },
  ]) {
    if (isDown) await cluster.kill(1);
    setWallClock(file(), hours * HOUR_S);
    if (isDown) await cluster.startServer(1);
    await until(async () => (await hoursAhead(cluster)) === hours);
    const before = await look();
    await until(async () => (await look()).header.revision > before.header.revision);
    const { leaseRemainingMs, range } = await look();
    const held = { epoch: granted.header.revision, owner: { nodeId: "n1" } };
    expect(range.descriptor).toMatchObject(held);
    expect(leaseRemainingMs).toBeGreaterThan(0);
    expect(leaseRemainingMs).toBeLessThanOrEqual(LEASE_MS);
  }
  // While no node renews, the lease would be held.
  await startOwner(cluster.endpoints, "n2");
  await killOwner(owner);
  await until(async () => (await look()).range.descriptor.owner === undefined, 2 * LEASE_MS);
});

/** By the date of an HTTP answer. */
async function hoursAhead(cluster: RealCluster): Promise<number> {
  const date = (await cluster.get(1, "/livez"))?.headers.get("date") ?? "";
  return Math.round((Date.parse(date) - Date.now()) / 1_000 / HOUR_S);
}
