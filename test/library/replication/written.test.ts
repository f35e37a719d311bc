// The lists of written keys, under their common bound.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { type Trail, Trails } from "../../../src/library/replication/store/trail.ts";
import { type Written, WrittenKeys } from "../../../src/library/replication/store/written.ts";
import { textOf } from "./world.ts";

function write(all: WrittenKeys, list: Written | undefined, position: number): Written {
  const entries = [{ key: utf8ToBytes(`k${position}`), value: undefined }];
  return all.add(list, { from: position - 1, position }, { namespace: "kv", entries, position });
}

test("a busy range keeps to the bound, evicts no quiet one, and never names too few keys", () => {
  const all = new WrittenKeys(5_000);
  const quiet = write(all, undefined, 1);
  let busy = write(all, undefined, 2);
  for (let position = 3; position <= 500; position++) {
    busy = write(all, busy, position);
    expect(quiet.bytes + busy.bytes).toBeLessThanOrEqual(5_000);
  }
  expect(quiet.after(0)?.keys.map(textOf)).toEqual(["k1"]);
  const known = Array.from({ length: 500 }, (_, at) => at).filter((at) => busy.after(at));
  expect(known.length).toBeGreaterThan(20);
  for (const at of known) expect(busy.after(at)?.keys).toHaveLength(500 - at);
});

test("a list does not reach back past writes that the log has lost", () => {
  const all = new WrittenKeys(5_000);
  const list = write(
    all,
    all.add(write(all, undefined, 1), { from: 1, position: 5 }, undefined),
    6,
  );
  expect(list.after(4)).toBeUndefined();
  expect(list.after(5)?.keys.map(textOf)).toEqual(["k6"]);
});

test("writers that have left take neither the trails' memory nor a live writer's share", () => {
  const trails = new Trails(1_000_000);
  const keep = (nodeId: string): Trail => {
    const after = { nodeId, epoch: 1, from: 0, to: 1 };
    return trails.keep({ before: undefined, after, touched: 0, previous: undefined });
  };
  const first = Array.from({ length: 1_000 }, () => keep("first"));
  const departed = Array.from({ length: 6_000 }, (_, at) => keep(`n${at}`));
  const live = [keep("live"), keep("live"), keep("live")];
  const kept = (steps: Trail[]): number => steps.filter(({ touched }) => touched === 0).length;
  expect([first, departed, live].map(kept)).toEqual([0, 1_023, 3]);
});
