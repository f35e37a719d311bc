// A node's own disks: a store that was put back, one that reorders writes, and a full directory.
import { expect, test } from "vitest";
import { there } from "../../../kit/there.ts";
import { Site, UNSERVED } from "./site.ts";

test("an older store serves no overwritten value, also of ranges whose epochs it still has", async () => {
  const site = await Site.filled("ab");
  await site.pass(5_000);
  const older = there(site.stores.get("b")).image();
  site.start("c");
  await site.until(async () => site.served("b") < 4, 300_000);
  await site.pass(120_000);
  await site.writeAll("second");
  await site.kill("b");
  const right = there(site.stores.get("b"));
  site.stores.set("b", older as never);
  site.start("b");
  await site.pass(60_000);
  expect(new Set(await site.readAll())).toEqual(new Set(["second", UNSERVED]));
  expect((await site.verdict()).kinds).toContain("storeReplaced b");
  await site.kill("b");
  site.stores.set("b", right);
  site.start("b");
  await site.untilRead("second");
});

test("an older store serves what it has once the operator accepts it", async () => {
  const site = await Site.filled("a");
  await site.pass(5_000);
  const older = there(site.stores.get("a")).image();
  await site.cli("keyspace create other --kind hash --partitions 2 --data none --placement auto");
  await site.pass(10_000);
  await site.writeAll("second");
  await site.kill();
  site.stores.set("a", older as never);
  site.start("a");
  await site.pass(20_000);
  expect(new Set(await site.readAll())).toEqual(new Set([UNSERVED]));
  await site.cli("node re-onboard a --yes");
  await site.untilRead("first");
});

test("a store that reorders overlapping writes is not taken for an older image", async () => {
  const site = await Site.filled("a");
  const store = there(site.stores.get("a"));
  const apply = store.apply.bind(store);
  let steps = 0;
  store.apply = async (changes) => {
    const key = changes[0]?.entries?.[0]?.key ?? [];
    if (Buffer.from(key).toString() === "step" && steps++ === 0)
      await new Promise<void>((resolve) => site.cluster.clock.after(20_000, resolve));
    return apply(changes);
  };
  for (const name of ["x", "y"]) {
    await site.cli(`keyspace create ${name} --kind hash --data none --placement auto`);
    await site.pass(5_000);
  }
  await site.pass(30_000);
  expect(steps).toBeGreaterThan(1);
  await site.restart("a");
  await site.untilRead("first");
  expect((await site.verdict()).kinds).toEqual([]);
});

test("a node whose directory is full warns, and is drained without a stop", async () => {
  const site = await Site.filled("ab");
  await site.kill("a");
  const open = site.directories.open.bind(site.directories);
  let isFull = false;
  site.directories.open = async (dir) => {
    const data = await open(dir);
    const memory = there(data.lineage);
    const write = memory.write.bind(memory);
    memory.write = (record) => (isFull ? Promise.reject(new Error("ENOSPC")) : write(record));
    return data;
  };
  site.start("a");
  await site.untilRead("first");
  await site.pass(60_000);
  isFull = true;
  await site.drain("a");
  await site.untilRead("first");
  expect(site.starts.get("a")).toBe(2);
  expect(site.said.join()).toContain("cannot be written (Error: ENOSPC)");
});
