// The recovery of a placed shard on real processes, where fences are files and peers shake hands.
import { expect, test } from "vitest";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

const cluster = await RealCluster.prepare(5);

async function untilReadyzSays(id: number, words: string): Promise<void> {
  const says = async () => (await (await cluster.get(id, "/readyz"))?.text())?.includes(words);
  await until(async () => (await says()) === true, WAIT_MS);
}

test(
  "a placed shard is recovered, and no old server runs again",
  { timeout: 300_000 },
  async () => {
    await cluster.startServers();
    await cluster.waitReady();
    const { verbs } = cluster;
    await verbs.must("keyspace create k --data none --split-at m");
    await verbs.must("shard move --group 1 --to 3,4,5 --wait");
    await Promise.all([cluster.kill(4), cluster.kill(5)]);
    await until(
      async () => (await verbs.run("cluster recover")).stdout.includes("Lost: 4, 5"),
      WAIT_MS,
    );
    await verbs.must("cluster recover --server 1 --yes --owners-stopped --generation 511");
    expect(await verbs.must("shard split --keyspace k --at m --wait --yes")).toContain(
      "Shard 511001 holds",
    );
    await expect(verbs.must("cluster recover --yes")).rejects.toThrow("nothing to recover");

    for (const id of [4, 5]) await cluster.startServer(id);
    for (const id of [2, 3, 4, 5]) await untilReadyzSays(id, "removed");
    await Promise.all([cluster.kill(1), cluster.kill(2)]);
    await cluster.startServer(2);
    await untilReadyzSays(2, "server 1 stopped this server for a recovery");

    await cluster.startServer(1);
    await untilReadyzSays(1, "");
    await verbs.must(`cluster add ${(await cluster.join()).grpc}`);
    expect(await verbs.must("keyspace list")).toMatch(/k +range +2/);
  },
);
