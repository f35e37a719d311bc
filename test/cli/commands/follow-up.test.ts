// What verbs print after a change in a cluster with several shards, and when a later call fails.
import { expect, test, vi } from "vitest";
import type { GroupId } from "../../../src/common/base/brands.ts";
import { failed } from "../../../src/common/base/result.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import type { ServerChannel } from "../../../src/library/client/channel.ts";
import type { AnyMethod } from "../../../src/common/wire/api-services.ts";
import { byMethod } from "../../../src/common/wire/methods.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { backupOf, restore } from "../../directory/backup/support.ts";
import { startCommand } from "../../kit/virtual/cli.ts";
import { clientOf, VirtualClients } from "../../kit/virtual/clients.ts";
import { VirtualCluster, WAIT } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";
import type { CliRun } from "../run-cli.ts";

/** Once the RPC `after` has succeeded, no server answers the CLI for `outageMs`. */
async function start(after = "", outageMs = 0) {
  const cluster = new VirtualCluster({ count: 5 });
  const { clock } = cluster;
  await cluster.create("map");
  const placed = await VirtualNodes.with(["a", "b"], {}, cluster);
  const clients = new VirtualClients(cluster);
  let backAtMs: number | undefined;
  const channels = (address: string): ServerChannel => {
    const channel = clients.channel(address);
    const services = byMethod(({ method, service }) => {
      const real = Reflect.get(channel.services[service], method) as (
        ...call: unknown[]
      ) => Promise<{ ok: boolean }>;
      return (async (...call: unknown[]) => {
        if (clock.nowMs() < (backAtMs ?? 0)) return failed(refusal("TRANSIENT", "no leader"));
        const answer = await real(...call);
        const { dryRun: isDryRun = false } = call[0] as { dryRun?: boolean };
        if (answer.ok && method === after && !isDryRun) backAtMs ??= clock.nowMs() + outageMs;
        return answer;
      }) as unknown as AnyMethod;
    });
    return { ...channel, services, close: () => channel.close() } as ServerChannel;
  };
  const [endpoints, prng] = [["server-1:1"], Prng.fromSeed(1)];
  const connect = () => ({
    client: clientOf(clock, endpoints, channels, { prng }),
    endpoints,
    channels,
  });
  const cli = async (line: string): Promise<CliRun> => {
    const { rangeId } = there((await placed.ranges()).at(-1)).descriptor;
    const running = startCommand(line.replace("RANGE", rangeId).split(" "), { clock, connect });
    await running.loaded;
    return cluster.result(running);
  };
  return { cli, cluster, placed };
}

const WAITS = [
  ["shard split --keyspace map --at m --wait", "splitShard", "the split into shard 2 has begun"],
  ["shard move --group 1 --to 1,2,3 --wait", "moveShard", "the move of shard 1 has begun"],
  ["node drain a --wait", "drainNode", "a is draining"],
  ["keyspace delete kv --yes --force", "deleteKeyspace", "keyspace kv is being deleted"],
  ["range check", "startCheck", "the check has begun"],
  ["split RANGE --token --at 9000000000000000000", "splitRange", "may still agree"],
];

test.each(WAITS)("%s outlasts a poll that times out", async (line, rpc) => {
  const { cli } = await start(rpc, 2_500);
  expect(await cli(`${line} --timeout 1s`)).toMatchObject({
    // These nodes have no mover, so none is checked.
    exitCode: line === "range check" ? 7 : 0,
    stderr: expect.stringContaining("Still waiting") as string,
  });
});

test.each([
  ...WAITS,
  ["shard split --keyspace map --at m", "splitShard", "has begun"],
  ["node undrain a", "drainNode", "a is undrained"],
  ["split RANGE --token --at 9000000000000000000 --now", "splitRange", "is split"],
  ["keyspace update kv --balance-by load --lease 9s", "updateBalancing", "balancing is updated"],
  ["balancer spread --keyspace map --span a..c --to a,b", "splitRange", "partly spread"],
])("%s says what it has done when the cluster stays away", async (line, rpc, done) => {
  const { cli } = await start(rpc, Infinity);
  const { exitCode, stderr } = await cli(`${line} --timeout 1s -o json`);
  expect(stderr).toContain(`${done}, but a later call failed`);
  expect(stderr).not.toMatch(/nothing was changed|notApplied/);
  expect(exitCode).toBe(5);
});

const SPLIT = "shard split --keyspace map --at m --wait";
const IMPORT = "import map.jsonl --keyspace new --apply";

test.each([
  ["release --node a --all --yes", "release", /released \d+ ranges, but a later call failed/],
  ["grant --keyspace map --all --to a", "grant", /2 ranges done, 2 ranges .* had no effect/],
  [IMPORT, "createKeyspace", /had no effect.* keyspace new /],
  [IMPORT, "stageImport", /had no effect.* what was staged is invisible/],
  ["move start RANGE --to OTHER --wait", "startMove", /move \d+ has begun, but a later call/],
])("%s admits its first steps when the cluster goes away after %s", async (line, rpc, said) => {
  const { cli, placed } = await start(rpc, Infinity);
  await cli(SPLIT);
  await placed.pass(2_000);
  if (rpc === "release") await cli("grant --keyspace map --all --to a");
  const other = (await placed.ranges()).at(-1)?.descriptor.owner?.nodeId === "a" ? "b" : "a";
  const { exitCode, stderr } = await cli(`${line.replace("OTHER", other)} --timeout 3s -o json`);
  expect(stderr).toMatch(said);
  expect(stderr).not.toMatch(/nothing was changed|notApplied/);
  expect(exitCode).toBe(5);
});

test("cluster remove outlasts an outage between two groups", async () => {
  const { cli } = await start("changeMembers", 2_500);
  expect(await cli("cluster remove 5")).toMatchObject({ exitCode: 0 });
});

test("backup resume has an unknown outcome when only the first shard takes it", async () => {
  const { cli, cluster, placed } = await start();
  await cli(SPLIT);
  await restore(cluster, await backupOf(cluster));
  await placed.pass(3_000);
  for (const id of cluster.ids) {
    const { access } = there(cluster.core(id).groups.shards.get(2 as GroupId));
    const failure = { kind: "failed", reason: "noLeader", outcome: "notApplied" } as const;
    vi.spyOn(access, "submit").mockResolvedValue(failure);
  }
  const { exitCode, stderr } = await cli("backup resume --owners-stopped --timeout 1s -o json");
  expect(stderr).toMatch(/some shards have resumed.*"outcome":"unknown"/);
  expect(exitCode).toBe(5);
});

test("an abandoned split is not done, even while a server still has its group", async () => {
  const { cli, cluster } = await start();
  const group = 2 as GroupId;
  const abandon = (): void => {
    if (cluster.holders(group).length < 5) return void cluster.clock.after(1, abandon);
    for (const id of cluster.ids)
      vi.spyOn(cluster.core(id).lifecycle, "reconcile").mockReturnValue();
    void cluster.at().keyspaces.abandonShardSplit({ group }, WAIT);
  };
  abandon();
  const { exitCode, stderr } = await cli(SPLIT);
  expect(stderr).toContain("the split was abandoned");
  expect(exitCode).not.toBe(0);
});

test("cluster remove prints the new voters of a placed shard", async () => {
  const { cli, cluster } = await start();
  await cli("shard move --group 1 --to 3,4,5 --wait");
  const printed: unknown = JSON.parse((await cli("cluster remove 5 -o json")).stdout);
  await cluster.settled();
  const voterServerIds = cluster.root.shardPlacements.toValues()[0]?.serverIds;
  expect(printed).toMatchObject({ groups: [{}, { unchanged: false, voterServerIds }] });
});

test("what is true of one shard is not said of the whole keyspace", async () => {
  const { cli, placed } = await start();
  expect((await cli("explain range RANGE")).stdout).toContain("6 of the keyspace's ranges, which");
  await cli("shard split --keyspace kv --at 0 --wait");
  await placed.pass(3_000);
  expect((await cli("explain range RANGE")).stdout).toContain("keyspace's ranges in shard 2");
  await cli("shard split --keyspace map --at t --wait");
  expect((await cli("shard split --keyspace map --at g --wait")).stdout).toContain("g up to t.");
});
