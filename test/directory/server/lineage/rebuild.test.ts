// Clusters that take their lineage from their nodes: a rebuild, and a restore of an old backup.
import { expect, test } from "vitest";
import { there } from "../../../kit/there.ts";
import { withoutLineage, withoutPartners, NOT_FOUND, Site, UNSERVED } from "./site.ts";

test.each([1, 3])(
  "a rebuild reads every write back, with %d copies after moves",
  async (replicas) => {
    const site = await Site.filled("abcd", { count: 3, keyspace: { replicas } });
    const { lineage } = site.cluster.root;
    await site.drain("a");
    await site.writeAll("second");
    site.putServers(undefined);
    await site.pass(10_000);
    await site.restart("ab");
    await site.rebuild(["a", "b", "c", "d"]);
    await site.untilRead("second");
    await site.untilHealthy();
    await site.writeAll("third");
    expect(site.cluster.root.lineage).toBe(lineage);
  },
);

test("the keys of a node that nobody has named wait for it, and are not answered as missing", async () => {
  const site = await Site.filled("ab");
  await site.kill();
  await site.rebuild(["a"]);
  site.start("a");
  await site.pass(60_000);
  expect(new Set(await site.readAll())).toEqual(new Set(["first", UNSERVED]));
  site.start("b");
  await site.untilRead("first");
});

test("those keys start empty once the operator accepts the loss", async () => {
  const site = await Site.filled("ab");
  await site.kill();
  await site.rebuild(["a"]);
  site.start("a");
  await site.pass(20_000);
  await site.cli("backup resume --accept-data-loss");
  await site.untilHealthy();
  await site.pass(2_000);
  expect(new Set(await site.readAll())).toEqual(new Set(["first", NOT_FOUND]));
});

test.each(["was drained", "never had data"])(
  "a keyspace does not start empty on a node that %s, while another is forgotten",
  async (past) => {
    const site = await Site.filled(past === "was drained" ? "ab" : "b");
    if (past === "was drained") await site.drain("a");
    await site.pass(120_000);
    await site.kill();
    await withoutPartners(site, "a");
    await site.rebuild(["a"]);
    site.start("a");
    await site.pass(90_000);
    expect(new Set(await site.readAll())).toEqual(new Set([UNSERVED]));
    expect((await site.verdict()).problems[0]?.remedy).toContain("if you have forgotten one");
    await site.kill();
    await site.rebuild(["a", "b"], { generation: 2 });
    for (const id of "ab") site.start(id);
    await site.untilRead("first");
  },
);

test("a new keyspace waits until the operator has said that no node is missing", async () => {
  const site = await Site.filled("a");
  await site.rebuild(["a"]);
  await site.untilRead("first");
  const create = (name: string) =>
    site.cli(`keyspace create ${name} --kind hash --partitions 2 --data local --placement auto`);
  await create("early");
  await site.pass(20_000);
  expect((await site.verdict()).kinds).toEqual(["rangesUnowned early", "replicasLow kv"]);
  await site.cli("backup resume --accept-data-loss");
  await create("late");
  await site.until(async () => site.served("a") === 12);
  await site.untilRead("first");
});

test("forgotten nodes with newer copies stop the cluster, and a second rebuild serves those", async () => {
  const site = await Site.filled("abc", { keyspace: { replicas: 3 } });
  await site.pass(60_000);
  await site.kill("c");
  await site.pass(30_000);
  await site.writeAll("second");
  await site.kill();
  await withoutPartners(site, "c");
  await site.rebuild(["c"]);
  site.start("c");
  await site.untilRead("first");
  for (const id of "ab") site.start(id);
  await site.pass(120_000);
  const [problem] = (await site.verdict()).problems;
  expect(problem?.kind).toBe("stateLost");
  expect(problem?.remedy).toContain("cluster rebuild --generation 2");
  await site.kill();
  await site.rebuild(["a", "b"], { generation: 2 });
  for (const id of "ab") site.start(id);
  await site.pass(10_000);
  await site.cli("node remove c --accept-data-loss --yes");
  await site.untilRead("second");
});

test("a forgotten node with a stale copy is no witness", async () => {
  const site = await Site.filled("abc", { keyspace: { replicas: 3 } });
  await site.pass(60_000);
  await site.kill("c");
  await site.pass(30_000);
  await site.writeAll("second");
  await site.kill();
  for (const id of "ab") await withoutPartners(site, id);
  await site.rebuild(["a", "b"]);
  for (const id of "ab") site.start(id);
  await site.untilRead("second");
  site.start("c");
  await site.restart("a");
  await site.pass(120_000);
  await site.untilHealthy();
  await site.untilRead("second");
});

test.each([
  "--kind range --data local",
  "--kind hash --hash-function crc16-redis --data local",
  "--kind hash --data none",
])("the nodes refuse a keyspace that is created again with %s", async (flags) => {
  const site = await Site.filled("ab");
  await site.kill();
  await site.rebuild(["a", "b"]);
  await site.cli(`keyspace create kv ${flags} --placement auto`);
  for (const id of "ab") site.start(id, {}, { ensures: false });
  await site.pass(60_000);
  expect(new Set(await site.readAll())).toEqual(new Set([UNSERVED]));
  expect(site.said.join()).toContain("`--kind hash --hash-function xxh64 --data local`");
  await site.kill();
  await site.rebuild(["a", "b"], { generation: 2 });
  for (const id of "ab") site.start(id);
  await site.untilRead("first");
});

test("a deletion that would hide the nodes' data is refused until the rebuild has ended", async () => {
  const site = await Site.filled("ab");
  await site.kill();
  await site.rebuild(["a", "b"]);
  await site.cli("keyspace create kv --kind hash --data none");
  await site.cli("keyspace create purged --data none");
  const refused = await site.cli("keyspace delete kv --yes --force");
  expect(refused.stderr).toContain("would hide the data that the nodes have of it");
  expect(refused.stderr).toContain("`cadastre cluster rebuild --generation 2`");
  expect((await site.cli("keyspace delete purged --yes --purge-data")).stderr).toBe("");
  await site.rebuild(["a", "b"], { generation: 2 });
  for (const id of "ab") site.start(id);
  await site.untilRead("first");
  await site.cli("backup resume --accept-data-loss");
  expect((await site.cli("keyspace delete kv --yes --force")).stdout).toContain("Deleted");
});

test("a mistyped node can be removed by its name", async () => {
  const site = await Site.filled("ab");
  await site.rebuild(["a", "b", "bb"]);
  await site.pass(30_000);
  expect((await site.cli("node remove bb")).stderr).toContain("--accept-data-loss");
  expect((await site.cli("node remove bb --accept-data-loss --yes")).stdout).toContain("Removed");
  await site.untilRead("first");
});

test("a stray that calls first does not give a rebuilt cluster its lineage", async () => {
  const stray = (await Site.filled("x", {}, "stray")).image();
  const site = await Site.filled("a");
  await site.kill();
  await site.rebuild(["a"]);
  site.putDirectory("x", stray);
  site.putStore("x", stray);
  site.start("x");
  await site.pass(120_000);
  expect(site.cluster.root.lineage).toBeUndefined();
  site.start("a");
  await site.untilRead("first");
  expect((await site.verdict()).kinds).toEqual(["foreignData x", "replicasLow kv"]);
});

test("an empty cluster names the generation for the rebuild, and a lower one grants nothing", async () => {
  const site = await Site.filled("a");
  await site.restore(await site.backup());
  await site.untilRead("first");
  await site.kill();
  site.putServers(undefined);
  site.start("a");
  await site.pass(5_000);
  expect((await site.verdict()).problems[0]?.remedy).toContain("cluster rebuild --generation 2");
  await site.rebuild(["a"]);
  await site.until(async () => (await site.verdict()).kinds.includes("restoreWaits generation"));
  await site.rebuild(["a"], { generation: 2 });
  await site.untilRead("first");
});

test.each([
  { isRunning: true, acceptDataLoss: false },
  { isRunning: false, acceptDataLoss: false },
  { isRunning: false, acceptDataLoss: true },
])(
  "a backup without a lineage takes that of its nodes: %o",
  async ({ acceptDataLoss, isRunning }) => {
    const site = await Site.filled("ab");
    const backup = await site.backup();
    const lineage = there(site.cluster.root.lineage);
    if (!isRunning) await site.kill();
    await site.restore(backup, { acceptDataLoss, lacksLineage: true });
    if (!isRunning) {
      await site.pass(120_000);
      for (const id of "ab") site.start(id);
    }
    await site.untilRead("first");
    await site.pass(120_000);
    expect(site.cluster.root.lineage).toBe(lineage);
  },
);

test("a restored cluster whose nodes have no lineage draws one, and they take it", async () => {
  const site = await Site.filled("a");
  const backup = await site.backup();
  await site.kill();
  await withoutLineage(site, "a");
  await site.restore(backup, { lacksLineage: true });
  site.start("a");
  await site.until(async () => site.cluster.root.lineage !== undefined, 90_000);
  await site.pass(25_000);
  await site.kill();
  const { lineage } = await site.directories.open("a");
  expect(lineage?.stored?.lineage).toBe(site.cluster.root.lineage);
});

test("a rebuild finds the later of two keyspaces of one name", async () => {
  const site = await Site.filled("ab");
  await site.cli("keyspace delete kv --yes --force");
  await site.pass(30_000);
  await site.restart("ab");
  await site.writeAll("second");
  await site.kill();
  await site.rebuild(["a", "b"]);
  for (const id of "ab") site.start(id);
  await site.untilRead("second");
});
