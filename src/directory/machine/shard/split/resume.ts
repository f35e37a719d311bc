/**
 * Resuming a span's leases in its new group. Each goes on with the time that it had left at the
 * parent's fence, so it ends no earlier than its owner expects (law 27).
 *
 * This takes several entries (law 36). Meanwhile the sessions and indexes are built in a draft
 * state that nobody reads. It is derived, so a replica that loads a snapshot builds it again.
 */

import { assert, defined } from "../../../../common/base/assert.ts";
import type { LogTimeMs } from "../../../../common/base/brands.ts";
import { numberMap } from "../../../../common/base/collections/ordered-map.ts";
import { type Deadline, effectiveMs } from "../leases/grace.ts";
import { remindOfStanding } from "../leases/leases.ts";
import { RangeIndexer } from "../ranges/indexer.ts";
import { type Keyspace, type Session, ShardState } from "../state.ts";
import type { CarriedSession, Inbound, Manifest } from "./records.ts";

interface Draft {
  readonly state: ShardState;
  readonly indexer: RangeIndexer;
  /** In key order. */
  readonly rows: Int32Array;
  indexedCount: number;
}

const drafts = new WeakMap<Inbound, Draft>();

/** Works on the next ranges. After the last, it puts all in place and returns true. */
export function resumeLeases(
  state: ShardState,
  inbound: Inbound,
  manifest: Manifest,
  rangeCount: number,
): boolean {
  const ranges = defined(inbound.ranges, "a whole span has ranges");
  const { atMs, count: from } = inbound.resumed ?? { atMs: state.timeMs, count: 0 };
  const count = Math.min(from + rangeCount, ranges.size);
  inbound.resumed = { atMs, count };
  const draft = drafts.get(inbound) ?? draftOf(state, inbound, manifest, atMs);
  drafts.set(inbound, draft);
  ranges.rows.rewrite(draft.rows.subarray(from, count), ({ ownDeadlineMs, ownCapMs }) => {
    const own = resumed(draft.state, manifest, { deadlineMs: ownDeadlineMs, capMs: ownCapMs });
    return { ownDeadlineMs: own.deadlineMs, ownCapMs: own.capMs };
  });
  for (const row of draft.rows.subarray(draft.indexedCount, count)) {
    const wrong = draft.indexer.add(row);
    assert(wrong === undefined, wrong ?? "");
  }
  draft.indexedCount = count;
  if (count < ranges.size) return false;
  const { due, intended, keyspaces, moves, sessions, succeeding } = draft.state;
  Object.assign(state, { due, intended, keyspaces, moves, sessions, succeeding });
  state.rangesById.publish(ranges);
  return true;
}

function draftOf(
  { generation, group }: ShardState,
  inbound: Inbound,
  manifest: Manifest,
  atMs: number,
): Draft {
  const state = new ShardState(group, generation, () => 0);
  state.timeMs = atMs as LogTimeMs;
  for (const item of inbound.items)
    if (item.kind === "session") adoptSession(state, manifest, item);
  const ranges = defined(inbound.ranges, "a whole span has ranges");
  ranges.closeSpan();
  const { terms, updatedRevision, epochFloor, everGranted, importedBy } = manifest;
  const carried = { terms, updatedRevision, epochFloor, everGranted, importedBy };
  const keyspace: Keyspace = { ...carried, ranges, unownedCount: 0, isClosed: false };
  state.keyspaces.set(terms.keyspaceId, keyspace);
  return {
    state,
    indexer: new RangeIndexer(state, keyspace),
    rows: ranges.toRows(),
    indexedCount: 0,
  };
}

/** A parent's log time, as far ahead here as it was at the fence; 0 if it had passed. */
export function resumedMs(state: ShardState, { timeMs }: Manifest, atMs: number): number {
  return atMs <= timeMs ? 0 : state.timeMs + atMs - timeMs;
}

function resumed(state: ShardState, manifest: Manifest, deadline: Deadline): Deadline {
  const deadlineMs = resumedMs(state, manifest, effectiveMs(deadline, manifest.grace));
  return { deadlineMs, capMs: deadlineMs === 0 ? 0 : resumedMs(state, manifest, deadline.capMs) };
}

function adoptSession(state: ShardState, manifest: Manifest, carried: CarriedSession): void {
  const { kind: _, standings, supersededUntilMs, ...fields } = carried;
  const session: Session = {
    ...fields,
    // A session that was once superseded keeps a time above 0 (MS9).
    supersededUntilMs:
      supersededUntilMs && Math.max(1, resumedMs(state, manifest, supersededUntilMs)),
    standings: numberMap(),
    held: numberMap(),
    changes: [],
    changesFloor: manifest.origin.revision,
  };
  state.sessions.set(session.nodeId, session);
  for (const before of standings) {
    const extensions = before.extensions.map((one) => ({
      ...one,
      ...resumed(state, manifest, one),
    }));
    const standing = { ...before, ...resumed(state, manifest, before), extensions };
    session.standings.set(standing.keyspaceId, standing);
    remindOfStanding(state, session, standing);
  }
}
