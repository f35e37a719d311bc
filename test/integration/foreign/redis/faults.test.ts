// Kills each party to a move of docs/examples/redis-node at each of its steps, under writes. The
// move may finish or be aborted, but no acknowledged write may be lost, and no old copy may stay.
import { expect, onTestFinished, test } from "vitest";
import { RealCluster } from "../../../kit/processes/cluster.ts";
import { eventually, until, WAIT_MS } from "../../../kit/processes/waiting.ts";
import { there } from "../../../kit/there.ts";
import { copyRedisExample, endOf, RedisSite } from "./redis-site.ts";

interface Scene {
  readonly cluster: RealCluster;
  readonly site: RedisSite;
  readonly source: string;
  readonly destination: string;
  readonly step: string;
}

/** Kills a process, and returns how to start it again. */
type Kill = (scene: Scene) => Promise<() => Promise<unknown>>;

const STEPS = ["prepare", "copy", "catchUp", "handOver", "cutover", "settle", "cleanup"];
const example = await copyRedisExample();

async function killAgent(site: RedisSite, id: string): ReturnType<Kill> {
  await site.agent(id).stop("SIGKILL");
  return () => site.start(id);
}

/** The two Redis servers take turns, because the death of an agent kills its Redis too. */
async function killRedis({ destination, site, source, step }: Scene): ReturnType<Kill> {
  const id = STEPS.indexOf(step) % 2 === 0 ? source : destination;
  process.kill(site.redisOf(id).pid, "SIGKILL");
  await until(() => !site.agent(id).isRunning(), "the agent exits with its Redis", WAIT_MS);
  expect((await site.agent(id).ended).code).toBe(1);
  return () => site.start(id);
}

async function killLeader({ cluster, site }: Scene): ReturnType<Kill> {
  const { group } = await site.rangeOf("apple");
  const leader = await eventually("a leader", WAIT_MS, () => cluster.leaderOf(group));
  await cluster.kill(leader);
  return async () => {
    await eventually("another leader", WAIT_MS, () => cluster.leaderOf(group));
    await cluster.startServer(leader);
    await cluster.waitReady();
  };
}

test.each<[string, number, Kill]>([
  ["the source's agent", 1, ({ site, source }) => killAgent(site, source)],
  ["the destination's agent", 1, ({ destination, site }) => killAgent(site, destination)],
  ["a Redis", 1, killRedis],
  ["the shard's leader", 3, killLeader],
])("%s is killed at each step", { timeout: 400_000 }, async (_, serverCount, kill) => {
  const cluster = await RealCluster.start(serverCount);
  onTestFinished(() => cluster.stop());
  const site = new RedisSite(example, cluster);
  await site.createKeyspace("--partitions=1");
  await site.start("n1");
  const load = await site.startWrites();
  await site.start("n2");

  for (const step of STEPS) {
    const source = there((await site.rangeOf("apple")).owner);
    const destination = source === "n1" ? "n2" : "n1";
    // No agent has work while a move settles, so only a longer time can hold that step.
    const isTimed = step === "settle";
    const hold = site.hold(step);
    const stepNow = await site.startMove("apple", destination, isTimed ? "4s" : "100ms");
    const isAtStep = async () => (isTimed || hold.isReached()) && (await stepNow()) === step;
    await until(isAtStep, `the move is at ${step}`, WAIT_MS);
    const restart = await kill({ cluster, site, source, destination, step });
    hold.release();
    await restart();

    const end = await endOf(stepNow);
    if (STEPS.indexOf(step) >= STEPS.indexOf("settle")) expect(end, step).toBe("done");
    await load.keepsServing();
    const other = (await site.rangeOf("apple")).owner === source ? destination : source;
    const isEmpty = async () => (await site.keyCount(other)) === 0;
    await until(isEmpty, `${other} drops its copy after ${step}`, WAIT_MS);
  }
  await load.readBack();
});
