/** The servers of the cluster in the root (laws 27, 30). */

import { expect, test } from "vitest";
import type { ServerId } from "../../../../src/common/base/brands.ts";
import type { RootResult } from "../../../../src/directory/machine/root/commands.ts";
import { CLUSTER, RootHarness } from "./harness.ts";

function setUp() {
  const root = new RootHarness();
  root.apply({ kind: "initCluster", cluster: CLUSTER });
  const add = (id: number, storeUuid: string, host = "h"): RootResult =>
    root.apply({ kind: "addServer", server: serverOf(id, host), storeUuid }).result;
  const remove = (id: number, ...steps: ("leaving" | "removed")[]): RootResult[] =>
    (steps.length === 0 ? (["leaving", "removed"] as const) : steps).map(
      (step) => root.apply({ kind: "removeServer", serverId: id as ServerId, step }).result,
    );
  const record = (id: number, storeUuid: string): RootResult =>
    root.apply({ kind: "recordStore", serverId: id as ServerId, storeUuid }).result;
  const entry = (id: number) => root.machine.state.servers.get(id as ServerId);
  return { root, add, remove, record, entry };
}

function serverOf(id: number, host: string) {
  const [grpcAddress, peerAddress, httpAddress] = [`${host}:1`, `${host}:2`, `${host}:3`] as const;
  return { serverId: id as ServerId, grpcAddress, peerAddress, httpAddress };
}

const DONE: RootResult = { kind: "done" };

function refused(reason: string, id: number): unknown {
  return { kind: "refused", reason, subject: String(id) };
}

test("a cluster is born with its servers, whose stores the root does not know", () => {
  const { entry } = setUp();
  expect(entry(1)).toMatchObject({ serverId: 1, storeUuid: "", isRemoved: false });
});

test("a server is added with its store, and only that one is it (law 30)", () => {
  const { add, entry } = setUp();
  expect(add(4, "s4")).toEqual(DONE);
  expect(add(4, "s4", "moved")).toEqual(DONE);
  expect(entry(4)).toMatchObject({ storeUuid: "s4", peerAddress: "moved:2" });
  expect(add(4, "other")).toEqual(refused("serverIdTaken", 4));
  expect(add(5, "")).toEqual(refused("serverNotFound", 5));
});

test("one that the cluster was born with may move, and take no other store (law 30)", () => {
  const { add, entry } = setUp();
  expect(add(1, "", "moved")).toEqual(DONE);
  expect(entry(1)).toMatchObject({ grpcAddress: "moved:1", storeUuid: "" });
  expect(add(1, "s1")).toEqual(refused("serverIdTaken", 1));
});

test("ids only rise, and one that was removed never comes back", () => {
  const { add, remove, entry } = setUp();
  expect(add(4, "s4")).toEqual(DONE);
  expect(add(3, "s3")).toEqual(refused("serverIdNotNew", 3));
  expect(remove(4, "removed")).toEqual([refused("serverStays", 4)]);
  expect(remove(4)).toEqual([DONE, DONE]);
  expect(remove(4)).toEqual([DONE, DONE]);
  expect(entry(4)).toMatchObject({ isRemoved: true });
  expect(add(4, "s4")).toEqual(refused("serverRemoved", 4));
  expect(add(4, "new")).toEqual(refused("serverRemoved", 4));
  expect(add(5, "s5")).toEqual(DONE);
});

test("who is not there is not removed, and the last one stays", () => {
  const { remove } = setUp();
  expect(remove(9, "leaving")).toEqual([refused("serverNotFound", 9)]);
  expect(remove(1, "leaving")).toEqual([refused("lastServer", 1)]);
});

test("the store of one that the cluster was born with is recorded once (law 30)", () => {
  const { record, add, entry } = setUp();
  expect(record(1, "s1")).toEqual(DONE);
  expect(record(1, "other")).toEqual(DONE);
  expect(entry(1)).toMatchObject({ storeUuid: "s1", isBorn: true });
  expect(add(1, "other")).toEqual(refused("serverIdTaken", 1));
  expect(add(4, "s4")).toEqual(DONE);
  expect(record(4, "other")).toEqual(DONE);
  expect(entry(4)).toMatchObject({ storeUuid: "s4", isBorn: false });
  expect(record(9, "s9")).toEqual(refused("serverNotFound", 9));
});
