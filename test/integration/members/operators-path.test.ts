/**
 * What happens to servers in operation: a learner that has much to catch up with, is away and
 * moves, one whose disk was lost and is replaced (law 30), and other addresses.
 */

import { rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, test } from "vitest";
import { grpcChannel } from "../../../src/library/client/grpc/grpc-channel.ts";
import { type ConfigOf, RealCluster } from "../../kit/processes/cluster.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { change, learners, notReadyText, voters } from "./operator.ts";
import { Writer } from "./writer.ts";

async function withCluster(
  size: number,
  run: (cluster: RealCluster, writer: Writer) => Promise<void>,
  config: ConfigOf = {},
): Promise<void> {
  const cluster = await RealCluster.start(size, config);
  const writer = new Writer(cluster);
  try {
    await writer.start();
    await run(cluster, writer);
    await writer.untilWritten();
    expect(await writer.stop()).toEqual([]);
  } finally {
    await writer.stop();
  }
}

/**
 * A newcomer gets a snapshot, since the log begins behind it: a megabyte at once, then a quarter of
 * one each second, and there are two.
 */
const SLOW = {
  storage: {
    checkpointBytesMin: 2_000_000,
    logTrailingBytes: 0,
    snapshotBytesPerSecond: 262_144,
  },
};
const ENTRIES = 2_500;
const READS = 50;

/** What a server gives for the present holds all that was acknowledged before it was asked. */
async function expectPresentReads(address: string, writer: Writer): Promise<void> {
  const channel = grpcChannel(address);
  try {
    for (let read = 0; read < READS; read++) {
      const acknowledged = writer.revision;
      const page = { pageSize: 1, pageToken: "" };
      const answer = await channel.services.directory.listNodes(page, { timeoutMs: 5_000 });
      if (!answer.ok) throw new Error(answer.error.message);
      expect(answer.value.header.revision).toBeGreaterThanOrEqual(acknowledged);
    }
  } finally {
    channel.close();
  }
}

test(
  "a learner that lags, is away and moves costs nothing, stays one, and gives no old read",
  () =>
    withCluster(
      1,
      async (cluster, writer) => {
        await writer.fill(ENTRIES);
        const checkpoint = `cadastre_last_checkpoint_bytes{group="0"}`;
        await until(async () => ((await cluster.metric(1, checkpoint)) ?? 0) > 0);
        const term = () => cluster.metric(1, `cadastre_term{group="0"}`);
        const termBefore = there(await term());
        const { id, grpc } = await cluster.join();
        // With a file in place of this folder, it cannot store the snapshot, however long we take.
        const snapshots = path.join(cluster.dataDir(id), "snapshots");
        await rm(snapshots, { recursive: true, force: true });
        await writeFile(snapshots, "");
        expect(learners(await change(cluster, "add", grpc))).toEqual([[2], [2]]);
        const early = await cluster.verbs.run("cluster", "promote", "2");
        expect(early.stderr).toMatch(/2 lacks \d+ of \d+ entries/);
        expect(Number(/lacks (\d+)/.exec(early.stderr)?.[1])).toBeGreaterThan(ENTRIES / 2);
        await writer.untilWritten();
        await cluster.kill(id);
        await rm(snapshots);
        await until(async () => {
          const away = await cluster.verbs.run("cluster", "promote", "2", "--dry-run");
          expect(away.exit).not.toBe(0);
          return away.stderr.includes("2 is unreachable");
        }, WAIT_MS);
        await writer.untilWritten();
        await cluster.move(id);
        await cluster.startServer(id);
        await cluster.waitReady([id]);
        await expectPresentReads(cluster.endpoints[id - 1] ?? "", writer);
        expect(await term(), "the learner has caused no election").toBe(termBefore);
        writer.follow();
        expect(voters(await change(cluster, "promote", "2"))).toEqual([
          [1, 2],
          [1, 2],
        ]);
      },
      SLOW,
    ),
  120_000,
);

test(
  "a server whose disk was lost is replaced by a new one in one command (law 30)",
  () =>
    withCluster(3, async (cluster, writer) => {
      await cluster.kill(2);
      await rm(path.join(cluster.dataDir(2), "raft"), { recursive: true });
      await cluster.startServer(2);
      await until(async () => (await notReadyText(cluster, 2)).includes("missing"));
      await writer.untilWritten();
      const { grpc } = await cluster.join();
      expect(voters(await change(cluster, "replace", "2", grpc))).toEqual([
        [1, 3, 4],
        [1, 3, 4],
      ]);
      writer.forget(2);
      await cluster.waitReady([1, 3, 4]);
    }),
  120_000,
);

test(
  "servers that start at other addresses tell the others where they are",
  () =>
    withCluster(3, async (cluster, writer) => {
      for (const id of [3, 1]) {
        await cluster.terminate(id);
        await cluster.move(id);
        writer.follow();
        await writer.untilWritten();
        await cluster.startServer(id);
        await cluster.waitReady([1, 2, 3]);
      }
    }),
  120_000,
);
