/**
 * The columns that hold ranges, against a plain list, at sizes where chunks split, rows are reused
 * and keys are compacted.
 */

import { expect, test } from "vitest";
import {
  type Bytes,
  compareBytes,
  EMPTY_BYTES,
  utf8ToBytes,
} from "../../../../src/common/base/bytes.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import { spansOverlap } from "../../../../src/common/base/span.ts";
import {
  OrdinalRows,
  RangeIndex,
} from "../../../../src/directory/machine/shard/ranges/store/range-map.ts";
import type { RangeList } from "../../../../src/directory/machine/shard/ranges/store/range-list.ts";
import { RangeSet } from "../../../../src/directory/machine/shard/ranges/store/range-set.ts";
import { FIRST_STATUS } from "../../../../src/directory/machine/shard/ranges/store/statuses.ts";
import { collectGarbage } from "../../../kit/collect-garbage.ts";
import { there } from "../../../kit/there.ts";

import type { Incarnation } from "../../../../src/common/base/brands.ts";
import type { ShardCommand } from "../../../../src/directory/machine/shard/commands.ts";
import { grantItem, ShardHarness } from "./harness.ts";

interface Row {
  readonly rangeId: string;
  readonly startKey: Bytes;
  readonly endKey: Bytes | undefined;
}

function shown(rows: readonly Row[]): string {
  return rows
    .map((one) => `${one.rangeId} ${one.startKey.join()} ${one.endKey?.join()}`)
    .join("\n");
}

function rowsOf(list: RangeList): Row[] {
  return Array.from({ length: list.length }, (_, at) => there(list.at(at)));
}

test("a map that grows and shrinks agrees with a list, and frozen lists stay as they were", () => {
  const prng = Prng.fromSeed(1);
  const index = new RangeIndex();
  const map = index.newMap(1);
  map.push({ prefix: "1.0.", ordinal: 0 }, EMPTY_BYTES, FIRST_STATUS);
  index.publish(map);
  const odd = new RangeSet(map.rows);
  const model: Row[] = [{ rangeId: "1.0.0", startKey: EMPTY_BYTES, endKey: undefined }];
  const frozen: (readonly [RangeList, string])[] = [];
  const randomKey = (): Bytes => utf8ToBytes(prng.nextInteger(1, 1e7).toString(36));
  const isOdd = ({ rangeId }: Row): boolean => rangeId.endsWith(".1");
  for (let step = 2; step < 9_000; step++) {
    const key = randomKey();
    const at = model.findLastIndex(({ startKey }) => compareBytes(startKey, key) <= 0);
    const [left, right] = [there(model[at]), model[at + 1]];
    const slot = there(map.floorValue(key));
    expect(shown([slot.record])).toBe(shown([left]));
    const isGrowing = step % 4_000 < 1_800;
    if (isGrowing && compareBytes(key, left.startKey) > 0) {
      const id = { prefix: `1.${step >> 1}.`, ordinal: step & 1 };
      const added = map.split(index, slot, key, id);
      if (id.ordinal === 1) odd.add(added);
      const rangeId = id.prefix + id.ordinal;
      model.splice(
        at,
        1,
        { ...left, endKey: key },
        { rangeId, startKey: key, endKey: left.endKey },
      );
    } else if (!isGrowing && right !== undefined) {
      const retired = there(index.get(right.rangeId));
      expect(odd.delete(retired)).toBe(isOdd(right));
      map.merge(index, slot, retired);
      model.splice(at, 2, { ...left, endKey: right.endKey });
      expect(index.has(right.rangeId)).toBe(false);
    }
    if (step % 150 !== 0) continue;
    frozen.push([map.freeze(), shown(model)]);
    const [startKey = key, endKey] = [key, randomKey()].toSorted(compareBytes);
    const span = { startKey, endKey };
    const inSpan = model.filter((one) => spansOverlap(span, one));
    expect(shown(rowsOf(odd.freeze(span)))).toBe(shown(inSpan.filter(isOdd)));
    const even = map.filter(({ record }) => !isOdd(record));
    expect(shown(rowsOf(even.union(odd).freeze(span)))).toBe(shown(inSpan));
    expect([index.size, map.size]).toEqual([model.length, model.length]);
  }
  for (const [list, expected] of frozen) expect(shown(rowsOf(list))).toBe(expected);
  // Over 4,000 ranges were made, and at most 1,800 lived at one time.
  expect(map.rows.statuses.length).toBeLessThan(2_200);
}, 60_000);

test("maps may share a prefix, and only an id's one spelling finds its range", () => {
  const index = new RangeIndex();
  const maps = [0, 1, 2].map((ordinal) => {
    const map = index.newMap(ordinal);
    map.push({ prefix: "1.5.", ordinal }, EMPTY_BYTES, FIRST_STATUS);
    expect(index.collides(map)).toBe(false);
    index.publish(map);
    return map;
  });
  index.withdraw(there(maps[1]));
  expect(["0", "1", "2"].map((end) => index.get(`1.5.${end}`)?.keyspaceId)).toEqual([
    0,
    undefined,
    2,
  ]);
  expect(index.collides(there(maps[2]))).toBe(true);
  for (const id of ["", "1.5.", "1.5.00", "1.5.02", "1.5.-0", "1.5.2 ", "1.5.length", "01.5.2"]) {
    expect(index.has(id), id).toBe(false);
  }
});

test("ranges with the same history share a status, after each step of their life", () => {
  const shard = new ShardHarness();
  const keyspaceId = shard.keyspace("k", { dataKind: "local" });
  const rows = Array.from(
    { length: 60 },
    (_, at) => [at === 0 ? "" : `k${100 + at}`, "ab"[at % 2] as string] as const,
  );
  const expectShared = (step: string): void => {
    const statuses = [...shard.machine.state.rangesById.values()].map(({ status }) => status);
    const distinct = new Set(statuses.map((status) => JSON.stringify(status)));
    expect(new Set(statuses).size, step).toBe(distinct.size);
  };
  const apply = (command: ShardCommand): void => {
    shard.apply(command);
    expectShared(command.kind);
  };
  const of = (nodeId: string) =>
    shard.ranges(keyspaceId).filter(({ owner }) => owner?.nodeId === nodeId);
  shard.stage("i", keyspaceId, 0, rows);
  apply({ kind: "commitImport", importId: "i", keyspaceId, rowCount: rows.length });
  const incarnation = 1 as Incarnation;
  for (const nodeId of ["a", "b"]) {
    const registration = { dataUuid: nodeId, readRevision: shard.revision };
    apply({
      kind: "openSession",
      nodeId,
      incarnation,
      provenSince: incarnation,
      addresses: [],
      registration,
    });
    apply({ kind: "takeOver", nodeId, incarnation, ranges: of(nodeId) });
  }
  apply({ kind: "grantNow", items: of("a").map((range) => grantItem(range, "b")), why: "" });
  apply({
    kind: "grant",
    items: of("b").map((range) => grantItem(range, "a")),
    onlyUnowned: false,
    handOver: true,
  });
  shard.advance(60_000);
  expectShared("expiry");
});

test("ids of consecutive rows take no memory each, and are still found after one is gone", () => {
  const heapBytes = (): number => {
    collectGarbage();
    return process.memoryUsage().heapUsed;
  };
  const [count, rows, before] = [500_000, new OrdinalRows(), heapBytes()];
  for (let ordinal = 0; ordinal < count; ordinal++) rows.set(ordinal, 7 + ordinal);
  expect((heapBytes() - before) / count).toBeLessThan(2);
  const found = () => [0, 1, count - 1, count].map((ordinal) => rows.get(ordinal));
  expect(found()).toEqual([7, 8, count + 6, undefined]);
  rows.set(1, undefined);
  rows.set(count, count + 7);
  expect(found()).toEqual([7, undefined, count + 6, count + 7]);
});
