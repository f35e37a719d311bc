// A write of the ready store keeps its range busy until the tail has read it.
import { expect, test } from "vitest";
import { CopyPace } from "../../../src/library/replication/copy-pace.ts";
import { Handlers } from "../../../src/library/replication/handlers.ts";
import type { Tail } from "../../../src/library/replication/store/tail.ts";

const RANGES = ["a", "b", "c"].map((key) => ({
  keyspace: "kv",
  span: { startKey: Buffer.from(key), endKey: Buffer.from(`${key}z`) },
}));

test("the writes of a batch share one read of the log, and a later batch has its own", async () => {
  const [syncs, reads]: [(() => void)[], (() => void)[]] = [[], []];
  const tail = { pull: () => new Promise<void>((resolve) => reads.push(resolve)) } as Tail;
  const handlers = new Handlers(tail, new CopyPace({ nowMs: () => 0 } as never));
  const [first, second] = [0, 1].map(() => new Promise<void>((resolve) => syncs.push(resolve)));
  for (const [at, range] of RANGES.entries())
    handlers.track([range], (at < 2 ? first : second) as Promise<void>);
  const busyAfter = async (step: (() => void) | undefined): Promise<boolean[]> => {
    step?.();
    await new Promise((resolve) => setImmediate(resolve));
    return RANGES.map((range) => handlers.areWriting(range));
  };
  expect(handlers.areWritingAcross(RANGES)).toBe(false);
  expect(await busyAfter(syncs[0])).toEqual([true, true, true]);
  expect(await busyAfter(reads[0])).toEqual([false, false, true]);
  expect(await busyAfter(syncs[1])).toEqual([false, false, true]);
  expect(await busyAfter(reads[1])).toEqual([false, false, false]);
  expect(reads).toHaveLength(2);
});
