// Law 57: an accepted loss takes the newest complete copy that any node has.
import { expect, test } from "vitest";
import { RecordedStore } from "../../../library/replication/world.ts";
import { there } from "../../../kit/there.ts";
import { NOT_FOUND, Site, UNSERVED } from "./site.ts";
import { HOLD_MS_MAX } from "../../../../src/common/base/time/lease-timing.ts";

const TWO_RANGES = { keyspace: { partitions: 2 } };
const values = async (site: Site) => new Set(await site.readAll());
const movesOf = async (site: Site) =>
  (await site.call((client) => client.moves.listMoves({}))).moves;

/** Node b has taken a range from a, and has died this long afterwards. */
async function heirDead(afterMs = 8_000, options = {}) {
  const site = await Site.filled("a", { ...TWO_RANGES, ...options });
  site.start("b");
  await site.until(async () => site.served("b") > 0, 120_000);
  await site.pass(afterMs);
  await site.kill("b");
  site.stores.set("b", new RecordedStore());
  return site;
}

test.each([
  ["is only retired", 1_000],
  ["has been ordered to be deleted", 8_500],
])("node remove falls back on the source's copy, which %s", async (_, afterMs) => {
  const site = await heirDead(afterMs);
  await site.pass(40_000);
  const { exitCode, stdout } = await site.cli("node remove b --accept-data-loss --yes");
  expect(exitCode).toBe(0);
  expect(stdout).toMatch(/Falling back in 1 range \(\S+\): the copy on a, which may lack/);
  expect(stdout).toMatch(/the writes of the last 4\d(\.\d)?s\./);
  await site.untilRead("first");
  await site.pass(120_000);
  expect(await values(site)).toEqual(new Set(["first"]));
  expect((await site.verdict()).kinds).toEqual([]);
});

test.each([1_000, 8_500])("node re-onboard does so too, %i ms after the move", async (afterMs) => {
  const site = await heirDead(afterMs);
  site.start("b");
  await site.pass(40_000);
  expect((await site.cli("node re-onboard b")).stderr).toMatch(/fall back in 1 range .* copy on a/);
  const { stdout } = await site.cli("node re-onboard b --yes -o json");
  expect(JSON.parse(stdout)).toMatchObject({ fallbacks: [{ nodeId: "a", rangeCount: "1" }] });
  await site.untilRead("first");
  await site.pass(300_000);
  expect(await values(site)).toEqual(new Set(["first"]));
  expect((await site.verdict()).kinds).toEqual([]);
});

test("the source itself can be re-onboarded while its deletion is ordered", async () => {
  const site = await heirDead(8_500);
  await site.pass(40_000);
  const { ranges } = await site.call((one) => one.directory.listRanges({ keyspace: "kv" }));
  const { rangeId } = there(ranges.find((one) => !one.descriptor.owner)).descriptor;
  expect((await site.cli(`node re-onboard a --range ${rangeId} --yes`)).exitCode).toBe(0);
  await site.untilRead("first");
});

test("a range waits for a source that is down", async () => {
  const site = await heirDead();
  await site.kill("a");
  site.start("c");
  await site.pass(40_000);
  const removed = await site.cli("node remove b --accept-data-loss --yes");
  expect(removed.stdout).toMatch(/the copy on a, .*, once you start a\./);
  await site.pass(120_000);
  expect(await values(site)).toEqual(new Set([UNSERVED]));
  site.start("a");
  await site.untilRead("first");
});

test("a source that returns without its copy needs the operator's word again", async () => {
  const site = await heirDead();
  await site.kill("a");
  await site.pass(HOLD_MS_MAX + 40_000);
  await site.cli("node remove b --accept-data-loss --yes");
  site.stores.set("a", new RecordedStore());
  site.start("a");
  await site.pass(60_000);
  expect(await values(site)).toEqual(new Set([UNSERVED]));
  await site.cli("node re-onboard a --yes");
  await site.untilRead(NOT_FOUND);
});

test("re-onboarding is refused while the node with the newest copy is down", async () => {
  const site = await heirDead();
  await site.kill("a");
  site.start("b");
  await site.pass(40_000);
  const refused = await site.cli("node re-onboard b --yes");
  expect([refused.exitCode, refused.stdout]).toEqual([4, ""]);
  expect(refused.stderr).toMatch(
    /a has a complete copy of range \S+ from \S+ ago; start that node/,
  );
  const removed = await site.cli("node remove a --accept-data-loss --yes");
  expect(removed.stdout).toMatch(/Starting empty in 1 range .*: no other node is known to have a/);
  await site.cli("node re-onboard b --yes");
  await site.untilRead(NOT_FOUND);
});

test("an emptied member is not re-onboarded past an in-sync copy that is only down", async () => {
  const site = await Site.filled("ab", { keyspace: { partitions: 2, replicas: 2, minInSync: 2 } });
  await site.kill();
  site.stores.set("a", new RecordedStore());
  site.start("a");
  await site.pass(60_000);
  expect((await site.cli("node re-onboard a --yes")).stderr).toMatch(
    /b has a complete copy of range/,
  );
  site.start("b");
  await site.untilRead("first");
});

test("an older image of the new owner wins over the still older copy of the source", async () => {
  const site = await Site.filled("a", TWO_RANGES);
  site.start("b");
  await site.until(async () => site.served("b") > 0, 120_000);
  await site.writeAll("second");
  const image = there(site.stores.get("b")).image();
  await site.kill("a");
  await site.pass(7_000);
  await site.tryWrites("third");
  await site.pass(7_000);
  await site.kill("b");
  site.stores.set("b", image);
  site.start("b");
  await site.pass(20_000);
  site.start("a");
  await site.pass(30_000);
  expect((await site.cli("node re-onboard b --yes")).stdout).toMatch(/Unless its own is newer/);
  await site.untilRead("second");
});

test("a copy that an older image brings back on a former owner is found", async () => {
  const site = await Site.filled("a", TWO_RANGES);
  await site.pass(7_000);
  const image = there(site.stores.get("a")).image();
  site.start("b");
  await site.until(async () => site.served("b") > 0, 120_000);
  await site.pass(30_000);
  await site.kill();
  site.stores.set("a", image);
  site.start("a");
  await site.pass(40_000);
  const { stdout } = await site.cli("node remove b --accept-data-loss --yes");
  expect(stdout).toMatch(/Falling back in 1 range .*: the copy on a, which is of unknown age/);
  await site.pass(20_000);
  await site.cli("node re-onboard a --yes");
  await site.untilRead("first");
});

test("an older image that returns after its range has started empty is set aside", async () => {
  const site = await Site.filled("a", TWO_RANGES);
  await site.pass(7_000);
  const image = there(site.stores.get("a")).image();
  site.start("b");
  await site.until(async () => site.served("b") > 0, 120_000);
  await site.pass(30_000);
  await site.kill("b");
  await site.pass(40_000);
  expect((await site.cli("node remove b --accept-data-loss --yes")).stdout).toMatch(
    /Starting empty/,
  );
  site.start("c");
  await site.drain("a");
  // Old copies are ordered deleted only where the range has moved since it started empty.
  site.start("d");
  await site.drain("c");
  await site.pass(30_000);
  await site.kill("a");
  site.stores.set("a", image);
  site.start("a");
  await site.pass(60_000);
  const { stdout } = await site.cli("range check");
  expect(stdout).toMatch(/^a .*a copy was set aside$/m);
  expect(stdout).toContain(": 1 difference");
});

/** Node b stores no epoch, so it receives a range and never accepts it. */
async function receiverHangs(options = {}) {
  const site = await Site.filled("a", { ...TWO_RANGES, ...options });
  const open = site.directories.open.bind(site.directories);
  const hung = Promise.withResolvers<void>();
  site.directories.open = async (dir) =>
    Object.assign(await open(dir), dir === "b" && { remember: () => hung.promise });
  site.start("b");
  await site.until(async () => (await movesOf(site))[0]?.step === "cutover", 120_000);
  return { site, hung };
}

test.each(["dies", "hangs"])(
  "a receiver that %s before it accepts gives the range back",
  async (how) => {
    const { site, hung } = await receiverHangs();
    if (how === "dies") {
      const killed = site.kill("b");
      hung.resolve();
      await killed;
    }
    await site.untilRead("first", how === "dies" ? 15_000 : 45_000);
    expect((await movesOf(site))[0]).toMatchObject({
      step: "aborted",
      reason: "b never accepted the range, so it went back",
    });
    await site.writeAll("second");
  },
);

test("a receiver that accepts at the last moment keeps the range", async () => {
  const { site, hung } = await receiverHangs();
  await site.pass(31_000);
  hung.resolve();
  await site.pass(30_000);
  expect((await movesOf(site))[0]).toMatchObject({ step: "done", reason: "" });
  expect([site.served("b"), await values(site)]).toEqual([1, new Set(["first"])]);
});

test.each([1_000, 8_500])(
  "a shard split keeps the old copy and its age (%i ms)",
  async (afterMs) => {
    const keyspace = { kind: "range", partitions: undefined, splitAt: ["key-2"] };
    const site = await Site.filled("a", { keyspace });
    site.start("b");
    await site.until(async () => (await site.verdict()).kinds.length === 0 && !!site.node("b"));
    await site.cli("balancer pause");
    const { ranges } = await site.call((one) => one.directory.listRanges({ keyspace: "kv" }));
    await site.cli(`move start ${there(ranges[1]).descriptor.rangeId} --to b`);
    await site.until(async () => site.served("b") > 0);
    await site.pass(afterMs);
    await site.kill("b");
    await site.pass(80_000);
    expect(await site.cli("shard split --keyspace kv --at key-2 --wait --yes")).toMatchObject({
      exitCode: 0,
    });
    const { stdout } = await site.cli("node remove b --accept-data-loss --yes");
    expect(stdout).toMatch(/the copy on a, which may lack the writes of the last 1m [23]\ds/);
    await site.untilRead("first");
  },
);
