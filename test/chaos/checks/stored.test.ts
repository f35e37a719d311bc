import { expect, test } from "vitest";
import { type GroupId, type LogIndex, revisionOf } from "../../../src/common/base/brands.ts";
import { ShardMachine } from "../../../src/directory/machine/shard/machine.ts";
import type { Entry } from "../../../src/directory/raft/types.ts";
import { ApplySlices } from "../../../src/directory/replica/apply/apply-slices.ts";
import { Applier } from "../../../src/directory/replica/apply/applier.ts";
import { systemClock, systemTimers } from "../../../src/directory/server/transport/system.ts";
import { applyEntry } from "../../kit/processes/stored-state.ts";
import { logEntry } from "../../kit/values.ts";
import { judgeCatchingUp, judgeReplicas, type StoredReplica } from "./stored.ts";

/** Its state at an index is named by the index, unless another one is given. */
function replica(
  serverId: number,
  shape: { applied: number; snapshot?: number; last: number; state?: string },
): StoredReplica {
  const { applied, snapshot = 0, last, state } = shape;
  const digestAt = (index: number): string => state ?? `state at ${index}`;
  const snapshotIndex = snapshot as LogIndex;
  const stored = { group: 1 as GroupId, snapshotIndex, lastIndex: last, digestAt };
  return { serverId, appliedIndex: applied, stored };
}

test.each([
  ["all have caught up", [7, 7, 7], []],
  ["one stays behind", [7, 4, 7], ["server 2 stays at 4 of 7 in group 0"]],
  ["nobody tells", [0, 0], [1, 2].map((id) => `server ${id} stays at 0 of 1 in group 0`)],
])("before the disks are compared, %s", async (_, ofRoot, accusations) => {
  const appliedOf = (id: number, group: number): Promise<number> =>
    Promise.resolve(group === 0 ? (ofRoot[id - 1] ?? 0) : 90);
  const violations = await judgeCatchingUp([1, 2, 3].slice(0, ofRoot.length), appliedOf, 0);
  expect(violations.map(({ what }) => what)).toEqual(accusations);
});

test("equal states are accepted, also where one lags or has a later snapshot or an open tail", () => {
  const replicas = [
    replica(1, { applied: 40, last: 44, snapshot: 42 }),
    replica(2, { applied: 40, last: 42 }),
    replica(3, { applied: 20, last: 21, state: "not asked for" }),
  ];
  expect(judgeReplicas(replicas)).toEqual([]);
});

test("a replica in another state is accused, and so is a log that ends before what was applied", () => {
  const [one, two] = [replica(1, { applied: 40, last: 40 }), replica(2, { applied: 40, last: 40 })];
  const other = replica(3, { applied: 40, last: 41, state: "another" });
  const what = "group 1 differs at 40: servers 1, 2 against 3";
  expect(judgeReplicas([one, two, other])).toEqual([{ check: "replicas", what }]);
  const short = replica(3, { applied: 40, last: 39 });
  expect(judgeReplicas([one, two, short]).map(({ check }) => check)).toEqual(["replicas"]);
});

test("a log is read as a server applies it: a leader's noop gives grace, a configuration does not (law 11)", () => {
  const payload = machine().encodeRequest({ requestId: undefined, command: { kind: "expire" } });
  const entries = (["noop", "configuration", "command", "configuration", "noop"] as const).map(
    (kind, at): Entry => ({ ...logEntry(at + 1, 1, (at + 1) * 1_000, payload), kind }),
  );
  for (let count = 1; count <= entries.length; count++) {
    const [served, read] = [machine(), machine()];
    const applier = new Applier({
      machine: served,
      clock: systemClock,
      slices: new ApplySlices({ clock: systemClock, timers: systemTimers }),
      onApplied: () => {},
      onAnswer: () => {},
      onUnreadable: (reason) => expect.fail(reason),
      onSliceDue: () => {},
    });
    applier.beginTurn();
    applier.add(entries.slice(0, count));
    applier.apply();
    for (const entry of entries.slice(0, count)) applyEntry(read as never, entry);
    expect(served.revision).toBe(revisionOf(0, count as LogIndex));
    expect(read.digest()).toBe(served.digest());
  }
});

function machine(): ShardMachine {
  return new ShardMachine(1 as GroupId);
}
