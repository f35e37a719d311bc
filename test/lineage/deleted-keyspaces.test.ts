// Restores and rebuilds after a keyspace was deleted, purged, or created again.
import { expect, test } from "vitest";
import { there } from "../there.ts";
import { Site, type SiteOptions, UNSERVED } from "./site.ts";

const LATER = /keyspace kv that was deleted: .* on a, b;/;

/** The nodes create the keyspace again when they restart. */
async function recreate(site: Site, ids: string, flags = ""): Promise<void> {
  await site.cli(`keyspace delete kv --yes --force${flags}`);
  await site.pass(5_000);
  await site.restart(ids);
  await site.until(async () => !(await site.readAll()).includes(UNSERVED));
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
    const served = [..."ab"].flatMap((id) => there(site.node(id)).ranges());
    expect(new Set(served.map(({ keyspace }) => keyspace))).toEqual(new Set(["other"]));
    const problem = (await site.verdict()).problems.find(({ kind }) => kind === "stateLost");
    expect(problem).toMatchObject({ subject: "kv", cause: expect.stringMatching(LATER) });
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
  const { problems } = await site.verdict();
  const remedy = there(problems.find(({ kind }) => kind === "stateLost")).remedy;
  await site.cli(there(/cadastre (backup resume[^`]*)/.exec(remedy ?? "")?.[1]));
  await site.untilRead("first");
  await site.untilHealthy();
  await site.restore(await site.backup(), { generation: 2 });
  await site.untilRead("first");
  await site.untilHealthy();
});

test("a cluster at version 7 stops too", async () => {
  const site = await restoredBehindLaterData({ versionOf: () => 7 });
  expect(site.cluster.root.version).toBe(7);
  expect(new Set(await site.readAll())).toEqual(new Set([UNSERVED]));
  expect((await site.verdict()).kinds).toContain("stateLost kv");
});

test("a restore undoes a deletion if the later keyspace was never written", async () => {
  const site = await Site.filled("abc", { keyspace: { replicas: 3 } });
  const backup = await site.backup();
  await recreate(site, "abc");
  await site.kill();
  await site.restore(backup);
  for (const id of "abc") site.start(id);
  await site.untilRead("first");
  await site.untilHealthy();
});

test("a node that comes late with a later keyspace stops a rebuild", async () => {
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
});
