// The storage node of docs/examples/python-node, prepared by the command of its guide.
// node-scenarios.ts has the tests, which it shares with the node in Go.
import path from "node:path";
import { test } from "vitest";
import { copyExample } from "./node-site.ts";
import { SCENARIOS } from "./node-scenarios.ts";
import { findPython } from "./python.ts";

test.each(SCENARIOS)("%s", { timeout: 300_000 }, async (_, scenario) => {
  await scenario([await findPython(), path.join(await copyExample("python"), "node.py")]);
});
