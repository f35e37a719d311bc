// What becomes of the copies that a drain leaves on a node, with real nodes and stores.
import { expect, test, vi } from "vitest";
import type { KeyspaceOptions } from "../../../src/index.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";

const KEYS = Array.from({ length: 24 }, (_, at) => `k${at}`);
const SESSION_MS = 12_000;

class Drained extends VirtualNodes {
  readonly stores = new Map<string, MemoryStore>();

  /** Every node has some of the keys. */
  static async start(ids: string, keyspace: KeyspaceOptions = {}): Promise<Drained> {
    const world = new Drained();
    for (const id of ids) await world.start(id);
    await world.create({ data: "local", partitions: 6, ...keyspace });
    await world.pass(20_000);
    const routes = await world.run(world.cadastre.routes("kv"));
    for (const key of KEYS) {
      const written = routes.withOwner(key, ({ claim, nodeId }) =>
        there(world.nodes.get(nodeId)).run(claim, ({ position }) => {
          const entries = [{ key: position, value: Buffer.from(key) }];
          there(world.stores.get(nodeId)).write({ namespace: "kv", entries });
        }),
      );
      await world.run(written);
    }
    expect(world.keysOn("a")).toBeGreaterThan(0);
    return world;
  }

  /** A node that has run before keeps its store and its directory. */
  async start(id: string, dataDir = id): Promise<void> {
    const mover = this.stores.get(id) ?? new MemoryStore();
    this.stores.set(id, mover);
    (await this.join(id, { mover, dataDir })).on("warning", () => {});
  }

  async stop(id: string): Promise<void> {
    await this.run(there(this.nodes.get(id)).leave());
    this.nodes.delete(id);
  }

  keysOn(id: string): number {
    return [...there(this.stores.get(id)).entries("kv")].length;
  }

  async must(line: string): Promise<string> {
    const { exitCode, stderr, stdout } = await this.cli(line);
    expect(exitCode, stderr + stdout).toBe(0);
    return stdout;
  }

  /** Drains the node, and returns before its old copies may be deleted. */
  async handOver(id: string): Promise<void> {
    while ((await this.must(`node drain ${id}`)).includes("to hand over")) await this.pass(200);
  }
}

test.each([1, 2])("with %i copies, a drained node has deleted its data", async (replicas) => {
  const world = await Drained.start("abc", { replicas });
  const { stderr, stdout } = await world.cli("node drain a --wait");
  expect(stdout).toBe("a is drained.\n");
  expect(world.keysOn("a")).toBe(0);
  expect(stderr).toMatch(/^Waiting for a to delete \d old copies\.\n$/);
  expect(world.keysOn("b") + world.keysOn("c")).toBe(replicas * KEYS.length);
  await world.stop("a");
  expect(await world.cli("node remove a")).toMatchObject({ exitCode: 0, stderr: "" });
  await world.start("a");
  expect(await world.must("range check")).toContain("no differences");
});

test("without --wait, a node with old copies is not called drained", async () => {
  const world = await Drained.start("ab");
  await world.handOver("a");
  expect(await world.must("node drain a")).toBe("a is draining: 3 old copies to delete.\n");
  expect(JSON.parse(await world.must("node drain a -o json"))).toMatchObject({ oldCopies: "3" });
});

test("the wait ends if the node's store deletes nothing, and can be repeated", async () => {
  const world = await Drained.start("ab");
  const drop = vi.spyOn(there(world.stores.get("a")), "drop");
  drop.mockRejectedValue(new Error("the disk is read-only"));
  const { exitCode, stderr } = await world.cli("node drain a --wait");
  expect(exitCode).toBe(4);
  expect(stderr).toContain("still has 3 old copies: it has deleted none for 60 s");
  drop.mockRestore();
  expect(await world.must("node drain a --wait")).toBe("a is drained.\n");
  expect(world.keysOn("a")).toBe(0);
});

test("the wait ends, and the copies stay, while their ranges are not served elsewhere", async () => {
  const world = await Drained.start("ab");
  const count = world.keysOn("a");
  await world.handOver("a");
  await world.kill("b");
  const { exitCode, stderr } = await world.cli("node drain a --wait");
  expect(exitCode).toBe(4);
  expect(stderr).toContain("still has 3 old copies: a copy is kept until");
  expect(world.keysOn("a")).toBe(count);
});

test("a node that was stopped too early is not waited for, and deletes when it is back", async () => {
  const world = await Drained.start("ab");
  await world.handOver("a");
  await world.stop("a");
  expect(await world.must("node drain a --wait")).toContain("stopped and still has 3 old copies");
  await world.pass(SESSION_MS);
  await world.start("a");
  expect(await world.must("range check")).toContain("no differences");
  expect(await world.must("node drain a --wait")).toBe("a is drained.\n");
  expect(world.keysOn("a")).toBe(0);
});

test("a node that was removed too early keeps its data, and the operator is told", async () => {
  const world = await Drained.start("ab");
  const count = world.keysOn("a");
  await world.handOver("a");
  await world.stop("a");
  expect((await world.cli("node remove a")).stderr).toContain("has forgotten 3 old copies");
  await world.must("balancer pause --for 1h");
  await world.start("a");
  await world.pass(SESSION_MS);
  const { exitCode, stdout } = await world.cli("range check");
  expect(exitCode).toBe(7);
  expect(stdout).toContain("was removed before it had deleted its old copies");
  expect(world.keysOn("a")).toBe(count);

  // These are the manual's steps.
  await world.must("balancer resume");
  await world.must("node drain a --wait");
  await world.stop("a");
  await world.must("node remove a");
  world.stores.delete("a");
  await world.start("a", "empty");
  expect(await world.must("range check")).toContain("no differences");
  await world.pass(30_000);
  expect(world.keysOn("a") + world.keysOn("b")).toBe(KEYS.length);
});
