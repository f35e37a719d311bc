// The replicas that an import names: they are kept with the range, and never count as copies.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../../src/common/base/bytes.ts";
import { decode, encode } from "../../../../../src/common/base/codec.ts";
import { ShardMachine } from "../../../../../src/directory/machine/shard/machine.ts";
import { afterRestore } from "../../../../../src/directory/machine/shard/moves/hooks.ts";
import { rangeRecordCodec } from "../../../../../src/directory/machine/shard/ranges/record-codec.ts";
import { there } from "../../../../kit/there.ts";
import { restore, snapshotOf } from "../../snapshots.ts";
import { expectedOf, GROUP, reasonOf } from "../harness.ts";
import { MoveHarness } from "./harness.ts";

const ABC = ["a", "b", "c"];
const LISTS = [ABC, ["a", "b", "d"], undefined, ABC];

function staged(): { shard: MoveHarness; keyspaceId: number } {
  const shard = new MoveHarness();
  const keyspaceId = shard.keyspace("kv");
  const rows = ["", "g", "m", "t"].map((key) => ({
    startKey: utf8ToBytes(key),
    intendedNodeId: "a",
  }));
  const replicas = LISTS.map((ids = []) => [...ids]);
  shard.apply({ kind: "stageImport", importId: "i", keyspaceId, part: 0, rows, replicas });
  return { shard, keyspaceId };
}

function owned(): { shard: MoveHarness; keyspaceId: number; rangeId: string } {
  const { keyspaceId, shard } = staged();
  shard.commit("i", keyspaceId, LISTS.length);
  for (const nodeId of [...ABC, "d"]) shard.boot(nodeId);
  const { rangeId } = there(shard.ranges(keyspaceId)[0]);
  shard.takeOver(rangeId);
  return { shard, keyspaceId, rangeId };
}

test("a snapshot keeps them, staged or committed, and equal lists share a status", () => {
  const { keyspaceId, shard } = staged();
  const loaded = new ShardMachine(GROUP);
  restore(loaded, snapshotOf(shard.machine));
  const { draft } = there(loaded.state.imports.get("i"));
  expect(draft.bytes).toBe(4 * 100 + 3 + 9 * 100);
  shard.commit("i", keyspaceId, LISTS.length);
  restore(loaded, snapshotOf(shard.machine));
  for (const { ranges } of [draft, there(loaded.state.keyspaces.get(keyspaceId))]) {
    const { statuses } = ranges.freeze();
    expect(statuses.map((one) => one.intendedReplicas)).toEqual(LISTS);
    expect(statuses[0]).toBe(statuses[3]);
  }
});

test("both halves of a split keep them, also in the form that a shard split sends", () => {
  const { keyspaceId, rangeId, shard } = owned();
  shard.apply({
    kind: "splitRange",
    ...expectedOf(shard.range(rangeId)),
    splitKey: utf8ToBytes("c"),
    atOnce: true,
  });
  const sent = shard
    .ranges(keyspaceId)
    .map((one) => decode(rangeRecordCodec, encode(rangeRecordCodec, one)));
  expect(sent.map((one) => one.ok && one.value.intendedReplicas)).toEqual([ABC, ...LISTS]);
});

test("only a move makes one a copy, and the list ends when all are in sync (law 26)", () => {
  const { rangeId, shard } = owned();
  expect(shard.report(rangeId, "b", "caughtUp")).toBe("notFound");
  shard.replicate(rangeId, "b");
  expect(reasonOf(shard.grant(rangeId, "c"))).toBe("notInSync");
  shard.start(rangeId, "c", { addsCopy: true });
  expect([shard.copies(rangeId), shard.range(rangeId).intendedReplicas]).toEqual(["a b c?", ABC]);
  shard.report(rangeId, "c", "caughtUp");
  expect(shard.range(rangeId).intendedReplicas).toBeUndefined();
});

test("a move puts its destination in the place of its source", () => {
  const { rangeId, shard } = owned();
  shard.moveTo(rangeId, "d");
  expect(shard.range(rangeId).intendedReplicas).toEqual(["d", "b", "c"]);
});

test("a range that loses its copies in a restore waits for no listed node", () => {
  const { rangeId, shard } = owned();
  shard.replicate(rangeId, "d");
  afterRestore(shard.machine.state);
  expect(shard.range(rangeId)).toMatchObject({ replicas: [], intendedReplicas: undefined });
});
