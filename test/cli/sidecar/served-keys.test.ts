// Which keys a service's process may remember wrongly, against a model that follows every key.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ServedKeys } from "../../../src/cli/sidecar/memory/served-keys.ts";
import type { Epoch } from "../../../src/common/base/brands.ts";

const KEYS = 4;

interface Range {
  from: number;
  to: number;
  epoch: number;
  owner: string;
}

function tenureOf({ epoch, from, to }: Range) {
  const span = { startKey: Uint8Array.of(from), endKey: Uint8Array.of(to) };
  return { keyspace: "kv", span, epoch: epoch as Epoch };
}

test.each(["lazy", "preloaded"])(
  "no outdated key of a %s service counts as current",
  async (mode) => {
    const isPreloaded = mode === "preloaded";
    const kinds = ["serve", "serve", "toUs", "toThem", "sameEntry", "restore", "split", "merge"];
    const step = fc.tuple(fc.constantFrom(...kinds), fc.nat(KEYS - 1));
    const steps = fc.array(step, { minLength: 20, maxLength: 40 });
    await fc.assert(
      fc.property(steps, (list) => {
        let [served, epoch] = [new ServedKeys(isPreloaded), 1];
        const memory = new Map<number, string>();
        let ranges: Range[] = [{ from: 0, to: KEYS, epoch, owner: "us" }];
        const start = (): void => {
          memory.clear();
          if (!isPreloaded) return void (served = new ServedKeys());
          served.noteStart(ranges.filter(({ owner }) => owner === "us").map(tenureOf));
          for (const { from, owner, to } of ranges)
            for (let key = from; key < to; key++)
              memory.set(key, owner === "us" ? "current" : "stale");
        };
        start();
        for (const [kind, key] of list) {
          const at = ranges.findIndex(({ to }) => key < to);
          const [range, next] = ranges.slice(at) as [Range, Range?];
          const keys = Array.from({ length: range.to - range.from }, (_, n) => range.from + n);
          const reshape = (before: Range[], after: Range[]): void => {
            ranges = ranges.toSpliced(at, before.length, ...after);
            if (range.owner === "us")
              served.noteReshaping({ before: before.map(tenureOf), after: after.map(tenureOf) });
          };
          if (kind === "serve" && range.owner === "us") {
            if (served.isStale(tenureOf(range))) start();
            expect(served.isStale(tenureOf(range))).toBe(false);
            expect(memory.get(key)).not.toBe("stale");
            served.noteRequest(tenureOf(range));
            memory.set(key, "current");
          } else if (kind === "split" && key > range.from)
            reshape(
              [range],
              [
                { ...range, to: key },
                { ...range, from: key },
              ],
            );
          else if (kind === "merge" && next?.owner === range.owner) {
            const merged = { ...range, to: next.to, epoch: Math.max(range.epoch, next.epoch) };
            reshape([range, next], [merged]);
          } else if (kind === "restore") {
            // The backup is from the start, and the first grant after it is ours.
            epoch += 2 ** 44;
            ranges = [{ from: 0, to: KEYS, epoch, owner: "us" }];
            served.noteGrant(tenureOf(ranges[0] as Range), 1 as Epoch);
          } else if (kind.startsWith("to") || kind === "sameEntry") {
            // One entry can grant different ranges to different nodes, under one epoch.
            if (kind !== "sameEntry" || range.epoch === epoch) epoch++;
            const accepted = range.epoch as Epoch;
            Object.assign(range, { epoch, owner: kind === "toUs" ? "us" : "them" });
            if (kind === "toUs") served.noteGrant(tenureOf(range), accepted);
            else for (const one of keys) if (memory.has(one)) memory.set(one, "stale");
          }
        }
      }),
      { numRuns: 500 },
    );
  },
);
