// Listings of Redis Clusters: who owns which slots, and what is odd about them.
import { expect, test } from "vitest";
import { importMap } from "../../../src/cli/importers/import-map.ts";
import { type ImportedMap, isImportable } from "../../../src/cli/importers/imported-map.ts";
import { positionOf } from "../../../src/common/keys/position.ts";
import { tokenToKey } from "../../../src/common/keys/token.ts";
import {
  boundaryTokens,
  findingsOf,
  fixture,
  importDetected,
  kindsOf,
  ownerOfKey,
} from "./maps.ts";
import { REDIS_KEYS } from "./oracles.ts";

const HEALTHY = "modes/nodes.conf";
const RECORDED = ["recorded-nodes.txt", "recorded-slots.txt", "recorded-shards.txt"];
/** One cluster in every output mode of redis-cli (SOURCES.md). */
const MODES = [
  ...["slots", "shards"].flatMap((command) =>
    [
      "resp2-raw",
      "resp3-raw",
      "resp2-no-raw",
      "resp3-no-raw",
      "resp2-json",
      "resp3-json",
      "resp2-csv",
    ].map((mode) => `${command}-${mode}.txt`),
  ),
  "nodes.txt",
  "nodes.conf",
  "check.txt",
  "session.txt",
].map((name) => `modes/${name}`);
const MODE_BOUNDS = [100n, 101n, 5461n, 7000n, 7002n, 10923n];
const MODE_OWNERS = "155a c307 155a c307 bb41 c307 bb41";

function read(name: string, change = (text: string): string => text): ImportedMap {
  return importMap("redis-cluster", change(fixture(`redis/${name}`)));
}

function ownersText(map: ImportedMap): string {
  return map.ranges.map(({ owner }) => owner?.slice(0, 4)).join(" ");
}

test.each(MODES)("%s is detected, and gives the cluster's masters and addresses", (name) => {
  const map = importDetected(fixture(`redis/${name}`));
  expect(isImportable(map)).toBe(true);
  expect(boundaryTokens(map)).toEqual(MODE_BOUNDS);
  expect(ownersText(map)).toBe(MODE_OWNERS);
  expect(map.owners.map(({ address }) => address?.slice(-4))).toEqual(["6911", "6913", "6912"]);
  expect(kindsOf(map, "warning")).toEqual([]);
});

test.each(["nodes-migrating.txt", "check-open.txt"])("%s is refused in mid-resharding", (name) => {
  const map = importDetected(fixture(`redis/modes/${name}`));
  expect(isImportable(map)).toBe(false);
  expect(kindsOf(map, "error")).toEqual(["openSlot"]);
  expect(findingsOf(map, "openSlot")[0]?.message).toMatch(/200.*; let the resharding finish/);
});

test("a report whose nodes disagree about the slots is refused", () => {
  const map = read("modes/check.txt", (text) =>
    text.replace(/\[OK\] All nodes agree.*/, "[ERR] Nodes don't agree about configuration!"),
  );
  expect(kindsOf(map, "error")).toEqual(["contradiction"]);
  expect(findingsOf(map, "contradiction")[0]?.message).toContain("--cluster fix");
});

test.each([
  ["slots-unknown-endpoint-raw.txt", MODE_OWNERS],
  ["slots-unknown-endpoint-csv.txt", MODE_OWNERS],
  ["shards-failover-raw.txt", MODE_OWNERS.replaceAll("bb41", "17cd")],
])("%s is read although it has empty items", (name, owners) => {
  const map = read(`modes/${name}`);
  expect(isImportable(map)).toBe(true);
  expect(ownersText(map)).toBe(owners);
});

test.each(["slots-resp3-json.txt", "shards-resp2-json.txt", "shards-resp3-json.txt"])(
  "%s is read after jq -S has indented it and sorted its fields",
  (name) => {
    const sorted = ["endpoint", "health", "id", "ip", "nodes", "port", "role", "slots"];
    const map = read(`modes/${name}`, (text) => JSON.stringify(JSON.parse(text), sorted, 2));
    expect(isImportable(map)).toBe(true);
    expect(ownersText(map)).toBe(MODE_OWNERS);
  },
);

test("CLUSTER NODES is read from one quoted string", () => {
  expect(ownersText(read("modes/nodes.txt", (text) => JSON.stringify(text)))).toBe(MODE_OWNERS);
});

test("a cluster with a run for every slot is read from one line of JSON", () => {
  const entries = Array.from({ length: 16_384 }, (_, slot) => {
    const master = ["10.0.0.1", 7000 + (slot % 2), String(slot % 2).repeat(40), {}];
    return [slot, slot, master, ["10.0.0.2", 7000, "e".repeat(40), {}]];
  });
  const map = importDetected(JSON.stringify(entries));
  expect(isImportable(map)).toBe(true);
  expect(map.owners.map(({ ranges }) => ranges)).toEqual([8_192, 8_192]);
});

test("a replica does not take the place of a master whose lines were lost", () => {
  const map = read("modes/slots-resp2-no-raw.txt", (text) =>
    text.split("\n").toSpliced(2, 4).join("\n"),
  );
  expect(kindsOf(map, "error")).toEqual(["malformedLine"]);
});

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

test("IPv6 addresses do not change the owners", () => {
  const map = read("invented-nodes-ipv6-open-slots.txt", (text) =>
    text.replaceAll(/ \[\d+-[<>]-\w+\]/g, ""),
  );
  expect(isImportable(map)).toBe(true);
  expect(boundaryTokens(map)).toEqual([4000n, 4001n, 9001n]);
  expect(ownersText(map)).toBe("aaaa cccc bbbb cccc");
});

test("slots on their way, contradictions, failed owners and unknown addresses are reported", () => {
  const map = read("invented-nodes-ipv6-open-slots.txt");
  const open = findingsOf(map, "openSlot");
  expect(open.map(({ message }) => message.includes("itself"))).toEqual([false, false, true, true]);
  expect(findingsOf(map, "contradiction").flatMap(({ lines }) => lines)).toEqual([3, 4]);
  expect(map.owners.map(({ address }) => address)).toEqual([
    "10.0.4.1:6401",
    "[fd00:7::2]:6402",
    "[fd00:7::3]:6403",
  ]);
  const unknown = read(HEALTHY, (text) => text.replace("127.0.0.1:6911@16911", ":0@0"));
  expect(findingsOf(unknown, "unknownAddress")).toMatchObject([{ lines: [3] }]);
  const behind = read(HEALTHY, (text) => text.replace("currentEpoch 8", "currentEpoch 0"));
  expect(findingsOf(behind, "contradiction")).toMatchObject([{ lines: [7] }]);
  const failed = read(HEALTHY, (text) => text.replace("master", "master,fail"));
  expect(findingsOf(failed, "failedOwner")).toMatchObject([{ lines: [3] }]);
});

test.each([
  ["gap", "slots 0 to 99", (text: string) => text.replace(" 0-99", "")],
  ["gap", "slot 100", (text: string) => text.replace(" 100 ", " ")],
  ["duplicate", "give one node's view", (text: string) => text + text],
  ["malformedLine", "line 3: the address", (text: string) => text.replace(":6911@16911", "")],
] as const)("a damaged listing is refused: %s, %s", (kind, words, change) => {
  const map = read(HEALTHY, change);
  expect(kindsOf(map, "error")).toEqual([kind]);
  expect(findingsOf(map, kind)[0]?.message).toContain(words);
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

test.each([...RECORDED, ...MODES])(
  "%s less any one line is refused, or names the same owners",
  (name) => {
    const lines = fixture(`redis/${name}`).split("\n");
    const owners = read(name).ranges.map(({ owner }) => owner);
    for (const at of lines.keys()) {
      const map = importMap("redis-cluster", lines.toSpliced(at, 1).join("\n"));
      if (isImportable(map)) expect(map.ranges.map(({ owner }) => owner)).toEqual(owners);
    }
  },
);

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
