// Route cache failures that must neither spread to other operations nor hide their cause.
import { expect, test } from "vitest";
import type { RouteError } from "../../../../src/library/client/index.ts";
import {
  coldBench,
  LEFT,
  MOVED,
  redirect,
  REFUSED_CONNECTION,
  RoutingBench,
  said,
  warmBench,
} from "./routing-bench.ts";

test("a key that is no token of a keyspace with given tokens fails alone", async () => {
  const world = new RoutingBench();
  world.hashFunction = "given";
  const cache = await world.open();
  const both = Promise.all([world.begin(cache, "abc"), world.begin(cache, "abcdefgh")]);
  expect(await world.run(both)).toMatchObject([{ reason: "INVALID" }, { value: "n1" }]);
  expect(world.lookups.flatMap(({ keys }) => keys)).toHaveLength(1);
});

test.each([LEFT, { ...LEFT, epoch: 7 }, { ...LEFT, epoch: 11 }])(
  "a node whose NOT_OWNER names that same node is left for the directory's answer: %o",
  async (named) => {
    const { cache, world } = await warmBench();
    world.commit({ ...MOVED, epoch: 12 });
    world.nodes = ({ nodeId }) => (nodeId === "n1" ? redirect(named) : undefined);
    expect(await world.ask(cache, "a", { deadlineMs: 1_000 })).toMatchObject({ value: "n2" });
    expect(world.lookups).toHaveLength(1);
  },
);

test("while the directory agrees with such a node, it is asked less and less often", async () => {
  const { cache, world } = await warmBench();
  world.nodes = () => redirect(LEFT);
  const error = (await world.ask(cache, "a", { deadlineMs: 10_000 })) as RouteError;
  expect(error).toMatchObject({ reason: "NOT_OWNER" });
  expect(error.message).not.toContain("directory");
  expect(world.lookups.length).toBeLessThan(6 + 10_000 / 500);
});

test.each([
  ["refuses the request", said("LOST_AUTHORITY"), 5_000],
  ["refuses the request", said("LOST_AUTHORITY"), 1_000],
  ["is dead", REFUSED_CONNECTION, 5_000],
])("when the owner %s and the directory is down, the error says so", async (_, signal, ms) => {
  const { cache, world } = await warmBench();
  world.isUp = false;
  world.nodes = () => signal;
  const error = (await world.ask(cache, "a", { deadlineMs: ms })) as RouteError;
  expect(error.reason).toBe(signal.refusal.reason);
  expect(error.message).toContain("the directory is unavailable");
  expect(error.refusal.metadata["directory"]).toBe("unavailable");
  world.isUp = true;
  await world.clock.advance(10_000);
  const later = (await world.ask(cache, "a", { deadlineMs: ms })) as RouteError;
  expect(later.message).not.toContain("directory");
});

test("an operation that ends while its first lookup is unanswered names the directory", async () => {
  const { cache, world } = await coldBench();
  world.isUp = false;
  const error = (await world.ask(cache, "a", { deadlineMs: 1_000 })) as RouteError;
  expect(error.message).toContain("the directory is unavailable (no answer for");
});
