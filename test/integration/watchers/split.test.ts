/** A real router, the CLI and the HTTP watch on a keyspace that is split while they follow it. */

import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { connect } from "../../../src/library/client/grpc/process-client.ts";
import { LOCAL, SETTINGS } from "../../kit/virtual/calls.ts";
import { follow, keyspace, scanned } from "../../directory/server/spans/world.ts";
import { there } from "../../kit/there.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";
import { onCleanup } from "../grpc/harness.ts";

test("a router's clients, the CLI and the HTTP watch see a split keyspace whole", async () => {
  const cluster = await RealCluster.start(1);
  const operator = connect(cluster.endpoints, { defaultDeadlineMs: 30_000 });
  onCleanup(() => operator.close());
  const key = utf8ToBytes("m");
  await operator.keyspaces.createKeyspace({ name: keyspace, ...SETTINGS, splitKeys: [key] });
  const background = async (ready: string, ...args: string[]) => {
    const running = start(BINARY, args);
    onCleanup(async () => {
      running.child.kill("SIGTERM");
      await running.ended;
    });
    await running.says(ready);
    return running;
  };
  const grpc = `127.0.0.1:${there((await freePorts(1))[0])}`;
  await background("relaying", "router", "--listen", grpc, "--endpoints", cluster.endpoints.join());
  const cli = await background("snapshot", "watch", "-o", "json", "--endpoints", grpc);
  const routed = connect([grpc], { defaultDeadlineMs: 30_000 });
  onCleanup(() => routed.close());
  const watcher = follow(routed, { keyspace });
  await until(() => watcher.map().length === 2);
  const upper = there(watcher.map()[1]);

  await operator.keyspaces.splitShard({ keyspace, key, enable: true });
  await until(() => watcher.map()[1]?.group === 2);
  const request = { group: upper.group, range: expectedOf(upper), splitKey: utf8ToBytes("t") };
  const made = there((await operator.ownership.splitRange(request)).ranges[1]).descriptor;
  await cli.says(made.rangeId);
  await until(() => watcher.map().length === 3);
  expect(watcher.snapshots()).toHaveLength(1);
  expect(watcher.map()).toEqual(await scanned(routed));
  for (const { directory } of [operator, routed]) {
    const found = await Promise.all(
      ["a", "z"].map((one) => directory.lookup({ keyspace, key: one, read: LOCAL })),
    );
    expect(found.map(({ header }) => header.group)).toEqual([1, 2]);
  }

  const { verbs } = cluster;
  expect(await verbs.must(`range list ${keyspace}`)).toContain(made.rangeId);
  expect(await verbs.must("balancer status")).toContain("in shard 2");
  expect(await verbs.must("top ranges")).toContain("no storage node has reported");
  const url = `http://${there(cluster.servers[0]).http}/v1/directory/watch?keyspace=${keyspace}`;
  let events = "";
  for await (const bytes of (await fetch(url)).body ?? []) {
    events += Buffer.from(bytes as Uint8Array).toString();
    if (events.includes('"last":true')) break;
  }
  for (const { rangeId } of watcher.map()) expect(events).toContain(`"${rangeId}"`);
}, 120_000);
