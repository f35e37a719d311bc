/** Old addresses never come back, in whatever order entries come, and over snapshots. */

import { expect, test } from "vitest";
import type { Incarnation } from "../../../../src/common/base/brands.ts";
import { encode } from "../../../../src/common/base/codec.ts";
import type { SetAddresses } from "../../../../src/directory/machine/common/address-change.ts";
import { BASE_DURATION_MS } from "../../../../src/directory/machine/shard/state.ts";
import { RootHarness } from "../root/harness.ts";
import { reasonOf, ShardHarness } from "../shard/harness.ts";
import { restore, snapshotOf } from "../snapshots.ts";
import { SHARD } from "../../../../src/directory/machine/shard/features.ts";
import { ROOT } from "../../../../src/directory/machine/root/features.ts";

function change(incarnation: number, sequence: number, address: string): SetAddresses {
  const owner = { nodeId: "n", incarnation: incarnation as Incarnation };
  return { kind: "setAddresses", ...owner, sequence, addresses: [address] };
}

function addressesIn({ machine }: ShardHarness): readonly string[] | undefined {
  return machine.state.sessions.get("n")?.addresses;
}

test("the command keeps its form in both logs", () => {
  const fields = [1, 0x6e, 7, 2, 1, 1, 0x61];
  expect([...encode(ROOT.commandCodec, change(7, 2, "a"))]).toEqual([9, ...fields]);
  expect([...encode(SHARD.commandCodec, change(7, 2, "a"))]).toEqual([30, ...fields]);
});

test("the root keeps the highest sequence of the present incarnation", () => {
  const root = new RootHarness();
  root.register("n");
  root.register("o");
  const { incarnation } = root.node("n");
  root.apply(change(incarnation, 2, "new:1"));
  expect(restore(root.machine, snapshotOf(root.machine)).ok).toBe(true);
  root.apply(change(incarnation, 1, "old:1"));
  expect(root.node("n")).toMatchObject({ incarnation, addresses: ["new:1"] });
  root.register("n");
  root.apply(change(root.node("n").incarnation, 1, "next:1"));
  root.apply(change(incarnation, 3, "old:1"));
  expect(root.node("n").addresses).toEqual(["next:1"]);
});

test("neither a late change nor a late OpenSession brings old addresses back to a shard", () => {
  const shard = new ShardHarness();
  shard.apply(change(1, 2, "new:1"));
  for (let session = 0; session < 2; session++) {
    expect(restore(shard.machine, snapshotOf(shard.machine)).ok).toBe(true);
    shard.open("n");
    shard.apply(change(1, 1, "old:1"));
    expect(addressesIn(shard)).toEqual(["new:1"]);
    shard.advance(BASE_DURATION_MS);
    expect(addressesIn(shard)).toBeUndefined();
  }
});

test("addresses are kept per incarnation (law 13)", () => {
  const shard = new ShardHarness();
  shard.open("n", 1);
  shard.apply(change(1, 5, "first:1"));
  shard.apply(change(2, 1, "second:1"));
  expect(reasonOf(shard.apply(change(1, 4, "old:1")))).toBe("staleIncarnation");
  expect(addressesIn(shard)).toEqual(["first:1"]);
  shard.advance(BASE_DURATION_MS);
  expect(reasonOf(shard.open("n", 1))).toBe("staleIncarnation");
  shard.open("n", 2);
  expect(addressesIn(shard)).toEqual(["second:1"]);
  shard.open("n", 3, 2);
  expect(addressesIn(shard)).not.toEqual(["second:1"]);
});
