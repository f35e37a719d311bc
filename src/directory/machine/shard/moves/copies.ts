/**
 * A range's copies (law 26): which nodes have its data, and which of them are in sync. A range
 * lists none until its first move. From then on it lists at least one that is in sync, and only
 * those may be granted it.
 */

import type { Epoch, Revision } from "../../../../common/base/brands.ts";
import { DURABILITY_VERSION } from "../../common/versions.ts";
import { spansOverlap } from "../../../../common/base/span.ts";
import { untrustedNodeId } from "../grants/untrusted-marks.ts";
import { wallMsAt } from "../ledger/recording.ts";
import { changeSlot } from "../ranges/slots.ts";
import type { ShardState } from "../state.ts";
import type { RangeRecord, RangeReplica, RangeSlot } from "../types.ts";
import { isLost, isStalled, liveMover } from "./in-sync.ts";
import { type Departure, NEVER_COMPLETE } from "./old-copies.ts";
import { filterList, setList } from "./tables.ts";

export function copyOf(record: RangeRecord, nodeId: string): RangeReplica | undefined {
  return record.replicas.find((copy) => copy.nodeId === nodeId);
}

/** Whether the node can become the owner without losing an acknowledged write. */
export function mayOwn(record: RangeRecord, nodeId: string): boolean {
  return record.replicas.length === 0 || copyOf(record, nodeId)?.inSync === true;
}

export function hasOtherCopyInSync(
  { replicas }: Pick<RangeRecord, "replicas">,
  nodeId: string,
): boolean {
  return replicas.some((copy) => copy.inSync && copy.nodeId !== nodeId);
}

/** `listed` is the range's record from before the copy was removed. */
export function retire(state: ShardState, listed: RangeRecord, nodeId: string, keepMs = 0): void {
  const { epoch, rangeId } = listed;
  const departure = departureOf(state, listed, nodeId);
  const others = state.moves.retired.get(rangeId)?.filter((one) => one.nodeId !== nodeId) ?? [];
  for (const marks of state.moves.marks) filterList(marks, rangeId, (one) => one.nodeId !== nodeId);
  const copy = {
    nodeId,
    epoch,
    keepUntilMs: state.timeMs + keepMs,
    ...(departure && { departure }),
  };
  state.moves.retired.set(rangeId, [...others, copy]);
}

/** What it would mean if the node's copy left the range now. */
export function departureOf(
  state: ShardState,
  record: RangeRecord,
  nodeId: string,
): Departure | undefined {
  const copy = copyOf(record, nodeId);
  if (copy === undefined || state.version < DURABILITY_VERSION) return undefined;
  const hasGivenUp =
    untrustedNodeId(state, record) === nodeId ||
    state.moves.lost.get(record.rangeId)?.some((one) => one.nodeId === nodeId) === true;
  // A copy that is being built on an old one is at least what that was.
  const old = state.moves.retired.get(record.rangeId)?.find((one) => one.nodeId === nodeId);
  if (!copy.inSync && old !== undefined) return old.departure;
  if (!copy.inSync || hasGivenUp) return NEVER_COMPLETE;
  return { revision: state.revision, wallMs: Math.max(0, wallMsAt(state, state.timeMs)) };
}

/** The node's data of the range is in use again, so no deletion may follow. */
export function unretire({ moves }: ShardState, record: RangeRecord, nodeId: string): void {
  const retired = moves.retired.get(record.rangeId) ?? [];
  const others = retired.filter((one) => one.nodeId !== nodeId);
  setList(moves.retired, record.rangeId, others);
}

/** Whether the node has been ordered to delete any of the range's keys, and may be doing so. */
export function isDeleting({ moves }: ShardState, record: RangeRecord, nodeId: string): boolean {
  const deletions = moves.deletions.get(nodeId) ?? [];
  return deletions.some((one) => one.keyspaceId === record.keyspaceId && spansOverlap(one, record));
}

/**
 * Completes the record of a grant. Copies that the last owner was building are removed. The grantee
 * must hold the epoch that its own copy was synchronized under, which may be older than the last
 * accepted one. If an operator accepted the loss of data, the grantee's copy is the only one.
 */
export function grantCopies(state: ShardState, slot: RangeSlot, nodeId: string): void {
  const before = slot.record;
  const { acceptedEpoch, epoch } = before;
  const holderId = slot.holder?.nodeId;
  const own = mayOwn(before, nodeId) ? copyOf(before, nodeId) : undefined;
  const kept = before.replicas.flatMap((copy) => {
    if (own === undefined || !copy.inSync) return [];
    return [copy.nodeId === holderId ? { ...copy, syncedEpoch: acceptedEpoch } : copy];
  });
  const copyId = epoch as number as Revision;
  const first = { nodeId, inSync: true, copyId, syncedEpoch: 0 as Epoch };
  const replicas = own === undefined ? [first] : kept;
  const record = { ...before, replicas };
  const isHolder = own === undefined || nodeId === holderId;
  changeSlot(state, slot, isHolder ? { record } : heldBy(state, record, own));
  state.moves.index(before, record);
  for (const copy of before.replicas) {
    if (copyOf(record, copy.nodeId) === undefined) retire(state, before, copy.nodeId);
  }
  unretire(state, record, nodeId);
}

/** The record and the holder of a range whose data is taken to be this copy. */
export function heldBy(
  state: ShardState,
  record: RangeRecord,
  { nodeId, syncedEpoch }: RangeReplica,
): Pick<RangeSlot, "record" | "holder"> {
  const dataUuid = state.moves.movers.get(nodeId)?.dataUuid;
  return {
    record: { ...record, acceptedEpoch: syncedEpoch },
    holder: dataUuid === undefined ? undefined : { nodeId, dataUuid },
  };
}

/** A node other than `exceptId` that has an in-sync copy in the same zone as `nodeId`. */
export function zoneMate(
  { moves: { movers } }: ShardState,
  { replicas }: RangeRecord,
  nodeId: string,
  exceptId: string | undefined,
): string | undefined {
  const zone = movers.get(nodeId)?.zone ?? "";
  if (zone === "") return undefined;
  return replicas.find(({ inSync, nodeId: id }) => {
    return inSync && id !== nodeId && id !== exceptId && movers.get(id)?.zone === zone;
  })?.nodeId;
}

/** How many in-sync copies the keyspace lacks, if each range should have `copyCount`. */
export function missingCopies(state: ShardState, keyspaceId: number, copyCount: number): number {
  const rangeCount = state.keyspaces.get(keyspaceId)?.ranges.size ?? 0;
  return Math.max(
    0,
    copyCount * rangeCount - inSyncCount(state, keyspaceId) + markedCount(state, keyspaceId),
  );
}

function isWorking(state: ShardState, nodeId: string): boolean {
  return state.sessions.has(nodeId) && liveMover(state, nodeId)?.storeError === undefined;
}

/** The copies on working nodes that are listed only because of the keyspace's minimum. */
function markedCount(state: ShardState, keyspaceId: number): number {
  let count = 0;
  for (const rangeId of new Set(state.moves.marks.flatMap((marks) => [...marks.keys()]))) {
    const slot = state.rangesById.get(rangeId);
    for (const { nodeId } of slot?.keyspaceId === keyspaceId ? slot.status.replicas : []) {
      const isMarked =
        isStalled(state, { rangeId }, nodeId, state.timeMs) || isLost(state, { rangeId }, nodeId);
      if (isMarked && isWorking(state, nodeId)) count++;
    }
  }
  return count;
}

/** Of working nodes. An owner is a copy before its range lists any. */
function inSyncCount(state: ShardState, keyspaceId: number): number {
  const { moves, rangesById, sessions } = state;
  let count = 0;
  for (const { held, nodeId } of sessions.values()) {
    if (!isWorking(state, nodeId)) continue;
    const listed = moves.copies.get(keyspaceId)?.get(nodeId)?.size ?? 0;
    count += Math.max(listed, held.get(keyspaceId)?.size ?? 0);
  }
  const built = moves.active.toValues().filter((move) => {
    const replicas =
      move.keyspaceId === keyspaceId ? rangesById.get(move.rangeId)?.record.replicas : [];
    return replicas?.some(({ inSync, nodeId }) => !inSync && isWorking(state, nodeId));
  });
  return count - built.length;
}
