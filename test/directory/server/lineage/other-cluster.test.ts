// Nodes whose local data belongs to another cluster than the one that answers (law 49).
import { expect, test } from "vitest";
import type { CoordinationError, JoinOptions } from "../../../../src/index.ts";
import { MemoryNodeData } from "../../../../src/testing/memory/memory-node-data.ts";
import { cadastreOf } from "../../../kit/virtual/clients.ts";
import { there } from "../../../kit/there.ts";
import { withoutLineage, Site, UNSERVED } from "./site.ts";

const OTHER = /belongs to another cluster.*cluster rebuild.*only a test.* delete a and its store$/;

async function lineageOf(site: Site, id: string): Promise<string | undefined> {
  const copy = new MemoryNodeData();
  copy.replace(id, site.directories);
  return (await copy.open(id)).lineage?.stored?.lineage;
}

test.each(["keep running", "are restarted", "are restarted with data of 0.5.0"])(
  "nodes that %s serve nothing for empty servers, say so, and go on when the volumes are back",
  async (how) => {
    const site = await Site.filled("ab", { count: 3 });
    const right = site.image();
    const contents = [site.contents("a"), site.contents("b")];
    if (how !== "keep running") await site.kill();
    if (how.endsWith("0.5.0")) for (const id of "ab") await withoutLineage(site, id);
    site.putServers(undefined);
    if (how !== "keep running") for (const id of "ab") site.start(id);
    await site.pass(120_000);
    const { kinds, problems, verdict } = await site.verdict();
    expect(kinds).toEqual(expect.arrayContaining(["foreignData a", "foreignData b"]));
    expect(problems[0]?.remedy).toContain("cadastre cluster rebuild");
    expect(verdict).toBe("degraded");
    expect(site.cluster.root.nodes.size).toBe(0);
    expect(new Set(await site.readAll())).toEqual(new Set([UNSERVED]));
    expect([site.contents("a"), site.contents("b")]).toEqual(contents);
    expect(site.said.find((line) => line.startsWith("a:"))).toMatch(OTHER);
    const starts = new Map(site.starts);
    site.putServers(right);
    await site.untilRead("first", 15_000);
    await site.untilHealthy();
    expect(site.starts).toEqual(starts);
    expect(await lineageOf(site, "a")).toBe(site.cluster.root.lineage);
  },
);

test("a running node of a restored cluster is a problem of empty servers too", async () => {
  const site = await Site.filled("a");
  await site.restore(await site.backup());
  await site.untilRead("first");
  const right = site.image();
  site.putServers(undefined);
  await site.until(async () => (await site.verdict()).kinds.includes("foreignData a"));
  site.putServers(right);
  await site.untilRead("first");
});

test("a store keeps its lineage when the node has a new directory", async () => {
  const site = await Site.filled("a");
  await site.kill();
  site.putServers(undefined);
  site.putDirectory("a", undefined);
  site.start("a");
  await site.pass(10_000);
  expect((await site.verdict()).kinds).toContain("foreignData a");
  expect(site.node("a")).toBeUndefined();
});

test("a node that has only received copies has the lineage too", async () => {
  const site = new Site({ keyspace: { partitions: 1, replicas: 2, minInSync: 2 } });
  site.start("a");
  await site.pass(5_000);
  site.start("b");
  await site.writeAll("first");
  expect(site.served("b")).toBe(0);
  expect(await lineageOf(site, "b")).toBe(there(site.cluster.root.lineage));
});

test.each(["none", "shared"] as const)(
  "a node that has served only %s data joins a new cluster, and is no witness there",
  async (data) => {
    const site = await Site.filled("a", { keyspace: { data } });
    await site.kill();
    site.putServers(undefined);
    site.start("a");
    await site.until(async () => site.node("a") !== undefined, 5_000);
    await site.pass(5_000);
    expect((await site.verdict()).kinds.join()).not.toMatch(/foreignData|stateLost/);
    expect(await lineageOf(site, "a")).toBeUndefined();
  },
);

test("a stray node with the id of a member stops nothing, and is forgotten when it stops", async () => {
  const stray = (await Site.filled("a", {}, "stray")).image();
  const site = await Site.filled("ab");
  site.directories.replace("x", stray.directories, "a");
  site.stores.set("x", there(stray.stores.get("a")));
  const contents = site.contents("x");
  site.start("x", { id: "a" });
  await site.pass(5_000);
  expect((await site.verdict()).kinds).toEqual(["foreignData a"]);
  await site.drain("b");
  await site.untilRead("first");
  expect(site.contents("x")).toEqual(contents);
  await site.kill("x");
  await site.pass(13_000);
  expect((await site.verdict()).verdict).toBe("healthy");
});

test("the wait ends with the connection, and with a signal", async () => {
  const site = await Site.filled("a");
  await site.kill();
  site.putServers(undefined);
  const join = (more: Partial<JoinOptions>) => {
    const cadastre = cadastreOf(site.client(), site.cluster.clock, {
      openNodeData: (dir) => site.directories.open(dir),
    });
    const options = { id: "a", address: "a:1", dataDir: "a", keyspaces: ["kv"], ...more };
    return {
      cadastre,
      outcome: cadastre.join(options).catch((error: CoordinationError) => error.reason),
    };
  };
  const closed = join({});
  await site.pass(60_000);
  await site.run(closed.cadastre.close());
  expect(await closed.outcome).toBe("CLUSTER_MISMATCH");
  const ending = new AbortController();
  const waits: string[] = [];
  const aborted = join({ signal: ending.signal, onWait: ({ reason }) => waits.push(reason) });
  await site.pass(5_000);
  ending.abort();
  expect(await site.run(aborted.outcome)).toBe("CLUSTER_MISMATCH");
  expect(waits.length).toBeGreaterThan(1);
});

test("a connection with routes of the wrong cluster does not follow to the right one", async () => {
  const site = await Site.filled("a");
  const right = site.image();
  await site.kill();
  site.putServers(undefined);
  const cadastre = cadastreOf(site.client(), site.cluster.clock, {
    openNodeData: (dir) => site.directories.open(dir),
  });
  await site.run(cadastre.ensureKeyspace("kv", { data: "local" }));
  await site.run(cadastre.routes("kv"));
  const outcome = cadastre
    .join({ keyspaces: "all", id: "a", address: "a:1", dataDir: "a" })
    .catch(String);
  await site.pass(5_000);
  site.putServers(right);
  expect(await site.run(outcome)).toMatch(/for another cluster.*restart/);
});

test("nodes of 0.5.0 take the lineage as holders, as replicas and when they are drained", async () => {
  const site = await Site.filled("abc", { keyspace: { replicas: 2, minInSync: 1 } });
  await site.drain("c");
  await site.kill();
  for (const id of "abc") await withoutLineage(site, id);
  for (const id of "abc") site.start(id);
  await site.untilRead("first");
  for (const id of "abc") expect(await lineageOf(site, id)).toBe(site.cluster.root.lineage);
  expect(site.said.join()).not.toContain("another cluster");
});

test("data of 0.5.0 does not take the lineage of a map that lists it at a lower epoch", async () => {
  const site = await Site.filled("ab");
  const older = site.image();
  await site.drain("a");
  await site.kill();
  await withoutLineage(site, "b");
  site.putServers(older);
  site.start("b");
  await site.pass(10_000);
  expect((await site.verdict()).kinds).toContain("foreignData b");
  await site.restore(await site.backup());
  site.start("a");
  await site.untilRead("first");
});

test("marks of 0.5.0 do not take the lineage of a cluster whose epochs have passed them since", async () => {
  const site = new Site();
  const start = (ensures: boolean) => site.start("a", { mover: undefined }, { ensures });
  start(true);
  await site.until(async () => site.served("a") === 8);
  await site.kill();
  await withoutLineage(site, "a");
  const right = site.image();
  site.putServers(undefined);
  start(false);
  await site.until(async () => site.node("a") !== undefined);
  await site.kill();
  site.start("b");
  await site.until(async () => site.served("b") === 8);
  for (let round = 0; round < 10; round++) await site.restart("b").then(() => site.pass(5_000));
  start(false);
  await site.pass(10_000);
  await site.kill();
  expect(await lineageOf(site, "a")).toBeUndefined();
  site.putServers(right);
  start(false);
  await site.until(async () => site.served("a") === 8);
});

test("only the operator's word changes a lineage, and not to a cluster that is behind the data", async () => {
  const site = await Site.filled("a");
  await site.kill();
  site.putServers(undefined);
  site.start("a");
  await site.pass(5_000);
  expect((await site.cli("node adopt b --yes")).stderr).toContain("no storage node b waits");
  expect((await site.cli("node adopt a --yes")).stderr).toContain("has not issued");
  await site.restore(await site.backup());
  await site.pass(5_000);
  const contents = site.contents("a");
  expect((await site.cli("node adopt a")).stderr).toContain("--yes");
  await site.pass(5_000);
  expect(site.node("a")).toBeUndefined();
  expect((await site.cli("node adopt a --yes")).stdout).toContain("takes this cluster's lineage");
  await site.until(async () => site.node("a") !== undefined, 5_000);
  expect(site.contents("a")).toEqual(contents);
  await site.restart("a");
  await site.untilRead("first");
  expect((await site.verdict()).verdict).toBe("healthy");
});
