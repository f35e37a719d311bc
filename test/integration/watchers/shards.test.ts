/** A real router and its watcher over three metadata shards, while a leader is killed. */

import { expect, test } from "vitest";
import type { GroupId } from "../../../src/common/base/brands.ts";
import { connect } from "../../../src/library/client/grpc/process-client.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddresses } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";
import { SETTINGS } from "../../kit/virtual/calls.ts";
import { onCleanup } from "../grpc/harness.ts";

const SHARDS = [1, 2, 3] as GroupId[];

test("a watch through a router tells of every shard once, across a leader's death", async () => {
  const cluster = await RealCluster.start(3, { shards: SHARDS.length });
  const operator = connect(cluster.endpoints, { defaultDeadlineMs: 30_000 });
  onCleanup(() => operator.close());
  await operator.keyspaces.enableShards({});
  const [grpc = ""] = await freeAddresses(1);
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
