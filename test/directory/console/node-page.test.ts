// What a node's page finds out about its node: the ranges, the hot keys and the events.
import { expect, test } from "vitest";
import { bytesToHex, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import {
  type Ask,
  findHoldings,
  RANGES_MAX,
} from "../../../src/directory/console/model/holdings.tsx";
import { hotKeys, joinLoads, whyNoHotKeys } from "../../../src/directory/console/model/loads.tsx";
import { concerns } from "../../../src/directory/console/model/node-events.tsx";
import type { Answer, BusyKey, Keyspace, Load } from "../../../src/directory/console/records.tsx";

const IDLE: Load = {
  isLeader: true,
  isWarm: true,
  requestsPerSecond: "0",
  ranges: [],
  keys: [],
  nodes: [{ nodeId: "n1", maxRequestsPerSecond: "0" }],
};
const DENIED = { problem: { reason: "DENIED", message: "no" } };

function keyspace(name: string, more: Partial<Keyspace> = {}): Keyspace {
  const facts = { kind: "RANGE", hashFunction: "", placement: "AUTO", dataKind: "", group: 1 };
  const counts = { rangeCount: "9", unownedCount: "0", missingCopies: "0", uncounted: false };
  const terms = { leaseDurationMs: 1, replicas: 1, minInSync: 1 };
  return { name, spans: [], ...facts, ...counts, ...terms, ...more };
}

/** `pages` has the number of the node's ranges on each page, or the reason of an error. */
function server(
  pages: Readonly<Record<string, readonly number[] | string>>,
  load: Answer<Load> = { value: IDLE },
): { ask: Ask; asked: string[] } {
  const asked: string[] = [];
  const ask: Ask = <T>(path: string, query: Parameters<Ask>[1]): Promise<Answer<T>> => {
    const name = String(query["keyspace"]);
    const isLoad = path.endsWith("getLoad");
    asked.push(isLoad ? `load ${name} ${String(query["group"])}` : name);
    if (isLoad) return Promise.resolve(load as Answer<T>);
    const sizes = pages[name] ?? [0];
    if (typeof sizes === "string")
      return Promise.resolve({ problem: { reason: sizes, message: "" } });
    const at = Number(query["pageToken"]);
    const ranges = Array.from({ length: sizes[at] ?? 0 }, () => ({ descriptor: {} }));
    const nextPageToken = at + 1 < sizes.length ? String(at + 1) : "";
    return Promise.resolve({ value: { ranges, nextPageToken } as T });
  };
  return { ask, asked };
}

const keyspaces = ["a", "b", "c", "d", "e", "f", "g"].map((name) => keyspace(name));
const cluster = { keyspaces, unavailableGroups: [] };

test("the search finds later keyspaces, passes empty pages, and ends with the last range", async () => {
  const { ask, asked } = server({ b: "NOT_FOUND", e: [0, 0, 2], f: [1, 0] });
  const node = { nodeId: "n1", rangesOwned: "3" };
  const { value } = await findHoldings({ cluster, node }, ask);
  expect(value?.held.map((one) => [one.keyspace.name, one.ranges.length, one.isCut])).toEqual([
    ["e", 2, false],
    ["f", 1, false],
  ]);
  expect(asked.join()).toBe("a,b,c,d,e,e,e,load e 1,f,load f 1");
  asked.length = 0;
  await findHoldings({ cluster, node, before: value }, ask);
  expect(asked.join()).toBe("e,e,e,load e 1,f,load f 1");
});

test("the search begins with the keyspaces that the node names, and spares an empty node", async () => {
  const { ask, asked } = server({ g: [1] });
  await findHoldings({ cluster, node: { nodeId: "n2", rangesOwned: "0" } }, ask);
  await findHoldings({ cluster, node: { nodeId: "n1", rangesOwned: "1", keyspaces: ["g"] } }, ask);
  expect(asked).toEqual(["g", "load g 1"]);
});

test("the search cuts a long list of ranges, and asks each shard for its load", async () => {
  const { ask, asked } = server({ a: [RANGES_MAX, RANGES_MAX] });
  const split = keyspace("a", { spans: [{ group: 2 }, { group: 3 }] });
  const node = { nodeId: "n1", rangesOwned: String(2 * RANGES_MAX) };
  const { value } = await findHoldings({ cluster: { ...cluster, keyspaces: [split] }, node }, ask);
  expect(value?.held[0]?.isCut).toBe(true);
  expect(asked).toEqual(["a", "load a 2", "load a 3"]);
});

test("a silent shard's keyspaces are left out, and any other failure fails the search", async () => {
  const { ask } = server({ a: "UNAVAILABLE", b: [1] });
  const node = { nodeId: "n1", rangesOwned: "0" };
  const partial = {
    keyspaces: [keyspace("a", { uncounted: true }), keyspace("b")],
    unavailableGroups: [2],
  };
  expect(await findHoldings({ cluster: partial, node }, ask)).toMatchObject({
    value: { held: [{ keyspace: { name: "b" } }], skippedCount: 1 },
  });
  const failed = await findHoldings({ cluster, node: { ...node, rangesOwned: "1" } }, ask);
  expect(failed).toEqual({ problem: { reason: "UNAVAILABLE", message: "" } });
});

test("a reader sees the ranges, and is denied the load only once", async () => {
  const { ask, asked } = server({ a: [1], b: [1] }, DENIED);
  const node = { nodeId: "n1", rangesOwned: "2" };
  const { value } = await findHoldings({ cluster, node }, ask);
  await findHoldings({ cluster, node, before: value }, ask);
  expect(value?.held.map(({ load }) => load)).toEqual([DENIED, DENIED]);
  expect(asked).toEqual(["a", "load a 1", "b", "a", "b"]);
});

test("hot keys are ranked across shards and keyspaces, and read as in `top keys`", () => {
  const part = (rate: number, name = ""): Load => {
    const names = {
      key: { hex: "4000000000000000" },
      name: { hex: bytesToHex(utf8ToBytes(name)) },
    };
    const key: BusyKey = { ...names, rangeId: "1", nodeId: "n1", requestsPerSecond: String(rate) };
    return { ...IDLE, requestsPerSecond: "50", keys: [key] };
  };
  const source = (hashFunction: string, ...parts: Load[]): Parameters<typeof hotKeys>[0][0] => ({
    keyspace: keyspace("k", { kind: "HASH", hashFunction }),
    load: { value: joinLoads(parts) },
  });
  const keys = hotKeys([
    source("XXH64", part(10), part(30, "a\u001b")),
    source("GIVEN", part(20), part(0)),
  ]);
  expect(keys.map(({ percent, text }) => [text, percent])).toEqual([
    ["a\\x1b", 30],
    ["-4611686018427387904", 20],
    ["(token -4611686018427387904)", 10],
  ]);
});

test("hot keys whose rates were rounded up have no more than all the requests", () => {
  const key: BusyKey = { rangeId: "1", nodeId: "n1", requestsPerSecond: "1" };
  const value = { ...IDLE, requestsPerSecond: "9", keys: Array<BusyKey>(10).fill(key) };
  const keys = hotKeys([{ keyspace: keyspace("k"), load: { value } }]);
  expect(keys.map(({ percent }) => percent)).toEqual(Array<number>(10).fill(10));
});

test("an empty list of hot keys says why it is empty", () => {
  const ranges = [{ rangeId: "1", nodeId: "n1", rates: { requests: "5" } }];
  expect(whyNoHotKeys([DENIED])).toMatch(/need the operator role/);
  expect(whyNoHotKeys([{ value: { ...IDLE, isLeader: false } }])).toMatch(/leader does not answer/);
  expect(whyNoHotKeys([{ value: { ...IDLE, nodes: [] } }])).toMatch(
    /^No storage node has reported/,
  );
  expect(whyNoHotKeys([{ value: IDLE }], "n2")).toMatch(/^This node has reported no load/);
  expect(whyNoHotKeys([{ value: IDLE }])).toMatch(/^No range has had/);
  expect(whyNoHotKeys([{ value: { ...IDLE, ranges } }], "n1")).toMatch(/^No single key/);
});

test.each([
  [["m", "z"], 2, "1.1.0", "yes"],
  [["a"], 1, "1.1.7", "no"],
  [["a", "b"], 9, "1.1.0", "perhaps"],
  [["a", "z"], 9, "1.1.0", "no"],
  [[], 0, "1.1.7", "yes"],
  [[], 0, "1.1.0", "no"],
])(
  "an event of %j among %i nodes, in %s, concerns node m: %s",
  (nodeIds, nodeCount, rangeId, is) => {
    const subject = { nodeId: "m", rangeIds: new Set(["1.1.7"]) };
    expect(concerns({ nodeIds, nodeCount, rangeId }, subject)).toBe(is);
  },
);
