/** Lookups in hash keyspaces: keys that the server hashes, and bytes that cannot be a position. */

import { expect, test } from "vitest";
import { bytesToHex, utf8ToBytes } from "../../../../../src/common/base/bytes.ts";
import { spanContains } from "../../../../../src/common/base/span.ts";
import { tokenToKey } from "../../../../../src/common/keys/token.ts";
import { addHashKeyspace, clusterWith, LINEARIZABLE } from "../../../../kit/virtual/calls.ts";
import { SHARD, WAIT } from "../../../../kit/virtual/cluster.ts";
import type { HashFunction } from "../../../../../src/common/wire/api.ts";

const MARKED = { isPosition: true };

async function directoryWith(hashFunction: HashFunction) {
  const cluster = await clusterWith(["m"]);
  await addHashKeyspace(cluster, "ring", hashFunction);
  const { directory } = cluster.at(await cluster.leader(SHARD));
  const request = { keyspace: "ring", read: LINEARIZABLE };
  return {
    one: (key: Uint8Array, more = {}) =>
      cluster.result(directory.lookup({ ...request, key, ...more }, WAIT)),
    many: (keys: readonly Uint8Array[], more = {}) =>
      cluster.result(directory.lookupBatch({ ...request, keys, ...more }, WAIT)),
  };
}

function invalid(field: string, text: string): object {
  const message = expect.stringContaining(text) as string;
  return { ok: false, error: { reason: "INVALID", field, message } };
}

test.each([
  ["xxh64", "abc", "c4bc2cf5ad770999"],
  ["murmur3-cassandra", "123", bytesToHex(tokenToKey(-7468325962851647638n))],
  ["crc16-redis", "123456789", "80000000000031c3"],
] as const)("the server hashes a key with %s when asked to", async (hashFunction, text, hex) => {
  const { one, many } = await directoryWith(hashFunction);
  const key = utf8ToBytes(text);
  const position = Uint8Array.from(Buffer.from(hex, "hex"));
  const byPosition = await one(position, MARKED);
  if (!byPosition.ok) throw new Error(byPosition.error.message);
  const { route } = byPosition.value;
  expect(spanContains(route.descriptor.span, position)).toBe(true);
  expect(byPosition.value.position).toBeUndefined();
  expect(await one(key, { hashKey: true })).toMatchObject({ value: { route, position } });
  expect(await many([key, key], { hashKeys: true })).toMatchObject({
    value: { routes: [route], routeOfKey: [0, 0], positions: [position, position] },
  });
  expect(await one(key, MARKED)).toMatchObject(invalid("key", "set hash_key "));
  expect(await many([position, key], MARKED)).toMatchObject(invalid("keys[1]", "set hash_keys "));
});

test("8 bytes that are no Redis slot are rejected", async () => {
  const { one } = await directoryWith("crc16-redis");
  for (const key of [utf8ToBytes("user:123"), tokenToKey(-1n), tokenToKey(16_384n)]) {
    expect(await one(key, MARKED)).toMatchObject(invalid("key", "a slot from 0 to 16383"));
  }
  for (const slot of [0n, 16_383n]) expect((await one(tokenToKey(slot), MARKED)).ok).toBe(true);
});

test("the empty key, with which routers and caches probe, still finds the first range", async () => {
  const { one } = await directoryWith("xxh64");
  expect(await one(new Uint8Array())).toMatchObject({
    value: { route: { descriptor: { span: { startKey: new Uint8Array() } } } },
  });
});

test("a keyspace with given tokens cannot hash, and a range keyspace has no need to", async () => {
  const { one, many } = await directoryWith("given");
  const key = utf8ToBytes("user:123");
  expect(await one(key, { hashKey: true })).toMatchObject(invalid("hash_key", "callers compute"));
  expect(await many([key], { hashKeys: true })).toMatchObject(invalid("hash_keys", "callers"));
  expect(await one(key)).toMatchObject(invalid("hash_key", "with is_position"));
  expect(await one(utf8ToBytes("abc"), MARKED)).toMatchObject(invalid("key", "8 bytes, not 3"));
  expect(await one(key, { keyspace: "demo", hashKey: true })).toMatchObject({
    value: { position: key, route: { descriptor: { span: { startKey: utf8ToBytes("m") } } } },
  });
});
