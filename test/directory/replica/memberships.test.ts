import { expect, test } from "vitest";
import type { LogIndex, MonotonicMs, ReplicaId } from "../../../src/common/base/brands.ts";
import { changed, configurationOf } from "../../../src/directory/raft/configuration.ts";
import {
  Memberships,
  type MembershipOutcome,
} from "../../../src/directory/replica/requests/memberships.ts";

const ids = (...list: number[]): ReplicaId[] => list.map((id) => id as ReplicaId);

/** Who waits for a change of members. */

test("a change that came to be, and was undone by the next one, is not said to be refused", () => {
  const first = configurationOf(ids(1, 2, 3));
  const add = { add: ids(4), promote: [], remove: [] };
  const added = changed(first, add);
  if (!added.ok) throw new Error(added.error);
  const undone = changed(added.value, { add: [], promote: [], remove: ids(4) });
  if (!undone.ok) throw new Error(undone.error);
  const memberships = new Memberships();
  const outcomes: MembershipOutcome[] = [];
  memberships.asked({
    change: add,
    asOf: 0,
    deadlineMs: 1_000 as MonotonicMs,
    isTrial: false,
    settle: (outcome) => outcomes.push(outcome),
  });
  const core = (configuration: typeof first, index: number, commitIndex: number) => ({
    configuration: { index: index as LogIndex, configuration },
    commitIndex: commitIndex as LogIndex,
    isPast: false,
  });
  // 1 appends it at 2, is deposed, and hears in one append of the next leader: committed up to 3.
  memberships.stepped({ refused: [] } as never, core(added.value, 2, 1));
  memberships.look(core(added.value, 2, 1));
  memberships.look(core(undone.value, 3, 3));
  expect(outcomes.map(({ kind }) => kind)).not.toContain("refused");
});

test("a leader that is told that it was removed does not take its own change for the one that did it", () => {
  const first = configurationOf(ids(1, 2, 3));
  const learning = changed(first, { add: ids(4), promote: [], remove: [] });
  if (!learning.ok) throw new Error(learning.error);
  const replace = { add: [], promote: ids(4), remove: ids(1) };
  const joint = changed(learning.value, replace);
  if (!joint.ok) throw new Error(joint.error);
  const memberships = new Memberships();
  const outcomes: MembershipOutcome[] = [];
  memberships.asked({
    change: replace,
    asOf: 1,
    deadlineMs: 1_000 as MonotonicMs,
    isTrial: false,
    settle: (outcome) => outcomes.push(outcome),
  });
  const core = { configuration: { index: 3 as LogIndex, configuration: joint.value } };
  const status = { ...core, commitIndex: 2 as LogIndex };
  memberships.stepped({ refused: [] } as never, core);
  memberships.look({ ...status, isPast: false });
  expect(outcomes).toEqual([]);
  // Cut off, it appended that for itself; the others removed 1, and 4 still learns.
  memberships.look({ ...status, isPast: true });
  expect(outcomes).toEqual([{ kind: "unknown" }]);
});
