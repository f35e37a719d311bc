// Law 57: the cluster logs how far each store has got, so a node on an older image is noticed.
import { expect, test } from "vitest";
import { storePositionsOf } from "../../../../src/directory/machine/root/registry/store-positions.ts";
import { MemoryNodeData } from "../../../../src/testing/memory/memory-node-data.ts";
import { MemoryTransfers } from "../../../../src/testing/replication/memory-transfers.ts";
import { cadastreOf } from "../../../kit/virtual/clients.ts";
import type { RecordedStore } from "../../../library/replication/world.ts";
import { there } from "../../../kit/there.ts";
import { KEYS, Site, UNSERVED } from "./site.ts";

const THREE = { keyspace: { replicas: 3, minInSync: 2, partitions: 3 } };

/** Returns the function that puts the node's directory and store back to this moment. */
function imageOf(site: Site, id: string) {
  const directories = new MemoryNodeData();
  directories.replace(id, site.directories);
  const store = there(site.stores.get(id)).image() as RecordedStore;
  return () => {
    site.directories.replace(id, directories);
    site.stores.set(id, store.image() as RecordedStore);
  };
}

async function leave(site: Site, id: string) {
  await site.run(there(site.node(id)).leave());
  await site.kill(id);
}

const logged = (site: Site, id: string) => storePositionsOf(site.cluster.root).get(id);
const values = async (site: Site) => [...new Set(await site.readAll())];

test.each([
  [
    "is killed 7 s after its last write",
    (site: Site) => site.pass(7_000).then(() => site.kill("a")),
  ],
  ["leaves right after its last write", (site: Site) => leave(site, "a")],
])("a node that %s serves nothing from an image of before that write", async (_, stop) => {
  const site = await Site.filled("a");
  await site.pass(10_000);
  const older = imageOf(site, "a");
  await site.writeAll("second");
  await stop(site);
  const newer = imageOf(site, "a");
  for (let starts = 0; starts < 2; starts++) {
    if (starts === 0) older();
    site.start("a");
    await site.pass(30_000);
    expect(await values(site)).toEqual([UNSERVED]);
    expect((await site.verdict()).kinds).toEqual(["storeReplaced a", "rangesUnowned kv"]);
    await site.kill("a");
  }
  newer();
  site.start("a");
  await site.untilRead("second");
  await site.untilHealthy();
  expect((await site.verdict()).kinds).toEqual([]);
});

test("once an older image is accepted, the disk that it replaced counts as the old one", async () => {
  const site = await Site.filled("a");
  const older = imageOf(site, "a");
  await site.writeAll("second");
  await leave(site, "a");
  const newer = imageOf(site, "a");
  older();
  site.start("a");
  await site.pass(30_000);
  expect((await site.cli("node re-onboard a")).stderr).toContain("old values or none");
  expect((await site.cli("node re-onboard a --yes")).stdout).toContain("image has old values");
  await site.untilRead("first");
  await site.writeAll("third");
  await site.pass(7_000);
  await site.restart("a");
  await site.untilRead("third");
  await site.kill("a");
  newer();
  site.start("a");
  await site.pass(30_000);
  expect(await values(site)).toEqual([UNSERVED]);
});

test("an image that starts beside the running node does not take over with its old values", async () => {
  const site = await Site.filled("a");
  await site.pass(10_000);
  const [directories, store] = [new MemoryNodeData(), there(site.stores.get("a")).image()];
  directories.replace("a", site.directories);
  const startClone = () =>
    site.run(
      cadastreOf(site.client(), site.cluster.clock, {
        openNodeData: (dir) => directories.open(dir),
        openTransfer: new MemoryTransfers(site.cluster.clock).open,
      }).join({ id: "a", address: "clone:1", dataDir: "a", mover: store, keyspaces: "all" }),
    );
  const stops: unknown[] = [];
  const clone = (await startClone()).on("stopped", (error) => stops.push(error?.message));
  await site.writeAll("second");
  await site.pass(7_000);
  await site.kill("a");
  await site.pass(30_000);
  expect(clone.ranges()).toEqual([]);
  expect(stops).toEqual([expect.stringContaining("runs on an older copy of its disk")]);
  const again = (await startClone()).on("warning", () => {});
  await site.pass(30_000);
  expect(again.ranges()).toEqual([]);
  expect((await site.verdict()).kinds).toContain("storeReplaced a");
});

test("of three older images, an accepted loss takes the newest", async () => {
  const site = await Site.filled("abc", THREE);
  const images = [imageOf(site, "a"), imageOf(site, "c")];
  await site.writeAll("second");
  images.push(imageOf(site, "b"));
  await site.pass(7_000);
  await site.writeAll("third");
  await site.pass(7_000);
  await site.kill();
  for (const putBack of images) putBack();
  for (const id of "abc") site.start(id);
  await site.pass(60_000);
  expect(await values(site)).toEqual([UNSERVED]);
  for (const id of "acb") await site.cli(`node re-onboard ${id} --yes`);
  await site.untilRead("second");
});

test("crashes at any moment after a write raise no alarm", async () => {
  const site = await Site.filled("a");
  for (const afterMs of [0, 500, 1_000, 1_010, 2_000, 5_000, 6_050]) {
    await site.writeAll(`after ${afterMs}`);
    await site.pass(afterMs);
    await site.restart("a");
    await site.untilRead(`after ${afterMs}`);
    expect((await site.verdict()).kinds).not.toContain("storeReplaced a");
    await site.pass(120_000);
  }
});

test("an idle node logs nothing, and an image of it with every write is not an older one", async () => {
  const site = await Site.filled("abc", THREE);
  await site.pass(60_000);
  const { revision } = site.cluster.root;
  const same = imageOf(site, "b");
  await site.readAll();
  await site.pass(300_000);
  expect(site.cluster.root.revision).toBe(revision);
  await site.kill("b");
  same();
  site.start("b");
  await site.pass(30_000);
  expect((await site.verdict()).kinds).toEqual([]);
});

test("a node that writes all the time logs its position every five seconds", async () => {
  const site = await Site.filled("a");
  const [{ revision }, startMs] = [site.cluster.root, site.cluster.clock.nowMs()];
  while (site.cluster.clock.nowMs() < startMs + 30_000) {
    await site.writeAll("again");
    await site.pass(500);
  }
  expect(site.cluster.root.revision - revision).toBeGreaterThanOrEqual(5);
  expect(site.cluster.root.revision - revision).toBeLessThanOrEqual(7);
});

test("a store that replicates by itself logs no position, and restarts without an alarm", async () => {
  const site = new Site();
  const mover = { position: async () => 7, hasReached: async () => true, drop: async () => {} };
  for (const stop of [leave, (one: Site) => one.kill("a"), leave]) {
    site.start("a", { mover });
    await site.until(async () => site.served("a") === 8);
    await site.writeAll("first");
    await site.pass(10_000);
    expect([(await site.verdict()).kinds, logged(site, "a")]).toEqual([[], undefined]);
    await stop(site, "a");
  }
});

/** Stops a, b and c in turn, with a write that only the last two have. */
async function stoppedInTurn(stopB: typeof leave = leave) {
  const site = await Site.filled("abc", THREE);
  await leave(site, "a");
  await site.writeAll("last");
  await stopB(site, "b");
  await site.pass(2_000);
  await leave(site, "c");
  await site.pass(60_000);
  return site;
}

async function expectWaitForC(site: Site) {
  await site.pass(120_000);
  expect(await values(site)).toEqual([UNSERVED]);
  const { problems } = await site.verdict();
  expect(problems.find(({ kind }) => kind === "copyAwaited")).toMatchObject({
    severity: "critical",
    subject: "c",
    summary: "keyspace kv: requests to 3 ranges wait for node c",
  });
}

test("after an orderly shutdown, two of three nodes serve every write", async () => {
  const site = await stoppedInTurn();
  for (const id of "ab") site.start(id);
  await site.untilRead("last");
  expect(await site.tryWrites("more")).toEqual(KEYS.map(() => "more"));
});

test("a member that the next request would drop is not awaited", async () => {
  const site = await Site.filled("abc", { keyspace: { replicas: 3 } });
  for (const id of "bc") await leave(site, id);
  await site.pass(15_000);
  expect((await site.verdict()).kinds.join()).not.toContain("copyAwaited");
  expect(await values(site)).toEqual(["first"]);
});

test("a clean stop vouches across further clean restarts", async () => {
  const site = await stoppedInTurn();
  site.start("b");
  await expectWaitForC(site);
  await leave(site, "b");
  for (const id of "ab") site.start(id);
  await site.untilRead("last");
});

test.each([
  ["has crashed", (site: Site) => site.kill("b")],
  [
    "has stopped cleanly, but with a copy that it never compared after a crash",
    async (site: Site) => {
      await site.kill("bc");
      site.start("b");
      await site.pass(20_000);
      await leave(site, "b");
      site.start("c");
      await site.until(async () => site.node("c") !== undefined);
    },
  ],
])("status names the node that is awaited, if the owner %s", async (_, stopB) => {
  const site = await stoppedInTurn(stopB);
  for (const id of "ab") site.start(id);
  await expectWaitForC(site);
  site.start("c");
  await site.untilRead("last");
  await site.untilHealthy();
});

test("a registration ends the record of a clean stop, and a restore ends the position", async () => {
  const site = await stoppedInTurn();
  expect(logged(site, "b")).toMatchObject({ isFinal: true });
  site.start("b");
  await site.until(async () => site.node("b") !== undefined);
  await site.kill("b");
  for (const id of "ab") site.start(id);
  await expectWaitForC(site);
  await site.kill();
  await site.restore(await site.run(site.backup()));
  expect(logged(site, "b")).toBeUndefined();
});

test("removing the awaited node ends the wait", async () => {
  const site = await stoppedInTurn((one: Site) => one.kill("b"));
  for (const id of "ab") site.start(id);
  await expectWaitForC(site);
  expect((await site.cli("node remove c")).exitCode).toBe(0);
  await site.untilRead("last");
});
