/**
 * A storage node's two LevelDBs behind one face, for the tests of power cuts. Write number n is
 * the same in every life, so a reopened store can say how many writes it has.
 */

import { createHash } from "node:crypto";
import { assert } from "../../../src/common/base/assert.ts";
import type { Epoch } from "../../../src/common/base/brands.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { openNodeData } from "../../../src/library/fence/stores/node-data.ts";
import { openLevelStore } from "../../../src/library/level/index.ts";

/** From less than a sector to more than two of LevelDB's blocks. */
const SIZES = [40, 6_000, 300, 70_000, 900];

export interface NodeStore {
  write(number: number): Promise<void>;
  /** Rejects unless the store is sound, and has whole writes from number 0 on without a gap. */
  count(): Promise<number>;
  close(): Promise<void>;
}

export const NODE_STORES: Record<string, (dir: string) => Promise<NodeStore>> = {
  "the ready store": async (dir) => {
    const store = await openLevelStore(dir);
    const all = { namespace: "kv", span: WHOLE_SPAN };
    return {
      write: (number) =>
        store.write({
          namespace: "kv",
          entries: [{ key: Buffer.of(number), value: bytesOf(number) }],
        }),
      count: async () => {
        const damage = store.damage.in(all);
        if (damage !== undefined) throw new Error(`damaged: ${damage.what}`);
        const { entries } = await store.snapshot(all, 2 ** 30);
        const isWhole = entries.every(({ value }, at) => value && bytesOf(at).equals(value));
        assert(isWhole, "the store has the first writes");
        return entries.length;
      },
      close: () => store.close(),
    };
  },
  "node data": async (dir) => {
    const data = await openNodeData(dir);
    const markOf = (number: number) => {
      const startKey = bytesOf(number).subarray(0, 12_000);
      return { keyspace: `k${number}`, span: { startKey, endKey: undefined }, epoch: 7 as Epoch };
    };
    return {
      write: (number) => data.remember([markOf(number)]),
      count: async () => {
        const marks = Array.from(data.marks?.() ?? [], (_, at) => markOf(at));
        const isWhole = marks.every(({ keyspace, span }) => data.lowWater(keyspace, span) === 7);
        assert(isWhole, "the store has the first writes");
        return marks.length;
      },
      close: () => data.close(),
    };
  },
};

function bytesOf(number: number): Buffer {
  const outputLength = SIZES[number % SIZES.length];
  return createHash("shake128", { outputLength }).update(String(number)).digest();
}
