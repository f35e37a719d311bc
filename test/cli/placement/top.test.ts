// `top keys` and `top tenants` in a hash keyspace, where a node names the keys that it has hashed.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { keysView, readLoad, tenantsView } from "../../../src/cli/verbs/top/load.ts";
import type { KeyspaceOptions } from "../../../src/index.ts";
import { World } from "../../kit/virtual/world.ts";
import { there } from "../../kit/there.ts";

async function loadAfter(keys: readonly string[], options: KeyspaceOptions = {}) {
  const { node, world } = await World.withNode({}, { kind: "hash", partitions: 1, ...options });
  const { epoch } = await world.claim();
  for (let round = 0; round < 10; round++) {
    for (const key of keys) await node.run({ keyspace: "kv", key, epoch }, () => "");
  }
  await world.pass(6_000);
  return readLoad(world.cadastre.client, { keyspace: "kv", limit: 20, separator: "/" }, {}, (ms) =>
    world.pass(ms),
  );
}

test("keys and tenants are named, printably, and a key that is too long by its token", async () => {
  const long = `long/${"x".repeat(512)}`;
  const load = await loadAfter([
    "acme/1",
    "acme/1",
    "acme/1",
    "\u001b[2J\n/2",
    "\u001b[2J\n/2",
    long,
  ]);
  const firstCells = (text: string) =>
    text
      .split("\n")
      .slice(2)
      .map((line) => line.split("  ")[0]);
  expect(firstCells(keysView(load, false).text())).toEqual([
    "acme/1",
    String.raw`\x1b[2J\x0a/2`,
    expect.stringMatching(/^\(token -?\d+\)$/),
  ]);
  expect(firstCells(tenantsView(load, false).text())).toEqual(["acme", String.raw`\x1b[2J\x0a`]);
  expect(keysView(load, false).json()).toMatchObject({
    keys: [
      { key: { token: expect.any(String) as string }, name: { utf8: "acme/1" } },
      {},
      { name: null },
    ],
  });
});

test("keys that share a slot are told apart", async () => {
  const { keys } = await loadAfter(["{a}1", "{a}1", "{a}2"], { hashFunction: "crc16-redis" });
  expect(keys.map(({ name }) => name && Uint8Array.from(name))).toEqual(
    ["{a}1", "{a}2"].map(utf8ToBytes),
  );
  expect(there(keys[0]).key).toEqual(there(keys[1]).key);
});
