/** A real router and its watcher over three metadata shards, while a leader is killed. */

import { expect, test } from "vitest";
import type { GroupId } from "../../../src/base/brands.ts";
import { connect } from "../../../src/client/grpc/process-client.ts";
import { SETTINGS } from "../../kit/virtual/calls.ts";
import { start } from "../cli/processes.ts";
import { onCleanup } from "../grpc/harness.ts";
import { BINARY, freePorts, RealCluster, until } from "../support/real-cluster.ts";

const SHARDS = [1, 2, 3] as GroupId[];

test("a watch through a router tells of every shard once, across a leader's death", async () => {
  const cluster = await RealCluster.start(3, { shards: SHARDS.length });
  onCleanup(() => cluster.stop());
  const operator = connect(cluster.endpoints, { defaultDeadlineMs: 30_000 });
  onCleanup(() => operator.close());
  await operator.keyspaces.enableShards({});
  const [grpc = ""] = (await freePorts(1)).map((port) => `127.0.0.1:${port}`);
  const router = start(BINARY, [
    "router",
    "--listen",
    grpc,
    "--endpoints",
    cluster.endpoints.join(),
  ]);
  onCleanup(async () => {
    router.child.kill("SIGTERM");
    await router.ended;
  });
  await router.says("relaying");
  const watcher = connect([grpc]);
  onCleanup(() => watcher.close());
  const started = new Set<number>();
  const told: string[] = [];
  const watching = (async () => {
    for await (const frame of watcher.watch({ everyRevision: true })) {
      started.add(frame.header.group);
      const changes = frame.kind === "changes" ? frame.revisions.flatMap((r) => r.changes) : [];
      for (const { after } of changes) if (after) told.push(after.descriptor.keyspace);
    }
  })();
  await until(() => Promise.resolve(started.size === SHARDS.length));

  const names: string[] = [];
  const createInEach = async (prefix: string) => {
    for (const shard of SHARDS) {
      const name = `${prefix}${shard}`;
      names.push(name);
      await operator.keyspaces.createKeyspace({ name, ...SETTINGS, shard });
    }
  };
  await createInEach("a");
  await cluster.kill((await cluster.leaderOf(2)) ?? 1);
  await createInEach("b");
  await until(() => Promise.resolve(told.length >= names.length));
  watcher.close();
  await watching;
  expect(told.toSorted((a, b) => a.localeCompare(b))).toEqual(names);
}, 120_000);
