// The storage node of docs/examples/go-node, in the tests of node-scenarios.ts. It is built from
// Debian's packages, which `.ci/install-tools verify` installs, so that no test needs a network.
import path from "node:path";
import { test } from "vitest";
import { outputOf, startProgram } from "../../kit/processes/child.ts";
import { copyExample } from "./node-site.ts";
import { SCENARIOS } from "./node-scenarios.ts";

test.each(SCENARIOS)("%s", { timeout: 600_000 }, async (_, scenario) => {
  const cwd = await copyExample("go");
  const env = { GO111MODULE: "off", GOPATH: `${path.join(cwd, "../..")}:/usr/share/gocode` };
  await outputOf(startProgram("go", ["build", "-o", "go-node"], { cwd, env }));
  await scenario([path.join(cwd, "go-node")]);
});
