/** Ranges in a snapshot of cluster version 5: their bytes, their cost, and what is refused. */

import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import type { Incarnation, LogIndex, LogTimeMs, Term } from "../../../../src/common/base/brands.ts";
import { bytesToHex, concatBytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { ByteReader, byteString, encode } from "../../../../src/common/base/codec.ts";
import { failed, ok } from "../../../../src/common/base/result.ts";
import type { ShardCommand } from "../../../../src/directory/machine/shard/commands.ts";
import { checkShard } from "../../../sim/invariants/shard.ts";
import {
  pack,
  type RangeColumns,
  rangeColumnsCodec,
  unpack,
} from "../../../../src/directory/machine/shard/keyspaces/range-columns.ts";
import { ShardMachine } from "../../../../src/directory/machine/shard/machine.ts";
import { StatusPool } from "../../../../src/directory/machine/shard/ranges/store/statuses.ts";
import { there } from "../../../kit/there.ts";
import { drain, expectTotalRestore, framesOf, restore, sealed, snapshotOf } from "../snapshots.ts";
import { grantItem, GROUP, ShardHarness } from "./harness.ts";
import { RandomRun } from "./random/random-run.ts";
import {
  COPIES_VERSION,
  GROWTH_VERSION,
} from "../../../../src/directory/machine/common/versions.ts";

const [COLUMNS_TAG, STAGED_TAG] = [220, 221];

function stampOf(version: number): { wallMs: number; version: number } {
  return { wallMs: 1, version };
}

/** Ranges from "", "ma" and "mb", of which the second is owned and accepted. */
function smallShard(version = GROWTH_VERSION): ShardMachine {
  const shard = new ShardHarness();
  shard.stamp = stampOf(version);
  shard.split(shard.keyspace("o", { leaseDurationMs: 100 }), "ma", "mb");
  const ids = { nodeId: "a", incarnation: 1 as Incarnation, provenSince: 1 as Incarnation };
  shard.apply({ kind: "openSession", ...ids, addresses: [] });
  shard.grant("1.2.1", "a");
  shard.accept("1.2.1", "a", shard.range("1.2.1").epoch);
  return shard.machine;
}

/** An import without the harness, whose checks after each entry would take long. */
function largeShard(keys: readonly string[], nodeIdOf: (at: number) => string): ShardMachine {
  const shard = new ShardHarness();
  shard.stamp = stampOf(GROWTH_VERSION);
  const keyspaceId = shard.keyspace("o");
  for (const nodeId of ["n0", "n1"]) shard.open(nodeId);
  const rows = ["", ...keys].map((key, at) => ({
    startKey: utf8ToBytes(key),
    intendedNodeId: nodeIdOf(at),
  }));
  apply(shard.machine, { kind: "stageImport", importId: "i", keyspaceId, part: 0, rows });
  apply(shard.machine, { kind: "commitImport", importId: "i", keyspaceId, rowCount: rows.length });
  expect(shard.machine.state.rangesById.size).toBe(rows.length);
  return shard.machine;
}

function apply(machine: ShardMachine, command: ShardCommand): void {
  const index = (machine.revision + 1) as LogIndex;
  const meta = { index, term: 1 as Term, timeMs: 0 as LogTimeMs };
  machine.apply(meta, { requestId: undefined, command });
}

function keysOf(length: number, prefix = "tenant-"): string[] {
  return Array.from({ length }, (_, at) => prefix + String(at).padStart(8, "0"));
}

function payloadsOf(bytes: Uint8Array): Uint8Array[] {
  return framesOf(bytes)
    .slice(2, -1)
    .map((frame) => new ByteReader(frame).bytes());
}

function blocksOf(machine: ShardMachine): Uint8Array[] {
  return payloadsOf(snapshotOf(machine)).filter(([tag]) => tag === COLUMNS_TAG);
}

function restored(machine: ShardMachine): ShardMachine {
  const copy = new ShardMachine(GROUP);
  expect(restore(copy, snapshotOf(machine))).toEqual(ok(undefined));
  return copy;
}

function rangesOf({ state }: ShardMachine): string[] {
  return state.keyspaces.toValues().flatMap(({ ranges }) =>
    Array.from(ranges.values(), ({ detachedOrder, record, status }) => {
      const keys = [record.startKey, record.endKey].map((key) => key && bytesToHex(key));
      return JSON.stringify([record.rangeId, keys, status, detachedOrder]);
    }),
  );
}

test("the columns are stored: their golden bytes never change within a version", () => {
  const golden = [
    "dc 00", // columns; no new holder
    "02 0b 00 00 00 00 00 00 00 02 00 00 00", // status 0: never granted, at 2
    "0f 04 01016101 00 00 00 04 00 04 64 c801 00", // 1: epoch 4, a, accepted; to 100 or 200
    "01 04312e322e 00 03", // ids 1.2.0 to 1.2.2
    "00 03 000001", // the third key shares one byte with the second
    "00 03 000201 03 6d6162", // the other bytes: none, "ma" and "b"
    "00 03 000100", // statuses
    "00 03 000200", // detached orders
  ];
  expect(blocksOf(smallShard()).map(bytesToHex)).toEqual([golden.join("").replaceAll(" ", "")]);
});

test("a shard below cluster version 5 writes no columns, and both forms hold the same ranges", () => {
  const old = smallShard(COPIES_VERSION);
  expect(blocksOf(old)).toEqual([]);
  expect(rangesOf(restored(smallShard()))).toEqual(rangesOf(restored(old)));
});

test("a shard that is restored from columns goes on as the one that never stopped", () => {
  for (let seed = 1; seed <= 8; seed++) {
    const run = new RandomRun(seed);
    const { machine } = run.shard;
    run.shard.stamp = stampOf(GROWTH_VERSION);
    for (let round = 0; round < 5; round++) {
      run.steps(30);
      const copy = restored(machine);
      checkShard(copy.state);
      expect(rangesOf(copy), `seed ${seed}`).toEqual(rangesOf(machine));
      for (let step = 0; step < 10; step++) {
        const { meta, request } = run.step();
        copy.apply(meta, request && { ...request, ...run.shard.stamp });
      }
      expect(copy.digest(), `seed ${seed}`).toBe(machine.digest());
    }
  }
}, 60_000);

test("a large map takes a few bytes a range, and loading builds each status once", () => {
  const machine = largeShard(keysOf(4_999), (at) => `n${at % 4}`);
  const blocks = blocksOf(machine);
  expect(blocks).toHaveLength(5);
  expect(concatBytes(...blocks).length).toBeLessThan(5_000 * 8);
  const built = vi.spyOn(StatusPool.prototype, "of");
  const copy = restored(machine);
  expect(built).toHaveBeenCalledTimes(4);
  built.mockRestore();
  checkShard(copy.state);
  expect(rangesOf(copy)).toEqual(rangesOf(machine));
});

test("the bytes do not depend on which ranges share a status object", () => {
  // More statuses than one numbering has, some of which come again after it has started afresh.
  const machine = largeShard(keysOf(20_000), (at) => `m${at % 8 === 0 ? at % 64 : at}`);
  const digest = machine.digest();
  expect(rangesOf(restored(machine))).toEqual(rangesOf(machine));
  const { statuses } = there(machine.state.keyspaces.get(1)).ranges.rows;
  for (const [row, status] of statuses.entries()) statuses[row] = { ...status };
  expect(machine.digest()).toBe(digest);
}, 60_000);

test("long keys make short blocks, and restored ranges can be split", () => {
  const machine = largeShard(keysOf(60, "k".repeat(4_000)), () => "away");
  expect(blocksOf(machine)).toHaveLength(4);
  const copy = restored(machine);
  for (const one of [machine, copy]) {
    const { record } = there(one.state.keyspaces.get(1)?.ranges.containing(utf8ToBytes("z")));
    const splitKey = utf8ToBytes("z");
    apply(one, { kind: "splitRange", ...grantItem(record, ""), splitKey, atOnce: true });
  }
  expect(rangesOf(copy)).toHaveLength(62);
  expect(rangesOf(copy)).toEqual(rangesOf(machine));
});

test("staged rows are stored as columns, and a commit during the cut is not in it", () => {
  const shard = new ShardHarness();
  shard.stamp = stampOf(GROWTH_VERSION);
  const keyspaceId = shard.keyspace("o");
  shard.stage("i", keyspaceId, 0, [["", "a"], ["m"], ["q", "a"]]);
  const { machine } = shard;
  const bytes = snapshotOf(machine);
  expect(payloadsOf(bytes).filter(([tag]) => tag === STAGED_TAG)).toHaveLength(1);
  const copy = restored(machine);
  const [ours, theirs] = [machine, copy].map(({ state }) => state.imports.get("i")?.draft.bytes);
  expect(theirs).toBe(ours);
  const cut = machine.openCut(1);
  for (const one of [machine, copy]) {
    apply(one, { kind: "commitImport", importId: "i", keyspaceId, rowCount: 3 });
    checkShard(one.state);
  }
  expect(concatBytes(...drain(cut))).toEqual(bytes);
  expect(copy.state.intended.get("a")?.size).toBe(2);
  expect(copy.digest()).toBe(machine.digest());
});

test("cut, altered and invented columns are refused or another shard, never thrown on", async () => {
  const check = ({ state }: ShardMachine): void => checkShard(state);
  const machine = smallShard();
  const rows = [{ startKey: utf8ToBytes(""), intendedNodeId: "b" }];
  apply(machine, {
    kind: "createKeyspace",
    terms: { ...there(machine.state.keyspaces.get(1)).terms, keyspaceId: 2, name: "p" },
  });
  apply(machine, { kind: "stageImport", importId: "i", keyspaceId: 2, part: 0, rows });
  expect(machine.state.imports.size).toBe(1);
  const bytes = snapshotOf(machine);
  await expectTotalRestore({ newMachine: () => new ShardMachine(GROUP), check, bytes });
}, 60_000);

const packed = (...values: number[]) => pack(Float64Array.from(values));
const run = (ordinal: number, count: number, prefix = "1.2.") => ({ prefix, ordinal, count });

test.each<[string, Partial<RangeColumns>, Partial<RangeColumns>?]>([
  ["a block has 1 to 1,024 ranges", { ids: [run(0, 2 ** 40)] }],
  ["a column has one number for each range", { orders: packed(0, 1) }],
  ["MS2: range ids are well formed", { ids: [run(0, 3, "1.2")] }],
  ["MS2: range ids are well formed", { ids: [run(999_999_998, 3)] }],
  ["MS2: range ids are not repeated", { ids: [run(0, 2), run(1, 1)] }],
  ["a key repeats more than the one before it has", { sharedLengths: packed(0, 0, 3) }],
  ["a block's keys are too long", { suffixLengths: packed(0, 2 ** 40, 1) }],
  ["a block's keys have their stated lengths", { suffixLengths: packed(0, 2, 2 ** 40) }],
  ["MS1: ranges are in order", { suffixes: utf8ToBytes("mba") }],
  ["MS1: ranges are in order", { suffixes: utf8ToBytes("maa") }],
  ["MS1: ranges are in order", {}, { newStatuses: [], ids: [run(3, 3)] }],
  ["a status is unknown", { statusNumbers: packed(0, 1, 2) }],
  ["statuses are in the order of their first use", { statusNumbers: packed(1, 0, 1) }],
  ["a new status is used", { statusNumbers: packed(0, 0, 0) }],
  ["a holder is unknown", { newStatuses: [Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 1)] }],
  ["MS3: revisions are", { newStatuses: [Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 99, 0, 0, 0)] }],
])("columns under a correct digest are refused by name: %s", (reason, change, next?) => {
  const bytes = snapshotOf(smallShard());
  const records = payloadsOf(bytes).flatMap((payload) => {
    if (payload[0] !== COLUMNS_TAG) return [payload];
    const columns = { ...rangeColumnsCodec.read(new ByteReader(payload, 1)), ...change };
    const blocks = next === undefined ? [columns] : [columns, { ...columns, ...next }];
    return blocks.map((block) => Uint8Array.of(COLUMNS_TAG, ...encode(rangeColumnsCodec, block)));
  });
  const frames = records.map((record) => encode(byteString, record));
  const forged = sealed(concatBytes(...framesOf(bytes).slice(0, 2), ...frames), records.length);
  const machine = new ShardMachine(GROUP);
  expect(restore(machine, forged)).toEqual(failed(expect.stringContaining(reason)));
  expect(machine.state.keyspaces.size).toBe(0);
});

test("packed numbers are all safe integers, with their least significant bytes first", async () => {
  expect(packed(7, 7)).toEqual({ base: 7, planes: Uint8Array.of() });
  expect(packed(5 + 0x0102, 5)).toEqual({ base: 5, planes: Uint8Array.of(2, 0, 1, 0) });
  await fc.assert(
    fc.property(fc.array(fc.maxSafeNat(), { minLength: 1 }), (values) => {
      expect(unpack(packed(...values), values.length)).toEqual(Float64Array.from(values));
    }),
    { seed: 1 },
  );
  expect(unpack({ base: Number.MAX_SAFE_INTEGER, planes: Uint8Array.of(0, 1) }, 2)).toBeUndefined();
});
