// The lists of written keys, under their common bound.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../src/common/base/bytes.ts";
import { type Written, WrittenKeys } from "../../src/library/replication/store/written.ts";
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
