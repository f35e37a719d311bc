// Servers that have gone back in time, and the alarms that must stay silent (law 49).
import { expect, test } from "vitest";
import { TRIAL_ID_PREFIX } from "../../../../src/common/base/trial-cluster.ts";
import { witnessesOf } from "../../../../src/directory/machine/shard/restore/witnesses.ts";
import type { KeyEpoch } from "../../../../src/common/wire/api.ts";
import { ONE } from "../../backup/support.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import { Site, type SiteOptions, UNSERVED } from "./site.ts";

/** Node a's ranges move to b after the image, and are overwritten there. */
async function moved(options: SiteOptions = {}) {
  const site = await Site.filled("ab", options);
  const older = site.image();
  await site.drain("a");
  await site.writeAll("second");
  return { site, older };
}

function witnessIds(site: Site, group = SHARD): readonly string[] {
  return witnessesOf(there(site.cluster.core(ONE).groups.shards.get(group)).state).nodeIds;
}

/** Asks for a session as a node that has seen an epoch far above the map's. */
function testify(site: Site, nodeId: string, epoch: Partial<KeyEpoch>, more: object = {}) {
  const { cluster, lineage } = site.cluster.root;
  const epochs = [{ keyspace: "kv", key: new Uint8Array(), epoch: 1e6, group: SHARD, ...epoch }];
  const seen = { clusterId: cluster?.clusterId, lineage, epochs, ...more };
  const request = { owner: { nodeId, incarnation: 1 }, group: epochs[0].group, seen };
  return site.call((client) => client.ownership.openSession(request).catch(() => {}));
}

async function ownedCount(site: Site, keyspace: string): Promise<number> {
  const { ranges } = await site.call((client) => client.directory.listRanges({ keyspace }));
  return ranges.filter(({ descriptor }) => descriptor.owner !== undefined).length;
}

test.each(["ab", "a", "b", "running"])(
  "reverted servers serve no old value, whichever nodes come first (%s), and a restore mends them",
  async (first) => {
    const { older, site } = await moved({ count: 3 });
    if (first !== "running") await site.kill();
    site.putServers(older);
    for (const id of first === "running" ? "" : first) site.start(id);
    const contents = [site.contents("a"), site.contents("b")];
    for (let round = 0; round < 20; round++, await site.pass(5_000))
      expect(await site.readAll()).not.toContain("first");
    expect([site.contents("a"), site.contents("b")]).toEqual(contents);
    const { problems, verdict } = await site.verdict();
    const problem = there(problems.find(({ kind }) => kind === "stateLost"));
    expect(verdict).toBe("degraded");
    expect(problem.cause).toMatch(
      new RegExp(`^node ${first === "b" ? "b" : "a"} has stored epoch`),
    );
    expect(problem.remedy).toContain("cadastre backup save");
    expect((await site.cli("backup status")).stdout).toContain("have lost state");
    await site.restore(await site.backup());
    for (const id of "ab") if (first.length === 1 && id !== first) site.start(id);
    await site.untilRead("second");
    await site.untilHealthy();
  },
);

test("running nodes go on by themselves when the servers' newer disks are put back", async () => {
  const { older, site } = await moved();
  const right = site.image();
  site.putServers(older);
  await site.pass(60_000);
  site.putServers(right);
  await site.untilRead("second");
  await site.untilHealthy();
});

test("a witness that joined after the image is heard, and the restore waits for it", async () => {
  const site = await Site.filled("a");
  const older = site.image();
  site.start("b");
  await site.until(async () => site.served("b") === 4, 180_000);
  await site.writeAll("second");
  await site.kill("a");
  site.putServers(older);
  await site.until(async () => witnessIds(site).includes("b"));
  await site.kill("b");
  await site.restore(await site.backup());
  site.start("a");
  await site.pass(20_000);
  expect(new Set(await site.readAll())).toEqual(new Set([UNSERVED]));
  site.start("b");
  await site.untilRead("second");
});

test("a keyspace that the servers have forgotten does not start empty", async () => {
  const site = new Site();
  await site.pass(3_000);
  const older = site.image();
  site.start("a");
  await site.writeAll("first");
  await site.kill();
  site.putServers(older);
  site.start("a");
  await site.pass(60_000);
  expect(new Set(await site.readAll())).toEqual(new Set([UNSERVED]));
  await site.restore(await site.backup());
  await site.untilRead("first");
});

test("one witness stops its keyspace, and a second all keyspaces with data in every shard", async () => {
  const site = await Site.filled("a", { shards: 2 });
  await site.call((client) => client.keyspaces.enableShards({}));
  const create = (name: string, data: string) =>
    site.cli(`keyspace create ${name} --placement auto --data ${data} --shard 2`);
  await testify(site, "x", {});
  await create("before", "shared");
  await site.pass(10_000);
  expect(await ownedCount(site, "before")).toBe(1);
  await testify(site, "y", {});
  await site.pass(1_000);
  for (const data of ["local", "shared", "none"]) await create(data, data);
  await site.pass(10_000);
  const counts = [];
  for (const name of ["local", "shared", "none"]) counts.push(await ownedCount(site, name));
  expect(counts).toEqual([0, 0, 1]);
  expect((await site.cli("backup resume --overrule z")).stderr).toContain("is no witness");
  await site.cli("backup resume --overrule y");
  await site.until(async () => (await ownedCount(site, "local")) === 1, 10_000);
  expect(witnessIds(site)).toEqual(["x"]);
});

test("nothing is inherited, moved or deleted until the witness is overruled", async () => {
  const { site } = await moved();
  await site.cli("node undrain a");
  await testify(site, "x", {});
  const contents = site.contents("a");
  expect(contents).not.toEqual([]);
  await site.pass(400_000);
  expect(site.contents("a")).toEqual(contents);
  const [range] = there(site.node("b")).ranges();
  const refused = await site.cli(`move start ${range?.rangeId} --to a`);
  expect(refused.stderr).toContain("storage node x proves that the servers have lost state");
  await site.restart("b");
  await site.pass(20_000);
  expect(await ownedCount(site, "kv")).toBe(0);
  await site.cli("backup resume --overrule x");
  await site.untilRead("second");
  await testify(site, "x", {});
  expect(witnessIds(site)).toEqual([]);
  await testify(site, "x", { epoch: 2e6 });
  expect(witnessIds(site)).toEqual(["x"]);
});

test("a witness survives a snapshot of the shard", async () => {
  const storage = { checkpointBytesMin: 1, logTrailingBytes: 0, snapshotBytesPerSecond: 1e9 };
  const site = await Site.filled("a", { storage });
  const { lineage } = site.cluster.root;
  await testify(site, "x", {});
  await site.pass(120_000);
  expect(site.cluster.entries(ONE, SHARD)[0]?.index ?? Infinity).toBeGreaterThan(20);
  site.cluster.restartAll();
  await site.pass(5_000);
  expect([witnessIds(site), site.cluster.root.lineage]).toEqual([["x"], lineage]);
});

test("epochs of another cluster, lineage or generation, and the map's own, prove nothing", async () => {
  const site = await Site.filled("a");
  const { epoch, span } = there(there(site.node("a")).ranges()[0]);
  await testify(site, "x", {}, { clusterId: `${TRIAL_ID_PREFIX}00000000000000000000` });
  await testify(site, "x", {}, { lineage: "0".repeat(32) });
  await testify(site, "x", { epoch: 2 ** 44 + 5 });
  await testify(site, "x", { epoch, key: span.startKey });
  expect(witnessIds(site)).toEqual([]);
  await testify(site, "x", { epoch: epoch + 1, key: span.startKey });
  expect(witnessIds(site)).toEqual(["x"]);
});

test("a restore of an old backup raises no alarm, and finds the newest data", async () => {
  const site = await Site.filled("ab");
  const backup = await site.backup();
  await site.drain("a");
  await site.writeAll("second");
  await site.restore(backup);
  await site.untilRead("second");
  await site.restart("ab");
  await site.untilRead("second");
  expect(witnessIds(site)).toEqual([]);
});

test("a node whose keyspace was deleted, or deleted and made again, raises no alarm", async () => {
  const site = await Site.filled("a");
  await site.kill();
  const before = site.image();
  await site.pass(15_000);
  expect((await site.cli("keyspace delete kv --yes")).exitCode).toBe(0);
  await testify(site, "x", { epoch: 5 });
  site.putDirectory("a", before);
  site.start("a");
  await site.until(async () => site.served("a") === 8);
  expect(witnessIds(site)).toEqual([]);
});

test("a node with a stale grant on a shared store raises no alarm", async () => {
  const site = new Site({ keyspace: { data: "shared" } });
  const { lineage: _, origins: __, ...epochs } = await site.directories.open("shared");
  for (const id of "ab") site.start(id, { epochs, mover: undefined });
  await site.until(async () => site.served("a") === 4 && site.served("b") === 4, 180_000);
  for (const id of "abab") {
    await site.kill(id);
    await site.pass(12_000);
    site.start(id, { epochs, mover: undefined });
    await site.pass(5_000);
  }
  await site.untilHealthy();
  expect(witnessIds(site)).toEqual([]);
});

test("a node that is back from a trial raises no alarm", async () => {
  const site = await Site.filled("ab");
  await site.kill();
  const right = site.image();
  const clusterId = `${TRIAL_ID_PREFIX}00000000000000000000`;
  await site.pass(3_000);
  await site.restore(await site.backup(), { clusterId });
  for (const id of "ab") site.start(id);
  await site.untilRead("first");
  await site.kill();
  site.putServers(right);
  site.putDirectory("b", right);
  site.putStore("b", right);
  for (const id of "ab") site.start(id);
  await site.until(async () => site.served("b") === 4);
  expect(witnessIds(site)).toEqual([]);
});
