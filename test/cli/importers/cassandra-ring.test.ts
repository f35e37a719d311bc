// Expected numbers were counted from the files by other means than this importer.
import { expect, test } from "vitest";
import { importMap } from "../../../src/cli/importers/import-map.ts";
import { isImportable } from "../../../src/cli/importers/imported-map.ts";
import { TOKEN_MAX, TOKEN_MIN, tokenToKey } from "../../../src/common/keys/token.ts";
import {
  boundaryTokens,
  findingsOf,
  fixture,
  kindsOf,
  ownerOfKey,
  rangeTexts,
  tokenShares,
} from "./maps.ts";
import { CASSANDRA_KEYS, cassandraRing } from "./oracles.ts";

const RING = "cassandra-ring";

function importFixture(name: string): ReturnType<typeof importMap> {
  return importMap(RING, fixture(name));
}

test("a ring of 3 nodes with 32 tokens each has 96 ranges and tiles", () => {
  const map = importFixture("invented-ring-3-nodes-96-tokens.txt");
  expect(isImportable(map)).toBe(true);
  expect(map).toMatchObject({ kind: "hash", hashFunction: "murmur3-cassandra", sourceRanges: 96 });
  // The range that wraps is two of ours.
  expect(map.ranges).toHaveLength(97);
  expect(map.owners.map(({ ranges }) => ranges)).toEqual([32, 32, 33]);
  expect(tokenShares(map)).toEqual({
    "10.0.0.1": "31.00",
    "10.0.0.2": "36.37",
    "10.0.0.3": "32.63",
  });
  expect(kindsOf(map, "error")).toEqual([]);
  expect(kindsOf(map, "warning")).toEqual([]);
  expect(findingsOf(map, "wrapping")[0]?.message).toBe(
    "(8652272787646516959, -8955005911632439062] (line 6) wraps: kept as two ranges of one owner",
  );
});

test("a token belongs to the node that sits on it, the next token to the next node", () => {
  const map = importFixture("invented-ring-3-nodes-96-tokens.txt");
  const ownerOf = (token: bigint): string | undefined => ownerOfKey(map, tokenToKey(token));
  expect(ownerOf(8652272787646516959n)).toBe("10.0.0.1");
  expect(ownerOf(8652272787646516960n)).toBe("10.0.0.3");
  expect(ownerOf(TOKEN_MAX)).toBe("10.0.0.3");
  expect(ownerOf(TOKEN_MIN)).toBe("10.0.0.3");
  expect(ownerOf(-8955005911632439062n)).toBe("10.0.0.3");
  expect(ownerOf(-8955005911632439061n)).toBe("10.0.0.2");
});

test("a node on the smallest token owns that token and all after the largest", () => {
  const map = importFixture("invented-ring-min-token.txt");
  expect(isImportable(map)).toBe(true);
  expect(map.sourceRanges).toBe(3);
  expect(boundaryTokens(map)).toEqual([TOKEN_MIN + 1n, -(2n ** 62n) + 1n, 2n ** 62n + 1n]);
  expect(map.ranges.map((range) => range.owner)).toEqual([
    "10.0.1.3",
    "10.0.1.2",
    "10.0.1.1",
    "10.0.1.3",
  ]);
  expect(tokenShares(map)).toEqual({
    "10.0.1.1": "50.00",
    "10.0.1.2": "25.00",
    "10.0.1.3": "25.00",
  });
});

test("one node with one token owns the whole ring", () => {
  const map = importFixture("invented-ring-1-token.txt");
  expect(rangeTexts(map)).toEqual(["[-inf, +inf) 10.0.2.1 @6"]);
  expect(map.owners).toEqual([{ name: "10.0.2.1", address: "10.0.2.1", ranges: 1 }]);
  expect(isImportable(map)).toBe(true);
  expect(findingsOf(map, "wrapping")[0]?.message).toContain("is the whole ring");
});

test("described ranges with holes are refused, and each hole of the ring is named once", () => {
  const map = importFixture("invented-describering-gaps.txt");
  expect(isImportable(map)).toBe(false);
  expect(map.ranges).toHaveLength(6);
  expect(map.owners).toHaveLength(4);
  expect(new Set(kindsOf(map, "error"))).toEqual(new Set(["gap", "severalDatacenters"]));
  const gaps = findingsOf(map, "gap").map((finding) => finding.message);
  expect(gaps).toHaveLength(6);
  expect(gaps[0]).toBe("nothing covers tokens -7999 to -500, between lines 2 and 3");
  // The last hole lies across the ends of the token space.
  expect(gaps[5]).toBe(
    "nothing covers tokens 9501 to 9223372036854775807 and " +
      "tokens -9223372036854775808 to -9000, between lines 5 and 2",
  );
  expect(findingsOf(map, "datacenterConflict").map((finding) => finding.message)).toEqual([
    "10.0.3.1 is said to be in east and west",
    "10.0.3.2 is said to be in east and west",
  ]);
});

test("a ring's holes are not closed by extending outer bounds", () => {
  const text = fixture("invented-describering-gaps.txt");
  const map = importMap(RING, text, { extendOuterBounds: true });
  expect(findingsOf(map, "gap")).toHaveLength(6);
});

test("ten keys have the owners that Cassandra named, nodes told apart by their ports", () => {
  const map = importMap(RING, cassandraRing());
  expect(isImportable(map)).toBe(true);
  expect(map.sourceRanges).toBe(9);
  for (const [key, token, , owner] of CASSANDRA_KEYS) {
    expect([key, ownerOfKey(map, tokenToKey(BigInt(token)))]).toEqual([key, owner]);
  }
});

test("a ring of several datacenters is refused, as a table or described", () => {
  const map = importFixture("invented-ring-2dc-ports.txt");
  expect(isImportable(map)).toBe(false);
  expect(kindsOf(map, "error")).toEqual(["severalDatacenters"]);
  expect(findingsOf(map, "severalDatacenters")[0]?.message).toMatch(/north, south.*--datacenter/);
  const details = (second: string): string =>
    "TokenRange(start_token:7, end_token:7, endpoints:[a, b], endpoint_details:[" +
    `EndpointDetails(host:a, datacenter:east), EndpointDetails(host:b, datacenter:${second})])\n`;
  expect(isImportable(importMap(RING, details("east")))).toBe(true);
  for (const options of [{}, { datacenter: "east" }]) {
    const described = importMap(RING, details("west"), options);
    expect(isImportable(described)).toBe(false);
    expect(described.findings[0]?.message).toContain("`nodetool ring`");
  }
});

test("joining nodes own nothing", () => {
  const map = importMap(RING, fixture("invented-ring-2dc-ports.txt"), { datacenter: "south" });
  expect(isImportable(map)).toBe(true);
  expect(boundaryTokens(map)).toEqual([-4000000000000000006n]);
  expect(map.owners.map(({ name }) => name)).toEqual(["127.0.0.1:7201"]);
  expect(findingsOf(map, "joiningOwner")[0]?.message).toBe(
    "line 16: 127.0.0.1:7202 is joining and owns nothing yet",
  );
  // A token at the top of the space leaves nothing to wrap.
  expect(findingsOf(map, "wrapping")).toEqual([]);
});

test("one datacenter's table can be read alone, and an unknown one is named", () => {
  const text = fixture("invented-ring-2dc-ports.txt");
  const north = importMap(RING, text, { datacenter: "north" });
  expect(isImportable(north)).toBe(true);
  expect(north.owners.map((owner) => owner.name)).toEqual(["127.0.0.1:7101", "127.0.0.1:7102"]);
  expect(north.sourceRanges).toBe(4);
  const east = importMap(RING, text, { datacenter: "east" });
  expect(isImportable(east)).toBe(false);
  expect(findingsOf(east, "severalDatacenters")[0]?.message).toBe(
    "no table is of datacenter east; there are north, south",
  );
});

test("a table that was cut is refused, wherever the cut is", () => {
  const text = fixture("invented-ring-3-nodes-96-tokens.txt");
  const lines = text.split("\n");
  const cutAfter = (count: number): string => `${lines.slice(0, count).join("\n")}\n`;
  // After the first line of the table, after a row, within a row, within a row's token.
  for (const cut of [
    cutAfter(5),
    cutAfter(50),
    cutAfter(50).slice(0, -40),
    cutAfter(50).slice(0, -5),
  ]) {
    const map = importMap(RING, cut);
    expect(kindsOf(map, "error")).toContain("truncated");
    expect(isImportable(map)).toBe(false);
  }
  const headless = lines.filter((_, at) => at !== 4).join("\n");
  expect(kindsOf(importMap(RING, headless), "error")).toEqual(["truncated"]);
});

const HEAD = ["Datacenter: dc", "==========", "Address  Rack  Status State  Load  Owns  Token"];
const row = (token: string, address = "10.0.0.1"): string =>
  `${address}  r1  Up  Normal  1 KB  ?  ${token}`;

test.each([
  ["a token twice", ["9", row("5"), row("5", "10.0.0.2"), row("9")], "duplicate"],
  ["tokens that do not ascend", ["5", row("9"), row("5")], "unsorted"],
  ["a token that is no 64-bit number", [row("9223372036854775808")], "malformedLine"],
  ["a token with a letter", ["9", row("5"), row("7O"), row("9")], "malformedLine"],
  ["a token without an address", ["9", row("5"), "7", row("9")], "malformedLine"],
  [
    "a row without its token",
    ["9", "10.0.0.1  r1  Up  Normal  1 KB  ?", row("9")],
    "malformedLine",
  ],
  ["a line of another kind", [row("5"), "java.lang.NullPointerException"], "malformedLine"],
  ["a very long line", [row("5"), `Up ${"Up Normal ".repeat(100_000)}`], "malformedLine"],
])("%s is an error", (_, rows, kind) => {
  const map = importMap(RING, `${[...HEAD, ...rows].join("\n")}\n`);
  expect(kindsOf(map, "error")).toContain(kind);
  expect(isImportable(map)).toBe(false);
});

const tokenRange = (start: string, end: string, endpoints = "10.0.0.1, 10.0.0.2"): string =>
  `TokenRange(start_token:${start}, end_token:${end}, endpoints:[${endpoints}], rpc_endpoints:[])`;

test("described ranges give their first endpoint the tokens, extreme ones included", () => {
  const text = [
    "Schema Version:5f3c8b7e-0000-3000-8000-000000000000",
    "TokenRange: ",
    `\t${tokenRange(String(TOKEN_MAX), "7", "10.0.0.3")}`,
    `\t${tokenRange("7", String(TOKEN_MAX))}`,
    "",
  ].join("\n");
  const map = importMap(RING, text);
  expect(isImportable(map)).toBe(true);
  expect(boundaryTokens(map)).toEqual([8n]);
  expect(map.ranges.map((range) => range.owner)).toEqual(["10.0.0.3", "10.0.0.1"]);

  const fromMin = importMap(
    RING,
    `${tokenRange(String(TOKEN_MIN), "7")}\n${tokenRange("7", String(TOKEN_MIN))}\n`,
  );
  expect(isImportable(fromMin)).toBe(true);
  expect(boundaryTokens(fromMin)).toEqual([TOKEN_MIN + 1n, 8n]);
  expect(isImportable(importMap(RING, `${tokenRange("3", "3")}\n`))).toBe(true);
});

test("described ranges that overlap, repeat, have no endpoint or were cut are found", () => {
  const findings = (...lines: string[]): string[] => {
    const map = importMap(RING, lines.join("\n"));
    return [...kindsOf(map, "error"), ...kindsOf(map, "warning")];
  };
  expect(findings(tokenRange("1", "9"), tokenRange("5", "1"))).toEqual(["overlap"]);
  expect(findings(tokenRange("9", "1"), tokenRange("1", "9"), tokenRange("1", "9"))).toEqual([
    "duplicate",
  ]);
  expect(findings(tokenRange("3", "3", ""))).toEqual(["missingOwner"]);
  const cut = tokenRange("1", "9").slice(0, -4);
  expect(findings(tokenRange("9", "1"), cut)).toEqual(["truncated", "gap"]);
  expect(findings(tokenRange("9", "1"), cut, "")).toEqual(["malformedLine"]);
  expect(findings(...HEAD, row("5"), tokenRange("5", "5"))).toContain("malformedLine");
});

test("other commands' answers are not taken for a ring", () => {
  const status = ["Datacenter: dc", "--  Address   Load   Tokens", "UN  10.0.0.1  1 GiB  16", ""];
  const map = importMap(RING, status.join("\n"));
  expect(map.ranges).toEqual([]);
  expect(kindsOf(map, "error")).toEqual(["malformedLine", "noRanges"]);
});

test.each([
  ["RandomPartitioner", [String(2n ** 126n), row("0"), row(String(2n ** 126n))]],
  ["RandomPartitioner", [tokenRange("0", String(2n ** 126n))]],
  ["ByteOrderedPartitioner", [row("6b65793030ff")]],
  ["ByteOrderedPartitioner", [row("Token(bytes[6b])")]],
])("a ring of %s is rejected by that name", (partitioner, rows) => {
  const map = importMap(RING, `${[...HEAD, ...rows].join("\n")}\n`);
  expect(map.findings).toMatchObject([{ kind: "unsupportedPartitioner", severity: "error" }]);
  expect(map.findings[0]?.message).toContain(`${partitioner}, and only Murmur3Partitioner`);
});

test.each(["# ", "$ ", "x> "])("a row behind %j is not skipped like a prompt", (mark) => {
  const rows = ["9", row("5"), mark + row("7", "10.0.0.2"), row("9")];
  expect(isImportable(importMap(RING, [...HEAD, ...rows].join("\n")))).toBe(false);
});
