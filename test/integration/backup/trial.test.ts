/** A trial restore takes copies of a node's directory, and never the original (decision 0043). */

import { cp } from "node:fs/promises";
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../src/index.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeClusterPort } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

const folder = freshFolder();
const at = (name: string): string => path.join(folder, name);

async function restored(name: string, file: string, ...flags: string[]): Promise<string[]> {
  const port = await freeClusterPort();
  const line = `dev --servers 1 --base-port ${port} --owners-stopped --data-dir`;
  const dev = new Verbs(BINARY, []).spawn(line, at(name), "--restore", at(file), ...flags);
  await dev.says("is ready");
  expect(dev.output()).toContain("nodes without local data: w.");
  return [`127.0.0.1:${port}`];
}

/** Runs node n until it serves its range, or until it logs this text. */
async function run(endpoints: readonly string[], directory: string, text?: string): Promise<void> {
  const cadastre = connect(endpoints);
  onTestFinished(() => cadastre.close());
  const place = { id: "n", address: "127.0.0.1:1", dataDir: at(directory) };
  const node = await cadastre.join({ ...place, keyspaces: ["kv"] });
  let said = "";
  node.on("warning", ({ message }) => void (said += message));
  await until(() => (text ? said.includes(text) : node.ranges().length === 1), WAIT_MS);
  await node.abandon();
}

test("the original is refused and returns, and a directory that served the trial has a way back", async () => {
  const cluster = await RealCluster.start(1);
  const real = connect(cluster.endpoints);
  onTestFinished(() => real.close());
  const terms = { partitions: 1, placement: "auto", leaseMs: 3_000 } as const;
  await real.ensureKeyspace("kv", { ...terms, data: "local" });
  await real.ensureKeyspace("jobs", { ...terms, data: "none" });
  await (await real.work("jobs", async () => {}, { id: "w", dataDir: at("w") })).abandon();
  await run(cluster.endpoints, "original");
  await cluster.inProcessVerbs.must("backup save", at("first"));

  const trial = await restored("trial", "first");
  await expect(run(trial, "original")).rejects.toThrow(/is a trial restore.* on a copy/);
  const seat = await new Verbs(BINARY, trial).run(
    "node run n --all-keyspaces --data-dir",
    at("original"),
  );
  expect(seat.stderr).toMatch(/^[^\n]*is a trial restore[^\n]*\n$/);
  await cp(at("original"), at("copy"), { recursive: true });
  await run(trial, "copy");
  await run(cluster.endpoints, "original");

  await run(cluster.endpoints, "copy", "--generation above 1");
  await cluster.inProcessVerbs.must("backup save", at("second"));
  await cluster.stop();
  await run(await restored("back", "second", "--old-cluster-dead", "--generation=2"), "copy");
});
