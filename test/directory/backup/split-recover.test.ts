// Recovery from survivors whose groups are at different steps of shard splits, on virtual time.
import { expect, test, vi } from "vitest";
import { BackupError } from "../../../src/directory/backup/errors.ts";
import { beginGeneration } from "../../../src/directory/backup/generation.ts";
import { survivingImageOf } from "../../../src/directory/backup/load.ts";
import { generationOf, type GroupId, type Revision } from "../../../src/common/base/brands.ts";
import { bytesToUtf8, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { checkRoot } from "../../sim/invariants/root.ts";
import { RootMachine } from "../../../src/directory/machine/root/machine.ts";
import { checkShard } from "../../sim/invariants/shard.ts";
import { ShardMachine } from "../../../src/directory/machine/shard/machine.ts";
import { hasWholeSpan } from "../../../src/directory/machine/shard/split/child.ts";
import { ROOT, SHARD } from "../../kit/virtual/cluster.ts";
import { there } from "../../kit/there.ts";
import { Disaster } from "./disaster.ts";
import { expected, give, localOnA, splitShard } from "./operator.ts";
import { diskOf, nextOf, ONE } from "./support.ts";

type Machine = RootMachine | ShardMachine;

function copyOf<M extends Machine>(machine: M): M {
  const generation = generationOf(machine.revision);
  const copy =
    machine.group === ROOT
      ? new RootMachine(generation)
      : new ShardMachine(machine.group, generation);
  const loader = copy.beginRestore();
  const cut = machine.openCut();
  for (let piece = cut.next(); piece; piece = cut.next()) loader.accept(piece);
  cut.close();
  expect(loader.finish()).toEqual({ ok: true });
  return copy as M;
}

function stepOf({ state }: Machine): string {
  if ("split" in state) return `${state.lastGroup} ${state.split?.phase ?? "idle"}`;
  if (state.inbound) return hasWholeSpan(state) ? "filled" : "copying";
  if (state.outbound) return "fenced";
  if (state.seal) return "sealed";
  return state.handedOn.length > 0 ? "ended" : "open";
}

/** Each group's first state at each step, while shard 1 splits at "g" and its child at "t". */
async function statesOfTwoSplits(): Promise<Map<string, Machine>[]> {
  const placed = await localOnA();
  const states = [0, 1, 2, 3].map(() => new Map<string, Machine>());
  const keep = (machine: Machine): void => {
    const steps = there(states[machine.group]);
    const isNew = !steps.has(stepOf(machine));
    if (isNew) steps.set(stepOf(machine), copyOf(machine));
  };
  const { root, shards } = placed.cluster.core(ONE).groups;
  for (const { replica } of [root, there(shards.get(SHARD)).access])
    keep(replica.machine as Machine);
  for (const { prototype } of [RootMachine, ShardMachine]) {
    const apply: unknown = Reflect.get(prototype, "apply");
    vi.spyOn(prototype as ShardMachine, "apply").mockImplementation(function (
      this: Machine,
      ...entry
    ) {
      const applied = (apply as ShardMachine["apply"]).call(this, ...entry);
      keep(this);
      return applied;
    });
  }
  for (const [at, key] of ["g", "t"].entries()) {
    const split = { group: (at + 1) as GroupId, range: await expected(placed, at), atOnce: true };
    await placed.run(placed.client.ownership.splitRange({ ...split, splitKey: utf8ToBytes(key) }));
    await splitShard(placed, at + 1);
  }
  vi.restoreAllMocks();
  return states;
}

/** The start keys of the recovered map, after checking it against the shards. */
function recovered(machines: readonly Machine[]): string {
  const image = survivingImageOf(machines.map(copyOf));
  beginGeneration(image, nextOf(image));
  const { state: root } = copyOf(image.root);
  checkRoot(root);
  const held = image.shards.map(copyOf).map(({ group, state }) => {
    checkShard(state);
    expect(root.split ?? state.seal ?? state.inbound ?? state.outbound).toBeUndefined();
    const { ranges } = there(state.keyspaces.get(1));
    for (const { holder } of ranges.values()) expect(holder).toMatchObject({ nodeId: "a" });
    return { ...ranges.span, group };
  });
  expect(held).toEqual(root.keyspaces.get(1)?.spans);
  return held.map(({ startKey }) => bytesToUtf8(startKey)).join();
}

test("every mix of steps gives each key one shard, unless a span is in no surviving copy", async () => {
  const states = await statesOfTwoSplits();
  expect(states.map(({ size }) => size)).toEqual([9, 4, 6, 3]);
  const mixes = states.reduce<string[][]>(
    (before, steps, group) => {
      const own = group > 1 ? ["missing", ...steps.keys()] : [...steps.keys()];
      return before.flatMap((mix) => own.map((step) => [...mix, step]));
    },
    [[]],
  );
  const maps = new Set<string>();
  for (const mix of mixes) {
    const machines = mix.flatMap((step, group) => states[group]?.get(step) ?? []);
    const lost = mix.findIndex(
      (step, group) => ["missing", "copying"].includes(step) && mix[group - 1] === "ended",
    );
    let refusal = "";
    try {
      maps.add(recovered(machines));
    } catch (error) {
      if (!(error instanceof BackupError)) throw new Error(mix.join(), { cause: error });
      refusal = error.message;
    }
    const wanted =
      lost < 0 ? "" : `no surviving server has all ranges of keyspace kv in shard ${lost}`;
    expect({ mix, refusal }).toEqual({ mix, refusal: wanted });
  }
  expect(maps).toEqual(new Set(["", ",g", ",t", ",g,t"]));
}, 120_000);

/** One server does not hear these groups while shard 1 splits, and then is the only one left. */
async function afterMissedSplit(groups: readonly number[]) {
  const disaster = new Disaster(5);
  const survivor = there((await disaster.begin()).at(-1));
  for (const group of groups) disaster.placed.cluster.stall(survivor, group as GroupId);
  await splitShard(disaster.placed, 6);
  disaster.loseAllBut(survivor);
  return { disaster, placed: disaster.placed, survivor };
}

test.each([
  [[], [6, 6]],
  [[1], [6, 6]],
  [
    [1, 2],
    [6, 6],
  ],
  [[0, 1], [12]],
])("a survivor that missed a split in groups %j serves all ranges again", async (groups, sizes) => {
  const { disaster, placed, survivor } = await afterMissedSplit(groups);
  await disaster.recover(survivor);
  const { shards } = await placed.run(placed.client.keyspaces.listShards({}));
  expect(shards.map(({ rangeCount }) => rangeCount)).toEqual(sizes);
  expect(await splitShard(placed, 3)).toBe(1_001);
});

test("a survivor that has given a span away, and lacks the new shard, changes nothing", async () => {
  const { disaster, survivor } = await afterMissedSplit([2]);
  await expect(disaster.ask(survivor)).rejects.toThrow("keyspace kv in shard 2; start another");
  expect(disaster.stores).toEqual([]);
});

/** The survivor misses a split of the range, a change of its owner, and the split of the shard. */
async function ownerBeforeMissedSplit(groups: readonly number[]) {
  const placed = await localOnA({ count: 5 });
  const { client, cluster } = placed;
  const leaders = [await cluster.leader(ROOT), await cluster.leader(SHARD)];
  const survivor = there(cluster.ids.findLast((id) => !leaders.includes(id)));
  const granted = there((await placed.ranges())[0]).descriptor.epoch as number;
  for (const group of groups) cluster.stall(survivor, group as GroupId);
  const key = utf8ToBytes("g");
  const split = { group: SHARD, range: await expected(placed), atOnce: true, splitKey: key };
  await placed.run(client.ownership.splitRange(split));
  await placed.pass(500);
  await give(placed, 1, "b");
  await splitShard(placed, 1);
  const { root, shards } = cluster.core(survivor).groups;
  const all = [root, ...[...shards.values()].map(({ access }) => access)];
  const image = survivingImageOf(all.map(({ replica }) => copyOf(replica.machine as Machine)));
  beginGeneration(image, nextOf(image));
  for (const id of cluster.ids) cluster.crash(id);
  for (const group of groups) cluster.unstall(survivor, group as GroupId);
  for (const id of cluster.ids) cluster.startFrom(id, await diskOf(image, id, cluster.ids));
  await placed.pass(5_000);
  const ownerAt = async (revision: number) => {
    const request = { keyspace: "kv", key, revision: revision as Revision };
    return (await placed.run(client.directory.lookupAt(request))).range.owner?.nodeId;
  };
  return { granted, ownerAt };
}

test("history does not continue in a parent that lost its last entries", async () => {
  const { granted, ownerAt } = await ownerBeforeMissedSplit([1]);
  await expect(ownerAt(granted)).rejects.toMatchObject({ reason: "COMPACTED" });
});

test("history follows a range that the recovery itself had to split", async () => {
  const { granted, ownerAt } = await ownerBeforeMissedSplit([1, 2]);
  expect([await ownerAt(granted - 1), await ownerAt(granted)]).toEqual([undefined, "a"]);
});
