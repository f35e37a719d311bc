// `cadastre top watchers`: who watches, the slow readers first.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { keysView } from "../../../src/cli/verbs/top/load.ts";
import { ok } from "../../../src/common/base/result.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import type { WatchStatus } from "../../../src/common/wire/api.ts";
import { FakeDirectory } from "./fake-directory.ts";
import { runVerb } from "./run-verb.ts";

const QUICK: WatchStatus = {
  peer: "10.0.0.7:51000",
  keyspace: undefined,
  span: WHOLE_SPAN,
  nodeId: "n3",
  everyRevision: false,
  openMs: 61_000,
  revisionsBehind: 0,
  frames: 1_234,
};
const SLOW: WatchStatus = {
  ...QUICK,
  peer: "10.0.0.8:52000",
  keyspace: "orders",
  span: { startKey: utf8ToBytes("a"), endKey: utf8ToBytes("m") },
  nodeId: undefined,
  revisionsBehind: 5_000,
  frames: 3,
};

function serving(watches: readonly WatchStatus[], total = watches.length): FakeDirectory {
  const fake = new FakeDirectory();
  const answer = ok({ header: fake.header(), watches, total });
  fake.services.cluster.listWatches = () => Promise.resolve(answer);
  return fake;
}

test("the furthest behind stands first, with what it watches", async () => {
  const { out } = await runVerb(serving([QUICK, SLOW]), ["top", "watchers"]);
  const [head, titles, first, second] = out.split("\n");
  expect(head).toBe("2 watches open:");
  expect(titles).toMatch(/^SERVER +CLIENT +WATCHES +OPEN +BEHIND +FRAMES$/);
  expect(first).toMatch(/10\.0\.0\.8:52000 +orders \[a, m\) .* 5,000 +3$/);
  expect(second).toMatch(/10\.0\.0\.7:51000 +node n3 .* 0 +1,234$/);
});

test("a limit says how many there are beside, and scripts get everything", async () => {
  const limited = await runVerb(serving([QUICK, SLOW], 900), ["top", "watchers", "--limit", "1"]);
  expect(limited.out).toMatch(/^900 watches open; the 1 furthest behind:\n/);
  expect(limited.out).not.toContain("node n3");
  const { out } = await runVerb(serving([SLOW]), ["top", "watchers", "-o", "json"]);
  const watch = { peer: SLOW.peer, keyspace: "orders", nodeId: null, revisionsBehind: 5_000 };
  expect(JSON.parse(out)).toMatchObject({ total: 1, watches: [watch] });
  expect((await runVerb(serving([]), ["top", "watchers"])).out).toBe("0 watches open.\n");
});

test("the shares of ten keys at a rounded rate do not add up to 110", () => {
  const key = { key: utf8ToBytes("k"), rangeId: "1.2.0", nodeId: "a", requestsPerSecond: 1 };
  const keyspace = { name: "kv", kind: "range" };
  const load = { keyspace, requestsPerSecond: 9, keys: Array(10).fill(key), nodes: [] };
  const text = keysView(load as never, false).text();
  expect(text.match(/\d+%/g)).toEqual(Array(10).fill("10%"));
});
