/** A shard split in the machines: random histories, compared with a shard that is not split. */

import { expect, test } from "vitest";
import type { GroupId, Revision } from "../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import type {
  ShardCommand,
  ShardRequest,
} from "../../../../src/directory/machine/shard/commands.ts";
import { overlapMs } from "../../../../src/directory/machine/shard/grants/overlaps.ts";
import { untrustedNodeId } from "../../../../src/directory/machine/shard/grants/untrusted-marks.ts";
import { checkShard } from "../../../sim/invariants/shard.ts";
import { remainingMs } from "../../../../src/directory/machine/shard/leases/leases.ts";
import { ShardMachine } from "../../../../src/directory/machine/shard/machine.ts";
import { freezeSpan } from "../../../../src/directory/machine/shard/split/frozen-span.ts";
import { SpanCopy } from "../../../../src/directory/server/features/splits/copy.ts";
import { SENT_AGAIN } from "../../../kit/sent-again.ts";
import { there } from "../../../kit/there.ts";
import { ShardHarness } from "./harness.ts";
import { RandomRun } from "./random/random-run.ts";

const CHILD = 2 as GroupId;
const FIRST = 5_000_000_000 as Revision;
const OPEN = { kind: "openSpan", rootRevision: 1 as Revision, rangeCount: 2 } as const;
const FENCE = { kind: "fenceSpan", group: CHILD } as const;

/** Through the codec, as from a log. */
function apply(
  machine: ShardMachine,
  command: ShardCommand,
  afterMs = 0,
  requestId?: ShardRequest["requestId"],
) {
  const request = machine.decodeRequest(machine.encodeRequest({ requestId, command }));
  if (!request.ok) throw new Error(request.error);
  const meta = { index: machine.revision + 1, term: 1, timeMs: machine.state.timeMs + afterMs };
  const { answer } = machine.apply(meta as never, request.value);
  checkShard(machine.state);
  return there(answer).result;
}

function reloaded(machine: ShardMachine): ShardMachine {
  const copy = new ShardMachine(machine.group);
  const [cut, restore] = [machine.openCut(), copy.beginRestore()];
  for (let piece = cut.next(); piece !== undefined; piece = cut.next()) restore.accept(piece);
  cut.close();
  expect(restore.finish()).toEqual({ ok: true });
  expect(copy.digest()).toBe(machine.digest());
  return copy;
}

function rangesOf({ state }: ShardMachine) {
  return [...there(state.keyspaces.get(1)).ranges.values()].map((slot) => ({
    record: slot.record,
    holder: slot.holder,
    leftMs: remainingMs(state, slot),
    overlapMs: overlapMs(state, slot.record),
    untrusted: untrustedNodeId(state, slot.record),
  }));
}

function sealAt(startKey: Uint8Array, group = CHILD) {
  return { kind: "sealSpan", keyspaceId: 1, startKey, endKey: undefined, group } as const;
}

test("parent and child together are the unsplit shard, and their leases end when its do", async () => {
  const seen = { splits: 0, leases: 0, reshaped: 0 };
  for (let seed = 0; seed < 150; seed++) {
    const run = new RandomRun(seed);
    const { prng, shard } = run;
    run.steps(80);
    if (shard.ranges(1).length < 2) continue;
    const seal = sealAt(prng.pick(shard.ranges(1).slice(1, 3)).startKey);
    expect(shard.apply(seal).result.kind).toBe("done");
    let child = ShardMachine.newborn(CHILD, FIRST);
    const copy = new SpanCopy(shard.revision, async (part) => {
      apply(child, part, 700);
      if (prng.chance(0.5)) child = reloaded(child);
      expect(apply(child, part).kind).toBe("done");
    });
    const countBefore = shard.ranges(1).length;
    for (let round = 0; round < 3; round++) {
      await copy.send(freezeSpan(there(shard.machine.state.keyspaces.get(1)).ranges, seal));
      run.steps(30);
    }
    const fencedAt: number = shard.revision;
    const unsplit = reloaded(shard.machine);
    apply(shard.machine, FENCE);
    const parent = prng.chance(0.5) ? reloaded(shard.machine) : shard.machine;
    const { ranges, items } = there(parent.state.outbound);
    await copy.send(ranges, items);
    for (let afterMs = 9_000; apply(child, OPEN, afterMs).kind === "spanOpening"; afterMs = 0) {
      if (prng.chance(0.5)) child = reloaded(child);
    }
    apply(parent, { kind: "endSplit", group: CHILD });
    expect([...rangesOf(reloaded(parent)), ...rangesOf(reloaded(child))]).toEqual(
      rangesOf(unsplit),
    );
    seen.splits++;
    seen.leases += rangesOf(child).filter(({ leftMs }) => leftMs > 0).length;
    if (rangesOf(unsplit).length !== countBefore) seen.reshaped++;
    for (let step = 0; step < 10; step++) {
      const [left = [], right = [], whole] = [parent, child, unsplit].map((machine) => {
        apply(machine, { kind: "expire" }, 450);
        // Later grants, to successors, follow their own group's grace period.
        return rangesOf(machine).map(({ record, leftMs }) =>
          record.epoch > fencedAt ? 0 : leftMs,
        );
      });
      expect([...left, ...right], `seed ${seed}`).toEqual(whole);
    }
  }
  expect(Math.min(...Object.values(seen)), JSON.stringify(seen)).toBeGreaterThan(20);
}, 120_000);

function sealed() {
  const shard = new ShardHarness();
  shard.split(shard.keyspace("kv"), "g", "m");
  const [, left = "", right = ""] = shard.ranges(1).map(({ rangeId }) => rangeId);
  shard.apply(sealAt(utf8ToBytes("m")));
  return { shard, left, right };
}

test.each([
  ["h", "keyInsideRange"],
  ["", "splitKeyAtBound"],
])("a split at %j is refused: %s", (key, reason) => {
  const { shard } = sealed();
  expect(shard.apply(sealAt(utf8ToBytes(key), 3 as GroupId)).result).toMatchObject({ reason });
});

test("a seal keeps the split key a boundary until it is lifted", () => {
  const { shard, left, right } = sealed();
  expect(shard.merge(left, right).result).toMatchObject({ reason: "shardSplitting" });
  expect(shard.split(1, "x").result).toMatchObject({ reason: "keyspaceSplit" });
  shard.apply({ kind: "endSplit", group: CHILD });
  expect(shard.apply(FENCE).result).toMatchObject({ reason: "splitOutdated" });
  expect(shard.merge(left, right).result.kind).toBe("boundsAnswered");
});

test("after the fence, the parent renews no view that could still show the span", () => {
  const { shard, right } = sealed();
  shard.open("a");
  const { revision: asOf } = shard.grant(right, "a");
  apply(shard.machine, FENCE);
  const renewal = { nodeId: "a", incarnation: 1 as never, asOf, except: [], ...SENT_AGAIN };
  expect(apply(shard.machine, { kind: "renew", renewals: [renewal] })).toMatchObject({
    answers: [{ kind: "viewTooOld", floor: asOf + 1 }],
  });
});

test.each([
  [FIRST, "done"],
  [1 as Revision, "refused"],
])("a child born at %i opens only with the whole span, and above it: %s", async (first, kind) => {
  const { shard } = sealed();
  for (let count = 0; count < 10; count++) shard.noop();
  const child = ShardMachine.newborn(CHILD, first);
  const requestId = { clientId: "c", sequence: 1, seenRevision: first, acknowledgedBelow: 0 };
  const request = () => apply(child, { kind: "expire" }, 0, requestId).kind;
  const copy = new SpanCopy(shard.revision, async (part) => void apply(child, part));
  apply(shard.machine, FENCE);
  const { ranges, items } = there(shard.machine.state.outbound);
  await copy.send(ranges);
  expect([apply(child, OPEN).kind, request()]).toEqual(["refused", "refused"]);
  await copy.send(ranges, items);
  expect([apply(child, OPEN).kind, request()]).toEqual([kind, kind]);
});

test("a lease that runs out while the child opens has ended when it is open", async () => {
  const { shard, right } = sealed();
  shard.splitAt(right, "t");
  shard.open("a");
  shard.grant(right, "a");
  apply(shard.machine, FENCE);
  const child = ShardMachine.newborn(CHILD, FIRST);
  const { ranges, items } = there(shard.machine.state.outbound);
  await new SpanCopy(shard.revision, async (part) => apply(child, part)).send(ranges, items);
  expect(apply(child, { ...OPEN, rangeCount: 1 }).kind).toBe("spanOpening");
  apply(child, OPEN, 3_000);
  expect(rangesOf(reloaded(child))).toMatchObject([{ record: { owner: undefined } }, {}]);
});
