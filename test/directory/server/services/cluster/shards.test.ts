/** Keyspaces in several metadata shards, on whole servers in virtual time (law 27). */

import { expect, test } from "vitest";
import type { GroupId } from "../../../../../src/common/base/brands.ts";
import {
  requestId,
  ROOT,
  SHORT_LEASES,
  VirtualCluster,
  WAIT,
} from "../../../../kit/virtual/cluster.ts";

async function start(shards: number) {
  const cluster = new VirtualCluster({ shards });
  const { keyspaces, ownership } = cluster.core(await cluster.leader(ROOT)).services;
  const run = async <T>(call: Promise<T>): Promise<T> => {
    let isDone = false;
    void call.then(() => (isDone = true));
    await cluster.until(() => isDone);
    return call;
  };
  /** The keyspace's shard, or the reason for the rejection. */
  const create = async (name: string, shard?: number) => {
    const request = { requestId: requestId(name), name, ...SHORT_LEASES, shard: shard as GroupId };
    const made = await run(keyspaces.createKeyspace(request, WAIT));
    return made.ok ? made.value.keyspace.group : made.error.reason;
  };
  const enable = () => run(keyspaces.enableShards({}, WAIT));
  return { keyspaces, ownership, run, create, enable };
}

test("keyspaces stay in the first shard until the opt-in, then fill the emptiest", async () => {
  const { create, enable, keyspaces, run } = await start(3);
  expect([await create("a"), await create("b"), await create("x", 2)]).toEqual([1, 1, "INVALID"]);
  await enable();
  expect([await create("c"), await create("d"), await create("e")]).toEqual([2, 3, 2]);
  expect([await create("f", 1), await create("y", 4)]).toEqual([1, "NOT_FOUND"]);
  // A retry gets its first answer, although another shard is the emptiest by now.
  expect(await create("c")).toBe(2);
  const listed = await run(keyspaces.listShards({}, WAIT));
  const names = listed.ok && listed.value.shards.map(({ spans }) => spans.map((s) => s.keyspace));
  expect(names).toEqual([["a", "b", "f"], ["c", "e"], ["d"]]);
});

test.each([
  [false, true],
  [true, false],
])("opt-in: %s; a released library registers: %s", async (optsIn, isTaken) => {
  const { enable, ownership, run } = await start(2);
  if (optsIn) await enable();
  const register = async (nodeId: string, severalShards: boolean) => {
    const node = { nodeId, dataUuid: nodeId.repeat(32), addresses: ["n:1"], zone: "", labels: {} };
    const request = { ...node, requestId: requestId(nodeId), capacity: 0, start: undefined };
    return (await run(ownership.register({ ...request, severalShards }, WAIT))).ok;
  };
  expect([await register("a", false), await register("b", true)]).toEqual([isTaken, true]);
});
