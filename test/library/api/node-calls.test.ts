// The calls that a node makes for a grant, and after a pause of its process.
import { expect, onTestFinished, test } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import { type ApiServices, methodOf } from "../../../src/common/wire/api-services.ts";
import { byMethod } from "../../../src/common/wire/methods.ts";
import type { JoinOptions, KeyspaceOptions } from "../../../src/index.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { MEMORY_ENDPOINT, MemoryServer } from "../../../src/testing/memory/memory-server.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { FaultyChannels, PERFECT_CHANNELS } from "../../kit/faults/faulty-channels.ts";
import { there } from "../../kit/there.ts";
import { cadastreOf, clientOf } from "../../kit/virtual/clients.ts";
import { ProcessClock } from "../../kit/virtual/process-clock.ts";

const KEYSPACE: KeyspaceOptions = { partitions: 4, data: "none", placement: "manual" };
const FOR_A_GRANT = ["accept", "renew", "reportReadiness"];

async function start(keyspace: KeyspaceOptions = {}, join: Partial<JoinOptions> = {}) {
  const world = new VirtualClock();
  const server = new MemoryServer(world, world);
  onTestFinished(() => server.stop());
  const calls: string[] = [];
  const direct = server.channel().services;
  const services = byMethod<ApiServices>((named) => {
    const serve = methodOf(direct, named);
    return (...call: Parameters<typeof serve>) => (calls.push(named.method), serve(...call));
  });
  const serving = { clock: new ProcessClock(world), services };
  const channels = new FaultyChannels({
    world,
    prng: Prng.fromSeed(1),
    quality: PERFECT_CHANNELS,
    serverAt: () => serving,
    onBug: (error) => expect.fail(String(error)),
  });
  const admin = cadastreOf(
    clientOf(world, [MEMORY_ENDPOINT], () => server.channel()),
    world,
  );
  const create = (more: KeyspaceOptions) =>
    world.run(() => admin.ensureKeyspace("kv", { ...KEYSPACE, ...more }));
  await create(keyspace);
  const clock = new ProcessClock(world);
  const factory = channels.factory({ name: "a", clock });
  const cadastre = cadastreOf(clientOf(clock, [MEMORY_ENDPOINT], factory, { seed: 2 }), clock);
  const node = await world.run(() =>
    cadastre.join({ id: "a", address: "a:80", keyspaces: ["kv"], ...join }),
  );
  node.on("warning", () => {});
  await world.advance(7_000);

  /** The node's calls in the second after `act`. */
  const callsAfter = async (act: () => unknown): Promise<string[]> => {
    calls.length = 0;
    await world.run(async () => act());
    await world.advance(1_000);
    return [...calls];
  };
  const grant = async (): Promise<void> => {
    const { ranges } = await admin.client.directory.listRanges({ keyspace: "kv" });
    const range = there(ranges.find(({ descriptor }) => !descriptor.owner)).descriptor;
    const items = [{ ...expectedOf(range), nodeId: "a", incarnation: undefined }];
    await admin.client.ownership.grant({ group: range.group, items, onlyUnowned: true });
  };
  return { admin, callsAfter, clock, create, grant, node, world };
}

test("a grant costs an Accept and a renewal, and one report when its range is ready", async () => {
  const { callsAfter, grant, node } = await start();
  expect(await callsAfter(grant)).toEqual(FOR_A_GRANT);
  expect(await callsAfter(grant)).toEqual(FOR_A_GRANT);
  expect(node.ranges()).toHaveLength(2);
});

test("only the first grant of a keyspace that was created again reads its record", async () => {
  const { admin, callsAfter, create, grant, node, world } = await start();
  await world.run(() => admin.client.keyspaces.deleteKeyspace({ keyspace: "kv" }));
  await create({ kind: "range", partitions: undefined, splitAt: ["b", "c"] });
  expect(await callsAfter(grant)).toContain("listKeyspaces");
  expect([node.owns("kv", "apple"), node.owns("kv", "berry")]).toEqual([true, false]);
  expect(await callsAfter(grant)).not.toContain("listKeyspaces");
});

test.each([
  { what: "a health check", keyspace: {}, join: { isHealthy: () => true } },
  { what: "local data", keyspace: { data: "local" }, join: { dataDir: "a" } },
] as const)("a node with $what reads the keyspace's settings at each grant", async (given) => {
  const { callsAfter, grant } = await start(given.keyspace, given.join);
  expect(await callsAfter(grant)).toContain("listKeyspaces");
  expect(await callsAfter(grant)).toContain("listKeyspaces");
});

test("a node that has lost its session in a pause is served again after six calls", async () => {
  const { callsAfter, clock, node, world } = await start({ placement: "auto" });
  await world.advance(20_000);
  expect(node.ranges()).toHaveLength(4);
  clock.pause();
  await world.advance(90_000);
  const reopening = ["renew", "openSession", "renew"];
  expect(await callsAfter(() => clock.resume())).toEqual([...reopening, ...FOR_A_GRANT]);
  expect(node.ranges()).toHaveLength(4);
});

test("a node whose leases have lapsed only by its own clock renews once, and reports", async () => {
  const { callsAfter, clock, grant, node } = await start();
  for (let count = 0; count < 4; count++) await callsAfter(grant);
  const epochs = node.ranges().map(({ epoch }) => epoch);
  const acquired: number[] = [];
  node.on("acquired", ({ epoch }) => void acquired.push(epoch));
  await callsAfter(() => {});
  acquired.length = 0;
  const thaw = (): void => {
    clock.jump(25_000);
    // Its timers are set anew, and so fire at once.
    clock.setRate(1.000_001);
  };
  expect(await callsAfter(thaw)).toEqual(["renew", "reportReadiness"]);
  expect(acquired).toEqual(epochs);
});
