// `routes.scan` against the ready store: every key once, whatever happens to the ranges meanwhile.
import { expect, test } from "vitest";
import {
  type KeyspaceOptions,
  namespaceOf,
  type RoutedScanOptions,
  scanHeaders,
} from "../../../src/index.ts";
import { positionOf } from "../../../src/common/keys/index.ts";
import type { ScanPage } from "../../../src/library/level/index.ts";
import { there } from "../../kit/there.ts";
import { Rejection } from "../../../src/library/request/context.ts";
import { LevelWorld } from "./world.ts";

const byText = (a: string, b: string): number => (a < b ? -1 : Number(a > b));
const KEYS = ["", ...Array.from({ length: 59 }, (_, at) => String(at))].toSorted(byText);
const KINDS: Record<string, KeyspaceOptions> = {
  range: { splitAt: ["3"] },
  hash: { partitions: 2 },
};

async function filled(ids: string, terms: KeyspaceOptions): Promise<LevelWorld> {
  const world = await LevelWorld.start(ids, terms);
  await Promise.all(KEYS.map((key) => world.put(key, "v")));
  return world;
}

async function list(world: LevelWorld, options?: RoutedScanOptions): Promise<string[]> {
  const keys: string[] = [];
  for await (const { body } of world.routes.scan(options))
    keys.push(...(JSON.parse(String(body)) as string[]));
  return keys;
}

/** Each acts on the range of a position. */
function upheavals(world: LevelWorld): ((position: Uint8Array) => Promise<unknown>)[] {
  const split = async (splitKey: Uint8Array): Promise<void> => {
    const range = await world.rangeOf(splitKey);
    if (!Buffer.from(splitKey).equals(range.span.startKey)) await world.askSplit(splitKey, true);
  };
  const merge = () => world.merge(true);
  const move = (position: Uint8Array) => world.move("b", position);
  const failOver = () => world.node("b").abandon();
  return [split, merge, split, merge, merge, split, move, failOver];
}

test.each([
  ["range", "between pages"],
  ["hash", "between pages"],
  ["range", "at any time"],
  ["hash", "at any time"],
])("a %s keyspace is listed once while its ranges change %s", async (kind, when) => {
  const world = await filled("abc", { ...KINDS[kind], replicas: 3, minInSync: 2 });
  const positionAt = (key = ""): Uint8Array =>
    positionOf(kind === "hash" ? "xxh64" : undefined, key);
  const steps = upheavals(world);
  if (when === "between pages") {
    const keys: string[] = [];
    for await (const { body } of world.routes.scan()) {
      keys.push(...(JSON.parse(String(body)) as string[]));
      await steps.shift()?.(positionAt(keys.at(-1)));
    }
    expect([steps, keys.toSorted(byText)]).toEqual([[], KEYS]);
    return;
  }
  let isOver = false;
  const listers = [0, 1, 2].map(async () => {
    for (let isLast = false; !isLast; await world.pass(10)) {
      isLast = isOver;
      expect((await list(world)).toSorted(byText)).toEqual(KEYS);
    }
  });
  const change = async (): Promise<void> => {
    for (const [at, step] of steps.entries()) {
      await world.pass(70);
      await step(positionAt(at < 5 ? String(11 + 3 * at) : "44"));
    }
  };
  await Promise.all([...listers, change().finally(() => (isOver = true))]);
});

test("bounds and a prefix select keys in order, and a cursor resumes after its page", async () => {
  const world = await filled("a", { splitAt: ["15", "3", "7"] });
  expect(await list(world)).toEqual(KEYS);
  expect(await list(world, { prefix: "1" })).toEqual(KEYS.filter((key) => key.startsWith("1")));
  const bounds = { startKey: "28", endKey: "41" };
  const wanted = KEYS.filter((key) => key >= "28" && key < "41");
  expect(await list(world, bounds)).toEqual(wanted);
  for (const none of [{ endKey: "" }, { prefix: "x" }, { startKey: "5", endKey: "4" }]) {
    expect(await list(world, none)).toEqual([]);
  }
  await expect(list(world, { endKey: "x".repeat(2_049) })).rejects.toThrow("at most 2,048");
  const [seen, cursors]: [string[], unknown[]] = [[], []];
  for await (const { body, cursor } of world.routes.scan(bounds)) {
    seen.push(...(JSON.parse(String(body)) as string[]));
    cursors.push(cursor);
    if (cursor) expect([...seen, ...(await list(world, { ...bounds, cursor }))]).toEqual(wanted);
  }
  expect(cursors.map(Boolean)).toEqual([true, true, true, false]);
});

test("the handler's own bounds hold whatever the client asks for", async () => {
  const world = await filled("a", { splitAt: ["1", "2", "45", "7"] });
  let requests = 0;
  world.node("a").http(async (context) => {
    requests++;
    const { entries, headers } = await world.store("a").scan(context, { prefix: "4" });
    return { headers, body: JSON.stringify(entries.map(({ key }) => String(key))) };
  });
  expect([await list(world), requests]).toEqual([KEYS.filter((key) => key[0] === "4"), 3]);
  expect(await list(world, { prefix: "5" })).toEqual([]);
});

test.each(Object.keys(KINDS))("any store can answer with scanHeaders (%s)", async (kind) => {
  const world = await filled("a", there(KINDS[kind]));
  world.node("a").http(async (context) => {
    const range = { namespace: namespaceOf(context), span: there(context.scan) };
    const { entries, nextKey } = await world.store("a").snapshot(range, 100);
    const keys = entries.map(({ key }) => String(key.subarray(kind === "hash" ? 8 : 0)));
    return { headers: scanHeaders(context, nextKey), body: JSON.stringify(keys) };
  });
  expect((await list(world)).toSorted(byText)).toEqual(KEYS);
});

test.each([false, true])(
  "a cursor outlasts a split (nextRangeKey as cursor: %s)",
  async (isCursor) => {
    const world = await filled("a", {});
    const [split] = upheavals(world);
    const keys: string[] = [];
    let [key, cursor]: (Uint8Array | undefined)[] = [Buffer.alloc(0), undefined];
    while (key !== undefined) {
      const { value: page }: { value: ScanPage } = await world.routes.withOwner(key, ({ claim }) =>
        world.node("a").run(claim, (one) => world.store("a").scan(one, { cursor, limit: 10 })),
      );
      keys.push(...page.entries.map((entry) => String(entry.key)));
      if (page.entries.length > 0) await split?.(Buffer.from(there(keys.at(-3))));
      await world.pass(50);
      cursor = page.cursor;
      if (cursor !== undefined) continue;
      key = page.nextRangeKey;
      if (isCursor) cursor = key;
    }
    expect([keys, (await world.ranges()).length]).toEqual([KEYS, 7]);
  },
);

test("replicas answer the pages of a listing that may be stale", async () => {
  const world = await filled("abc", { partitions: 3, replicas: 3 });
  await world.pass(2_500);
  world.node("a").http(() => {
    throw new Rejection("OVERLOADED", "the owner answers no page");
  });
  expect((await list(world, { maxStalenessMs: 10_000 })).toSorted(byText)).toEqual(KEYS);
});

test("bad bounds and responses that are no page end the listing with a remedy", async () => {
  const world = await filled("a", { partitions: 1 });
  await expect(list(world, { prefix: "a" })).rejects.toThrow("hashed keys have no order");
  await expect(list(world, { cursor: "abc" })).rejects.toThrow("the cursor of a page");
  for (const [answer, message] of [
    [{ status: 403, body: "who?" }, 'status 403: "who?"'],
    [{ body: "[]" }, "return the headers of store.scan"],
    [{ body: "[]", headers: { "cadastre-scan-next": "next.AQ" } }, "where the scan goes on"],
  ] as const) {
    world.node("a").http(() => answer);
    await expect(list(world)).rejects.toThrow(message);
  }
});

test("the scan header neither writes nor reads a key under another name", async () => {
  const world = await filled("a", { partitions: 1 });
  const stored = Buffer.concat([positionOf("xxh64", "7"), Buffer.from("7")]);
  const headers = { "cadastre-scan": `${stored.toString("base64url")}.` };
  world.node("a").http(async (context) => ({ body: await world.store("a").get(context) }));
  for (const method of ["GET", "PUT"]) {
    const request = world.routes.request(stored, { method, headers });
    await expect(request).rejects.toMatchObject({ reason: "INVALID" });
  }
});
