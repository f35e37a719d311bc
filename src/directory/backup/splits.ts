/**
 * Ending shard splits offline, for a recovery whose groups are from different moments (law 31).
 *
 * A split that any group shows to have reached its fence is finished, with the steps of decision
 * 0047. Any other is abandoned. The key at which a shard's span starts never changes, so the root's
 * map can be built again from the start keys that the groups know.
 */

import { assert, defined } from "../../common/base/assert.ts";
import { type GroupId, REVISION_INDEX_LIMIT, type Revision } from "../../common/base/brands.ts";
import { type Bytes, bytesEqual, compareBytes } from "../../common/base/bytes.ts";
import { spanContains, spansEqual } from "../../common/base/span.ts";
import { keyspaceProfile, type RootState } from "../machine/root/state.ts";
import type { KeyspaceRecord } from "../machine/root/types.ts";
import { termsOf } from "../machine/shard/keyspaces/deletion.ts";
import { recordEntry } from "../machine/shard/ledger/recording.ts";
import { ShardMachine } from "../machine/shard/machine.ts";
import { carryOutSplit } from "../machine/shard/ranges/bounds.ts";
import { hasWholeSpan, openSpan, stageSpan } from "../machine/shard/split/child.ts";
import { changedRanges } from "../machine/shard/split/frozen-span.ts";
import { fenceSpan } from "../machine/shard/split/parent.ts";
import type { Outbound } from "../machine/shard/split/records.ts";
import { EntryScope, type ShardState } from "../machine/shard/state.ts";
import { BackupError, NoSurvivingCopy } from "./errors.ts";

type Shards = Map<GroupId, ShardMachine>;

interface Start {
  readonly group: GroupId;
  readonly startKey: Bytes;
}

/**
 * Changes the states in place, and returns the shards that the root then lists. Throws a
 * BackupError if some keys are in none of them.
 */
export function endSplits(root: RootState, found: readonly ShardMachine[]): ShardMachine[] {
  const cluster = defined(root.cluster, "the root has a cluster");
  for (const { state } of found) if (hasWholeSpan(state)) open(state);
  const shards: Shards = new Map(
    found.filter(({ state }) => state.inbound === undefined).map((one) => [one.group, one]),
  );
  const splits = root.keyspaces.toValues().flatMap(({ keyspaceId }) => {
    return startsOf(root, shards, keyspaceId).map((start) => ({ ...start, keyspaceId }));
  });
  // Group ids give the order in which the splits ran.
  for (const split of splits.toSorted((a, b) => a.group - b.group)) finish(shards, split);
  for (const keyspace of root.keyspaces.toValues()) rebuildMap(root, shards, keyspace);
  const children = found.flatMap(({ state }) => state.handedOn.map(({ group }) => group));
  const known = [...children, ...found.map(({ group }) => group)];
  for (const group of [...cluster.shardGroups, ...children]) {
    if (shards.has(group)) continue;
    if (!known.includes(group)) throw new NoSurvivingCopy(group);
    // Its span was of a keyspace that is gone.
    shards.set(group, new ShardMachine(group, root.generation));
  }
  if (root.split !== undefined && !shards.has(root.split.child)) {
    root.abandonedSplit = { child: root.split.child, why: "the cluster was recovered" };
  }
  root.split = undefined;
  root.lastGroup = Math.max(root.lastGroup, ...known) as GroupId;
  root.usesAllShards ||= shards.size > cluster.shardGroups.length;
  root.cluster = { ...cluster, shardGroups: [...shards.keys()].toSorted((a, b) => a - b) };
  return [...shards.values()];
}

/** Whether a shard is behind or ahead of the root in a split, so that they make no backup. */
export function differsFromMap(root: RootState, state: ShardState): boolean {
  if (state.inbound !== undefined || !root.cluster?.shardGroups.includes(state.group)) return true;
  return root.keyspaces.toValues().some(({ keyspaceId, spans }) => {
    const span = spans.find(({ group }) => group === state.group);
    if (span === undefined || keyspaceProfile(root, keyspaceId).isDeleting) return false;
    const held = state.keyspaces.get(keyspaceId)?.ranges.span;
    return held === undefined ? spans.length > 1 : !spansEqual(held, span);
  });
}

/** Whether the root or any shard has begun to delete the keyspace. */
export function isBeingDeleted(
  root: RootState,
  shards: readonly ShardMachine[],
  { keyspaceId, spans }: KeyspaceRecord,
): boolean {
  const hasDropped = (state: ShardState): boolean =>
    spans.some(({ group }) => group === state.group)
      ? keyspaceId <= state.deletedKeyspaceIdMax
      : termsOf(state, keyspaceId) !== undefined;
  return (
    keyspaceProfile(root, keyspaceId).isDeleting ||
    shards.some(({ state }) => state.keyspaces.get(keyspaceId)?.isClosed ?? hasDropped(state))
  );
}

/** In key order. */
function startsOf(root: RootState, shards: Shards, keyspaceId: number): Start[] {
  const all: Start[] = [...(root.keyspaces.get(keyspaceId)?.spans ?? [])];
  for (const { group, state } of shards.values()) {
    all.push(...state.handedOn.filter((span) => span.keyspaceId === keyspaceId));
    const held = state.keyspaces.get(keyspaceId)?.ranges.span;
    if (held !== undefined) all.push({ group, startKey: held.startKey });
  }
  const byGroup = new Map(all.map((start) => [start.group, start]));
  return [...byGroup.values()].toSorted((a, b) => compareBytes(a.startKey, b.startKey));
}

/** Does the steps that the parent or the child has missed, as far as their data allows. */
function finish(shards: Shards, split: Start & { readonly keyspaceId: number }): void {
  const { group } = split;
  for (const { state } of shards.values()) {
    if (state.group >= group) continue;
    fenceIfHeld(state, split.keyspaceId, split);
    if (state.outbound && state.handedOn.at(-1)?.group === group && !shards.has(group)) {
      shards.set(group, childOf(state, state.outbound, group));
    }
  }
}

function fenceIfHeld(state: ShardState, keyspaceId: number, { group, startKey }: Start): void {
  const ranges = state.keyspaces.get(keyspaceId)?.ranges;
  if (ranges === undefined || !spanContains(ranges.span, startKey)) return;
  // The lost entries may have made ranges that the child has. This revision is above all of them,
  // so range ids made here are new, and a search by id follows the span.
  const revision = ((state.generation + 0.5) * REVISION_INDEX_LIMIT + group) as Revision;
  const scope = new EntryScope(revision, state.timeMs);
  const slot = defined(ranges.containing(startKey), "every key has a range");
  if (!bytesEqual(slot.record.startKey, startKey)) carryOutSplit(state, scope, slot, startKey, 0);
  recordEntry(state, scope, 0, undefined);
  state.seal = { keyspaceId, startKey, endKey: ranges.span.endKey, group };
  fenceSpan(state, scope, { kind: "fenceSpan", group });
}

/** It ends at the parent's revision, since it knows of no grant that came later. */
function childOf(parent: ShardState, { items, ranges }: Outbound, group: GroupId): ShardMachine {
  const child = ShardMachine.newborn(group, (parent.revision + 1) as Revision);
  const { state } = child;
  const copy = { attempt: state.revision, part: 0, ranges: [...changedRanges(ranges)], items };
  stageSpan(state, new EntryScope(state.revision, state.timeMs), { kind: "stageSpan", ...copy });
  open(state);
  state.revision = parent.revision;
  return child;
}

function open(state: ShardState): void {
  const command = { kind: "openSpan", rootRevision: state.revision, rangeCount: Infinity } as const;
  const { kind } = openSpan(state, new EntryScope(state.revision, state.timeMs), command);
  assert(kind === "done", "a whole span opens");
}

function rebuildMap(root: RootState, shards: Shards, before: KeyspaceRecord): void {
  const { keyspaceId, settings } = before;
  const spans = startsOf(root, shards, keyspaceId).map(({ group, startKey }, at, all) => {
    return { startKey, endKey: all[at + 1]?.startKey, group };
  });
  const keyspace = { ...before, spans };
  root.keyspaces.set(keyspaceId, keyspace);
  if (spans.length === 1 || isBeingDeleted(root, [...shards.values()], keyspace)) return;
  for (const span of spans) {
    const held = shards.get(span.group)?.state.keyspaces.get(keyspaceId)?.ranges.span;
    if (held !== undefined && spansEqual(held, span)) continue;
    throw new BackupError(
      `no surviving server has all ranges of keyspace ${settings.name} in shard ${span.group}`,
      "start another of the old servers, or restore a backup",
    );
  }
}
