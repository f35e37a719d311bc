// Reads of the ready store while a write waits in vain for a member.
import { expect, test } from "vitest";
import type { RequestContext } from "../../../src/index.ts";
import type { LevelStore } from "../../../src/library/level/index.ts";
import { SILENCE } from "../replication/world.ts";
import { ALL } from "./stores.ts";
import { LevelWorld } from "./world.ts";

type Read = (store: LevelStore, context: RequestContext, world: LevelWorld) => Promise<unknown>;

const get: Read = async (store, context) => String(await store.get(context));

/** The owner has written "pear", and the only other member lacks that write. */
async function withUnfinishedWrite(): Promise<LevelWorld> {
  const world = await LevelWorld.start("ab", { replicas: 2, minInSync: 2 });
  for (const key of ["apple", "pear"]) await world.put(key, "old");
  world.cluster.transfers.intercept = (delivery) =>
    delivery.to === "b" ? SILENCE : delivery.deliver();
  const claim = await world.claim({ key: "pear" });
  const written = await world.node("a").run(claim, (one) => world.store("a").put(one, "new"));
  expect(written).toMatchObject({ error: { reason: "UNCERTAIN" } });
  return world;
}

async function outcomeOf(world: LevelWorld, key: string, read: Read): Promise<unknown> {
  const claim = await world.claim({ key, operationId: undefined });
  const handler = (context: RequestContext) => read(world.store("a"), context, world);
  const result = await world.node("a").run(claim, handler, { readOnly: true });
  return result.ok ? result.value : result.error.reason;
}

test("only the key of the unfinished write cannot be read, until the member has it", async () => {
  const world = await withUnfinishedWrite();
  const readAll = async (): Promise<unknown[]> => [
    await outcomeOf(world, "apple", get),
    await outcomeOf(world, "absent", get),
    await outcomeOf(world, "pear", get),
  ];
  expect(await readAll()).toEqual(["old", "undefined", "UNCERTAIN"]);
  world.cluster.transfers.intercept = (delivery) => delivery.deliver();
  await world.until(async () => (await world.contents("b"))["pear"] === "new");
  await world.pass(1_000);
  expect(await readAll()).toEqual(["old", "undefined", "new"]);
});

const PEAR = Buffer.from("pear");
const UNSEEN: Record<string, Read> = {
  "a scan": (store, context) => store.scan(context),
  "a snapshot": (store) => store.snapshot(ALL, 1_000),
  "the log": (store) => store.changes(ALL, 0, 1_000),
  "a changed context": (store, one) => store.get({ ...one, keyBytes: PEAR, position: PEAR }),
  "a nested run": async (store, _context, world) => {
    const claim = await world.claim({ key: "pear", operationId: undefined });
    return world.node("a").run(claim, (inner) => store.get(inner), { readOnly: true });
  },
};

test.each(Object.entries(UNSEEN))("a read that also uses %s waits", async (_what, more) => {
  const world = await withUnfinishedWrite();
  const read: Read = async (...parts) => [await get(...parts), await more(...parts)];
  expect(await outcomeOf(world, "apple", read)).toBe("UNCERTAIN");
});

test("a read that does not use the owner's store waits", async () => {
  const world = await withUnfinishedWrite();
  expect(await outcomeOf(world, "apple", async () => "cached")).toBe("UNCERTAIN");
  const elsewhere: Read = (_store, context) => world.store("b").get(context);
  expect(await outcomeOf(world, "apple", elsewhere)).toBe("UNCERTAIN");
});
