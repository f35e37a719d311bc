// What a node with very many ranges puts into its load reports.
import { expect, test } from "vitest";
import type { GroupId } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import type { Hold } from "../../../src/library/fence/leases/hold.ts";
import { LoadMeter } from "../../../src/library/fence/load/load-meter.ts";
import { OwnMeasures } from "../../../src/library/fence/load/own-measures.ts";

const group = 1 as GroupId;

function metered(measures?: OwnMeasures) {
  const [meter, holds] = [new LoadMeter(Prng.fromSeed(1), measures), new Map<string, Hold>()];
  const use = (keyspace: string, rangeId: string, requests: number): void => {
    const descriptor = { keyspace, rangeId, span: WHOLE_SPAN };
    const hold = { record: { descriptor }, work: { unreported: 0 } } as Hold;
    holds.set(rangeId, hold);
    for (let count = 0; count < requests; count++) meter.count(hold, Uint8Array.of(1));
  };
  const report = (rangesMax: number) => {
    const taking = meter.take([
      { keeper: { group, hold: (id: string) => holds.get(id) } } as never,
    ]);
    for (let pauses = 0; ; pauses++) {
      const { done, value } = taking.next();
      if (done === true) return { pauses, ...value.listing(group, rangesMax) };
    }
  };
  return { holds, meter, report, use };
}

test("a report is made in slices, and lists the hottest of every keyspace and resource", () => {
  const { meter, report, use } = metered();
  for (let at = 0; at < 10_000; at++) use("large", `r${at}`, at === 7_000 ? 9 : 2);
  use("small", "quiet", 1);
  meter.add("r9000", { writeCpuMicros: 50 });
  const { pauses, ranges, rests } = report(3);
  expect(pauses).toBe(2);
  expect(ranges.map(({ rangeId }) => rangeId)).toEqual(["quiet", "r9000", "r7000"]);
  expect(rests?.map(({ usage }) => usage.requests)).toEqual([0, 2 * 9_998]);
});

test("a stated size stays in the sum for a minute, unless its range leaves", () => {
  const { holds, meter, report, use } = metered();
  for (const rangeId of ["stays", "leaves"]) {
    use("kv", rangeId, 0);
    meter.add(rangeId, { storedBytes: 5 });
  }
  const bytes = () => report(0).rests?.[0]?.usage.storedBytes;
  expect(bytes()).toBe(10);
  holds.delete("leaves");
  expect(Array.from({ length: 12 }, bytes)).toEqual([...Array<number>(11).fill(5), undefined]);
});

test("replica reads and their share of the costs are in the sum, and in no owned range", () => {
  const measures = new OwnMeasures();
  const { meter, report, use } = metered(measures);
  const key = Uint8Array.of(2);
  use("kv", "owned", 1);
  for (const rangeId of ["owned", "copied"]) {
    for (let count = 0; count < 3; count++)
      measures.replicaReads.count({ group, keyspace: "kv", rangeId } as never, key, key);
    measures.add(rangeId, "networkBytes", 400);
    meter.add(rangeId, { readCpuMicros: 40 });
  }
  const { ranges, replicaRanges, rests } = report(9);
  const own = { requests: 1, networkBytes: 100, readCpuMicros: 10 };
  expect(ranges).toMatchObject([{ rangeId: "owned", usage: own, keys: [Uint8Array.of(1)] }]);
  const reads = { requests: 6, networkBytes: 700, readCpuMicros: 70 };
  expect(rests).toMatchObject([{ usage: reads, replicaReads: reads }]);
  expect(replicaRanges?.map(({ keys }) => keys)).toEqual([0, 1].map(() => [key, key, key]));
});
