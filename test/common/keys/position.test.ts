// Every hash function against vectors that others have published.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { bytesToHex, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { Word } from "../../../src/common/keys/hash/word.ts";
import { positionOf } from "../../../src/common/keys/position.ts";
import { TOKEN_MAX, TOKEN_MIN, tokenToKey } from "../../../src/common/keys/token.ts";

test("words add and multiply as whole numbers do, modulo 2^64", async () => {
  const any = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
  const agree = fc.property(any, any, (a, b) => {
    expect(Word.of(a).add(Word.of(b))).toEqual(Word.of(a + b));
    expect(Word.of(a).multiply(Word.of(b))).toEqual(Word.of(a * b));
  });
  await fc.assert(agree, { numRuns: 1_000 });
});

// The sanity check of xxHash, seed 0; lengths 31 to 33 from tests of its ports, on the same bytes.
test.each([
  [0, 0xef46db3751d8e999n],
  [1, 0xe934a84adb052768n],
  [4, 0x9136a0dca57457een],
  [14, 0x8282dcc4994e35c8n],
  [31, 0x299b39a290e6d783n],
  [32, 0x18b216492bb44b70n],
  [33, 0x55c8dc3e578f5b59n],
  [222, 0xb641ae8cb691c174n],
])("xxh64 of %i bytes is the published hash, read as signed", (length, hash) => {
  const key = Uint8Array.from({ length }, (_, at) =>
    Number(BigInt.asUintN(64, 2654435761n * 11400714785074694797n ** BigInt(at)) >> 56n),
  );
  expect(positionOf("xxh64", key)).toEqual(tokenToKey(BigInt.asIntN(64, hash)));
});

// From the tests of datastax/python-driver; the last three of pouyapayandeh/elixir-cassandra.
test.each([
  ["313233", -7468325962851647638n],
  ["00ff10fa99".repeat(10), 5837342703291459765n],
  ["fe".repeat(8), -8927430733708461935n],
  ["10".repeat(8), 1446172840243228796n],
  [bytesToHex(utf8ToBytes("9223372036854775807")), 7162290910810015547n],
  ["ff".repeat(16), -2824192546314762522n],
  ["fe".repeat(17), -1672437813826982685n],
  ["e2e7e2e7e2e701", 2222373981930033306n],
])("murmur3-cassandra of 0x%s is Cassandra's token", (hex, token) => {
  expect(positionOf("murmur3-cassandra", Buffer.from(hex, "hex"))).toEqual(tokenToKey(token));
});

// As the C extension of datastax/python-driver 3.25 computes them.
test.each([
  [9, 712808515514910092n],
  [15, -6264688551098331046n],
  [31, 7904706896177658798n],
])("in a key of %i bytes both halves of Cassandra's tail are signed", (length, token) => {
  const key = Uint8Array.from({ length }, (_, at) => 200 + 37 * at);
  expect(positionOf("murmur3-cassandra", key)).toEqual(tokenToKey(token));
});

test("Cassandra's smallest token is the empty key's alone", () => {
  expect(positionOf("murmur3-cassandra", new Uint8Array(0))).toEqual(tokenToKey(TOKEN_MIN));
  // Found by running MurmurHash3 backwards from -2^63.
  const key = Buffer.from("ee961629b0b5ad1d319e18e83892dbed", "hex");
  expect(positionOf("murmur3-cassandra", key)).toEqual(tokenToKey(TOKEN_MAX));
});

// The check value of the Redis cluster specification, and the examples of CLUSTER KEYSLOT.
test.each([
  ["123456789", 0x31c3n],
  ["somekey", 11058n],
  ["foo{hash_tag}", 2515n],
  ["bar{hash_tag}", 2515n],
])("crc16-redis of %s is its slot", (key, slot) => {
  expect(positionOf("crc16-redis", utf8ToBytes(key))).toEqual(tokenToKey(slot));
});

test("a position outlives the next one, and is what keyspaces.proto says", () => {
  const first = positionOf("xxh64", utf8ToBytes("abc"));
  const second = positionOf("crc16-redis", utf8ToBytes("123456789"));
  expect([first, second].map(bytesToHex)).toEqual(["c4bc2cf5ad770999", "80000000000031c3"]);
});

test("where nothing is hashed a key is its own position", () => {
  const key = utf8ToBytes("apple");
  expect(positionOf(undefined, key)).toBe(key);
  expect(positionOf("given", key)).toBe(key);
});
