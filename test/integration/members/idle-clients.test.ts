/** Idle clients of real servers follow the membership, and keep no process alive (law 47). */

import { expect, onTestFinished, test } from "vitest";
import type * as library from "../../../src/index.ts";
import { moduleOf, ROOT, TODAY } from "../../kit/processes/builds.ts";
import { startProgram } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

test("the only server is replaced", async () => {
  const cluster = await RealCluster.start(1);
  const { connect } = moduleOf<typeof library>(TODAY, "index.js");
  const cadastre = connect(cluster.endpoints);
  onTestFinished(() => cadastre.close());
  const { grpc } = await cluster.join();
  await cadastre.ensureKeyspace("k", { partitions: 1, data: "none" });
  await cluster.inProcessVerbs.must("cluster add", grpc, "--voter");
  await cluster.inProcessVerbs.must("cluster remove 1");
  expect(await cluster.terminate(1)).toBe(0);
  expect((await cadastre.client.directory.listNodes({})).header.serverId).toBe(2);

  // The thread has a client of its own, which starts only now.
  const place = { id: "n", address: "127.0.0.1:1", dataDir: freshFolder() };
  const node = await cadastre.join({ ...place, keyspaces: ["k"], renewalThread: true });
  await until(() => node.ranges().length === 1, WAIT_MS);
});

test.each(["SIGCONT", "SIGSTOP", "SIGKILL"] as const)(
  "a process with an open client ends by itself after its server got %s",
  async (signal) => {
    const cluster = await RealCluster.start(1);
    const script = `require("cadastre").connect(process.argv[1]).client.directory.listNodes({})
      .then(() => { console.log("answered"); setTimeout(() => {}, 2500); });`;
    const args = ["-e", script, ...cluster.endpoints];
    const program = startProgram(process.execPath, args, { cwd: ROOT });
    await program.says("answered");
    cluster.signal(1, signal);
    await until(() => !program.isRunning(), "the process has ended");
    expect(await program.ended).toMatchObject({ code: 0 });
  },
);
