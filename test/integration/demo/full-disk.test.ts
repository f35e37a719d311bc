// The ready store and the demo node on a file system that is really full. Mounting it needs root.
import { randomBytes } from "node:crypto";
import { readdirSync, statSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished, test, type TestContext, vi } from "vitest";
import { LocalFleet } from "../../../src/cli/verbs/demo/tour/local-fleet.ts";
import { Writers } from "../../../src/cli/verbs/demo/tour/writers.ts";
import { connect } from "../../../src/index.ts";
import { Tmpfs } from "../../chaos/host/tmpfs.ts";
import { ALL, at, open } from "../../library/level/stores.ts";
import { there } from "../../kit/there.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { testFolder as freshFolder } from "../../kit/folders.ts";
import { quietWindow, WAIT_MS } from "../../kit/processes/waiting.ts";

function smallDisk({ skip }: TestContext): Tmpfs {
  try {
    const disk = new Tmpfs();
    onTestFinished(() => disk.release());
    return disk;
  } catch {
    return skip("this user cannot mount a tmpfs");
  }
}

test("a full store rejects writes, serves reads, and recovers with nothing torn", async (context) => {
  const disk = smallDisk(context);
  const folder = path.join(disk.dir, "values");
  const store = await open(folder);
  const value = randomBytes(50_000);
  for (const round of ["1", "2"]) {
    await store.put(at(`before${round}`), value);
    disk.fill();
    const torn = store.putAll(["x", "y"].map((key) => [at(key, { receiptId: "torn" }), value]));
    await expect(torn).rejects.toThrow("No space left");
    await vi.waitFor(() => expect(store.drop(ALL)).rejects.toThrow("MiB must be free"), WAIT_MS);
    expect((await store.get(at(`before${round}`)))?.equals(value)).toBe(true);
    disk.free();
    await vi.waitFor(() => store.put(at(`after${round}`), value), 10_000);
  }
  await store.close();
  const again = await open(folder);
  const { entries } = await again.scan(at(""));
  expect(entries.map(({ key }) => key).join()).toBe("after1,after2,before1,before2");
  expect((await again.changes(ALL, 0, 1e6)).position).toBe(4);
  expect(await again.receipt("torn")).toBeUndefined();
});

test.each([50, 600])("dropping %d values frees their disk space", async (count) => {
  const folder = freshFolder();
  const store = await open(folder);
  const bytesOnDisk = (): number =>
    readdirSync(folder).reduce((sum, file) => sum + statSync(path.join(folder, file)).size, 0);
  const kept = at("", { keyspace: "kv2" });
  await store.put(kept, "kept");
  for (let key = 0; key < count; key++) await store.put(at(String(key)), randomBytes(100_000));
  // A compaction may delete a file between the listing and the look at its size.
  await vi.waitFor(() => expect(bytesOnDisk()).toBeGreaterThan(count * 100_000));
  await store.drop(ALL);
  await vi.waitFor(() => expect(bytesOnDisk()).toBeLessThan(500_000), 15_000);
  expect(String(await store.get(kept))).toBe("kept");
});

test("a demo node outlives a full disk, and loses no write", async (context) => {
  const disk = smallDisk(context);
  const cluster = await RealCluster.start(1);
  const cadastre = connect(cluster.endpoints);
  const fleet = new LocalFleet({ endpoints: cluster.endpoints, keyspace: "kv", folder: disk.dir });
  onTestFinished(async () => {
    await fleet.close();
    await cadastre.close();
  });
  await cadastre.ensureKeyspace("kv", { kind: "range", replicas: 1 });
  await fleet.start("a", there((await freePorts(1))[0]));
  const values = fleet.keyValues(await cadastre.client.routes({ keyspace: "kv" }));
  await values.put("first", "1", { clientId: "c", sequence: 1 });
  const writers = new Writers(values);
  disk.fill();
  const large = values.put("large", "x".repeat(50_000), { clientId: "c", sequence: 2 });
  expect(await Promise.race([large, quietWindow(3_000).then(() => "waiting")])).toBe("waiting");
  disk.free();
  expect(await large).toBe(true);
  expect((await writers.verify()).lost).toEqual([]);
  expect(await values.get("large")).toHaveLength(50_000);
}, 90_000);
