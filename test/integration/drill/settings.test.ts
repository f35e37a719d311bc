// The drill for changes of the servers' settings, one server at a time.
import { readdirSync, renameSync } from "node:fs";
import { expect, test } from "vitest";
import { WAIT_MS } from "../../kit/processes/waiting.ts";
import { Drill, LONG } from "./drill.ts";
import { listOf } from "./servers.ts";
import { ROLLED } from "./setting-changes.ts";

test("the settings that need only a restart change, and change back", LONG, async () => {
  const drill = await Drill.start();
  for (const [round, what] of ["first values", "second values", "defaults"].entries()) {
    const values = Object.entries(ROLLED).map(([name, both]) => [name, both[round]] as const);
    await drill.change(`set the ${what}`, () => drill.servers.set(Object.fromEntries(values)));
  }
  expect(readdirSync(drill.site.translate(1, "/var/backups/cadastre"))).not.toEqual([]);
});

test("the data directory and the ports change", LONG, async () => {
  const drill = await Drill.start();
  const { servers, site } = drill;
  await drill.change("move each directory, and listen on other ports", () =>
    servers.restartEach(async (server) => {
      const { machine, settings } = server;
      const at = (folder: string) => site.translate(machine, folder);
      renameSync(at("/var/lib/cadastre"), at("/var/lib/moved"));
      server.port = 7500;
      Object.assign(settings, {
        "server.dataDir": "/var/lib/moved",
        "listen.grpc": `10.0.0.${machine}:7500`,
        "listen.peer": `10.0.0.${machine}:7501`,
        "listen.http": `10.0.0.${machine}:7502`,
        "cluster.servers": listOf(servers.members),
      });
      await drill.updateTargets();
    }),
  );
});

test("the settings of shards change", LONG, async () => {
  const drill = await Drill.start({ ids: [1, 2, 3, 4, 5] });
  const { monitor, servers } = drill;
  const replicas = async (): Promise<number[]> => {
    const counts = await monitor.query('count by (group) (cadastre_applied_index{group!="0"})');
    return counts.map(({ value }) => Number(value[1]));
  };
  const wait = { timeout: WAIT_MS };
  await drill.change("split the shard, and put each on three servers", async () => {
    await servers.must("shard enable --yes");
    await servers.must("keyspace create large --kind hash --partitions 1200 --shard 1");
    await servers.set({ shards: 4, shardReplicas: 3, splitAboveRanges: 1_000 });
    await expect.poll(replicas, wait).toEqual([3, 3]);
  });
  expect(servers.get(1).process?.output()).toMatch(/shards is 4, but .*`cadastre shard split`/);
  await drill.change("put each on five servers", async () => {
    await servers.set({ shards: undefined, shardReplicas: 5, splitAboveRanges: 0 });
    await expect.poll(replicas, wait).toEqual([5, 5]);
  });
  expect(servers.get(1).process?.output()).not.toContain("settingIgnored");
});
