// Nodes that do not keep state, as those of release 0.6.0, and a keyspace that has it.
import { expect, test } from "vitest";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { there } from "../../../kit/there.ts";
import { byCode } from "../../../kit/virtual/nodes.ts";
import { MoverWorld } from "../../../library/replication/world.ts";
import { keepState } from "./keepers.ts";

const ALL = { keyspaces: "all" } as const;

/** Node "old" does not keep state, and serves all keyspaces. */
async function withOldNode(replicas = 1) {
  const world = new MoverWorld();
  const lacking = new Set(["old"]);
  const { directory } = keepState(world.cadastre.client, lacking);
  await world.keyspace({ state: true, data: "local", partitions: 4, placement: "auto", replicas });
  await world.cadastre.ensureKeyspace("other", { placement: "manual" });
  await world.start("old", ALL);
  const holders = async () => {
    const ids = (await world.ranges()).flatMap(({ owner, replicas }) => [owner ?? [], replicas]);
    return [...new Set(ids.flat().map(({ nodeId }) => nodeId))].toSorted(byCode).join();
  };
  return {
    world,
    lacking,
    holders,
    problems: async () => (await directory.getVerdict({})).problems,
  };
}

test("one that names the keyspace is refused, and may serve others", async () => {
  const { lacking, world } = await withOldNode();
  lacking.add("x");
  await expect(world.start("x")).rejects.toThrow(
    "storage node x cannot serve keyspace kv, which has state and needs the ready store",
  );
  await world.start("x", { keyspaces: ["other"] });
});

test("the planner gives it no range and no copy, also in a failover, and says why", async () => {
  const { holders, problems, world } = await withOldNode(3);
  await world.pass(20_000);
  expect(await holders()).toBe("");
  const unowned = (await problems()).find(({ kind }) => kind === "rangesUnowned");
  expect(unowned?.cause).toContain("old has not registered with a store that keeps state");
  for (const id of "abc") await world.start(id, ALL);
  await world.inSync(3);
  await world.kill("a");
  await world.pass(60_000);
  expect(await holders()).toMatch(/^(a,)?b,c$/);
  expect(world.node("b").ranges().length + world.node("c").ranges().length).toBe(4);
});

test("grants to it, alone or in a batch, and a move to it are refused", async () => {
  const { holders, world } = await withOldNode();
  const { ownership } = world.cadastre.client;
  await world.pass(5_000);
  // So many at once share calls of GrantEach.
  const ranges = await world.ranges();
  const grants = Array.from({ length: 16 }, () => ranges)
    .flat()
    .map((range) => {
      const items = [{ ...expectedOf(range), nodeId: "old", incarnation: undefined }];
      return ownership.grant({ group: range.group, items, onlyUnowned: false });
    });
  await Promise.all(
    grants.map((one) => expect(one).rejects.toThrow("which storage node old lacks")),
  );
  await world.start("a");
  await world.until(() => world.node("a").ranges().length === 4);
  await expect(world.ask(world.node("old"), "now")).rejects.toThrow("which storage node old lacks");
  await expect(world.startMove("old")).rejects.toThrow("old lacks the ready store");
  expect(await holders()).toBe("a");
});

test("a node does not inherit state when it is rolled back, and gets some when upgraded", async () => {
  const { lacking, world } = await withOldNode();
  await world.start("a", ALL);
  await world.until(() => world.node("a").ranges().length === 4);
  await world.kill("a");
  lacking.add("a");
  for (const keyspaces of ["all", ["other"]] as const)
    await expect(world.start("a", { keyspaces })).rejects.toThrow("a has served keyspace kv");
  lacking.clear();
  await world.start("a", ALL);
  await world.kill("old");
  await world.start("old", ALL);
  await world.until(() => there(world.nodes.get("old")).ranges().length > 0);
});
