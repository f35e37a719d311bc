// An operator tries to grow a cluster by its list alone, and follows the messages from there.
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { CLUSTER_ID } from "../../kit/processes/cluster.ts";
import { isReady, Site, statusAt, threePlaces, verbsAt } from "./site.ts";

test.each([{}, { id: CLUSTER_ID }])(
  "a longer list with %o stops nothing and founds nothing",
  async (given) => {
    const site = new Site();
    const all = await threePlaces();
    const [one, ...others] = all;
    const verbs = verbsAt(one);
    await site.startAll([one], given);
    await verbs.must("keyspace create kept --placement manual");
    await site.stop(1);
    const [first, ...newcomers] = all.map(({ id }) => site.start(id, all, given));
    const command = `\`cadastre cluster add ${all[1].grpc} --voter\``;
    await first?.says(command);
    for (const server of newcomers) await server.says("set cluster.join and cluster.id");
    await site.ready(one);
    expect(await Promise.all(others.map(isReady))).toEqual([false, false]);
    const status = await verbs.must("status");
    expect(status).toMatch(/^healthy: 1 of 1 server answers/);
    expect(status).toContain(command);

    const { clusterId } = await statusAt(...others, one);
    const early = await verbs.run(`cluster add ${all[1].grpc} --voter`);
    expect(early.stderr).toContain(`cluster.join: true and cluster.id: "${clusterId}"`);
    for (const { id, grpc } of others) {
      await site.stop(id);
      await site.start(id, all, { join: true, id: clusterId }).says("serverStarted");
      await verbs.must(`cluster add ${grpc} --voter`);
    }
    await site.ready(...all);
    expect(await verbs.must("status")).not.toContain("cluster.servers");

    // The founder loses its disk, and returns with the list of its first start.
    await site.stop(1);
    rmSync(site.dataDir(1), { recursive: true });
    await site.start(1, [one], given).says("quarantined");
    expect(await isReady(one)).toBe(false);
    expect(await verbsAt(...others).must("keyspace list")).toContain("kept");
  },
  180_000,
);
