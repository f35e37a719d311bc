// A hold keeps its record in little memory, and gives all of it back.
import { getHeapStatistics } from "node:v8";
import { expect, test } from "vitest";
import { EpochMap } from "../../../../src/library/fence/epochs/epoch-map.ts";
import type { RangeRecord } from "../../../../src/common/wire/api.ts";
import { change, changesFrame, snapshotFrame } from "../../client/support.ts";
import { collectGarbage } from "../../../kit/collect-garbage.ts";
import { there } from "../../../kit/there.ts";
import { Bench, epoch, ms, ours, renewAnswer, revision } from "../support.ts";

const key = (at: number): string => String(10_000_000 + at);
const range = (at: number, epochValue: number): RangeRecord =>
  ours(epochValue, { id: `r${at}`, start: key(at), end: key(at + 1) });

const UNUSUAL: Required<Omit<RangeRecord, "descriptor">> = {
  successor: { nodeId: "n2", incarnation: 1 as never },
  handOverRevision: revision(7),
  intendedNodeId: "n3",
  intendedReplicas: ["n3"],
  acceptedEpoch: epoch(3),
  overlapMs: 9,
  mustHoldEpoch: epoch(2),
  untrustedNodeId: "n4",
  wish: { revision: revision(8), splitKey: undefined, refusal: undefined },
  epochFloor: epoch(1),
};

test("no field of a record passes to the ranges beside it", () => {
  const replicas = [{ nodeId: "n1", inSync: true }];
  const differences = [
    ...Object.entries(UNUSUAL).map(([field, value]) => () => ({ [field]: value })),
    ({ descriptor }: RangeRecord) => ({ descriptor: { ...descriptor, replicas } }),
  ];
  const records = differences.flatMap((differ, at) => {
    const unusual = range(2 * at, 5);
    return [{ ...unusual, ...differ(unusual) }, range(2 * at + 1, 6)];
  });
  const bench = new Bench();
  bench.step({ kind: "frame", frame: snapshotFrame(10, records) });
  expect(bench.keeper.holds().map(({ record }) => record)).toStrictEqual(records);
});

test("keys of any length are kept whole, each alone in its buffer", () => {
  const records = Array.from({ length: 300 }, (_, at) =>
    ours(5, { id: `r${at}`, start: "a".repeat(at), end: "a".repeat(at + 1) }),
  );
  const bench = new Bench();
  bench.step({ kind: "frame", frame: snapshotFrame(10, records.toReversed()) });
  expect(bench.keeper.holds().map(({ record }) => record)).toStrictEqual(records.toReversed());
  const keys = bench.keeper.holds().map(({ span }) => span.startKey);
  expect(keys.filter((one) => one.buffer.byteLength !== one.length)).toEqual([]);
});

test("the view keeps a range that has ended here until the watch shows its end", () => {
  const bench = new Bench();
  const [first, second] = [range(0, 5), range(1, 5)];
  bench.step({ kind: "frame", frame: snapshotFrame(10, [first, second]) });
  bench.step({ kind: "released", rangeIds: ["r0", "r1"] });
  const sizes = [bench.keeper.size];
  const frames = [
    changesFrame([[11, [change("released", first, undefined)]]]),
    snapshotFrame(12, []),
  ];
  for (const frame of frames) {
    bench.step({ kind: "frame", frame });
    sizes.push(bench.keeper.size);
  }
  expect(sizes).toEqual([2, 1, 0]);
});

/** Grants, accepts and renews ranges. Each has its own epoch, as after much balancing. */
function serve(bench: Bench, epochs: EpochMap, from: number, to: number): void {
  const grants = Array.from({ length: to - from }, (_, at) =>
    change("granted", undefined, range(from + at, from + at + 2)),
  );
  bench.step({ kind: "frame", frame: changesFrame([[to + 1, grants]]) });
  const holds = bench.keeper.queued("unaccepted");
  epochs.apply(epochs.changeFor(holds));
  bench.step({ kind: "accepted", ranges: holds });
  const sent = there(bench.keeper.renewal(ms(0)));
  bench.step({ kind: "renewed", sent, answer: renewAnswer(to + 1) });
}

test("the keeper and the epoch map take at most 520 bytes for an idle range", () => {
  const [bench, epochs] = [new Bench(), new EpochMap()];
  bench.step({ kind: "frame", frame: snapshotFrame(1, []) });
  const bytesWith = (from: number, to: number): number => {
    for (let at = from; at < to; at += 500) serve(bench, epochs, at, at + 500);
    bench.step({ kind: "clock" });
    collectGarbage();
    const { external_memory: external, used_heap_size: heap } = getHeapStatistics();
    return heap + external;
  };
  const few = bytesWith(0, 4_000);
  const many = bytesWith(4_000, 16_000);
  expect(bench.keeper.holds().filter(({ kind }) => kind === "held")).toHaveLength(16_000);
  expect([...epochs.marks()]).toHaveLength(16_000);
  expect((many - few) / 12_000).toBeLessThanOrEqual(520);
});
