// The key rules of storage nodes, in the root's state, log and snapshot.
import { expect, test } from "vitest";
import type { Revision, ServerId } from "../../../../src/common/base/brands.ts";
import { bytesToHex } from "../../../../src/common/base/bytes.ts";
import { decode, encode } from "../../../../src/common/base/codec.ts";
import { ROOT } from "../../../../src/directory/machine/root/features.ts";
import { checkRoot } from "../../../sim/invariants/root.ts";
import { RootMachine } from "../../../../src/directory/machine/root/machine.ts";
import {
  type ClaimKeyRules,
  rivalsOf,
} from "../../../../src/directory/machine/root/registry/key-rules.ts";
import type { RegisterNode } from "../../../../src/directory/machine/root/registry/register-node.ts";
import { restore, snapshotOf } from "../snapshots.ts";
import { RootHarness } from "./harness.ts";

const OTHER = { keyspace: "k", rules: ["y"] };

/** Without an address, the node is never taken to be starting. */
function registration(nodeId: string, rule: string, checked = 0): RegisterNode {
  const facts = { dataUuid: "u", start: undefined, addresses: [], zone: "", labels: [] };
  const keyRules = { keyspace: "k", rules: [rule], checkedRevision: checked as Revision };
  return { kind: "registerNode", nodeId, ...facts, capacity: 1, keyRules };
}

function rootWith(...nodeIds: string[]): RootHarness {
  const root = new RootHarness();
  root.init();
  root.apply({ kind: "raiseVersion", version: 5, serverIds: [1 as ServerId] });
  for (const nodeId of nodeIds) root.apply(registration(nodeId, "x"));
  return root;
}

test("a rival that the proposer has not checked refuses a registration, however late", () => {
  const root = rootWith("a");
  const { incarnation } = root.node("a");
  const taken = { kind: "keyRulesTaken", nodeId: "a", rules: ["x"] };
  expect(root.apply(registration("b", "y", incarnation - 1)).result).toEqual(taken);
  expect(root.apply(registration("b", "y", incarnation)).result.kind).toBe("nodeRegistered");
});

test("rules count toward the registry's size, and end with their registration", () => {
  const root = rootWith("a", "b");
  const { state } = root.machine;
  expect(state.registryBytes).toBeGreaterThan(0);
  root.apply({ ...registration("a", "x"), keyRules: undefined });
  root.apply({ kind: "removeNode", nodeId: "b", incarnation: root.node("b").incarnation });
  expect([state.registryBytes, rivalsOf(state, "c", OTHER)]).toEqual([0, []]);
});

function claim(root: RootHarness, nodeId: string, rules: string[], checked = 0): ClaimKeyRules {
  const { incarnation } = root.node(nodeId);
  const checkedRevision = checked as Revision;
  return { kind: "claimKeyRules", nodeId, incarnation, keyspace: "k", rules, checkedRevision };
}

function rootWithoutRules(): RootHarness {
  const root = rootWith();
  root.apply({ kind: "raiseVersion", version: 9, serverIds: [1 as ServerId] });
  for (const id of ["a", "b"]) root.apply({ ...registration(id, ""), keyRules: undefined });
  return root;
}

test("of two claims that were checked at the same revision, the first wins", () => {
  const root = rootWithoutRules();
  const { revision } = root.machine.state;
  expect(root.apply(claim(root, "b", ["x"], revision)).result.kind).toBe("done");
  const taken = { kind: "keyRulesTaken", nodeId: "b", rules: ["x"] };
  expect(root.apply(claim(root, "a", ["y"], revision)).result).toEqual(taken);
  expect(root.apply(registration("c", "y", revision)).result).toEqual(taken);
  expect(root.apply(claim(root, "a", ["x", "y"], revision)).result.kind).toBe("done");
});

test("a claim outlasts a snapshot, and ends with its process or when it is withdrawn", () => {
  const root = rootWithoutRules();
  const { state } = root.machine;
  const ofA = claim(root, "a", ["x"]);
  root.apply(ofA);
  root.apply(claim(root, "b", ["x"]));
  expect(ROOT.versionOf(ofA)).toBe(9);
  const copy = new RootMachine();
  expect(restore(copy, snapshotOf(root.machine)).ok).toBe(true);
  checkRoot(copy.state);
  expect(rivalsOf(copy.state, "c", OTHER).map(({ nodeId }) => nodeId)).toEqual(["a", "b"]);
  root.apply({ ...registration("a", ""), keyRules: undefined });
  expect(root.apply(ofA).result).toMatchObject({ kind: "refused" });
  root.apply(claim(root, "b", []));
  expect([state.registryBytes, rivalsOf(state, "c", OTHER)]).toEqual([0, []]);
});

test("rules keep their bytes in the log and in a snapshot, which gives the same rivals", () => {
  const command = registration("a", "x", 7);
  const bytes = encode(ROOT.commandCodec, command);
  expect(bytesToHex(bytes)).toBe("de" + "016101750000000001" + "0000000000" + "016b01017807");
  expect(decode(ROOT.commandCodec, bytes)).toEqual({ ok: true, value: command });
  expect(ROOT.versionOf(command)).toBe(5);
  const { machine } = rootWith("b", "a");
  expect(bytesToHex(snapshotOf(machine))).toContain("de" + "0161" + "016b010178");
  const copy = new RootMachine();
  expect(restore(copy, snapshotOf(machine)).ok).toBe(true);
  checkRoot(copy.state);
  for (const { state } of [machine, copy]) {
    expect(rivalsOf(state, "c", OTHER).map(({ nodeId }) => nodeId)).toEqual(["a", "b"]);
  }
});
