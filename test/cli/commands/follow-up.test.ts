// What verbs print after a change in a cluster with several shards, and when a later call fails.
import { expect, test } from "vitest";
import { failed } from "../../../src/base/result.ts";
import { Prng } from "../../../src/base/prng.ts";
import { loadCommands } from "../../../src/cli/command-loaders.ts";
import type { ServerChannel } from "../../../src/client/channel.ts";
import { Client } from "../../../src/client/client.ts";
import type { AnyMethod } from "../../../src/wire/api-services.ts";
import { byMethod } from "../../../src/wire/methods.ts";
import { refusal } from "../../../src/wire/refusal.ts";
import { Placed } from "../../server/placement/placed.ts";
import { Sharded } from "../../server/shards/sharded.ts";
import { VirtualClients } from "../../sim/virtual-clients.ts";
import { there } from "../../there.ts";
import { type CliRun, run } from "../run-cli.ts";

/** Once the RPC `after` has succeeded, no server answers the CLI for `outageMs`. */
async function start(after = "", outageMs = 0) {
  const cluster = new Sharded({ count: 5 });
  const { clock } = cluster;
  await cluster.create("map");
  const placed = await Placed.with(["a", "b"], {}, cluster);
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
        if (answer.ok && method === after) backAtMs ??= clock.nowMs() + outageMs;
        return answer;
      }) as unknown as AnyMethod;
    });
    return { ...channel, services, close: () => channel.close() } as ServerChannel;
  };
  const [endpoints, prng] = [["server-1:1"], Prng.fromSeed(1)];
  let onConnect = (): void => {};
  const commands = await loadCommands([], {
    connect: async () => {
      onConnect();
      return {
        client: new Client({ endpoints, channels, clock, timers: clock, prng }),
        endpoints,
        channels,
      };
    },
    catchInterrupt: () => ({ signal: new AbortController().signal, dispose() {} }),
    readInput: () => [],
    wallNow: () => new Date(clock.nowMs()),
    sleep: (ms) => new Promise((resolve) => void clock.after(ms, resolve)),
  });
  const cli = async (line: string): Promise<CliRun> => {
    const { rangeId } = there((await placed.ranges()).at(-1)).descriptor;
    const connected = new Promise<void>((resolve) => (onConnect = resolve));
    const running = run(line.replace("RANGE", rangeId).split(" "), commands);
    await Promise.race([connected, running]);
    return cluster.result(running);
  };
  return { cli, cluster, placed };
}

const WAITS = [
  ["shard split --keyspace map --at m --wait", "splitShard", "the split into shard 2 has begun"],
  ["shard move --group 1 --to 1,2,3 --wait", "moveShard", "the move of shard 1 has begun"],
  ["node drain a --wait", "drainNode", "a is draining"],
  ["keyspace delete kv --yes --force", "deleteKeyspace", "keyspace kv is being deleted"],
  ["split RANGE --token --at 9000000000000000000", "splitRange", "may still agree"],
];

test.each(WAITS)("%s outlasts a poll that times out", async (line, rpc) => {
  const { cli } = await start(rpc, 2_500);
  expect(await cli(`${line} --timeout 1s`)).toMatchObject({
    exitCode: 0,
    stderr: expect.stringContaining("Still waiting") as string,
  });
});

test.each([
  ...WAITS,
  ["shard split --keyspace map --at m", "splitShard", "has begun"],
  ["node undrain a", "drainNode", "a is undrained"],
  ["split RANGE --token --at 9000000000000000000 --now", "splitRange", "is split"],
  ["keyspace create new --split-at m", "createKeyspace", "was created with one range"],
  ["keyspace update kv --balance-by load --lease 9s", "updateBalancing", "balancing is updated"],
  ["balancer spread --keyspace map --span a..c --to a,b", "splitRange", "partly spread"],
])("%s says what it has done when the cluster stays away", async (line, rpc, done) => {
  const { cli } = await start(rpc, Infinity);
  const { exitCode, stderr } = await cli(`${line} --timeout 1s -o json`);
  expect(stderr).toContain(`${done}, but a later call failed`);
  expect(stderr).not.toMatch(/nothing was changed|notApplied/);
  expect(exitCode).toBe(5);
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
