// In a hash keyspace, the client takes a string for a key, even if it could pass as a position.
import { expect, test } from "vitest";
import { World } from "../../kit/virtual/world.ts";

test("a lookup of a string of eight bytes finds the range that routes use", async () => {
  const world = new World();
  await world.keyspace({ kind: "hash", partitions: 64 });
  const [{ directory }, routes] = [world.cadastre.client, await world.cadastre.routes("kv")];
  const keys = Array.from({ length: 20 }, (_, at) => `user-${100 + at}`);
  const batch = await directory.lookupBatch({ keyspace: "kv", keys });
  for (const [at, key] of keys.entries()) {
    const { route } = await directory.lookup({ keyspace: "kv", key });
    const found = [route, batch.routes[batch.routeOfKey[at] ?? -1]];
    const { rangeId } = routes.peek(key)?.descriptor ?? {};
    expect(found.map((one) => one?.descriptor.rangeId)).toEqual([rangeId, rangeId]);
  }
});

test.each([
  ["apple", /INVALID/],
  ["user-100", /hashKeys or isPosition/],
])("a batch of %s and a position is refused", async (text, words) => {
  const world = new World();
  await world.keyspace({ kind: "hash", partitions: 64 });
  const keys = [text, Buffer.alloc(8, 1)];
  const call = async () => world.cadastre.client.directory.lookupBatch({ keyspace: "kv", keys });
  const failure = await call().catch(
    (error: Error) => `${Reflect.get(error, "reason")} ${error.message}`,
  );
  expect(failure).toMatch(words);
});
