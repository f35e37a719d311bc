import * as fc from "fast-check";
import { expect, test } from "vitest";
import { explain } from "../../../src/directory/balancer/explain/range.ts";
import { Observations } from "../../../src/directory/balancer/observe/observations.ts";
import { plan } from "../../../src/directory/balancer/planner.ts";
import { TUNING } from "../../../src/directory/balancer/tuning.ts";
import type { Revision } from "../../../src/common/base/brands.ts";
import { grantsOf, Model } from "./model.ts";
import { there } from "../../kit/there.ts";

const named = (count: number): string[] => Array.from({ length: count }, (_, at) => `n${at}`);
const spread = (counts: Record<string, number>): number =>
  Math.max(...Object.values(counts)) - Math.min(...Object.values(counts));

/** Of the first keyspace's first range that this node owns, or nobody. */
function reasonOf(model: Model, ownerId?: string): string {
  const view = model.view();
  const range = there(there(model.keyspaces[0]).ranges.find((one) => one.ownerId === ownerId));
  return explain(view, there(view.keyspaces[0]), range).reason;
}

function settled(nodeCount: number, rangeCount: number): Model {
  const model = new Model(...named(nodeCount));
  model.keyspace("k", rangeCount);
  model.settle();
  return model;
}

test("counts differ by at most one, and a joining node causes no more moves than its share", async () => {
  const sizes = [fc.integer({ min: 1, max: 12 }), fc.integer({ min: 1, max: 300 })] as const;
  await fc.assert(
    fc.property(...sizes, (nodeCount, rangeCount) => {
      const model = new Model(...named(nodeCount));
      model.keyspace("k", rangeCount);
      expect(model.settle().map(({ reason }) => reason)).toEqual(Array(rangeCount).fill("assign"));
      expect(spread(model.counts())).toBeLessThanOrEqual(1);
      model.node("new");
      const moves = model.settle();
      expect(moves.every(({ toNodeId }) => toNodeId === "new")).toBe(true);
      expect(moves).toHaveLength(Math.floor(rangeCount / (nodeCount + 1)));
      expect(spread(model.counts())).toBeLessThanOrEqual(1);
      expect(reasonOf(model, there(there(model.keyspaces[0]).ranges[0]).ownerId)).toBe("balanced");
    }),
  );
});

test("from any start, each keyspace ends even and the planner then makes no move", async () => {
  const owners = fc.array(fc.array(fc.nat(4), { minLength: 1, maxLength: 40 }), { maxLength: 5 });
  await fc.assert(
    fc.property(owners, (byKeyspace) => {
      const model = new Model(...named(5));
      for (const [at, ownerIds] of byKeyspace.entries()) {
        for (const [i, range] of model.keyspace(`k${at}`, ownerIds.length).ranges.entries()) {
          Object.assign(range, { ownerId: `n${ownerIds[i]}`, epoch: 1, isAccepted: true });
        }
      }
      model.settle();
      for (const one of model.keyspaces) expect(spread(model.counts(one))).toBeLessThanOrEqual(1);
      expect(model.settle()).toEqual([]);
    }),
  );
});

test("many small keyspaces do not pile up on the first node", () => {
  const model = new Model(...named(4));
  for (const name of named(40)) model.keyspace(name, 1);
  expect(model.settle()).toHaveLength(40);
  expect(model.counts()).toEqual({ n0: 10, n1: 10, n2: 10, n3: 10 });
  model.node("n4");
  expect(model.settle()).toHaveLength(8);
  expect(spread(model.counts())).toBe(0);
});

test("counts follow capacities, and a node that states none counts as the mean", () => {
  const model = new Model("unstated");
  model.node("small", { capacity: 100 });
  model.node("large", { capacity: 300 });
  model.keyspace("k", 60);
  model.settle();
  expect(model.counts()).toEqual({ small: 10, unstated: 20, large: 30 });
});

test("two ranges on one node and none on the other make exactly one move", () => {
  const model = settled(1, 2);
  model.node("new");
  expect([model.settle().length, model.settle().length]).toEqual([1, 0]);
});

test("a range that cannot be divided does not bounce between two nodes", () => {
  const model = settled(2, 3);
  expect(model.counts()).toEqual({ n0: 2, n1: 1 });
  expect(model.settle()).toEqual([]);
});

test("hand-overs under way count as done, and limit new ones", () => {
  const model = settled(1, 200);
  model.node("new");
  const begin = (): number => {
    const moves = grantsOf(model.view());
    for (const { rangeId, toNodeId } of moves) model.find(rangeId).range.successorId = toNodeId;
    return moves.length;
  };
  expect([begin(), begin()]).toEqual([TUNING.balanceMovesMax, 0]);
  const small = settled(1, 10);
  small.node("new");
  for (const range of there(small.keyspaces[0]).ranges.slice(0, 5)) range.successorId = "new";
  expect(grantsOf(small.view())).toEqual([]);
  expect(reasonOf(small, "n0")).toBe("moving");
});

const CRASHING = { state: "sick", crashCount: 3, trialInMs: 1 } as const;

test.each([
  ["has only just joined", { upMs: TUNING.settleMs - 1 }],
  ["keeps crashing", { blame: CRASHING }],
])("balancing gives nothing to a node that %s", (_, state) => {
  const model = settled(2, 12);
  model.node("new", state);
  expect(model.settle()).toEqual([]);
  expect(reasonOf(model, "n0")).toBe("balanceWaits");
  model.node("new", { upMs: TUNING.settleMs, blame: undefined });
  expect(reasonOf(model, "n0")).toBe("balancing");
  expect(model.settle()).toHaveLength(4);
});

test("a range that has just moved stays for the residence time", () => {
  const model = new Model("a");
  model.keyspace("k", 4);
  model.step();
  model.node("b");
  model.age(TUNING.residenceMs - 1);
  expect(model.step()).toEqual([]);
  model.age(1);
  expect(model.step()).toHaveLength(2);
});

test("when many nodes are lost at once, ranges fail over but are not balanced", () => {
  const model = settled(4, 24);
  model.kill("n0");
  model.kill("n1");
  model.lostNodeCount = 2;
  expect(model.settle().map(({ reason }) => reason)).toEqual(Array(12).fill("failover"));
  model.node("new");
  expect(model.settle()).toEqual([]);
  model.lostNodeCount = 0;
  expect(model.settle()).toHaveLength(8);
});

test("a crashing node gets unowned ranges only if no other node can", () => {
  const model = new Model("steady");
  model.node("crashing", { blame: CRASHING });
  model.keyspace("k", 4);
  model.settle();
  expect(model.counts()).toEqual({ steady: 4, crashing: 0 });
  model.kill("steady");
  model.settle();
  expect(model.counts()).toEqual({ steady: 0, crashing: 4 });
});

test("a range waits for its last owner, and returns only to the same data directory", () => {
  const model = new Model("a", "b");
  model.keyspace("k", 4, { reassignAfterMs: 1_000 });
  model.settle();
  model.kill("a");
  model.age(999);
  expect([model.step(), reasonOf(model)]).toEqual([[], "awaitingOwner"]);
  model.node("a", { health: "up", upMs: 0 });
  expect(model.step().map(({ reason, toNodeId }) => `${reason} ${toNodeId}`)).toEqual([
    "return a",
    "return a",
  ]);
  model.kill("a");
  model.node("a", { health: "up", dataUuid: "another" });
  expect(model.step().map(({ reason }) => reason)).toEqual(["failover", "failover"]);
  model.kill("a");
  model.age(1_000);
  expect(model.step().map(({ toNodeId }) => toNodeId)).toEqual(["b", "b"]);
});

test("local data is never failed over, balanced or drained", () => {
  const model = new Model("a");
  model.keyspace("k", 4, { hasLocalData: true });
  model.settle();
  model.node("b");
  model.node("a", { isDraining: true });
  expect([model.settle(), reasonOf(model, "a")]).toEqual([[], "localData"]);
  model.kill("a");
  expect([model.settle(), reasonOf(model)]).toEqual([[], "awaitingData"]);
  model.node("a", { health: "up", isDraining: false, dataUuid: "an empty disk" });
  expect(model.settle()).toEqual([]);
  model.node("a", { dataUuid: "uuid-a" });
  model.settle();
  expect(model.counts()).toEqual({ a: 4, b: 0 });
});

test("only nodes that serve the keyspace and have its labels get ranges", () => {
  const ssd = { name: "disk", value: "ssd" };
  const model = new Model("plain");
  model.node("elsewhere", { labels: [ssd], keyspaces: ["other"] });
  model.node("silent", { labels: [ssd], health: "silent" });
  model.keyspace("k", 4, { requiredLabels: [ssd] });
  expect([model.settle(), reasonOf(model)]).toEqual([[], "noEligibleNode"]);
  model.node("a", { labels: [ssd], keyspaces: ["other", "k"] });
  model.settle();
  expect(model.counts()["a"]).toBe(4);
  model.node("a", { labels: [{ ...ssd, value: "hdd" }] });
  expect([model.settle(), reasonOf(model, "a")]).toEqual([[], "noEligibleNode"]);
  model.node("plain", { labels: [ssd] });
  expect(model.settle().map(({ reason }) => reason)).toEqual(Array(4).fill("rules"));
});

test("unowned ranges come before draining, and both before balance", () => {
  const model = settled(3, 9);
  model.kill("n0");
  model.node("n1", { isDraining: true });
  model.node("new");
  model.age(TUNING.residenceMs);
  const reasons = model.step().map(({ reason }) => reason);
  expect(reasons.join(" ")).toBe("failover failover failover drain drain drain");
});

test("with thousands of nodes a plan does less, and every keyspace still gets its turn", () => {
  const model = new Model(...named(5_000));
  for (const name of named(25)) model.keyspace(name, 4);
  const sizes = Array.from({ length: 6 }, () => model.step().length);
  expect(Math.max(...sizes)).toBe(TUNING.comparisonsMax / 5_000);
  expect(model.counts()["nobody"]).toBeUndefined();
});

test("a large fleet is given its first ranges several at a time, and ends even", () => {
  const model = new Model(...named(500));
  model.keyspace("kv", 20_000);
  let batchCount = 0;
  for (let steps = model.step(); steps.length > 0; steps = model.step()) {
    expect(steps.every(({ reason }) => reason === "assign")).toBe(true);
    expect(steps.some((one, at) => one.toNodeId === steps[at + 1]?.toNodeId)).toBe(false);
    batchCount += new Set(steps.map(({ toNodeId }) => toNodeId)).size;
  }
  expect(batchCount).toBeLessThan(20_000 / 4);
  expect(new Set(Object.values(model.counts()))).toEqual(new Set([40]));
});

test("a new map goes to few nodes, each with its whole share, and holds back balancing", () => {
  const model = new Model(...named(500));
  model.keyspace("kv", 1_000);
  const draft = plan(model.view());
  const nodeIds = new Set(draft.steps.map((step) => "toNodeId" in step && step.toNodeId));
  expect([draft.steps.length, nodeIds.size, draft.isCalm("other")]).toEqual([400, 200, false]);
});

test("balancing takes short turns, and evens out the totals only after a whole sweep", () => {
  const model = new Model("first");
  for (const name of named(100)) model.keyspace(name, 1);
  model.settle();
  for (const nodeId of named(99)) model.node(nodeId);
  model.age(TUNING.residenceMs);
  const sweep = { evenCount: 0 };
  const turn = (number: number) => plan(model.view(), { number, sweep }).steps.length;
  expect([turn(0), sweep.evenCount]).toEqual([0, TUNING.pairsMax / 100]);
  expect(turn(1)).toBeGreaterThan(0);
});

test("a node counts as lost only within the window, and until it is back", () => {
  const seen = new Observations();
  seen.notePresent(["a", "b"], 0);
  seen.notePresent([], 10);
  seen.notePresent(["b"], 9 + TUNING.lossWindowMs);
  expect([seen.wasJustLost("a"), seen.wasJustLost("b")]).toEqual([true, false]);
  seen.notePresent(["b"], 10 + TUNING.lossWindowMs);
  expect(seen.wasJustLost("a")).toBe(false);
});

test("the age of a revision is never overstated, however many are observed", () => {
  const seen = new Observations();
  for (let at = 1; at <= 20_000; at++) seen.noteRevision(at as Revision, at);
  for (let at = 1; at <= 20_000; at += 97) {
    expect(seen.ageMs(at as Revision, 20_000)).toBeLessThanOrEqual(20_000 - at);
  }
  expect(seen.ageMs(19_000 as Revision, 20_000)).toBe(1_000);
  expect(seen.ageMs(1 as Revision, 20_000)).toBeGreaterThan(10_000);
});
