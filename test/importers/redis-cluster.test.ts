// Listings of Redis Clusters: who owns which slots, and what is odd about them.
import { expect, test } from "vitest";
import { importMap } from "../../src/importers/import-map.ts";
import { type ImportedMap, isImportable } from "../../src/importers/imported-map.ts";
import { positionOf } from "../../src/keys/position.ts";
import { tokenToKey } from "../../src/keys/token.ts";
import { boundaryTokens, findingsOf, fixture, kindsOf, ownerOfKey } from "./maps.ts";
import { REDIS_KEYS } from "./oracles.ts";

const HEALTHY = "nodes-6node-healthy-view-7000.conf";
const RECORDED = ["recorded-nodes.txt", "recorded-slots.txt", "recorded-shards.txt"];

function read(name: string, change = (text: string): string => text): ImportedMap {
  return importMap("redis-cluster", change(fixture(`redis/${name}`)));
}

test.each(RECORDED)("by %s every key goes to the node that served it", (name) => {
  const map = read(name, (text) => `127.0.0.1:7000> cluster slots\n${text}`);
  expect(isImportable(map)).toBe(true);
  expect(kindsOf(map, "warning")).toEqual([]);
  for (const { key, slot, address } of REDIS_KEYS) {
    const position = positionOf(map.hashFunction, key);
    expect(position).toEqual(tokenToKey(slot));
    const owner = ownerOfKey(map, position);
    expect(map.owners.find((one) => one.name === owner)?.address).toBe(address);
  }
});

test.each([
  [HEALTHY, [5461n, 10923n], "7808 ea82 17f2", []],
  ["nodes-tls-3node-no-trailing-newline.conf", [10001n], "cf23 6554", []],
  ["nodes-epoch-zero.conf", [5461n, 10923n], "2929 6a84 14c1", ["contradiction"]],
  [
    "nodes-ipv6-open-slots.txt",
    [7000n, 7001n, 8000n, 12000n, 12001n, 12002n],
    "4213 c37a 4213 3d00 c37a 4213 c37a",
    ["openSlot", "contradiction"],
  ],
])("%s tiles the slots, a run's last one included", (name, bounds, owners, warnings) => {
  const map = read(name);
  expect(isImportable(map)).toBe(true);
  expect(boundaryTokens(map)).toEqual(bounds);
  expect(map.ranges.map(({ owner }) => owner?.slice(0, 4)).join(" ")).toBe(owners);
  expect(kindsOf(map, "warning")).toEqual(warnings);
});

test("slots on their way, contradictions, failed owners and unknown addresses are reported", () => {
  const map = read("nodes-ipv6-open-slots.txt");
  const open = findingsOf(map, "openSlot");
  expect(open.map(({ message }) => message.includes("itself"))).toEqual([false, false, true, true]);
  expect(findingsOf(map, "contradiction").flatMap(({ lines }) => lines)).toEqual([3, 4]);
  expect(map.owners.map(({ address }) => address)).toEqual([
    "[dead:beef:dead:beef::1]:7380",
    "127.0.0.1:7379",
    "[affe:affe:123:34::1]:7381",
  ]);
  expect(findingsOf(read("nodes-epoch-zero.conf"), "unknownAddress")).toMatchObject([
    { lines: [6] },
  ]);
  const failed = read(HEALTHY, (text) => text.replace("master", "master,fail"));
  expect(findingsOf(failed, "failedOwner")).toMatchObject([{ lines: [1] }]);
});

test.each([
  ["nodes-gap-5462-5601.txt", "gap", "slots 5462 to 5601"],
  ["nodes-hostname-partial-coverage.txt", "gap", "slots 0 to 11999"],
  ["nodes-edge-lines.txt", "duplicate", "give one node's view"],
  ["nodes-edge-lines.txt", "malformedLine", "line 7: the address"],
] as const)("%s is refused: %s", (name, kind, words) => {
  expect(isImportable(read(name))).toBe(false);
  expect(findingsOf(read(name), kind)[0]?.message).toContain(words);
});

test.each([
  ["10923-16384", "malformedLine"],
  ["16383-10923", "inverted"],
  ["10922-16383", "overlap"],
])("the run %s is refused: %s", (run, kind) => {
  const map = read(HEALTHY, (text) => text.replace("10923-16383", run));
  expect(kindsOf(map, "error")).toContain(kind);
});

test("between two living masters of a shard nothing is guessed", () => {
  const map = read("recorded-shards.txt", (text) => text.replaceAll('"replica"', '"master"'));
  expect(kindsOf(map, "error")).toContain("malformedLine");
});

test.each(RECORDED)("%s less any one line is refused, or names the same owners", (name) => {
  const lines = fixture(`redis/${name}`).split("\n");
  const owners = read(name).ranges.map(({ owner }) => owner);
  for (const at of lines.keys()) {
    const map = importMap("redis-cluster", lines.toSpliced(at, 1).join("\n"));
    if (isImportable(map)) expect(map.ranges.map(({ owner }) => owner)).toEqual(owners);
  }
});

test("a dead master that is listed beside its successor owns nothing", () => {
  // In the last shard the master dies, and its replica takes over.
  const lastShard = /^([^]*)"online"([^]*)"replica"/;
  const map = read("recorded-shards.txt", (text) => text.replace(lastShard, '$1"fail"$2"master"'));
  const [dead, successor] =
    fixture("redis/recorded-shards.txt")
      .match(/\w{40}/g)
      ?.slice(-2) ?? [];
  expect(isImportable(map)).toBe(true);
  expect(map.owners.map(({ name }) => name)).toContain(successor);
  expect(map.owners.map(({ name }) => name)).not.toContain(dead);
});
