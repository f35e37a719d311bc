import { expect, test } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import { CHANGE_MS, type ChangingCluster, MemberChanges } from "./member-changes.ts";

const HEALED_AT_MS = 60_000;
const COMMAND_MS = 5_000;
const SEEDS = Array.from({ length: 40 }, (_, seed) => seed);

/** Notes what is done to it. Its commands fail until there were enough of them. */
class FakeCluster implements ChangingCluster {
  ids: readonly number[] = [1, 2, 3];
  spares = 3;
  nowMs = 0;
  failuresLeft = 0;
  readonly acts: string[] = [];

  get hasSpare(): boolean {
    return this.spares > 0;
  }

  startSpare(): Promise<{ id: number; grpc: string } | undefined> {
    if (this.spares === 0) return Promise.resolve(undefined);
    this.spares--;
    const id = Math.max(...this.ids) + 1;
    this.ids = [...this.ids, id];
    this.acts.push(`start ${id}`);
    return Promise.resolve({ id, grpc: `host:${id}` });
  }

  retire(id: number): Promise<void> {
    this.ids = this.ids.filter((other) => other !== id);
    this.acts.push(`retire ${id}`);
    return Promise.resolve();
  }

  operate(args: readonly string[]): Promise<string | undefined> {
    this.nowMs += COMMAND_MS;
    this.acts.push(args.join(" "));
    return Promise.resolve(this.failuresLeft-- > 0 ? "exit 4: no leader" : undefined);
  }
}

function changesOf(cluster: FakeCluster): MemberChanges {
  return new MemberChanges({
    cluster,
    healedAtMs: HEALED_AT_MS,
    say: () => {},
    nowMs: () => cluster.nowMs,
    sleep: (ms) => {
      cluster.nowMs += ms;
      return Promise.resolve();
    },
  });
}

test("a replacement is one command, and the old server ends before it or after it", async () => {
  const orders = new Set<string>();
  for (const seed of SEEDS) {
    const cluster = new FakeCluster();
    const changes = changesOf(cluster);
    await changes.replace(2, Prng.fromSeed(seed));
    expect(cluster.ids).toEqual([1, 3, 4]);
    expect(changes.completed).toEqual(new Map([["server replaced", 1]]));
    orders.add(cluster.acts.join(", "));
  }
  expect(orders).toEqual(
    new Set(["retire 2, start 4, replace 2 host:4", "start 4, replace 2 host:4, retire 2"]),
  );
});

test("a command that fails is run again as it is, until it is done", async () => {
  const cluster = new FakeCluster();
  cluster.failuresLeft = 3;
  const changes = changesOf(cluster);
  await changes.replace(1, Prng.fromSeed(1));
  expect(cluster.acts.filter((act) => act === "replace 1 host:4")).toHaveLength(4);
  expect(changes.violations).toEqual([]);
});

test("a change that is not through in time after the healing is a violation with its last word", async () => {
  const cluster = new FakeCluster();
  cluster.failuresLeft = Number.POSITIVE_INFINITY;
  const changes = changesOf(cluster);
  await changes.replace(1, Prng.fromSeed(1));
  const what = `cluster replace 1 host:4: not done ${CHANGE_MS} ms after the healing`;
  expect(changes.violations).toEqual([{ check: "members", what: `${what}: exit 4: no leader` }]);
  expect(changes.completed.size).toBe(0);
  expect(cluster.nowMs).toBeGreaterThan(HEALED_AT_MS + CHANGE_MS);
});

test("growing by one and shrinking by one are two changes", async () => {
  const cluster = new FakeCluster();
  const changes = changesOf(cluster);
  await changes.addAndRemove(3, Prng.fromSeed(1));
  expect(cluster.acts).toEqual(["start 4", "add host:4 --voter", "remove 3", "retire 3"]);
  expect(changes.completed).toEqual(
    new Map([
      ["server added", 1],
      ["server removed", 1],
    ]),
  );
});

test("there is one change at a time, and the next one is for those who are there then", async () => {
  for (const seed of SEEDS) {
    const cluster = new FakeCluster();
    const changes = changesOf(cluster);
    const prng = Prng.fromSeed(seed);
    await Promise.all([changes.addAndRemove(2, prng), changes.replace(2, prng)]);
    expect(cluster.acts.slice(0, 4)).toEqual([
      "start 4",
      "add host:4 --voter",
      "remove 2",
      "retire 2",
    ]);
    expect(cluster.acts.filter((act) => act.startsWith("replace 2"))).toEqual([]);
    expect(cluster.ids).toHaveLength(3);
  }
});

test("nothing begins without a spare, or when it could not be through in time", async () => {
  const cluster = new FakeCluster();
  const changes = changesOf(cluster);
  cluster.spares = 0;
  expect(await changes.replace(1, Prng.fromSeed(1))).toBeUndefined();
  cluster.spares = 1;
  cluster.nowMs = HEALED_AT_MS - 1;
  expect(await changes.addAndRemove(1, Prng.fromSeed(1))).toBeUndefined();
  expect(cluster.acts).toEqual([]);
});

test("no store is harmed before the last one is replaced, nor without a spare", async () => {
  const cluster = new FakeCluster();
  cluster.spares = 2;
  const changes = changesOf(cluster);
  const harm = (id: number) => Promise.resolve(cluster.acts.push(`harm ${id}`) > 0);
  await Promise.all([1, 2, 3].map((id) => changes.replaceHarmed(id, harm, Prng.fromSeed(id))));
  expect(cluster.acts.join(", ")).toBe(
    "harm 1, start 4, replace 1 host:4, retire 1, harm 2, start 5, replace 2 host:5, retire 2",
  );
});

test("one store a round is harmed however late its turn comes, and has its time from then", async () => {
  const cluster = new FakeCluster();
  cluster.nowMs = HEALED_AT_MS + CHANGE_MS;
  cluster.failuresLeft = 1;
  const changes = changesOf(cluster);
  const harm = () => Promise.resolve(true);
  for (const id of [1, 2]) await changes.replaceHarmed(id, harm, Prng.fromSeed(id));
  expect(changes.completed).toEqual(new Map([["server replaced", 1]]));
});

test.each([
  { failures: CHANGE_MS / COMMAND_MS - 1, accused: 0 },
  { failures: CHANGE_MS / COMMAND_MS, accused: 1 },
])("a change has its time from the end of the harm: $failures commands fail", async (expected) => {
  const cluster = new FakeCluster();
  cluster.nowMs = HEALED_AT_MS;
  cluster.failuresLeft = expected.failures;
  const changes = changesOf(cluster);
  const harm = () => Promise.resolve((cluster.nowMs += CHANGE_MS) > 0);
  await changes.replaceHarmed(1, harm, Prng.fromSeed(1));
  expect(changes.violations).toHaveLength(expected.accused);
});
