// The member name that the nodes of one process share, in the root's state, log and snapshot.
import { expect, test } from "vitest";
import type { Revision, ServerId } from "../../../../src/common/base/brands.ts";
import { bytesToHex } from "../../../../src/common/base/bytes.ts";
import { decode, encode } from "../../../../src/common/base/codec.ts";
import { startingHolder } from "../../../../src/directory/machine/root/registry/address-claims.ts";
import { ROOT } from "../../../../src/directory/machine/root/features.ts";
import { checkRoot } from "../../../sim/invariants/root.ts";
import { RootMachine } from "../../../../src/directory/machine/root/machine.ts";
import type { RegisterNode } from "../../../../src/directory/machine/root/registry/register-node.ts";
import { restore, snapshotOf } from "../snapshots.ts";
import { RootHarness } from "./harness.ts";

function registration(member: string | undefined): RegisterNode {
  const facts = { dataUuid: "u", start: undefined, addresses: [], zone: "", labels: [] };
  return { kind: "registerNode", nodeId: "a", ...facts, capacity: 1, member };
}

function rootWithMember(): RootHarness {
  const root = new RootHarness();
  root.init();
  root.apply({ kind: "raiseVersion", version: 5, serverIds: [1 as ServerId] });
  root.apply(registration("m"));
  return root;
}

test.each(["other", undefined])("the next registration replaces the name with %s", (member) => {
  const root = rootWithMember();
  expect(root.machine.state.nodeMembers.get("a")).toBe("m");
  root.apply(registration(member));
  expect(root.machine.state.nodeMembers.get("a")).toBe(member);
});

test("removing a node removes its name", () => {
  const root = rootWithMember();
  root.apply({ kind: "removeNode", nodeId: "a", incarnation: root.node("a").incarnation });
  expect(root.machine.state.nodeMembers.size).toBe(0);
});

test("a name keeps its bytes in the log, beside every earlier field", () => {
  const earlier = { keyspaces: ["k"], reportsReadiness: true, rebinding: 7 as Revision };
  const command = { ...registration("m"), ...earlier };
  const bytes = encode(ROOT.commandCodec, command);
  expect(bytesToHex(bytes)).toBe("dc" + "016101750000000001" + "0101016b" + "0101" + "0107016d");
  expect(decode(ROOT.commandCodec, bytes)).toEqual({ ok: true, value: command });
  expect([command, registration(undefined)].map((one) => ROOT.versionOf(one))).toEqual([5, 1]);
});

test("an exclusive address keeps its bytes in the log, and its time in a snapshot", () => {
  const command = { ...registration(undefined), addresses: ["h:1"], exclusiveAddress: true };
  const bytes = encode(ROOT.commandCodec, command);
  expect(bytesToHex(bytes)).toBe("dd" + "0161017500" + "0103683a31" + "000001" + "0000000001");
  expect(ROOT.versionOf(command)).toBe(5);
  const root = rootWithMember();
  root.apply(command);
  const { result } = root.apply({ ...command, nodeId: "b" });
  expect(result).toEqual({ kind: "addressTaken", address: "h:1", nodeId: "a" });
  const copy = new RootMachine();
  expect(restore(copy, snapshotOf(root.machine)).ok).toBe(true);
  expect(startingHolder(copy.state, { ...command, nodeId: "b" })).toEqual(result);
});

test("a name keeps its bytes in a snapshot", () => {
  const bytes = snapshotOf(rootWithMember().machine);
  expect(bytesToHex(bytes)).toContain("dc" + "0161" + "016d");
  const copy = new RootMachine();
  expect(restore(copy, bytes).ok).toBe(true);
  checkRoot(copy.state);
  expect([...copy.state.nodeMembers.entries()]).toEqual([["a", "m"]]);
});
