// Shard splits and shard placement in the root. The harness checks MR12 to MR15 after every entry.
import { expect, test } from "vitest";
import type { GroupId, ReplicaId, Revision, ServerId } from "../../../../src/common/base/brands.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import type { RootCommand } from "../../../../src/directory/machine/root/commands.ts";
import { checkRoot, checkRootDelta, pictureOfRoot } from "../../../sim/invariants/root.ts";
import type { RootState } from "../../../../src/directory/machine/root/state.ts";
import { there } from "../../../kit/there.ts";
import { RootHarness } from "./harness.ts";

const FIRST = 1 as GroupId;
const SERVERS = [
  [1, 2, 3],
  [2, 3, 4],
] as ServerId[][];

function ready(generation = 0): RootHarness {
  const root = new RootHarness(generation);
  root.init();
  root.create("kv");
  root.apply({ kind: "markKeyspaceReady", keyspaceId: 1 });
  return root;
}

function plan(key: number, parent = FIRST): RootCommand {
  const child = { serverIds: there(SERVERS[0]), firstRevision: 1e9 as Revision };
  return { kind: "planSplit", parent, keyspaceId: 1, startKey: Uint8Array.of(key), ...child };
}

function place(
  { revision: asOf }: RootState,
  group: GroupId,
  serverIds = there(SERVERS[0]),
): RootCommand {
  return { kind: "placeShard", group, serverIds, isPinned: true, asOf };
}

function randomStep(state: RootState, prng: Prng): RootCommand {
  const group = prng.pick(there(state.cluster).shardGroups);
  const child = prng.chance(0.8) ? state.lastGroup : group;
  const placedRevision = state.shardPlacements.get(group)?.revision ?? state.revision;
  const members = { replicaIds: [], lastReplicaId: 4 as ReplicaId, term: 1 };
  return prng.pick<RootCommand>([
    plan(prng.nextUint32() % 256, group),
    { kind: "commitSplit", child },
    { kind: "switchSplit", child },
    { kind: "finishSplit", child },
    { kind: "abandonSplit", child, why: "" },
    place(state, group, prng.pick(SERVERS)),
    { kind: "settleShard", group, placedRevision, members },
  ]);
}

test("steps of splits and moves keep the invariants in any order, also late and twice", () => {
  let splits = 0;
  for (let seed = 0; seed < 30; seed++) {
    const [root, prng] = [ready(), Prng.fromSeed(seed)];
    for (let step = 0; step < 400; step++) root.apply(randomStep(root.machine.state, prng));
    splits += there(root.machine.state.keyspaces.get(1)).spans.length - 1;
  }
  expect(splits).toBeGreaterThan(30);
});

test.each<[string, (state: RootState) => unknown]>([
  ["MR12", (state) => (state.split = { ...there(state.split), phase: "switched" })],
  ["MR13", (state) => (state.split = undefined)],
  ["MR14", ({ shardPlacements: all }) => all.set(FIRST, there(all.get(2 as GroupId)))],
  ["MR15", (state) => state.shardPlacements.clear()],
])("%s notices a state that breaks it", (name, damage) => {
  const root = ready();
  const { state } = root.machine;
  root.apply(place(state, 2 as GroupId));
  root.apply(plan(7));
  root.apply({ kind: "commitSplit", child: state.lastGroup });
  const before = pictureOfRoot(state);
  root.noop();
  damage(state);
  expect(() => {
    checkRoot(state);
    checkRootDelta(before, state);
  }).toThrow(name);
});

test.each([
  [3, 9, 9_000, "splitPlanned"],
  // A server of 0.2.0 refuses this entry, so every replica and every replay must.
  [3, 10, 10_000, "refused"],
  [4, 10, 10_000, "splitPlanned"],
  [4, 511, 511_000, "splitPlanned"],
  [4, 511, 520_000, "refused"],
  [4, 0, 9_999, "refused"],
])(
  "at version %i in generation %i, a split after group %i: %s",
  (version, generation, lastGroup, kind) => {
    const root = ready(generation);
    Object.assign(root.machine.state, { version, lastGroup });
    expect(root.apply(plan(7)).result.kind).toBe(kind);
  },
);
