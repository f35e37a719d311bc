// Which nodes state a member name, and when the root keeps it.
import { expect, test, vi } from "vitest";
import type { Cadastre } from "../../../../src/index.ts";
import { cadastreOf } from "../../../kit/virtual/clients.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { World } from "../../../kit/virtual/world.ts";

test("the root keeps the name that the workers of a process share", async () => {
  const nodes = await VirtualNodes.with([]);
  const cadastre = cadastreOf(nodes.client, nodes.cluster.clock, { member: "p" });
  for (const id of ["w1", "w2"]) await nodes.run(cadastre.work("kv", () => {}, { id }));
  await nodes.run(cadastre.join({ id: "n", address: "n:1", keyspaces: ["kv"] }));
  const { root } = nodes.cluster;
  expect(root.nodes.size).toBe(3);
  expect([...root.nodeMembers.entries()].map((entry) => entry.join(" "))).toEqual(["w1 p", "w2 p"]);
});

test("each connection of a test cluster has a name of its own", async () => {
  const world = new World();
  await world.keyspace();
  const stated = async (cadastre: Cadastre, ids: readonly string[]) => {
    const register = vi.spyOn(cadastre.client.ownership, "register");
    for (const id of ids) await cadastre.work("kv", () => {}, { id });
    return register.mock.calls.map(([{ member }]) => member);
  };
  expect(await stated(world.cadastre, ["a", "b"])).toEqual(["connection-1", "connection-1"]);
  expect(await stated(world.cluster.connect(), ["c"])).toEqual(["connection-2"]);
});
