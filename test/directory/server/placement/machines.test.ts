// Copies and machines. A node's machine is the letter that its id begins with.
import { expect, test } from "vitest";
import { compareStrings } from "../../../../src/common/base/collections/ordered-map.ts";
import type { Problem } from "../../../../src/common/wire/api.ts";
import type { KeyspaceOptions } from "../../../../src/index.ts";
import type { Client } from "../../../../src/library/client/client.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { there } from "../../../kit/there.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { MoverWorld } from "../../../library/replication/world.ts";

const RANGE_COUNT = 6;
const STEP_MS = 500;

/** The nodes that register through this client state the machine that the function gives. */
function stateMachines(client: Client, machineOf: (nodeId: string) => string | undefined): void {
  const { register } = client.ownership;
  const stating: typeof register = (request, options) =>
    register({ ...request, machine: machineOf(request.nodeId) }, options);
  Object.assign(client.ownership, { register: stating });
}

class Fleet extends VirtualNodes {
  /** By machine: how often it has rebooted. */
  readonly boots = new Map<string, number>();
  /** These nodes state no machine, as those of 0.7.0 do. */
  readonly silentIds = new Set<string>();
  readonly #stores = new Map<string, MemoryStore>();

  static async of(ids: string, terms: KeyspaceOptions = {}, silentIds = ""): Promise<Fleet> {
    const fleet = new Fleet({ count: 1 });
    for (const id of silentIds.split(" ")) fleet.silentIds.add(id);
    stateMachines(fleet.client, (id) => {
      const machine = id.charAt(0);
      return fleet.silentIds.has(id) ? undefined : `${machine}-${fleet.boots.get(machine) ?? 0}`;
    });
    await fleet.start(ids);
    await fleet.create({ data: "local", replicas: 3, partitions: RANGE_COUNT, ...terms });
    return fleet;
  }

  async start(ids: string): Promise<void> {
    for (const id of ids.split(" ")) {
      const mover = this.#stores.get(id) ?? new MemoryStore();
      this.#stores.set(id, mover);
      await this.join(id, { mover });
    }
  }

  /** For each range, the nodes with an in-sync copy. */
  async copies(): Promise<string[][]> {
    const ranges = await this.ranges();
    return ranges.map(({ descriptor }) =>
      descriptor.replicas.filter(({ inSync }) => inSync).map(({ nodeId }) => nodeId),
    );
  }

  /** The machines of the ranges' copies, such as "abc", without repeats. */
  async layouts(): Promise<string[]> {
    const machines = (await this.copies()).map((ids) => ids.map((id) => id.charAt(0)));
    return [
      ...new Set(machines.map((letters) => letters.toSorted(compareStrings).join(""))),
    ].toSorted(compareStrings);
  }

  /** Lets the time pass, and returns every layout that a range has had meanwhile. */
  async watch(ms: number): Promise<string[]> {
    const seen = new Set<string>();
    for (let left = ms; left > 0; left -= STEP_MS) {
      await this.pass(STEP_MS);
      for (const layout of await this.layouts()) seen.add(layout);
    }
    return [...seen];
  }

  async notice(): Promise<Problem | undefined> {
    const { problems } = await this.run(this.client.directory.getVerdict({}));
    return problems.find(({ kind }) => kind === "copiesShareMachine");
  }
}

const sharing = (layouts: readonly string[]): string[] =>
  layouts.filter((layout) => new Set(layout).size < layout.length);

test("new copies, balance, a drain and a repair never put two on one machine", async () => {
  const fleet = await Fleet.of("a1 a2 a3 b1 b2 c1 c2");
  expect(sharing(await fleet.watch(20_000))).toEqual([]);
  await fleet.start("a4 a5");
  expect(sharing(await fleet.watch(30_000))).toEqual([]);
  expect((await fleet.copies()).flat()).toContain("a5");
  await fleet.run(fleet.client.ownership.drainNode({ nodeId: "b1" }));
  await fleet.kill("c1");
  expect(sharing(await fleet.watch(90_000))).toEqual([]);
  expect(await fleet.layouts()).toEqual(["abc"]);
  expect((await fleet.copies()).flat().join()).not.toMatch(/b1|c1/);
  expect(await fleet.notice()).toBeUndefined();
});

test.each(["auto", "manual"] as const)(
  "with placement %s, copies share a machine only until there are enough",
  async (placement) => {
    const fleet = await Fleet.of("a1 a2 a3", { placement });
    if (placement === "manual") await fleet.cli("grant --keyspace kv --all --to a1");
    await fleet.pass(20_000);
    expect(await fleet.layouts()).toEqual(["aaa"]);
    expect(await fleet.notice()).toMatchObject({
      severity: "notice",
      summary: "keyspace kv: copies of 6 ranges share a machine",
    });
    await fleet.start("b1");
    await fleet.pass(60_000);
    expect(await fleet.layouts()).toEqual(["aab"]);
    expect((await fleet.notice())?.cause).toMatch(/a\d and a\d run on one machine/);
    await fleet.start("c1");
    await fleet.pass(120_000);
    expect(await fleet.layouts()).toEqual(["abc"]);
    expect(await fleet.notice()).toBeUndefined();
  },
);

test("an operator's move to a machine with a copy is made, and then corrected", async () => {
  const fleet = await Fleet.of("a1 a2 b1 c1", { partitions: 1 });
  await fleet.pass(20_000);
  const { descriptor } = there((await fleet.ranges())[0]);
  const toNodeId = (await fleet.copies()).flat().includes("a1") ? "a2" : "a1";
  const move = { ...expectedOf(descriptor), fromNodeId: "b1", toNodeId, settleMs: 2_000 };
  await fleet.run(fleet.client.moves.startMove(move));
  expect(await fleet.watch(30_000)).toContain("aac");
  expect(await fleet.layouts()).toEqual(["abc"]);
});

test("a lower number of replicas drops a copy that shares its machine", async () => {
  const fleet = await Fleet.of("a1 a2 b1 c1", { replicas: 4 });
  await fleet.pass(60_000);
  await fleet.run(fleet.client.keyspaces.updateKeyspace({ keyspace: "kv", replicas: 3 }));
  expect(await fleet.watch(60_000)).not.toContainEqual(expect.stringMatching(/^aa.$/));
  expect(await fleet.layouts()).toEqual(["abc"]);
});

test("a reboot moves no copy, although the machine's nodes return one by one", async () => {
  const fleet = await Fleet.of("a1 a2 b1 b2 b3 b4 b5", { repairAfterMs: 60_000 });
  await fleet.pass(30_000);
  const before = await fleet.copies();
  expect(await fleet.layouts()).toContain("abb");
  for (const id of ["a1", "a2"]) await fleet.kill(id);
  fleet.boots.set("a", 1);
  for (const id of ["a1", "a2"]) {
    await fleet.start(id);
    await fleet.pass(25_000);
  }
  const sorted = (all: string[][]): string[][] => all.map((ids) => ids.toSorted(compareStrings));
  expect(sorted(await fleet.copies())).toEqual(sorted(before));
});

test("no copy is moved to a node whose machine is unknown", async () => {
  const fleet = await Fleet.of("a1 a2 a3", { placement: "manual" }, "x1");
  await fleet.cli("grant --keyspace kv --all --to a1");
  await fleet.pass(20_000);
  await fleet.start("x1");
  expect(await fleet.watch(30_000)).toEqual(["aaa"]);
});

test("the machines outlast a restart of the servers", async () => {
  const fleet = await Fleet.of("a1 a2 a3");
  await fleet.pass(20_000);
  fleet.cluster.restartAll();
  await fleet.pass(10_000);
  expect(await fleet.notice()).toMatchObject({ count: RANGE_COUNT });
});

test("a cluster for development does not say that copies share a machine", async () => {
  const world = new MoverWorld();
  const { client } = world.cadastre;
  stateMachines(client, () => "laptop");
  await world.keyspace({ kind: "range", data: "local", placement: "auto", replicas: 3 });
  for (const id of "abc") await world.start(id);
  await world.inSync(3);
  expect((await client.directory.getVerdict({})).problems).toEqual([]);
});
