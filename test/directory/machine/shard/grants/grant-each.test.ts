/** The command for many independent grants does what a pack of single grants does. */

import { expect, test } from "vitest";
import { Prng } from "../../../../../src/common/base/prng.ts";
import type { ShardResult } from "../../../../../src/directory/machine/shard/answers.ts";
import type { GrantEach } from "../../../../../src/directory/machine/shard/grants/grant-each.ts";
import type { Pack, PackDone } from "../../../../../src/directory/machine/shard/grants/packs.ts";
import { grantItem, ShardHarness } from "../harness.ts";

function setUp() {
  const shard = new ShardHarness();
  shard.stamp = { wallMs: 1 };
  const keyspaceId = shard.keyspace("orders");
  shard.split(keyspaceId, ..."bcdefghijk".split(""));
  for (const nodeId of ["a", "b", "c"]) shard.open(nodeId);
  return { shard, all: () => shard.ranges(keyspaceId) };
}

function asPack(each: GrantEach): Pack {
  const { clientId, seenRevision, acknowledgedBelow, grants, onlyUnowned, handOver } = each;
  const requests = grants.map(({ item, sequence }) => ({
    requestId: { clientId, sequence, seenRevision, acknowledgedBelow },
    command: { kind: "grant", items: [item], onlyUnowned, handOver } as const,
  }));
  return { kind: "pack", requests };
}

test.each([1, 2, 3, 4, 5])("its answers and state are those of a pack (seed %i)", (seed) => {
  const prng = Prng.fromSeed(seed);
  const [each, packed] = [setUp(), setUp()];
  const sent: GrantEach[] = [];
  const seen = new Set();
  for (let sequence = 1; sent.length < 40;) {
    const acknowledgedBelow = Math.max(0, sequence - 30);
    const grants = Array.from({ length: prng.nextInteger(1, 6) }, () => {
      const item = grantItem(prng.pick(each.all()), prng.pick(["a", "b", "c", "nobody"]));
      return { sequence: sequence++, item };
    });
    const terms = { onlyUnowned: prng.chance(0.3), handOver: prng.chance(0.5) };
    const ids = { clientId: "x", seenRevision: 1, acknowledgedBelow };
    const isRepeat = sent.length > 0 && prng.chance(0.4);
    const command: GrantEach = isRepeat
      ? prng.pick(sent)
      : { kind: "grantEach", ...ids, grants, ...terms };
    sent.push(command);
    // A repeat comes in either form, so both must remember a request alike.
    const own = each.shard.apply(isRepeat && prng.chance(0.5) ? asPack(command) : command).result;
    const { result } = packed.shard.apply(asPack(command));
    const encoded = (one: ShardResult) =>
      each.shard.machine.encodeAnswer({ replayed: false, revision: 1, result: one });
    expect(encoded(own)).toEqual(encoded(result));
    expect(each.all()).toEqual(packed.all());
    for (const one of (own as PackDone).answers)
      seen.add(one.replayed || (one.result.kind === "refused" ? one.result.reason : "done"));
  }
  expect([...seen]).toEqual(expect.arrayContaining([true, "done", "packConflict", "noSession"]));
});
