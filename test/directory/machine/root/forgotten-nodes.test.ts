// The ids of forgotten nodes in the root's state and snapshot.
import { expect, test } from "vitest";
import type { ServerId } from "../../../../src/common/base/brands.ts";
import { bytesToHex } from "../../../../src/common/base/bytes.ts";
import { RootMachine } from "../../../../src/directory/machine/root/machine.ts";
import {
  FORGOTTEN_NODES_MAX,
  forgottenNodesOf,
  noteForgotten,
} from "../../../../src/directory/machine/root/registry/forgotten-nodes.ts";
import { restore, snapshotOf } from "../snapshots.ts";
import { RootHarness } from "./harness.ts";

function rootAt(version: number) {
  const root = new RootHarness();
  root.init();
  root.apply({ kind: "raiseVersion", version, serverIds: [1 as ServerId] });
  /** Registers the nodes, and returns the command that forgets them. */
  const unused = (...nodeIds: string[]) => {
    for (const nodeId of nodeIds) root.register(nodeId);
    return { kind: "removeUnusedNodes", nodes: nodeIds.map((id) => root.node(id)) } as const;
  };
  return { root, unused, ids: () => [...forgottenNodesOf(root.machine.state).keys()] };
}

test.each([
  { version: 5, form: 6, kept: [] },
  { version: 6, form: 7, kept: ["a"] },
])("cluster version $version writes form $form with $kept", ({ form, kept, version }) => {
  const { root, unused } = rootAt(version);
  root.apply(unused("a"));
  const [bytes, copy] = [snapshotOf(root.machine), new RootMachine()];
  expect(bytes[5]).toBe(form);
  expect(bytesToHex(bytes).includes("e6" + "0161" + "04")).toBe(kept.length > 0);
  expect(restore(copy, bytes).ok).toBe(true);
  expect([...forgottenNodesOf(copy.state).keys()]).toEqual(kept);
});

test("an id is kept only while its node is forgotten, whenever the command is repeated", () => {
  const { ids, root, unused } = rootAt(6);
  const command = unused("back", "drained", "gone", "removed", "restarted");
  const { incarnation } = root.node("removed");
  root.register("restarted");
  root.apply({ kind: "drainNode", nodeId: "drained", incarnation: undefined, isDraining: true });
  root.apply(command);
  expect(ids()).toEqual(["back", "gone", "removed"]);
  root.register("back");
  root.apply({ kind: "removeNode", nodeId: "removed", incarnation });
  root.apply(command);
  expect(ids()).toEqual(["gone"]);
});

test("the oldest id makes room, but only beyond the limit", () => {
  const { ids, root, unused } = rootAt(6);
  root.apply(unused("oldest"));
  root.noop();
  noteForgotten(
    root.machine.state,
    Array.from({ length: FORGOTTEN_NODES_MAX - 2 }, (_, at) => `n${at}`),
  );
  root.apply(unused("z"));
  expect([ids().length, ids().includes("oldest")]).toEqual([10_000, true]);
  root.apply(unused("a"));
  expect([ids().length, ids().includes("oldest"), ids()[0]]).toEqual([10_000, false, "a"]);
});

test.each([
  [5, 10_000],
  [6, 25_000],
])("the registry of cluster version %i holds %i nodes", (version, count) => {
  const { root } = rootAt(version);
  root.register("first");
  const { nodes } = root.machine.state;
  for (let at = 2; at < count; at++)
    nodes.set(`n${at}`, { ...root.node("first"), nodeId: `n${at}` });
  root.register("last");
  root.register("beyond");
  expect([nodes.size, nodes.has("last"), nodes.has("beyond")]).toEqual([count, true, false]);
});
