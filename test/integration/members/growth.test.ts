/**
 * Servers come and go under load (law 30, Raft §6): one grows to three and to five and shrinks to
 * three again, the leader is removed, and writes go on all the while.
 */

import { expect, test } from "vitest";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { delay, until } from "../../kit/processes/waiting.ts";
import { change, notReadyText, voters } from "./operator.ts";
import { Writer } from "./writer.ts";

/** The longest election timeout of the usual configuration, and what a call takes beside it. */
const GAP_MS_MAX = 1_200 + 300;

test("a cluster grows from one to three and five and shrinks to three, and writes go on", async () => {
  const cluster = await RealCluster.start(1);
  const writer = new Writer(cluster);
  try {
    await writer.start();
    for (const size of [2, 3, 4, 5]) {
      const { grpc } = await cluster.join();
      const ids = Array.from({ length: size }, (_, at) => at + 1);
      expect(voters(await change(cluster, "add", grpc, "--voter"))).toEqual([ids, ids]);
      await cluster.waitReady([size]);
      writer.follow();
    }
    const leader = (await cluster.leaderOf(1)) ?? 0;
    const other = [1, 2, 3, 4, 5].find((id) => id !== leader) ?? 0;
    for (const gone of [leader, other]) {
      await change(cluster, "remove", String(gone));
      await until(async () => (await notReadyText(cluster, gone)).includes("removed"));
      await cluster.kill(gone);
      writer.forget(gone);
    }
    await delay(2_000);
    const { written, gapMs, failures } = await writer.stop();
    process.stdout.write(`${written} writes, longest gap ${gapMs.toFixed(0)} ms\n`);
    expect(failures).toEqual([]);
    expect(written).toBeGreaterThan(50);
    expect(gapMs).toBeLessThan(GAP_MS_MAX);
  } finally {
    await writer.stop();
  }
}, 180_000);
