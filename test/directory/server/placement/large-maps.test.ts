/**
 * Large maps on a virtual cluster: many leases through changes of leaders and owners, and answers
 * that do not fit one message.
 */

import { expect, test } from "vitest";
import { type Bytes, EMPTY_BYTES, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { SLICE_SIZE } from "../../../../src/directory/machine/shard/grants/pacing.ts";
import type { RangeRecord } from "../../../../src/common/wire/api.ts";
import { METHODS } from "../../../../src/common/wire/methods.ts";
import { listRequest, tiles } from "../../../kit/virtual/calls.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { LEASE_MS, VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";
import { watchRequest } from "../../../kit/values.ts";

const MESSAGE_BYTES_MAX = 4 * 1024 * 1024;
const PART_ROWS = 2_000;

function keyOf(at: number, length: number): Bytes {
  return at === 0 ? EMPTY_BYTES : utf8ToBytes(String(at).padStart(8, "0").padEnd(length, "-"));
}

async function importMap(
  placed: VirtualNodes,
  count: number,
  keyLength: number,
  nodeIds: readonly string[] = [],
): Promise<void> {
  const { keyspaces } = placed.client;
  const id = { keyspace: "kv", importId: "large" };
  for (let part = 0; part * PART_ROWS < count; part++) {
    const rows = Array.from({ length: PART_ROWS }, (_, at) => ({
      startKey: keyOf(part * PART_ROWS + at, keyLength),
      intendedNodeId: nodeIds[at % nodeIds.length],
    }));
    await placed.run(keyspaces.stageImport({ ...id, part, rows }));
    await placed.pass(100);
  }
  await placed.run(keyspaces.commitImport({ ...id, rowCount: count }));
}

test("20,000 leases outlast their import and a change of leaders, and fail over in slices", async () => {
  const placed = await VirtualNodes.with([], { reassignAfterMs: 1_000, placement: "manual" });
  const { cluster } = placed;
  await importMap(placed, 20_000, 8, ["a", "b"]);
  for (const nodeId of ["a", "b"]) await placed.join(nodeId);
  const shardOf = async () =>
    there(cluster.core(await cluster.leader(SHARD)).groups.shards.get(SHARD));
  const countOf = (event: string): number => placed.events.filter((one) => one === event).length;
  const until = async (counts: Record<string, number>): Promise<void> => {
    for (let waitedMs = 0; waitedMs < 20_000; waitedMs += 250) {
      if (JSON.stringify(placed.counts()) === JSON.stringify(counts)) return;
      await placed.pass(250);
    }
    expect(placed.counts()).toEqual(counts);
  };
  await until({ a: 10_000, b: 10_000 });
  const { revision } = (await shardOf()).state;
  await placed.pass(LEASE_MS);
  expect((await shardOf()).state.revision - revision).toBeLessThan(12);

  cluster.crash(await cluster.leader(SHARD));
  await placed.pass(2 * LEASE_MS);
  await placed.run(placed.client.keyspaces.updateKeyspace({ keyspace: "kv", placement: "auto" }));
  await placed.kill("a");
  await until({ b: 20_000 });
  expect(countOf("b-")).toBe(0);
  const { history } = await shardOf();
  const events = [...history.after(history.floor)].flatMap((entry) => entry.events);
  const sizes = (cause: string): number[] =>
    events.filter((one) => one.cause === cause).map(({ changes }) => changes.length);
  expect(sizes("expired")).toEqual([10_000]);
  expect(Math.max(...sizes("granted"))).toBe(SLICE_SIZE);
}, 120_000);

test("50,000 ranges with long keys are listed and watched at one revision while they split", async () => {
  const placed = await VirtualNodes.with([], {
    placement: "manual",
    kind: "range",
    partitions: undefined,
  });
  const { directory, ownership } = placed.client;
  await importMap(placed, 50_000, 100);
  let splitCount = 0;
  const splitNearEnd = async (): Promise<void> => {
    const splitKey = keyOf(49_000 + splitCount++, 101);
    const { descriptor } = (
      await placed.run(directory.lookup({ keyspace: "kv", key: splitKey, isPosition: true }))
    ).route;
    const expected = {
      expectedEpoch: descriptor.epoch,
      expectedDescriptorRevision: descriptor.descriptorRevision,
    };
    await placed.run(
      ownership.splitRange({
        group: SHARD,
        range: { rangeId: descriptor.rangeId, ...expected },
        splitKey,
        atOnce: true,
      }),
    );
  };

  const listed: RangeRecord[] = [];
  const revisions = new Set<number>();
  let pageToken = "";
  do {
    const page = await placed.run(
      directory.listRanges(listRequest({ keyspace: "kv", pageSize: 10_000, pageToken })),
    );
    expect(METHODS.directory.listRanges.encodeAnswer(page).length).toBeLessThan(MESSAGE_BYTES_MAX);
    listed.push(...page.ranges);
    revisions.add(page.header.revision);
    pageToken = page.nextPageToken;
    await splitNearEnd();
  } while (pageToken !== "");
  expect([revisions.size, listed.length, tiles(listed)]).toEqual([1, 50_000, true]);

  const rangeCount = 50_000 + splitCount;
  const watched: RangeRecord[] = [];
  const { services } = placed.cluster.core(await placed.cluster.leader(SHARD));
  const frames = services.directory
    .watch(watchRequest({ keyspace: "kv" }), {})
    [Symbol.asyncIterator]();
  for (let isLast = false; !isLast; await splitNearEnd()) {
    const next = await placed.run(frames.next());
    const frame = next.done !== true && next.value.ok ? next.value.value : undefined;
    if (frame?.kind !== "snapshot") throw new Error("a watch begins with its snapshot");
    expect(METHODS.directory.watch.encodeAnswer(frame).length).toBeLessThan(MESSAGE_BYTES_MAX);
    watched.push(...frame.ranges);
    isLast = frame.last;
  }
  await frames.return?.(undefined);
  expect([watched.length, tiles(watched)]).toEqual([rangeCount, true]);
}, 120_000);
