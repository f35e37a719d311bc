/**
 * The new group's steps in a shard split: receive the span, and open. Each lease resumes with the
 * time that it had left at the parent's fence, so it ends no earlier than its owner expects.
 */

import { assert, defined } from "../../../base/assert.ts";
import type { Revision } from "../../../base/brands.ts";
import { numberMap } from "../../../base/ordered-map.ts";
import { refused, type ShardResult } from "../answers.ts";
import { addOverlap } from "../grants/overlaps.ts";
import { type Deadline, effectiveMs } from "../leases/grace.ts";
import { remindOfStanding } from "../leases/leases.ts";
import { RangeIndexer } from "../ranges/indexer.ts";
import type { RangeMap } from "../ranges/store/range-map.ts";
import { gateOf } from "../restore/gate.ts";
import type { EntryScope, Keyspace, Session, ShardState } from "../state.ts";
import { putRange } from "./frozen-span.ts";
import type { CarriedItem, CarriedRange, CarriedSession, Manifest } from "./records.ts";

/** One part of a copy. The first part of a later attempt discards an incomplete earlier one. */
export interface StageSpan {
  readonly kind: "stageSpan";
  readonly attempt: Revision;
  readonly part: number;
  readonly ranges: readonly CarriedRange[];
  readonly items: readonly CarriedItem[];
}

/** Only after the root's switch. */
export interface OpenSpan {
  readonly kind: "openSpan";
  /** A revision of the root at which it had switched. */
  readonly rootRevision: Revision;
}

const DONE: ShardResult = { kind: "done" };

/** Whether the group has everything that the parent had at the fence. */
export function hasWholeSpan({ inbound, origin }: ShardState): boolean {
  return origin !== undefined || inbound?.items.at(-1)?.kind === "manifest";
}

export function stageSpan(state: ShardState, _scope: EntryScope, command: StageSpan): ShardResult {
  const { attempt, part } = command;
  if (hasWholeSpan(state)) return DONE;
  if (part === 0 && attempt > (state.inbound?.attempt ?? Infinity)) {
    state.inbound = { attempt, parts: 0, ranges: undefined, items: [] };
  }
  const { inbound } = state;
  if (inbound?.attempt !== attempt || part > inbound.parts)
    return refused("splitOutdated", String(state.group));
  if (part < inbound.parts) return DONE;
  inbound.parts++;
  for (const range of command.ranges) {
    inbound.ranges = defined(putRange(state.rangesById, inbound.ranges, range), "a copy fits");
  }
  inbound.items.push(...command.items);
  return DONE;
}

export function openSpan(state: ShardState): ShardResult {
  if (state.origin !== undefined) return DONE;
  const { ranges, items = [] } = state.inbound ?? {};
  const manifest = items.at(-1);
  // The last condition keeps epochs rising even if the parent has used up the head start (law 2).
  if (
    ranges === undefined ||
    manifest?.kind !== "manifest" ||
    state.revision <= manifest.origin.revision
  ) {
    return refused("shardSplitting", String(state.group));
  }
  assert(ranges.size === manifest.rangeCount, "the copy has the ranges that the parent had");
  const { origin, leaseOrder, sliceSize, registryFloor, deletedKeyspaceIdMax } = manifest;
  Object.assign(state, { origin, leaseOrder, sliceSize, registryFloor, deletedKeyspaceIdMax });
  state.inbound = undefined;
  for (const item of items) adoptItem(state, manifest, item);
  adoptRanges(state, manifest, ranges);
  return DONE;
}

/** A parent's log time, as far ahead here as it was at the fence; 0 if it had passed. */
function resumedMs(state: ShardState, { timeMs }: Manifest, atMs: number): number {
  return atMs <= timeMs ? 0 : state.timeMs + atMs - timeMs;
}

function resumed(state: ShardState, manifest: Manifest, deadline: Deadline): Deadline {
  const deadlineMs = resumedMs(state, manifest, effectiveMs(deadline, manifest.grace));
  return { deadlineMs, capMs: deadlineMs === 0 ? 0 : resumedMs(state, manifest, deadline.capMs) };
}

function adoptItem(state: ShardState, manifest: Manifest, item: CarriedItem): void {
  const { deletions, movers, retired } = state.moves;
  switch (item.kind) {
    case "session":
      adoptSession(state, manifest, item);
      break;
    case "incarnation": {
      // A node numbers its renewals in each group from the start.
      const { incarnation, isClosed } = item;
      state.incarnations.set(item.nodeId, { incarnation, isClosed, lastRenewal: undefined });
      break;
    }
    case "addresses":
      state.addressChanges.set(item.change.nodeId, item.change);
      break;
    case "overlap":
      addOverlap(state, item.rangeId, {
        ...item,
        untilMs: resumedMs(state, manifest, item.untilMs),
      });
      break;
    case "untrusted":
      state.untrusted.set(item.rangeId, { epoch: item.epoch, nodeId: item.nodeId });
      break;
    case "mover":
      movers.set(item.nodeId, item.mover);
      break;
    case "retired":
      retired.set(
        item.rangeId,
        item.copies.map((copy) => ({
          ...copy,
          keepUntilMs: resumedMs(state, manifest, copy.keepUntilMs),
        })),
      );
      break;
    case "deletion":
      deletions.set(item.nodeId, [...(deletions.get(item.nodeId) ?? []), item.deletion]);
      break;
    case "restorePoint":
      gateOf(state).point = { ...item, grantsAtMs: 0 };
      break;
    case "manifest":
      break;
  }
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

function adoptRanges(state: ShardState, manifest: Manifest, ranges: RangeMap): void {
  const { terms, updatedRevision, epochFloor, everGranted, importedBy } = manifest;
  const carried = { terms, updatedRevision, epochFloor, everGranted, importedBy };
  const keyspace: Keyspace = { ...carried, ranges, unownedCount: 0, isClosed: false };
  state.keyspaces.set(terms.keyspaceId, keyspace);
  ranges.closeSpan();
  ranges.rows.rewrite(ranges.toRows(), ({ ownDeadlineMs, ownCapMs }) => {
    const own = resumed(state, manifest, { deadlineMs: ownDeadlineMs, capMs: ownCapMs });
    return { ownDeadlineMs: own.deadlineMs, ownCapMs: own.capMs };
  });
  state.rangesById.publish(ranges);
  const indexer = new RangeIndexer(state, keyspace);
  for (const slot of ranges.values()) {
    const wrong = indexer.add(slot);
    assert(wrong === undefined, wrong ?? "");
  }
}
