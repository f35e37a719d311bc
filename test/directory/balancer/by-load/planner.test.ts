// The load planner, on single pictures and over simulated time.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { planByLoad } from "../../../../src/directory/balancer/choose/by-load/search.ts";
import {
  LOAD_TUNING,
  type LoadPicture,
} from "../../../../src/directory/balancer/view/load/picture.ts";
import { there } from "../../../kit/there.ts";
import {
  cells,
  dealt,
  type Listed,
  type ListedRange,
  LoadModel,
  nodesOf,
  pictureOf,
  sum,
  WINDOW_S,
} from "./load-model.ts";

const GIB = 2 ** 30;

function range(
  rangeId: string,
  nodeId: string,
  mean: number[],
  more: Partial<ListedRange> = {},
): ListedRange {
  const splitKeys = [Uint8Array.of(1)];
  return {
    rangeId,
    nodeId,
    load: { mean, floor: mean, splitKeys, hottestKeyShare: 0, isAppendOnly: false },
    bytes: 0,
    copyBytes: 0,
    residentMs: Infinity,
    ageMs: Infinity,
    isBusy: false,
    followsPrevious: true,
    mayGoTo: () => true,
    ...more,
  };
}

function picture(ids: string, ranges: ListedRange[], more: Partial<Listed> = {}): LoadPicture {
  const nodes = ids.split("").map((nodeId) => ({ nodeId, capacity: 0, isSteady: true }));
  return pictureOf({
    nodes,
    ranges,
    noise: [10, 10],
    movesUnderWay: 0,
    bytesUnderWay: 0,
    splitBytes: 0,
    ...more,
  });
}

function stepsOf(given: LoadPicture): string[] {
  return planByLoad(given).steps.map(
    (step) => `${step.rangeId} ${"toNodeId" in step ? step.toNodeId : step.kind}`,
  );
}

describe("over time", () => {
  const even = cells(() => 5);
  const tenant = cells((cell) => (cell >= 100 && cell < 150 ? 135 : 5));
  const zipf = cells((cell) => 4_000 / (1 + ((cell * 733) % 2_000)) ** 0.7);

  test.each([
    ["one tenant with 40 %", 3, tenant],
    ["one tenant with 40 %", 10, tenant],
    ["one tenant with 40 %", 20, tenant],
    ["Zipf keys", 10, zipf],
  ])("%s on %i nodes is within 1.15 two minutes after its window", (_, count, skewed) => {
    const nodes = nodesOf(count);
    const world = new LoadModel(nodes, dealt(nodes, 4), (second) => (second < 70 ? even : skewed));
    world.run(70 + WINDOW_S + 120);
    expect(world.imbalance()).toBeLessThanOrEqual(1.15);
    world.run(130);
    const moveCount = world.moves.length;
    world.run(130);
    expect([world.plan?.state, world.moves.length]).toEqual(["balanced", moveCount]);
    const lastAt = new Map<string, number>();
    for (const { rangeId, second } of world.moves) {
      const stayedMs = 1_000 * (second - (lastAt.get(rangeId) ?? -Infinity));
      expect(stayedMs).toBeGreaterThanOrEqual(LOAD_TUNING.residenceMs);
      lastAt.set(rangeId, second);
    }
  });

  test("two equal hot ranges beside an empty node make one move, after a full window", () => {
    const world = new LoadModel(["a", "b"], ["a", "a"], () => [349.5, 350.6]);
    world.run(WINDOW_S - 1);
    expect([world.plan?.state, world.moves]).toEqual(["collecting", []]);
    world.run(300);
    expect([world.plan?.state, world.moves.length]).toEqual(["balanced", 1]);
  });

  test("a minute load among empty ranges stays where it is", () => {
    const nodes = nodesOf(10);
    const world = new LoadModel(nodes, dealt(nodes, 10), () => cells((at) => (at ? 0 : 0.1), 100));
    world.run(200);
    expect([world.plan?.state, world.moves, world.splitCount]).toEqual(["idle", [], 0]);
  });

  test("flapping load moves nothing, and a lasting change moves one range", () => {
    const world = new LoadModel(["a", "b"], ["a", "a", "b", "b"], (second) =>
      second < 200 ? [100 * (second % 2), 50, 100 * (1 - (second % 2)), 50] : [100, 100, 0, 0],
    );
    world.run(200);
    expect(world.moves).toEqual([]);
    world.run(WINDOW_S + 1);
    expect(world.moves).toHaveLength(1);
  });

  test("a spike shorter than the window changes nothing", () => {
    const nodes = nodesOf(3);
    const world = new LoadModel(nodes, dealt(nodes, 4), (at) =>
      at > 70 && at < 110 ? tenant : even,
    );
    world.run(300);
    expect([world.moves, world.splitCount]).toEqual([[], 0]);
  });

  test("a hot key is isolated and reported, and is not chased", () => {
    const nodes = nodesOf(5);
    const sale = cells((cell) => (cell === 777 ? 10_000 : 5));
    const world = new LoadModel(nodes, dealt(nodes, 4), () => sale);
    world.run(600);
    const hot = there(world.ranges.find(({ end }) => end > 777));
    expect(world.plan).toMatchObject({
      state: "stuck",
      findings: [{ kind: "hotKey", rangeId: hot.rangeId }],
    });
    expect(world.moves.filter(({ rangeId }) => rangeId === hot.rangeId)).toEqual([]);
    expect(world.ranges.filter(({ nodeId }) => nodeId === hot.nodeId)).toEqual([hot]);
  });

  test("an append-only edge is reported and not split", () => {
    const world = new LoadModel(["a", "b"], ["a", "b"], () => cells((at) => (at > 1_900 ? 50 : 0)));
    world.edge = 1_900;
    world.run(200);
    expect(world.plan?.findings).toEqual([{ kind: "appendOnly", rangeId: "r1" }]);
    expect([world.moves, world.splitCount]).toEqual([[], 0]);
  });
});

describe("one plan", () => {
  test("of two equal gains, the one that copies less wins", () => {
    const ranges = [range("big", "a", [50], { copyBytes: GIB }), range("small", "a", [50])];
    expect(stepsOf(picture("ab", ranges))).toEqual(["small b"]);
  });

  test("a second resource is balanced although requests are even", () => {
    const ranges = [
      ...["1", "2"].map((id) => range(id, "a", [5, 100])),
      range("3", "a", [90, 0]),
      range("4", "b", [100, 0]),
    ];
    expect(stepsOf(picture("ab", ranges))).toEqual(["1 b"]);
  });

  test("a stuck range or node blocks no other", () => {
    const ranges = [
      ...["1", "2"].map((id) => range(id, "a", [100], { isBusy: true })),
      range("3", "b", [80], { mayGoTo: () => false }),
      range("4", "b", [80]),
    ];
    expect(stepsOf(picture("abcd", ranges, { movesUnderWay: 2 }))).toEqual(["4 c"]);
  });

  test("a plan that runs out of effort leaves the other nodes to the next", () => {
    const ranges = ["a", "b"].flatMap((id) =>
      [1, 2].map((at) => range(id + at, id, [id === "a" ? 100 : 80], { isBusy: id === "a" })),
    );
    const tired = () => ({
      ...picture("abcd", ranges),
      effort: { spent: LOAD_TUNING.effortMax - 1 },
    });
    const { progress, steps } = planByLoad(tired());
    expect(steps.filter(({ kind }) => kind === "handOver")).toEqual([]);
    expect(stepsOf({ ...tired(), progress })).toEqual(["b1 c"]);
  });

  test.each([NaN, Infinity, -5, 1e308])("a node with a load of %d is left out", (bad) => {
    const ranges = [
      ...["1", "2"].map((id) => range(id, "a", [100])),
      ...["3", "4"].map((id) => range(id, "b", [bad])),
    ];
    expect(stepsOf(picture("abc", ranges))).toEqual(["1 c"]);
    expect(planByLoad(picture("abc", ranges)).nodes).toEqual([
      { nodeId: "a", before: 2, after: 1, limitUsed: 0 },
      { nodeId: "c", before: 0, after: 1, limitUsed: 0 },
    ]);
  });

  test("a large range splits, and old cold neighbours merge", () => {
    const ranges = Array.from({ length: 17 }, (_, at) =>
      range(`${at}`, "a", [at < 2 ? 0 : 100], { bytes: at === 5 ? 2 * GIB : 1 }),
    );
    expect(stepsOf(picture("a", ranges, { splitBytes: GIB }))).toEqual(["5 split"]);
    expect(stepsOf(picture("a", ranges))).toEqual(["0 merge"]);
    expect(
      stepsOf(picture("a", ranges.with(1, range("1", "a", [0], { ageMs: 0, bytes: 1 })))),
    ).toEqual([]);
  });

  test("a range of unknown size is merged only where sizes play no part", () => {
    const ranges = Array.from({ length: 17 }, (_, at) => range(`${at}`, "a", [at < 2 ? 0 : 100]));
    expect(stepsOf(picture("a", ranges))).toEqual(["0 merge"]);
    expect(stepsOf(picture("a", ranges, { splitBytes: GIB }))).toEqual([]);
    expect(stepsOf(picture("a", ranges.with(0, range("0", "a", [0], { bytes: 1 }))))).toEqual([]);
  });

  test("keeps every rule and budget, and never raises the peak", async () => {
    const id = fc.constantFrom("a", "b", "c", "d", "e");
    const anyRange = fc.record({
      nodeId: id,
      mean: fc.tuple(fc.nat(500), fc.nat(500)),
      allowed: fc.array(id),
      isBusy: fc.boolean(),
      residentMs: fc.nat(4 * LOAD_TUNING.residenceMs),
      copyBytes: fc.nat(GIB),
    });
    const anyNode = fc.record({ nodeId: id, capacity: fc.nat(3), isSteady: fc.boolean() });
    const anyNodes = fc.uniqueArray(anyNode, { selector: (node) => node.nodeId, minLength: 2 });
    let moveCount = 0;
    const anyRanges = fc.array(anyRange, { maxLength: 60, size: "max" });
    const property = fc.property(anyRanges, anyNodes, fc.nat(8), (rows, nodes, movesUnderWay) => {
      const ranges = rows.map(({ allowed, mean, nodeId, ...more }, at) =>
        range(`${at}`, nodeId, mean, {
          ...more,
          mayGoTo: (to) => allowed.some((one) => one === to),
        }),
      );
      const plan = planByLoad(picture("", ranges, { nodes, movesUnderWay }));
      const moves = plan.steps.filter((step) => "toNodeId" in step);
      const rangeOf = (rangeId: string) => there(ranges[Number(rangeId)]);
      moveCount += moves.length;
      for (const { rangeId, toNodeId } of moves) {
        const moved = rangeOf(rangeId);
        expect(moved.mayGoTo(toNodeId) && !moved.isBusy).toBe(true);
        expect(nodes.find(({ nodeId }) => nodeId === toNodeId)?.isSteady).toBe(true);
        expect(moved.residentMs).toBeGreaterThanOrEqual(LOAD_TUNING.residenceMs);
      }
      expect(new Set(plan.steps.map((step) => step.rangeId)).size).toBe(plan.steps.length);
      expect(moves.length + movesUnderWay).toBeLessThanOrEqual(LOAD_TUNING.movesMax);
      expect(sum(moves.map((move) => rangeOf(move.rangeId).copyBytes))).toBeLessThanOrEqual(GIB);
      const peak = (when: "before" | "after") => Math.max(...plan.nodes.map((node) => node[when]));
      expect(peak("after")).toBeLessThanOrEqual(peak("before"));
    });
    await fc.assert(property, { numRuns: 500 });
    expect(moveCount).toBeGreaterThan(20);
  });
});
