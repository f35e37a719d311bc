// A node names its fault in a field, and a stored record by a phrase.
import { expect, test } from "vitest";
import { faultIn, storedText } from "../../../src/common/base/text/faults.ts";
import { isLapsing } from "../../../src/directory/balancer/observe/readiness/lateness.ts";
import { Movers } from "../../cli/move/movers.ts";

/** As every release stores them. */
const RELEASED = [
  ["it has lost data from the only copy of range 1-1-0: a bad block", "lostData"],
  ["it is slow: its store takes 900 ms, against 2 ms on its peers", "slowNode"],
  ["it belongs to the data directory of node b", "foreignStore"],
  ["its leases keep expiring before it hears that they were renewed", "lapsing"],
  ["no room for the copy: it needs 4 MiB, and the node can take 0 B", "noRoom"],
  ["the copy on b failed: no room for the copy: it needs 4 MiB", "noRoom"],
  ["ENOSPC, and it is slow", "other"],
] as const;

test.each(RELEASED)("%j is the fault %s, and is stored as it is", (text, fault) => {
  expect(faultIn(text)).toBe(fault);
  expect(storedText(text, fault)).toBe(text);
});

test.each(RELEASED)("a text in other words than %j is stored as the fault %s", (_, fault) => {
  const stored = storedText("anders gesagt", fault);
  expect([faultIn(stored), stored.endsWith("anders gesagt")]).toEqual([fault, true]);
});

test.each([
  [{ storeError: "it is slow: very" }, "the store of b fails"],
  [{ storeError: "sluggish", storeFault: "slowNode" }, "node b is much slower than its peers"],
  [{ storeError: "it is slow to say EIO", storeFault: "other" }, "the store of b fails"],
] as const)("the status of a node that checks in with %j says %j", async (says, summary) => {
  const movers = new Movers();
  await movers.start("a", "b");
  await movers.operator.must("keyspace create kv --lease 3s --placement auto");
  movers.says.set("b", says);
  await movers.operator.wait(3_000);
  expect((await movers.operator.run("status")).stdout).toContain(summary);
});

test("a range is lapsing by its field, and not by its phrase", () => {
  const [phrase] = RELEASED[3];
  const range = { rangeId: "1-1-0", epoch: 1, isSlow: false };
  expect(isLapsing({ ...range, why: "late", fault: "lapsing" })).toBe(true);
  expect(isLapsing({ ...range, why: phrase })).toBe(false);
  expect(isLapsing({ ...range, why: phrase, fault: "other" })).toBe(false);
});
