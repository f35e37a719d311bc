// Restores and rebuilds after a keyspace was deleted, purged, or created again.
import { expect, test } from "vitest";
import { there } from "../../../kit/there.ts";
import { KEYS, NOT_FOUND, Site, type SiteOptions, UNSERVED, withoutPartners } from "./site.ts";

const LATER = /keyspace kv that was deleted: .* on a, b;/;

/** The nodes create the keyspace again when they restart. */
async function recreate(site: Site, ids: string, flags = ""): Promise<void> {
  await site.cli(`keyspace delete kv --yes --force${flags}`);
  await site.pass(5_000);
  await site.restart(ids);
  await site.until(async () => !(await site.readAll()).includes(UNSERVED));
}

/** The command that `status` offers. */
async function overruling(site: Site): Promise<string> {
  const { problems } = await site.verdict();
  const { remedy } = there(problems.find(({ kind }) => kind === "stateLost"));
  return there(/cadastre (backup resume[^`]*)/.exec(remedy)?.[1]);
}

async function restoredBehindLaterData(options: SiteOptions = {}, flags = ""): Promise<Site> {
  const site = await Site.filled("ab", options);
  await site.cli("keyspace create other --kind hash --data local --placement auto");
  const backup = await site.backup();
  await recreate(site, "ab", flags);
  await site.writeAll("second");
  await site.kill();
  await site.restore(backup);
  for (const id of "ab") site.start(id);
  await site.pass(30_000);
  return site;
}

test.each(["", " --purge-data"])(
  "data of a later keyspace stops only the one that was deleted%s, and a rebuild serves it",
  async (flags) => {
    const site = await restoredBehindLaterData({}, flags);
    expect(new Set(await site.readAll())).toEqual(new Set([UNSERVED]));
    const served = ["a", "b"].flatMap((id) => there(site.node(id)).ranges());
    expect(new Set(served.map(({ keyspace }) => keyspace))).toEqual(new Set(["other"]));
    const problem = (await site.verdict()).problems.find(({ kind }) => kind === "stateLost");
    expect(problem?.subject).toBe("kv");
    expect(problem?.cause).toMatch(LATER);
    expect(problem?.remedy).toContain("cluster rebuild --generation 2");
    await site.kill();
    await site.rebuild(["a", "b"], { generation: 2 });
    for (const id of "ab") site.start(id);
    await site.untilRead("second");
  },
);

test("the operator can choose the deleted keyspace, and the next restore does not ask again", async () => {
  const site = await restoredBehindLaterData();
  await site.cli("backup resume --accept-data-loss");
  await site.cli(await overruling(site));
  await site.untilRead("first");
  await site.untilHealthy();
  await site.restore(await site.backup(), { generation: 2 });
  await site.untilRead("first");
  await site.untilHealthy();
});

test.each([1, 3])(
  "a restore undoes a deletion if nothing was written since (%i)",
  async (replicas) => {
    const site = await Site.filled("abc", { keyspace: { replicas } });
    const backup = await site.backup();
    await recreate(site, "abc");
    // The empty ranges of the later keyspace change hands.
    await site.drain("a");
    await site.cli("node undrain a");
    await site.pass(120_000);
    await site.kill();
    await site.restore(backup);
    for (const id of "abc") site.start(id);
    await site.untilRead("first");
    await site.untilHealthy();
  },
);

test.each(["ab", "ba"])("a late node with a later keyspace stops rebuilds by %s", async (order) => {
  const site = await Site.filled("a");
  await site.kill();
  site.start("b");
  await recreate(site, "b");
  await site.writeAll("second");
  await site.kill();
  await site.rebuild(["a"]);
  site.start("a");
  await site.untilRead("first");
  site.start("b");
  await site.until(async () => (await site.verdict()).kinds.includes("stateLost kv"));
  // The deleted keyspace has the higher epochs by now.
  await site.kill();
  await site.rebuild(["a", "b"], { generation: 2 });
  for (const id of order) {
    site.start(id);
    await site.pass(10_000);
  }
  expect(new Set(await site.readAll())).toEqual(new Set([UNSERVED]));
  expect((await site.verdict()).kinds).toContain("stateLost kv");
  await site.kill();
  await site.rebuild(["b"], { generation: 3 });
  site.start("b");
  await site.untilRead("second");
});

/** Node c has missed the purge, and still has every key. */
async function purgedWithoutC(): Promise<{ site: Site; backup: Uint8Array }> {
  const site = await Site.filled("abc", { keyspace: { replicas: 3 } });
  const backup = await site.backup();
  await site.kill("c");
  await site.cli("keyspace delete kv --yes --force --purge-data");
  await site.until(async () => site.contents("a").length + site.contents("b").length === 0);
  await site.kill();
  expect(site.contents("c")).toHaveLength(KEYS.length);
  return { site, backup };
}

test.each(["abc", "cab"])("a purge outlasts a rebuild whose nodes come as %s", async (order) => {
  const { site } = await purgedWithoutC();
  await site.rebuild(["a", "b", "c"]);
  for (const id of order) {
    site.start(id);
    await site.pass(5_000);
    site.cluster.restartAll();
  }
  await site.until(async () => site.contents("c").length === 0);
  expect(new Set(await site.readAll())).toEqual(new Set([UNSERVED]));
  await site.cli("backup resume --accept-data-loss");
  await site.untilRead(NOT_FOUND);
  await site.writeAll("second");
  await site.untilHealthy();
  await site.kill();
  await site.rebuild(["a", "b", "c"], { generation: 2 });
  for (const id of order) site.start(id);
  await site.untilRead("second");
  await site.untilHealthy();
});

test("a node that comes after the rebuild has ended deletes its purged data", async () => {
  const { site } = await purgedWithoutC();
  await site.rebuild(["a", "b"]);
  for (const id of "ab") site.start(id);
  await site.pass(10_000);
  await site.cli("backup resume --accept-data-loss");
  await site.untilRead(NOT_FOUND);
  // Under the old floor, the purged keys would be in the new keyspace's namespace.
  expect(site.node("a")?.ranges()[0]?.epochFloor).toBeGreaterThan(0);
  site.start("c");
  await site.until(async () => site.contents("c").length === 0);
  await site.untilHealthy();
  await site.untilRead(NOT_FOUND);
});

test("a purge that is reported after its data was granted stops the keyspace", async () => {
  const { site } = await purgedWithoutC();
  await withoutPartners(site, "c");
  await site.rebuild(["c"]);
  site.start("c");
  await site.until(async () => site.served("c") > 0);
  site.start("a");
  await site.until(async () => (await site.verdict()).kinds.includes("stateLost kv"));
  await site.pass(30_000);
  expect(site.contents("a")).toEqual([]);
});

test("a restore serves a purged keyspace only on the operator's word", async () => {
  const { backup, site } = await purgedWithoutC();
  await site.restore(backup);
  for (const id of "abc") site.start(id);
  await site.pass(30_000);
  expect(new Set(await site.readAll())).toEqual(new Set([UNSERVED]));
  await site.cli(await overruling(site));
  await site.untilRead("first");
  await site.untilHealthy();
  await site.kill();
  await site.rebuild(["a", "b", "c"], { generation: 2 });
  for (const id of "abc") site.start(id);
  await site.untilRead("first");
});
