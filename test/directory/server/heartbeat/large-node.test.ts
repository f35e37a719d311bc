// One Heartbeat node with 100,000 ranges, whose changes and listings need many answers.

import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { ANSWER_BYTES_MAX } from "../../../../src/common/wire/limits.ts";
import { freshId } from "../../../kit/virtual/calls.ts";
import { WAIT } from "../../../kit/virtual/cluster.ts";
import { LEASE_MS, Rig } from "./rig.ts";

const COUNT = 100_000;
const PART_ROWS = 1_000;
const keyOf = (at: number): string => (at === 0 ? "" : `k${COUNT + at}`);

test("it takes them, idles cheaply, keeps them through a shard split, and stops", async () => {
  const rig = await Rig.start({ count: 1 });
  const { commitImport, stageImport } = rig.at().keyspaces;
  const id = { keyspace: "demo", importId: "large" };
  for (let part = 0; part < COUNT / PART_ROWS; part++) {
    const rows = Array.from({ length: PART_ROWS }, (_, at) => ({
      startKey: utf8ToBytes(keyOf(part * PART_ROWS + at)),
      intendedNodeId: "a",
    }));
    await rig.answer(stageImport({ ...id, part, rows }, WAIT));
  }
  await rig.answer(commitImport({ ...id, requestId: freshId(), rowCount: COUNT }, WAIT));
  await rig.clock.advance(1_000);
  const node = rig.launch("a");
  await rig.clock.advance(20_000);
  expect(node.served.length).toBe(COUNT);
  expect(rig.traffic.at(-1)?.bytes).toBeLessThan(400);

  await rig.beginSplit("demo", keyOf(0.9 * COUNT));
  for (let passedMs = 0; passedMs < 2 * LEASE_MS; passedMs += 200) {
    await rig.clock.advance(200);
    expect(node.served.length).toBe(COUNT);
  }
  expect(new Set(node.served.map(({ lease }) => lease)).size).toBe(2);
  expect(Math.max(...rig.traffic.map(({ bytes }) => bytes))).toBeLessThan(ANSWER_BYTES_MAX);

  node.leave("stopped");
  await rig.until(() => node.exit !== undefined);
  expect([node.exit, node.streamCount, node.lapseCount]).toEqual(["closed", 1, 0]);
  expect((await rig.rangeAt(keyOf(COUNT - 1))).owner).toBeUndefined();
}, 300_000);
