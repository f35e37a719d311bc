/**
 * What a range falls back on when an operator accepts the loss of its data (law 57). The shard
 * knows when each old copy left the in-sync set, and the nodes know what they still have. So copies
 * on running nodes are all listed again, and compare their positions (law 38).
 */

import { defined } from "../../../../common/base/assert.ts";
import type { Epoch, Revision } from "../../../../common/base/brands.ts";
import { DURABILITY_VERSION } from "../../common/versions.ts";
import { type Span, spanIntersection, spansOverlap } from "../../../../common/base/span.ts";
import { refused, type ShardResult } from "../answers.ts";
import { liveSession } from "../ranges/ranges.ts";
import type { EntryScope, Keyspace, ShardState } from "../state.ts";
import type { RangeRecord, RangeSlot } from "../types.ts";
import type { NoteOldCopies } from "./commands.ts";
import { copyOf, departureOf, isDeleting, retire, unretire } from "./copies.ts";
import { setCopies } from "./copy-changes.ts";
import { hasCopiesProtocol, liveMover } from "./in-sync.ts";
import type { Deletion, OldCopy } from "./old-copies.ts";
import { filterList } from "./tables.ts";

/** Any complete copy proves this epoch, and a missing or partial one does not. */
const ANY_EPOCH = 1 as Epoch;
/** One entry looks at no more ranges. */
const NOTED_RANGES_MAX = 10_000;

export interface Fallback extends OldCopy {
  readonly nodeId: string;
}

/** The copy that a range falls back on if this node is removed. undefined: it starts empty. */
export function fallbackWithout(
  state: ShardState,
  record: RangeRecord,
  removedId: string,
): Fallback | undefined {
  return newestOf(fallbacksOf(state, record).filter(({ nodeId }) => nodeId !== removedId));
}

/**
 * The newest copy that a node which is re-onboarded has to compete with. If the node is no member,
 * the members that are down are the loss that the operator accepts.
 */
export function fallbackBeside(
  state: ShardState,
  record: RangeRecord,
  granteeId: string,
): Fallback | undefined {
  const isMember = (nodeId: string): boolean => copyOf(record, nodeId)?.inSync === true;
  const counts = ({ nodeId }: Fallback): boolean =>
    isMember(granteeId) || !isMember(nodeId) || liveMover(state, nodeId) !== undefined;
  const newest = newestOf(fallbacksOf(state, record).filter(counts));
  return newest?.nodeId === granteeId ? undefined : newest;
}

/** The last member that had the range's data has been removed. */
export function salvage(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  removedId: string,
): void {
  const { record } = slot;
  if (state.version < DURABILITY_VERSION) {
    const usable = (state.moves.retired.get(record.rangeId) ?? []).filter(
      ({ nodeId }) => hasCopiesProtocol(state, nodeId) && !isDeleting(state, record, nodeId),
    );
    const lost = record.replicas.filter(({ inSync, nodeId }) => inSync && nodeId !== removedId);
    return relist(state, scope, slot, idsOf([...usable.toReversed(), ...lost]));
  }
  const newest = fallbackWithout(state, record, removedId);
  if (newest !== undefined && !hasCopiesProtocol(state, newest.nodeId)) {
    // The range waits for that node. If it then lacks the copy, the operator is asked again.
    return relist(state, scope, slot, [newest.nodeId], ANY_EPOCH);
  }
  const others = fallbacksOf(state, record).filter(
    ({ nodeId }) =>
      nodeId !== removedId && (hasCopiesProtocol(state, nodeId) || copyOf(record, nodeId)?.inSync),
  );
  relist(state, scope, slot, idsOf(others));
}

/** The copies that a re-onboarded node should compare its own data with. */
export function rivalsOf(state: ShardState, record: RangeRecord, granteeId: string): string[] {
  if (state.version < DURABILITY_VERSION || !hasCopiesProtocol(state, granteeId)) return [];
  const nodeIds = idsOf(fallbacksOf(state, record));
  return nodeIds.filter((nodeId) => nodeId !== granteeId && hasCopiesProtocol(state, nodeId));
}

/** Makes these copies the in-sync set of an unowned range. By default they prove no epoch. */
export function relist(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  nodeIds: readonly string[],
  syncedEpoch: Epoch = 0 as Epoch,
): void {
  const { record } = slot;
  if (state.version >= DURABILITY_VERSION) {
    for (const { nodeId } of record.replicas) retire(state, record, nodeId);
    for (const nodeId of nodeIds) recallDeletions(state, record, nodeId);
  }
  for (const marks of state.moves.marks) marks.delete(record.rangeId);
  for (const nodeId of nodeIds) unretire(state, record, nodeId);
  const copy = { inSync: true, copyId: scope.revision, syncedEpoch };
  const replicas = nodeIds.map((nodeId) => ({ nodeId, ...copy }));
  setCopies(state, scope, slot, replicas);
}

/**
 * Turns the node's orders to delete any of the range back into retired copies. A node deletes
 * nothing before the range's owner has answered it, so the data is probably still there.
 */
export function recallDeletions(state: ShardState, record: RangeRecord, nodeId: string): void {
  const { deletions, retired } = state.moves;
  const keyspace = defined(state.keyspaces.get(record.keyspaceId), "a range has a keyspace");
  for (const order of (deletions.get(nodeId) ?? []).filter((one) => isAbout(one, record))) {
    const { departure, retiredEpoch: epoch } = order;
    const copy = { nodeId, epoch, keepUntilMs: 0, ...(departure && { departure }) };
    for (const part of recordsIn(keyspace, order)) {
      const others = (retired.get(part.rangeId) ?? []).filter((one) => one.nodeId !== nodeId);
      if (copyOf(part, nodeId) === undefined) retired.set(part.rangeId, [...others, copy]);
    }
    filterList(deletions, nodeId, (one) => one !== order);
  }
}

/**
 * An older image may bring back copies that its node had deleted. They are retired again, so that
 * a loss can fall back on them, and are deleted once their ranges are served.
 */
export function noteOldCopies(state: ShardState, command: NoteOldCopies): ShardResult {
  const { nodeId } = command;
  if (liveSession(state, command) === undefined) return refused("noSession", nodeId);
  let leftCount = NOTED_RANGES_MAX;
  for (const { epoch, keyspaceId, ...span } of command.copies) {
    const keyspace = state.keyspaces.get(keyspaceId);
    if (keyspace?.terms.dataKind !== "local" || epoch <= keyspace.epochFloor) continue;
    for (const record of recordsIn(keyspace, span)) {
      if (leftCount-- === 0) return { kind: "done" };
      const known = state.moves.retired.get(record.rangeId) ?? [];
      const isKnown =
        [...record.replicas, ...known].some((one) => one.nodeId === nodeId) ||
        isDeleting(state, record, nodeId);
      // A range that lists no copies has never moved, so its data is still where it was.
      if (isKnown || record.replicas.length === 0 || epoch > record.epoch) continue;
      const departure = { revision: epoch as number as Revision, wallMs: 0 };
      const copy = { nodeId, epoch, keepUntilMs: 0, departure };
      state.moves.retired.set(record.rangeId, [copy, ...known]);
    }
  }
  return { kind: "done" };
}

function* recordsIn({ ranges }: Keyspace, span: Span): Generator<RangeRecord> {
  let key = spanIntersection(span, ranges.span)?.startKey;
  for (let record; (record = key && ranges.containing(key)?.record); key = record.endKey) {
    if (!spansOverlap(record, span)) return;
    yield record;
  }
}

/** Every node that may have a copy, listed or not, with the newest first. */
function fallbacksOf(state: ShardState, record: RangeRecord): Fallback[] {
  const { deletions, movers, retired } = state.moves;
  const listed = record.replicas.map(({ nodeId }) => {
    return { nodeId, departure: departureOf(state, record, nodeId) };
  });
  const ordered = [...deletions.entries()].flatMap(([nodeId, orders]) =>
    orders.filter((one) => isAbout(one, record)).map(({ departure }) => ({ nodeId, departure })),
  );
  const unlisted = [...(retired.get(record.rangeId) ?? []).toReversed(), ...ordered].filter(
    ({ nodeId }) => movers.has(nodeId) && copyOf(record, nodeId) === undefined,
  );
  // An undated copy is older than any dated one.
  const rank = ({ departure }: Fallback): number => departure?.revision ?? 1;
  const isRunning = ({ nodeId }: Fallback): number => Number(hasCopiesProtocol(state, nodeId));
  return [...listed, ...unlisted].toSorted(
    (a, b) => rank(b) - rank(a) || isRunning(b) - isRunning(a),
  );
}

function newestOf([first]: readonly Fallback[]): Fallback | undefined {
  return first?.departure?.revision === 0 ? undefined : first;
}

function isAbout(order: Deletion, record: RangeRecord): boolean {
  return order.keyspaceId === record.keyspaceId && spansOverlap(order, record);
}

function idsOf(copies: readonly Fallback[]): string[] {
  return [...new Set(copies.map(({ nodeId }) => nodeId))];
}
