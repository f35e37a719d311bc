// The mistakes that an operator can make in the drill's procedures. Each ends in a message with a
// remedy, and the cluster is healthy once the remedy has been followed.
import { renameSync } from "node:fs";
import { expect, test } from "vitest";
import { SUPPORTED_VERSION } from "../../../src/common/base/cluster-version.ts";
import { BINARY, LAST_OF_OLDER_VERSION, releasedBuild } from "../../kit/processes/builds.ts";
import { outputOf, type Running } from "../../kit/processes/child.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { LONG } from "./drill.ts";
import { manualCommand } from "./manual.ts";
import { CONFIG_FILE, type Server, Servers, type Settings } from "./servers.ts";
import { DESK, Site } from "./site.ts";

const ADD = manualCommand("cluster add");
const WAIT = { timeout: WAIT_MS };

async function started(common: Partial<Server> = {}) {
  const site = new Site();
  const servers = new Servers(site);
  if (common.tls !== undefined) await site.createCa("certs");
  servers.plan([1, 2, 3], common);
  await servers.startAll();
  const status = async () => (await servers.type("status")).stdout();
  const untilStatus = (said: RegExp) => expect.poll(status, WAIT).toMatch(said);
  return { servers, site, untilStatus };
}

async function fails(starting: Promise<Running> | Running, said: RegExp): Promise<void> {
  const running = await starting;
  await until(() => !running.isRunning(), `the process ends with ${said}`, WAIT_MS);
  expect.soft((await running.ended).code, String(said)).toBeGreaterThan(0);
  expect.soft(running.stderr()).toMatch(said);
}

function withSettings(server: Server, settings: Settings): Server {
  return { ...server, settings: { ...server.settings, ...settings } };
}

test("mistakes in adding a server", LONG, async () => {
  const { servers, site, untilStatus } = await started();
  const running = async (server: Server, steps: () => Promise<unknown>): Promise<void> => {
    await (await servers.start(server)).says("serverStarted");
    await steps();
    await servers.stop(server);
  };
  await running(await servers.newcomer(2, 5), () =>
    fails(servers.type("cluster add 10.0.0.5:7400"), /give the new server a higher id/),
  );
  // The cluster has one shard, whatever the new server's file says.
  const four = withSettings(await servers.newcomer(4), { shards: 3 });
  await fails(servers.type(ADD), /Check that the new server runs/);
  await fails(servers.start(withSettings(four, { "cluster.join": undefined })), /cluster\.join/);
  await fails(servers.start(withSettings(four, { "cluster.id": undefined })), /must be given/);
  await running(withSettings(four, { "cluster.id": "ab".repeat(16) }), () =>
    fails(servers.type(ADD), new RegExp(`cluster.id: "${String(four.settings["cluster.id"])}"`)),
  );
  await running(withSettings(four, { maxClusterVersion: 8 }), async () => {
    for (const port of ["7401", "7402"]) {
      await fails(servers.type(ADD.replace("7400", port)), /give its `grpc` address/);
    }
    await fails(servers.type(ADD), /restart it without that setting/);
  });
  await running(withSettings(four, { "listen.peer": "10.0.0.4:7409" }), async () => {
    const adding = site.cadastre(DESK, `${ADD} --endpoints ${servers.endpoints}`);
    await adding.says("the other servers can reach its peer port");
    await adding.stop("SIGINT");
  });
  await running(four, async () => {
    await servers.must(ADD);
    await untilStatus(/^healthy: 4 of 4/);
  });
});

test("mistakes in removing and replacing servers", LONG, async () => {
  // With these timeouts, the commands come before a leader misses a stopped server's heartbeats.
  const settings = { "raft.electionTimeoutTicksMin": 100, "raft.electionTimeoutTicksMax": 120 };
  const { servers, untilStatus } = await started({ settings });
  const [two, three] = [servers.get(2), servers.get(3)];
  await fails(servers.type("cluster remove 9"), /check the id in `cadastre cluster members`/);
  await fails(servers.type("cluster replace 2 10.0.0.1:7400"), /Give a new server's address/);
  await fails(servers.type("cluster replace 2 10.0.0.2:7400"), /cannot replace itself/);

  for (const group of [0, 1]) {
    const transfer = servers.must(manualCommand("cluster transfer-leader", { 1: group, 3: 1 }));
    expect(await transfer.catch(String)).toMatch(/server 1 (already )?leads/);
  }
  await servers.stop(three);
  await fails(servers.type("cluster remove 2"), /unreachable: 3; bring servers back first/);
  await servers.start(three);
  await servers.untilReady(three);

  await servers.remove(3);
  await (await servers.start(three)).says('"removed"');
  await there(three.process).says("serverStarted");
  await fails(servers.type("cluster add 10.0.0.3:7400"), /removed.*with a higher id/);
  await (await servers.start(await servers.newcomer(3, 4))).says("serverStarted");
  await fails(servers.type(ADD), /removed.*(new|higher) id/);

  await servers.stop(two);
  await fails(servers.type("cluster remove 2"), /Start the servers that are down|servers back/);
  await servers.start(two);
  await servers.untilReady(two);
  await servers.remove(2);
  await fails(servers.type("cluster remove 1"), /add another/);
  await untilStatus(/^healthy: 1 of 1/);
});

test("a roll-back after the version has risen, and settings that cannot change", LONG, async () => {
  const { binary } = await releasedBuild(LAST_OF_OLDER_VERSION);
  const { servers, untilStatus } = await started({ binary });
  await servers.restartEach((server) => (server.binary = BINARY));
  await untilStatus(new RegExp(`cluster version ${SUPPORTED_VERSION}\n`));
  const one = servers.get(1);
  await servers.stop(one);
  await fails(servers.start({ ...one, binary }), /install a version that knows it/);
  for (const [settings, said] of [
    [{ "server.id": 2 }, /belongs to server 1/],
    [{ "cluster.name": "other" }, /belongs to cluster demo .*not to other/],
    [{ "cluster.id": "ab".repeat(16) }, /cluster\.id/],
  ] as const) {
    await fails(servers.start(withSettings(one, settings)), said);
  }
  await servers.start(withSettings(one, { maxClusterVersion: SUPPORTED_VERSION - 1 }));
  await untilStatus(/^healthy: 3 of 3[^]*already above maxClusterVersion/);
});

test("the steps of a change of CA, out of order", LONG, async () => {
  const { servers, site, untilStatus } = await started({ tls: "require" });
  await site.createCa("next");

  await site.issue(DESK, "next");
  await fails(servers.type("keyspace list"), /add its CA to the CA file/);
  await site.issue(DESK, "certs");
  site.trust(DESK, "next");
  await fails(servers.type("keyspace list"), /Check that the file of --tls-ca has the CA/);
  site.trust(DESK, "certs");

  await site.issue(1, "next");
  await there(servers.get(1).process).says("add its CA to tls.ca");
  await untilStatus(/^healthy/);
  await site.issue(1, "certs");

  site.trust(2, "next");
  await there(servers.get(2).process).says("keep its CA in tls.ca until");
  await untilStatus(/server 2 is out of service: .*add that CA to its tls\.ca/);
  site.trust(2, "certs", "next");
  await untilStatus(/^healthy/);
});

test("mistakes in a restore", LONG, async () => {
  const { servers, site, untilStatus } = await started();
  await servers.must(manualCommand("backup save"));
  const restore = async (server: Server, flags = ""): Promise<Running> => {
    await servers.writeConfig(server);
    const line = manualCommand("backup restore", { "server-1.yaml": CONFIG_FILE });
    return site.cadastre(server.machine, line + flags);
  };
  await fails(restore(servers.get(1)), /Give another cluster\.id|give another directory/);
  await fails(restore(servers.get(1), " --old-cluster-dead"), /give another directory/);
  await untilStatus(/^healthy/);
  for (const server of servers.members) await servers.stop(server);

  // One server is restored with other options, and one not at all.
  servers.plan([11, 12, 13], { settings: { "cluster.id": "ab".repeat(16) } });
  await outputOf(await restore(servers.get(11), " --owners-stopped"));
  await outputOf(await restore(servers.get(12)));
  for (const server of servers.members) await servers.start(server);
  await untilStatus(/same file with the same options/);
  for (const server of servers.members.slice(1)) {
    await servers.stop(server);
    const dataDir = site.translate(server.machine, "/var/lib/cadastre");
    renameSync(dataDir, `${dataDir}.wrong`);
    await outputOf(await restore(server, " --owners-stopped"));
    await servers.start(server);
  }
  await untilStatus(/^healthy/);
});
