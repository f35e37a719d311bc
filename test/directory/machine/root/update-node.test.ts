/**
 * An operator's updates of a storage node, and what a restart does to them.
 */

import { expect, test } from "vitest";
import type { ServerId } from "../../../../src/common/base/brands.ts";
import { bytesToHex } from "../../../../src/common/base/bytes.ts";
import { encode } from "../../../../src/common/base/codec.ts";
import { ROOT } from "../../../../src/directory/machine/root/features.ts";
import { checkRoot } from "../../../sim/invariants/root.ts";
import { RootMachine } from "../../../../src/directory/machine/root/machine.ts";
import type { UpdateNode } from "../../../../src/directory/machine/root/nodes.ts";
import type { Label } from "../../../../src/directory/machine/root/types.ts";
import { restore, snapshotOf } from "../snapshots.ts";
import { RootHarness } from "./harness.ts";

const label = (name: string, value = "own"): Label => ({ name, value });
const many = (prefix: string, count: number): Label[] =>
  Array.from({ length: count }, (_, at) => label(`${prefix}${at + 10}`));

function update(change: Partial<UpdateNode>): UpdateNode {
  const nothing = { setLabels: [], removeLabels: [], capacity: undefined, reset: false };
  return { kind: "updateNode", nodeId: "a", ...nothing, ...change };
}

function register(root: RootHarness, labels = [label("disk"), label("rack")]): void {
  const facts = { dataUuid: "u", start: undefined, addresses: [], zone: "", capacity: 1 };
  root.apply({ kind: "registerNode", nodeId: "a", ...facts, labels });
}

function updatedRoot(): RootHarness {
  const root = new RootHarness();
  root.init();
  root.apply({ kind: "raiseVersion", version: 3, serverIds: [1 as ServerId] });
  register(root);
  root.apply(update({ setLabels: [label("gpu", "set")], capacity: 5 }));
  root.apply(update({ removeLabels: ["rack"] }));
  return root;
}

const UPDATED = { labels: [label("disk"), label("gpu", "set")], capacity: 5 };

test("updates add up, keep the incarnation and outlast a restart", () => {
  const root = updatedRoot();
  expect(root.node("a")).toMatchObject({ ...UPDATED, incarnation: 3 });
  register(root);
  expect(root.node("a")).toMatchObject({ ...UPDATED, incarnation: 6 });
});

test.each(["reset", "removal"])("after a %s the next registration counts as it is", (how) => {
  const root = updatedRoot();
  const { incarnation } = root.node("a");
  root.apply(
    how === "reset" ? update({ reset: true }) : { kind: "removeNode", nodeId: "a", incarnation },
  );
  register(root);
  expect(root.node("a")).toMatchObject({ labels: [label("disk"), label("rack")], capacity: 1 });
});

test("an unknown node and too many labels are refused, but a restart is not", () => {
  const root = updatedRoot();
  expect(root.apply(update({ nodeId: "b" })).result).toMatchObject({ reason: "nodeNotFound" });
  expect(root.apply(update({ setLabels: many("x", 31) })).result.kind).toBe("tooManyLabels");
  expect(root.node("a")).toMatchObject(UPDATED);
  register(root, many("a", 32));
  expect(root.node("a").labels).toEqual([...many("a", 31), label("gpu", "set")]);
});

test("updates keep their bytes, in the log and in a snapshot", () => {
  const command = update({ setLabels: [label("k", "v")], removeLabels: ["r"], capacity: 5 });
  expect(bytesToHex(encode(ROOT.commandCodec, command))).toBe("14016101016b0176010172010500");
  expect(ROOT.versionOf(command)).toBe(3);
  const bytes = snapshotOf(updatedRoot().machine);
  expect(bytesToHex(bytes)).toContain("140161" + "010367707503736574" + "01047261636b" + "0105");
  const copy = new RootMachine();
  expect(restore(copy, bytes).ok).toBe(true);
  checkRoot(copy.state);
  expect(snapshotOf(copy)).toEqual(bytes);
});
