// The drill for an upgrade from the last release, with a roll-back on the way, and for a restore.
// Both follow docs/operate/back-up-and-upgrade.md.
import { expect, test } from "vitest";
import { SUPPORTED_VERSION } from "../../../src/common/base/cluster-version.ts";
import {
  CLUSTER_VERSIONS,
  LAST_OF_OLDER_VERSION,
  releasedBuild,
  TODAY,
} from "../../kit/processes/builds.ts";
import { outputOf } from "../../kit/processes/child.ts";
import { Drill, LONG } from "./drill.ts";
import { manualCommand, manualVariable } from "./manual.ts";
import { CONFIG_FILE, type Server } from "./servers.ts";

test("a cluster is upgraded, rolled back, and upgraded for good", LONG, async () => {
  const released = await releasedBuild(LAST_OF_OLDER_VERSION);
  const oldVersion = CLUSTER_VERSIONS[LAST_OF_OLDER_VERSION];
  const drill = await Drill.start({ build: released });
  const { applications, servers } = drill;
  const restartWith = (what: string, change: Partial<Server>) =>
    drill.change(what, () => servers.restartEach((server) => Object.assign(server, change)));
  await servers.must(manualCommand("backup save"));

  const held = { binary: TODAY.binary, env: manualVariable("CADASTRE_MAX_CLUSTER_VERSION") };
  await restartWith("upgrade the servers", held);
  expect(await servers.must("status")).toContain(
    `version ${oldVersion} (held by maxClusterVersion on server 1, 2, 3)`,
  );
  await restartWith("roll back", { binary: released.binary });
  await restartWith("upgrade the servers again", held);
  await restartWith("remove the variable", { env: {} });
  expect(await servers.status()).toMatchObject({ clusterVersion: SUPPORTED_VERSION });

  applications.build = TODAY;
  await drill.change("upgrade the router, clients and nodes", () => applications.restartEach());
  expect(await servers.must(manualCommand("range check --data"))).toContain("no differences");
});

test("a backup is restored onto new machines, and no later write is lost", LONG, async () => {
  const drill = await Drill.start();
  const { applications, servers, site } = drill;
  await drill.change("save a backup", async () => {
    await servers.must(manualCommand("backup save"));
    await servers.must(manualCommand("backup verify"));
  });
  const clusterId = "ab".repeat(16);
  await drill.change("restore it", async () => {
    await applications.kill();
    for (const { process } of servers.members) await process?.stop("SIGKILL");
    servers.plan([11, 12, 13], { settings: { "cluster.id": clusterId } });
    const restore = manualCommand("backup restore", { "server-1.yaml": CONFIG_FILE });
    for (const server of servers.members) {
      await servers.writeConfig(server);
      await outputOf(site.cadastre(server.machine, restore));
    }
    await servers.startAll();
    await drill.updateTargets();
    expect((await servers.type("status")).output()).toContain("--owners-stopped");
    await servers.must("backup resume --owners-stopped");
    await applications.start();
  });
  expect(await servers.status()).toMatchObject({ clusterId });
  await drill.change("replace a restored server", () => servers.replace(11, 14));
});
