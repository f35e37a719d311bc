// Reads that any copy may answer, from the route cache to the load that the shard's leader holds.
import { expect, test } from "vitest";
import { bytesToUtf8 } from "../../../../src/common/base/bytes.ts";
import { NO_USAGE } from "../../../../src/common/base/usage.ts";
import { there } from "../../../kit/there.ts";
import { Application } from "../application.ts";

const BODY = "x".repeat(1_000);

/** One range with a copy on each node. Each second has 30 stale reads, and `ownCount` others. */
async function readFor(seconds: number, ids: string, ownCount = 0) {
  const app = await Application.start({ data: "local", replicas: ids.length });
  const served = new Map<string, number>();
  for (const id of ids) {
    const node = await app.add(id);
    node.http(() => (served.set(id, (served.get(id) ?? 0) + 1), BODY));
  }
  const range = async () => there((await app.ranges())[0]);
  const inSync = async () => (await range()).replicas.filter((one) => one.inSync);
  await app.until(async () => (await inSync()).length === ids.length);
  await app.pass(5_000);
  const routes = await app.cadastre.routes("kv");
  for (let second = 0; second < seconds; second++) {
    for (let count = 0; count < 30 + ownCount; count++) {
      void routes.request("hot", count < 30 ? { maxStalenessMs: 5_000 } : {});
    }
    await app.pass(1_000);
  }
  const load = await app.cadastre.client.ownership.getLoad({ keyspace: "kv", limit: 0 });
  return { app, load, served, owner: there((await range()).owner) };
}

test.each(["ab", "abc"])("the copies on %s share a hot key, and each reports it", async (ids) => {
  const { load, served } = await readFor(66, ids);
  const share = 30 / ids.length;
  for (const id of ids) {
    expect(Math.abs(there(served.get(id)) / 66 - share)).toBeLessThan(1.5);
    const { requestsPerSecond } = there(load.nodes.find(({ nodeId }) => nodeId === id));
    expect(Math.abs(requestsPerSecond - share)).toBeLessThanOrEqual(2);
  }
  expect(load.requestsPerSecond).toBe(30);
});

test("a range and its hot key show the reads of all copies beside the owner's own", async () => {
  const { load } = await readFor(66, "abc", 10);
  expect(load.ranges).toHaveLength(1);
  const { networkBytes, requests } = there(load.ranges[0]).rates;
  expect(Math.abs(requests - 40)).toBeLessThanOrEqual(2);
  expect(Math.abs(networkBytes - 40_000)).toBeLessThanOrEqual(2_000);
  expect(load.keys.map(({ key }) => bytesToUtf8(key))).toEqual(["hot"]);
  expect(Math.abs(there(load.keys[0]).requestsPerSecond - 40)).toBeLessThanOrEqual(2);
});

test("a report whose replica reads exceed their keyspace's usage is rejected", async () => {
  const { app, owner } = await readFor(0, "ab");
  const rests = [{ keyspace: "kv", usage: NO_USAGE, replicaReads: { ...NO_USAGE, requests: 1 } }];
  const { group } = there((await app.ranges())[0]);
  const report = { owner, group, sequence: 99, elapsedMs: 5_000, nodeRequests: 1, rests };
  await expect(
    app.cadastre.client.ownership.reportLoad({ ...report, maxRequestsPerSecond: 0, ranges: [] }),
  ).rejects.toThrow("must include its replica_reads");
});
