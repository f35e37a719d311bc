// Suggestions about storage nodes, grants and moves.
import { expect } from "vitest";
import { MemoryStore } from "../../../src/testing/index.ts";
import { Operator } from "../placement/operator.ts";
import { type Desk, LEASE_END_MS, type Scenario } from "./desk.ts";

const EXPLAIN = "explain range RANGE";

/** `Operator` is the one stage on which `node run` has a data directory. */
async function expectNodeStarts(desk: Desk, line: (rangeId: string) => string): Promise<void> {
  const operator = new Operator();
  for (const name of ["kv", "other"]) await operator.must(`keyspace create ${name}`);
  const { stderr, stdout } = await operator.run(line(await operator.firstRangeId("kv")));
  const command = desk.commandIn(stdout + stderr).replace("NAME", "kv");
  const [, , id = "", ...flags] = command.split(" ");
  await operator.startBare(id, ...flags);
  await operator.must(`grant --keyspace kv --all --to ${id}`);
  expect(await operator.owners("kv")).toEqual([id]);
}

/** Node a, which owns the one range, is restarted on an empty store. */
async function replaceStore(desk: Desk, placement: string): Promise<void> {
  await desk.keyspace(`--placement ${placement}`, "a");
  await desk.placed.kill("a");
  await desk.join("a");
  await desk.placed.pass(LEASE_END_MS);
  await desk.expectServed({});
}

async function joinOnNewDisk({ placed }: Desk, id: string): Promise<string> {
  const options = { dataDir: "new", mover: new MemoryStore(), waitMs: 0 };
  return await placed.join(id, options).then(() => "", String);
}

export const NODE_SCENARIOS: readonly Scenario[] = [
  {
    kind: "node run --data-dir --keyspace",
    claim: "node list without a node: one starts",
    play: (desk) => expectNodeStarts(desk, () => "node list"),
  },
  {
    kind: "node run --data-dir --keyspace",
    claim: "explain range without a node: one starts that may own it",
    play: (desk) => expectNodeStarts(desk, (rangeId) => `explain range ${rangeId}`),
  },
  {
    kind: "node list",
    claim: "an unknown node: it shows the known ones",
    async play(desk) {
      await desk.keyspace("", "owner-1");
      expect(await desk.follow(await desk.read("node show unheard-of"))).toContain("owner-1");
    },
  },
  {
    kind: "grant --all --keyspace --to",
    claim: "keyspace create: the node serves the ranges",
    async play(desk) {
      await desk.join("NODE");
      await desk.follow(await desk.read("keyspace create kv --split-at m"));
      await desk.expectServed({ NODE: 2 });
    },
  },
  {
    kind: "grant --keyspace --range --to",
    claim: "explain range of an unowned range: it gets an owner",
    async play(desk) {
      await desk.keyspace("");
      await desk.join("a");
      await desk.follow(await desk.read(EXPLAIN));
      await desk.expectServed({ a: 1 });
    },
  },
  {
    kind: "grant --hand-over --keyspace --range --to",
    claim: "explain range of an owned range: it moves now",
    async play(desk) {
      await desk.keyspace("--data none --lease 10m", "a", "NODE");
      await desk.follow(await desk.read(EXPLAIN));
      await desk.expectServed({ NODE: 1 });
    },
  },
  {
    kind: "grant --range --withdraw",
    claim: "explain range of a range with a successor: it stays",
    async play(desk) {
      await desk.keyspace("--data none", "a", "b");
      await desk.must("grant --range RANGE --to b");
      await desk.follow(await desk.read(EXPLAIN));
      await desk.placed.pass(LEASE_END_MS);
      await desk.expectServed({ a: 1 });
    },
  },
  {
    kind: "grant --hand-over",
    claim: "a drain that leaves a manual range: the range moves",
    async play(desk) {
      await desk.keyspace("--data none", "a", "b");
      await desk.follow(await desk.read("node drain a"), "--range RANGE --to b");
      await desk.expectServed({ b: 1 });
    },
  },
  {
    kind: "grant",
    claim: "etcd's put: the node serves the range",
    async play(desk) {
      await desk.keyspace("");
      await desk.join("a");
      await desk.follow(await desk.read("put"), "--range RANGE --to a");
      await desk.expectServed({ a: 1 });
    },
  },
  {
    kind: "node drain",
    claim: "explain range with automatic placement: all ranges leave the node",
    async play(desk) {
      await desk.keyspace("--data none --placement auto", "a");
      await desk.join("b");
      await desk.follow(await desk.read(EXPLAIN));
      await desk.expectServed({ b: 1 });
    },
  },
  {
    kind: "node undrain",
    claim: "status with a drained node: it serves again",
    async play(desk) {
      await desk.keyspace("--split-at m --data none --placement auto", "a", "b");
      await desk.must("node drain a --wait");
      await desk.lose("a");
      await desk.join("a");
      await desk.placed.pass(LEASE_END_MS);
      await desk.follow(await desk.read("status"));
      await desk.expectServed({ a: 1, b: 1 });
    },
  },
  {
    kind: "node remove",
    claim: "status with a dead node: the problem ends",
    async play(desk) {
      await desk.keyspace("--split-at m --data none --placement auto", "a", "b");
      await desk.lose("a");
      await desk.follow(await desk.read("status"));
      expect(await desk.read("status")).not.toContain("is down");
    },
  },
  {
    kind: "node remove",
    claim: "an id that is bound to a lost disk: the id is free",
    async play(desk) {
      await desk.keyspace("--replicas 2 --min-in-sync 1 --placement auto", "a", "b");
      await desk.placed.pass(LEASE_END_MS);
      await desk.lose("a");
      await desk.follow(await joinOnNewDisk(desk, "a"));
      expect(await joinOnNewDisk(desk, "a")).toBe("");
    },
  },
  {
    kind: "node remove --accept-data-loss --yes",
    claim: "explain range of a dead node's only copy: another node serves the range",
    async play(desk) {
      await desk.keyspace("--placement auto", "a");
      await desk.join("b");
      await desk.lose("a");
      await desk.follow(await desk.read(EXPLAIN));
      await desk.expectServed({ b: 1 });
    },
  },
  {
    kind: "node re-onboard --range --yes",
    claim: "explain range of a range that was given up: the node serves it",
    async play(desk) {
      await replaceStore(desk, "manual");
      await desk.follow(await desk.read(EXPLAIN));
      await desk.expectServed({ a: 1 });
    },
  },
  {
    kind: "node re-onboard",
    claim: "status with a replaced store: the node serves again",
    async play(desk) {
      await replaceStore(desk, "auto");
      await desk.confirm(await desk.read("status"));
      await desk.expectServed({ a: 1 });
    },
  },
  {
    kind: "release",
    claim: "etcd's del: the range has no owner",
    async play(desk) {
      await desk.keyspace("--data none", "a");
      await desk.placed.kill("a");
      await desk.follow(await desk.read("del"), "--node a --all --yes");
      expect((await desk.placed.ranges())[0]?.descriptor).toMatchObject({ owner: undefined });
    },
  },
  {
    kind: "explain range",
    claim: "explain range of a range with data: it explains the same range",
    async play(desk) {
      await desk.keyspace("", "a");
      expect(await desk.follow(await desk.read(EXPLAIN))).toContain(desk.values.get("RANGE"));
    },
  },
  {
    kind: "range get",
    claim: "a move from a node without a copy: it lists the copies",
    async play(desk) {
      await desk.keyspace("", "owner-1", "b", "c");
      const message = await desk.read("move start RANGE --from b --to c");
      expect(await desk.follow(message, "RANGE")).toContain("owner-1");
    },
  },
  {
    kind: "move start",
    claim: "a grant to a node without the data: the range moves",
    async play(desk) {
      await desk.keyspace("", "a", "b");
      await desk.follow(await desk.read("grant --range RANGE --to b"), "RANGE --to b");
      await desk.expectServed({ b: 1 });
    },
  },
  {
    kind: "move get",
    claim: "move start: it shows the move",
    async play(desk) {
      await desk.keyspace("", "a", "b");
      const shown = await desk.follow(await desk.read("move start RANGE --to b"));
      expect(shown).toContain(desk.values.get("RANGE"));
    },
  },
  {
    kind: "move reverse",
    claim: "a move that settles: the range goes back",
    async play(desk) {
      await desk.keyspace("", "a", "b");
      const message = await desk.read("move start RANGE --to b --wait");
      await desk.expectServed({ b: 1 });
      await desk.follow(message);
      await desk.expectServed({ a: 1 });
    },
  },
  {
    kind: "move list",
    claim: "an unknown move: it shows the known ones",
    async play(desk) {
      await desk.keyspace("", "a", "b");
      const moveId = await desk.field("moveId", "move start RANGE --to b");
      expect(await desk.follow(await desk.read("move get 999999"))).toContain(moveId);
    },
  },
  {
    kind: "balancer pause",
    claim: "balancer spread: the ranges stay where they were put",
    async play(desk) {
      await desk.keyspace("--data none --placement auto", "a", "b", "c");
      const message = await desk.read(
        "balancer spread --keyspace kv --span a..z --at g,m --to a,b",
      );
      await desk.follow(message, "--for 1h");
      await desk.placed.pass(5_000);
      const counts = desk.placed.counts();
      await desk.placed.pass(120_000);
      expect(desk.placed.counts()).toEqual(counts);
    },
  },
];
