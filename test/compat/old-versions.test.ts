// Today's servers on the disks of an earlier release, while a lost member keeps the version down.
import { expect, test } from "vitest";
import type { ServerId } from "../../src/common/base/brands.ts";
import { SUPPORTED_VERSION } from "../../src/common/base/cluster-version.ts";
import { WHOLE_SPAN } from "../../src/common/base/span.ts";
import * as today from "../../src/directory/server/process/server-core.ts";
import { CLUSTER_VERSIONS, moduleOf, releasedBuild } from "../kit/processes/builds.ts";
import { ROOT, SHARD, VirtualCluster, WAIT } from "../kit/virtual/cluster.ts";
import { VirtualNodes } from "../kit/virtual/nodes.ts";

const [ONE, LOST] = [1, 3] as [ServerId, ServerId];
const PAGE = { pageSize: 0, pageToken: "" };

test.each(["0.3.0", "0.4.0", "0.5.0", "0.6.0"] as const)(
  "a cluster of %s elects and serves nobody, until its lost member is removed",
  async (release) => {
    let build = moduleOf<typeof today>(
      await releasedBuild(release),
      "server/process/server-core.js",
    );
    const cluster = new VirtualCluster({ coreOf: () => build.createServerCore });
    await cluster.create("kv");
    await cluster.clock.advance(5_000);
    const stored = [CLUSTER_VERSIONS[release], cluster.core(ONE).groups.rootState.lineage];
    build = today;
    for (const id of cluster.ids) cluster.crash(id);
    for (const id of cluster.ids) if (id !== LOST) cluster.restart(id);
    await cluster.clock.advance(10_000);
    const { directory, keyspaces } = cluster.at(ONE);
    const watch = { keyspace: "kv", span: WHOLE_SPAN, severalShards: true } as never;
    const refused = { error: { reason: "TRANSIENT", metadata: { cause: "clusterVersion" } } };
    const answers = Promise.all([
      keyspaces.listKeyspaces(PAGE, WAIT),
      directory.watch(watch, {})[Symbol.asyncIterator]().next(),
      directory.getVerdict({}, WAIT),
    ]);
    expect(await cluster.result(answers)).toMatchObject([
      refused,
      { value: refused },
      { value: { verdict: "noLeader", problems: [{ kind: "clusterTooOld" }, {}] } },
    ]);
    const { lineage, version } = cluster.core(ONE).groups.rootState;
    expect([version, lineage]).toEqual(stored);

    const change = { addServerIds: [], promoteServerIds: [], removeServerIds: [LOST] };
    for (const group of [SHARD, ROOT]) {
      const leader = cluster.at(await cluster.leader(group)).cluster;
      await cluster.answer(
        leader.changeMembers({ ...change, group, asOf: 0, dryRun: false }, WAIT),
      );
    }
    await cluster.answer(cluster.at(ONE).cluster.removeServer({ serverId: LOST }, WAIT));
    await cluster.until(() => cluster.root.version === SUPPORTED_VERSION);
    const listed = await cluster.answer(keyspaces.listKeyspaces(PAGE, WAIT));
    expect(listed.keyspaces).toMatchObject([{ name: "kv" }]);
  },
);

test("a new cluster serves although a founder has stopped before the first election", async () => {
  const cluster = new VirtualCluster();
  cluster.crash(LOST);
  const placed = new VirtualNodes(cluster);
  await placed.create({ partitions: 1 });
  await placed.join("a");
  await cluster.until(() => placed.nodes.get("a")?.ranges().length === 1);
  expect(cluster.root.version).toBe(8);
});
