/** Durations are the keyspace's, as in force at each renewal or grant (laws 11 and 14). */

import { expect, test } from "vitest";
import { onlyRange, renewalOf, ShardHarness } from "../harness.ts";

/** Node "a" holds a range for 3 s and another for 30 s, from time 0. */
function holder(): { shard: ShardHarness; short: string; long: string } {
  const shard = new ShardHarness();
  const [short = "", long = ""] = [3_000, 30_000].map((leaseDurationMs) =>
    onlyRange(shard, shard.keyspace(`k${leaseDurationMs}`, { leaseDurationMs })),
  );
  for (const nodeId of ["a", "b"]) shard.open(nodeId);
  for (const rangeId of [short, long]) shard.grant(rangeId, "a");
  return { shard, short, long };
}

test("one renewal extends leases of 3 s and of 30 s, each by its own, and says so", () => {
  const { shard, short, long } = holder();
  shard.timeMs = 1_000;
  const answer = renewalOf(shard.renew("a"));
  expect(answer).toMatchObject({ durations: [{ durationMs: 3_000 }, { durationMs: 30_000 }] });
  expect([shard.deadline(short), shard.deadline(long)]).toEqual([4_000, 31_000]);
});

test("the short lease ends alone, and the session with the long one", () => {
  const { shard, short, long } = holder();
  shard.advance(3_000);
  expect([shard.range(short).owner, shard.range(long).owner?.nodeId]).toEqual([undefined, "a"]);
  shard.advance(26_999);
  expect(shard.machine.state.sessions.has("a")).toBe(true);
  shard.advance(1);
  expect(shard.range(long).owner).toBeUndefined();
  expect(shard.machine.state.sessions.has("a")).toBe(false);
});

test("who comes next waits for the lease as it was given, whatever the duration is now", () => {
  const { shard, long } = holder();
  shard.setDuration(shard.range(long).keyspaceId, 1_500);
  expect(shard.grant(long, "b").result).toMatchObject({ outcomes: [{ waitMs: 30_000 }] });
});

test("a changed duration is in force at the next renewal, and shortens no deadline (law 11)", () => {
  const { shard, long } = holder();
  const { keyspaceId } = shard.range(long);
  shard.setDuration(keyspaceId, 1_500);
  shard.timeMs = 1_000;
  const answer = renewalOf(shard.renew("a"));
  expect(answer).toMatchObject({ durations: [{ durationMs: 3_000 }, { durationMs: 1_500 }] });
  expect(shard.deadline(long)).toBe(30_000);
  shard.setDuration(keyspaceId, 60_000);
  shard.renew("a");
  expect(shard.deadline(long)).toBe(61_000);
});

test("terms that come late, from before those that are in force, have no effect (law 28)", () => {
  const { shard, long } = holder();
  const { keyspaceId } = shard.range(long);
  const told = (recordedRevision: number, leaseDurationMs: number): void => {
    const terms = { leaseDurationMs, renewIntervalMs: 500 };
    const named = { keyspaceId, recordedRevision: recordedRevision as never };
    shard.apply({ kind: "updateKeyspace", ...named, ...terms });
  };
  told(9, 2_000);
  told(8, 9_000);
  told(9, 9_000);
  expect(shard.machine.state.keyspaces.get(keyspaceId)?.terms.leaseDurationMs).toBe(2_000);
});
