// A restore waits for the nodes that its backup does not know, because the others name them.
import { expect, test } from "vitest";
import { PARTNER_CHECK_MS } from "../../../../src/common/wire/limits.ts";
import { there } from "../../../kit/there.ts";
import { KEYS, Site, UNSERVED } from "./site.ts";

const COPIED = { keyspace: { replicas: 2, minInSync: 1 } };

async function awaitedIds(site: Site): Promise<readonly string[]> {
  return (await site.call((client) => client.cluster.getRestoreStatus({}))).awaitedNodeIds;
}

async function join(site: Site, id: string): Promise<void> {
  site.start(id);
  await site.until(async () => site.node(id) !== undefined);
  await site.pass(5_000);
  await site.untilHealthy();
}

/** Node b has joined after the backup, and has taken a write that node a lacks. */
async function withNewerNode(): Promise<{ site: Site; backup: Uint8Array }> {
  const site = new Site(COPIED);
  site.start("a");
  await site.writeAll("first");
  const backup = await site.backup();
  await join(site, "b");
  await site.kill("a");
  await site.writeAll("second");
  return { site, backup };
}

async function partnersOf(site: Site, id: string): Promise<readonly string[] | undefined> {
  await site.kill(id);
  const data = await site.directories.open(id);
  await data.close();
  return there(data.lineage).stored?.partnerIds;
}

test("a stale copy waits for a replica that has joined since the backup", async () => {
  const { backup, site } = await withNewerNode();
  await site.kill();
  // The second round shows that a node does not forget a partner that the cluster lacks.
  for (const generation of [1, 2]) {
    await site.restore(backup, { generation });
    site.start("a");
    await site.pass(3 * PARTNER_CHECK_MS);
    expect(await site.readAll()).toEqual(KEYS.map(() => UNSERVED));
    expect((await site.cli("backup status")).stdout).toContain("wait for the epochs of b;");
    await site.kill();
  }
  for (const id of "ab") site.start(id);
  await site.untilRead("second");
});

test("a partner that a full disk could not take is recorded when there is room again", async () => {
  const site = new Site(COPIED);
  const open = site.directories.open.bind(site.directories);
  let isFull = false;
  site.directories.open = async (dir) => {
    const data = await open(dir);
    const memory = there(data.lineage);
    const write = memory.write.bind(memory);
    memory.write = (record) =>
      isFull && dir === "a" ? Promise.reject(new Error("ENOSPC")) : write(record);
    return data;
  };
  site.start("a");
  await site.writeAll("first");
  isFull = true;
  await join(site, "b");
  await site.pass(60_000);
  isFull = false;
  await site.pass(2_000);
  expect(await partnersOf(site, "a")).toEqual(["b"]);
});

test("the wait follows a chain of nodes that the backup does not know", async () => {
  const { backup, site } = await withNewerNode();
  site.start("c");
  await site.until(async () => site.stores.has("c") && site.contents("c").length === KEYS.length);
  await site.pass(5_000);
  await site.kill("b");
  await site.writeAll("third");
  await site.kill();
  await site.restore(backup);
  for (const id of "ab") site.start(id);
  await site.pass(20_000);
  expect(await awaitedIds(site)).toEqual(["c"]);
  site.start("c");
  await site.untilRead("third");
});

test("a sole copy is found on the node to which it has moved", async () => {
  const site = await Site.filled("a");
  const backup = await site.backup();
  await join(site, "b");
  await site.drain("a");
  await site.writeAll("second");
  await site.kill();
  await site.restore(backup);
  site.start("a");
  await site.pass(20_000);
  expect(await awaitedIds(site)).toEqual(["b"]);
  site.start("b");
  await site.untilRead("second");
});

test("a backup from below cluster version 9 waits for the partners too", async () => {
  let version = 8;
  const site = await Site.filled("a", { versionOf: () => version });
  const backup = await site.backup();
  expect(site.cluster.root.version).toBe(8);
  await join(site, "b");
  await site.drain("a");
  await site.kill();
  version = 9;
  await site.restore(backup);
  site.start("a");
  await site.pass(10_000);
  expect(await awaitedIds(site)).toEqual(["b"]);
  site.start("b");
  await site.untilRead("first");
});

test("a rebuild that names only the receiver waits for the sender too", async () => {
  const site = await Site.filled("a");
  await join(site, "b");
  await site.drain("a");
  await site.kill();
  await site.rebuild(["b"]);
  site.start("b");
  await site.pass(20_000);
  expect(await awaitedIds(site)).toEqual(["a"]);
});

test("node remove ends the wait, but only with an accepted loss", async () => {
  const { backup, site } = await withNewerNode();
  await site.kill();
  await site.restore(backup);
  site.start("a");
  await site.pass(20_000);
  expect((await site.cli("node remove b")).stderr).toContain("--accept-data-loss");
  await site.cli("node remove b --accept-data-loss --yes");
  await site.untilRead("first");
  await site.pass(2 * PARTNER_CHECK_MS);
  expect(await partnersOf(site, "a")).toEqual([]);
});

test("a node that was removed before its partner has reported is not awaited again", async () => {
  const site = await Site.filled("ab", COPIED);
  const backup = await site.backup();
  await site.kill();
  await site.restore(backup);
  await site.cli("node remove b --accept-data-loss --yes");
  site.start("a");
  await site.untilRead("first");
});

test("a partner that was removed before the backup is forgotten, and not awaited", async () => {
  const site = await Site.filled("abc", COPIED);
  await site.cli("node drain c --wait");
  await site.kill("c");
  await site.pass(10_000);
  await site.cli("node remove c");
  await site.pass(2 * PARTNER_CHECK_MS);
  const backup = await site.backup();
  expect([await partnersOf(site, "a"), await partnersOf(site, "b")]).toEqual([["b"], ["a"]]);
  await site.restore(backup);
  for (const id of "ab") site.start(id);
  await site.untilRead("first");
});

test("the list of a node that comes after the grants have begun stops nothing", async () => {
  const site = await Site.filled("a", { keyspace: { replicas: 1 } });
  const backup = await site.backup();
  await site.kill();
  const data = await site.directories.open("late");
  const record = { lineage: undefined, unproven: [], seen: undefined, partnerIds: ["gone"] };
  await there(data.lineage).write(record);
  await data.close();
  await site.restore(backup);
  site.start("a");
  await site.untilRead("first");
  site.start("late");
  await site.until(async () => site.node("late") !== undefined);
  await site.pass(5_000);
  expect(await awaitedIds(site)).toEqual([]);
});
