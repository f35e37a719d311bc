/**
 * Statuses: everything about a range but its id and its bounds. They are immutable, and ranges that
 * the same entries have changed in the same way share one. That is what makes a range cost about
 * 60 bytes beside its key, and a change of a million ranges a million pointer writes.
 */

import type { Epoch, Revision } from "../../../../../common/base/brands.ts";
import { spansEqual } from "../../../../../common/base/span.ts";
import { type RangeRecord, type RangeStatus, sameOwner } from "../../types.ts";

export type RecordFields = Omit<RangeStatus, keyof SlotFields>;
export type SlotFields = Pick<RangeStatus, "ownDeadlineMs" | "ownCapMs" | "holder">;

export const NO_REPLICAS: RangeRecord["replicas"] = [];

/** Of a range that was never granted. */
export const FIRST_STATUS: RangeStatus = {
  epoch: 0 as Epoch,
  owner: undefined,
  successor: undefined,
  handOverRevision: 0 as Revision,
  intendedNodeId: undefined,
  intendedReplicas: undefined,
  acceptedEpoch: 0 as Epoch,
  replicas: NO_REPLICAS,
  descriptorRevision: 0 as Revision,
  ownDeadlineMs: 0,
  ownCapMs: 0,
  holder: undefined,
};

/** Enough for a map whose neighbouring ranges belong to thousands of nodes in turn. */
const POOL_BITS = 14;

/** Finds a recent equal status. It is only a cache: a miss costs memory and changes no result. */
export class StatusPool {
  #recent: (RangeStatus | undefined)[] | undefined;

  of(fields: RecordFields, slot: SlotFields): RangeStatus {
    const recent = (this.#recent ??= arrayOf<RangeStatus | undefined>(1 << POOL_BITS));
    const at = hashOf(fields, slot) >>> (32 - POOL_BITS);
    const known = recent[at];
    if (known !== undefined && isSame(known, fields, slot)) return known;
    return (recent[at] = {
      epoch: fields.epoch,
      owner: fields.owner,
      successor: fields.successor,
      handOverRevision: fields.handOverRevision,
      intendedNodeId: fields.intendedNodeId,
      intendedReplicas: fields.intendedReplicas,
      acceptedEpoch: fields.acceptedEpoch,
      replicas: fields.replicas.length === 0 ? NO_REPLICAS : fields.replicas,
      descriptorRevision: fields.descriptorRevision,
      ownDeadlineMs: slot.ownDeadlineMs,
      ownCapMs: slot.ownCapMs,
      holder: slot.holder,
    });
  }
}

export type RangeIdentity = Pick<RangeRecord, "rangeId" | "keyspaceId" | "startKey" | "endKey">;

/** Field by field, which is faster than a spread and gives all records one shape. */
export function recordOf(range: RangeIdentity, status: RecordFields): RangeRecord {
  return {
    rangeId: range.rangeId,
    keyspaceId: range.keyspaceId,
    startKey: range.startKey,
    endKey: range.endKey,
    epoch: status.epoch,
    owner: status.owner,
    successor: status.successor,
    handOverRevision: status.handOverRevision,
    intendedNodeId: status.intendedNodeId,
    intendedReplicas: status.intendedReplicas,
    acceptedEpoch: status.acceptedEpoch,
    replicas: status.replicas,
    descriptorRevision: status.descriptorRevision,
  };
}

/** Whether they are readings of one record. */
export function sameRecord(a: RangeRecord | undefined, b: RangeRecord | undefined): boolean {
  if (a === b || a === undefined || b === undefined) return a === b;
  const isSameRange = a.rangeId === b.rangeId && a.keyspaceId === b.keyspaceId && spansEqual(a, b);
  return isSameRange && sameFields(a, b);
}

function isSame(known: RangeStatus, fields: RecordFields, slot: SlotFields): boolean {
  return (
    sameFields(known, fields) &&
    known.ownDeadlineMs === slot.ownDeadlineMs &&
    known.ownCapMs === slot.ownCapMs &&
    known.holder?.nodeId === slot.holder?.nodeId &&
    known.holder?.dataUuid === slot.holder?.dataUuid
  );
}

function sameFields(a: RecordFields, b: RecordFields): boolean {
  return (
    a.epoch === b.epoch &&
    a.descriptorRevision === b.descriptorRevision &&
    a.acceptedEpoch === b.acceptedEpoch &&
    a.handOverRevision === b.handOverRevision &&
    a.intendedNodeId === b.intendedNodeId &&
    sameNames(a.intendedReplicas, b.intendedReplicas) &&
    sameOwner(a.owner, b.owner) &&
    a.owner?.wish === b.owner?.wish &&
    sameOwner(a.successor, b.successor) &&
    (a.replicas === b.replicas || a.replicas.length + b.replicas.length === 0)
  );
}

function sameNames(a: readonly string[] | undefined, b: readonly string[] | undefined): boolean {
  if (a === b || a === undefined || b === undefined) return a === b;
  return a.length === b.length && a.every((name, at) => name === b[at]);
}

function hashOf(fields: RecordFields, slot: SlotFields): number {
  let hash = mix(mix(mix(1, fields.epoch), fields.descriptorRevision), fields.acceptedEpoch);
  hash = mix(mix(hash, slot.ownDeadlineMs), fields.successor?.incarnation ?? 0);
  // An entry often changes each range in two steps, whose statuses must not evict each other.
  hash = mix(mix(hash, fields.handOverRevision), slot.holder?.dataUuid.length ?? -1);
  hash = mix(mix(hash, fields.owner?.incarnation ?? 0), fields.replicas.length);
  const name = fields.owner?.nodeId ?? fields.intendedNodeId ?? slot.holder?.nodeId ?? "";
  return mixName(fields.intendedReplicas?.reduce(mixName, hash) ?? hash, name);
}

function mixName(start: number, name: string): number {
  let hash = start;
  for (let at = 0; at < name.length; at++) hash = mix(hash, name.charCodeAt(at));
  return hash;
}

function mix(hash: number, value: number): number {
  return Math.imul(((hash << 5) | (hash >>> 27)) ^ value, 0x9e3779b1);
}

/** An array whose elements are yet to be set. */
export function arrayOf<T>(length: number): T[] {
  // oxlint-disable-next-line unicorn/no-new-array -- Array.from takes twenty times as long.
  return new Array<T>(length);
}
