// All servers lose power in a write, as real processes (law 46).
import { appendFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { RealCluster } from "../../kit/processes/cluster.ts";

/** Appends a record whose first sector has reached the disk, and whose others are zeros. */
function tear(raftDir: string): void {
  const wal = join(raftDir, `${readdirSync(raftDir).findLast((name) => name.endsWith(".log"))}`);
  const record = Buffer.concat([Buffer.of(1, 2, 3, 4, 0, 6, 1), Buffer.alloc(6 * 256, 7)]);
  appendFileSync(wal, record.fill(0, 512 - (statSync(wal).size % 512)));
}

test("a cluster whose logs are all torn starts by itself, with all that it acknowledged", async () => {
  const cluster = await RealCluster.start(3);
  onTestFinished(() => cluster.stop());
  await cluster.inProcessVerbs.must("keyspace create before");
  await Promise.all(cluster.servers.map(({ id }) => cluster.kill(id)));
  for (const { id } of cluster.servers) tear(join(cluster.dataDir(id), "raft"));
  await cluster.startServers();
  await cluster.waitReady();
  await cluster.inProcessVerbs.must("keyspace create after");
  expect(JSON.stringify(await cluster.inProcessVerbs.must("keyspace list"))).toContain("before");
  expect(cluster.output.join("").match(/ended in an unfinished write/g)).toHaveLength(3);
});
