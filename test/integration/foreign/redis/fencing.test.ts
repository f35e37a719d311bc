// MIGRATE knows no epochs, so docs/examples/redis-node must fence it. Each scenario of fencing.py
// replays a late message against real Redis servers, and checks that no newer value changes.
import path from "node:path";
import { expect, test } from "vitest";
import { outputOf, startProgram } from "../../../kit/processes/child.ts";
import { freshFolder } from "../../../kit/processes/cleanups.ts";
import { copyRedisExample, pythonPathOf } from "./redis-site.ts";

const example = await copyRedisExample();

test.each([
  ["a deposed owner's MIGRATE changes nothing after a higher stamp", "higher_stamp"],
  ["a deposed owner's MIGRATE changes nothing after a take", "taken_epoch"],
  ["a deposed MIGRATE cannot use a connection that is logged in for another span", "cached_socket"],
  ["a late open clears nothing", "late_open"],
  ["a late complete does not make a partial copy count, or undo a take", "late_complete"],
  ["a late drop erases only what has no higher fence", "late_drop"],
  ["a repeated write is recognized after its key has moved", "receipts"],
  ["nothing is taken, received or dropped for another node, cluster or lineage", "strangers"],
  ["a login's key patterns match exactly its span", "exact_patterns"],
])("%s", { timeout: 60_000 }, async (_, scenario) => {
  const words = [path.join(import.meta.dirname, "fencing.py"), scenario];
  const options = { cwd: freshFolder(), env: pythonPathOf(example) };
  expect(await outputOf(startProgram(example.python, words, options))).toBe("passed\n");
});
