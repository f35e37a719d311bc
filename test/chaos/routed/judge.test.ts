// The judge of routed chaos accuses each way of being wrong, and no history that is only odd.
import { expect, test } from "vitest";
import type { HistoryEntry } from "../../../src/cli/demo/load.ts";
import { judgeHistory, type StoredWrite } from "./judge.ts";

const A: StoredWrite = { key: "k", value: "a", nodeId: "n1", epoch: 5, atMs: 10 };
const B: StoredWrite = { key: "k", value: "b", nodeId: "n2", epoch: 6, atMs: 20 };

function op(
  kind: "get" | "put",
  value: string | undefined,
  startMs: number,
  outcome: HistoryEntry["outcome"] = "done",
): HistoryEntry {
  const rest = { clientId: "c", key: "k", servedBy: undefined, failures: [] };
  return { ...rest, kind, value, startMs, endMs: startMs + 4, outcome };
}

test.each([
  ["a lost write", [op("put", "c", 1)], [A], "acknowledged-writes"],
  [
    "a write that was acknowledged before it was durable",
    [op("put", "a", 1)],
    [A],
    "acknowledged-writes",
  ],
  ["a write that was denied", [op("put", "a", 8, "notApplied")], [A], "acknowledged-writes"],
  ["a write that two owners took", [], [A, { ...B, value: "a" }], "one-owner"],
  ["two owners of one epoch", [], [A, { ...B, epoch: 5 }], "one-owner"],
  ["an owner of the past", [], [A, { ...B, epoch: 4 }], "epochs"],
  ["a stale read", [op("get", "a", 21)], [A, B], "reads"],
  ["a value that is gone", [op("get", undefined, 11)], [A], "reads"],
  ["another key's value", [op("get", "b", 21)], [A, { ...B, key: "l" }], "reads"],
])("%s is accused", (_, history, stored, check) => {
  expect(judgeHistory(history, stored)).toMatchObject([{ check }]);
});

test("a read beside a write may see either value, and an uncertain write may come or not", () => {
  const reads = [op("get", "a", 18), op("get", "b", 18), op("get", undefined, 30, "notApplied")];
  const writes = [op("put", "a", 8), op("put", "b", 1, "unknown"), op("put", "c", 1, "unknown")];
  expect(judgeHistory([...reads, ...writes], [A, B])).toEqual([]);
});
