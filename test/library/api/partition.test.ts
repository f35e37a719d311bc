// Partition numbers through splits, merges, shard splits and restores.
import { expect, test } from "vitest";
import { partitionOf } from "../../../src/library/work/worker.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import type { KeyspaceRecord } from "../../../src/common/wire/api.ts";
import { splitShard, STOPPED } from "../../directory/backup/operator.ts";
import { backupOf, restore } from "../../directory/backup/support.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";

const RANGES = { partitions: undefined, splitAt: ["g", "m", "t"], placement: "manual" } as const;

async function recordOf(placed: VirtualNodes): Promise<KeyspaceRecord> {
  return there((await placed.run(placed.client.keyspaces.listKeyspaces({}))).keyspaces[0]);
}

async function numbers(placed: VirtualNodes, earlier?: KeyspaceRecord): Promise<string> {
  const record = earlier ?? (await recordOf(placed));
  return (await placed.ranges())
    .map(({ descriptor }) => partitionOf(record, descriptor) ?? "-")
    .join("");
}

async function merge(placed: VirtualNodes, at: number): Promise<void> {
  const ranges = await placed.ranges();
  const [left, right] = [there(ranges[at]).descriptor, there(ranges[at + 1]).descriptor];
  const request = { group: left.group, left: expectedOf(left), right: expectedOf(right) };
  await placed.run(placed.client.ownership.mergeRanges(request));
}

async function restored(placed: VirtualNodes): Promise<VirtualNodes> {
  await restore(placed.cluster, await backupOf(placed.cluster), STOPPED);
  return new VirtualNodes({}, placed);
}

test.each([{ partitions: 4 }, RANGES])(
  "%j outlasts a shard split and a restore",
  async (options) => {
    const placed = await VirtualNodes.with([], options);
    expect(await numbers(placed)).toBe("0123");
    await splitShard(placed, 2);
    expect(await numbers(await restored(placed))).toBe("0123");
  },
);

test("a split ends the numbering until it is undone, and no number is shared", async () => {
  const placed = await VirtualNodes.with([], RANGES);
  const before = await recordOf(placed);
  const range = there((await placed.ranges())[1]).descriptor;
  const split = { group: range.group, range: expectedOf(range), splitKey: utf8ToBytes("h") };
  await placed.run(placed.client.ownership.splitRange(split));
  expect([await numbers(placed), await numbers(placed, before)]).toEqual(["-----", "01-23"]);
  await merge(placed, 1);
  expect(await numbers(placed)).toBe("0123");
});

test.each([0, 2])(
  "a merge at range %i ends it, and a newly defined map has it again",
  async (at) => {
    const before = await VirtualNodes.with([], RANGES);
    await merge(before, at);
    const placed = await restored(before);
    expect(await numbers(placed)).toBe("---");
    await placed.run(
      placed.client.keyspaces.defineRanges({ keyspace: "kv", splitKeys: [utf8ToBytes("k")] }),
    );
    expect(await numbers(placed)).toBe("01");
  },
);
