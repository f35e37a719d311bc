/**
 * How holds follow splits and merges, without a break in service (law 24). Nobody says which range
 * came from which, because a stretch of revisions may have been left out. The records are enough:
 *
 *   A key's epoch goes up with every change of owner, and a split or a merge makes none (law 3).
 *   So a range whose keys are all held here, under its own epoch at most, is made of these holds.
 *
 * What is made of parts that are being given up is given up, too. If only some of them are, they
 * make nothing: the whole is then taken over anew.
 */

import { compareBytes } from "../../../common/base/bytes.ts";
import type { MonotonicMs, Revision } from "../../../common/base/brands.ts";
import { compareEndKeys, spansEqual } from "../../../common/base/span.ts";
import type { RangeRecord } from "../../../common/wire/api.ts";
import { type CompactRecord, expandRecord } from "./compact-record.ts";
import type { KeeperFamily } from "./family.ts";
import { Hold, type Reshaping } from "./hold.ts";
import type { HoldTable } from "./hold-table.ts";
import { freshTerms, type LeaseTerms, type SharedLease } from "./shared-lease.ts";
import { HoldWork } from "./work.ts";

/** Puts new holds in the place of those that the records of one revision are made of. */
export function reshape(
  holds: HoldTable,
  records: readonly RangeRecord[],
  family: Pick<KeeperFamily, "lastNumber" | "newEntry">,
): Reshaping | undefined {
  const before = new Map<string, Hold>();
  const after: Hold[] = [];
  for (const record of records) {
    const { epoch, keyspace, rangeId, span } = record.descriptor;
    const present = holds.get(rangeId);
    const isAsBefore = present?.epoch === epoch && spansEqual(present.span, span);
    if (isAsBefore) continue;
    const parts = holds.within(keyspace, span);
    if (!areWhole(parts, record)) continue;
    for (const part of parts) before.set(part.rangeId, part);
    const lease = holds.leaseWith(joinedTerms(parts, record));
    after.push(join(parts, holds.compact(record, present), family, lease));
  }
  if (after.length === 0) return undefined;
  for (const rangeId of before.keys()) holds.delete(rangeId);
  for (const hold of after) holds.put(hold);
  return { before: [...before.values()], after };
}

/** Something that is held is newer than the record, which is of no use any more (law 4). */
export function isOutdated(holds: HoldTable, { descriptor }: RangeRecord): boolean {
  return holds
    .within(descriptor.keyspace, descriptor.span)
    .some(({ descriptorRevision }) => descriptorRevision > descriptor.descriptorRevision);
}

function areWhole(parts: readonly Hold[], { descriptor }: RangeRecord): boolean {
  const { epoch, span, descriptorRevision } = descriptor;
  let end: Uint8Array | undefined = span.startKey;
  let newest = 0;
  for (const { descriptorRevision: known, epoch: partEpoch, state, lease, span: part } of parts) {
    const { isGivenUp, isUntrusted } = state;
    const meets = end !== undefined && compareBytes(part.startKey, end) <= 0;
    const isMixed = isGivenUp !== parts[0]?.isGivenUp;
    if (!meets || isMixed || isUntrusted || lease.isOver || known > descriptorRevision)
      return false;
    end = part.endKey;
    newest = Math.max(newest, partEpoch);
  }
  return parts.length > 0 && newest === epoch && compareEndKeys(end, span.endKey) >= 0;
}

/** The earlier deadline counts: each part is held for as long as its own (law 24). */
function joinedTerms(parts: readonly Hold[], record: RangeRecord): LeaseTerms {
  const leases = parts.map(({ lease }) => lease);
  const terms = freshTerms(record, record.descriptor.descriptorRevision);
  const [parent] = leases;
  const isSplit = leases.length === 1 && parent?.renewableUntil === Infinity;
  return {
    ...terms,
    inheritedFrom: Math.min(terms.inheritedFrom, isSplit ? parent.inheritedFrom : Infinity),
    deadlineMs: earliest(leases.map((lease) => lease.deadlineMs)),
    suspectAtMs: earliest(leases.map((lease) => lease.suspectAtMs)),
    affineUntilMs: earliest(leases.map((lease) => lease.affineUntilMs)),
  };
}

function join(
  parts: readonly Hold[],
  record: CompactRecord,
  family: Pick<KeeperFamily, "lastNumber" | "newEntry">,
  lease: SharedLease,
): Hold {
  const number = ++family.lastNumber;
  const { epoch } = record;
  const accepted = parts.every((part) => part.accepted && part.epoch === epoch);
  // A part that was lost comes first: it is a break for the whole, when that is served again.
  const unserved =
    parts.find(({ kind }) => kind === "expired" || kind === "closed") ??
    parts.find(({ kind }) => kind !== "held" && kind !== "suspect") ??
    parts[0];
  const running = new HoldWork(parts.map((part) => part.work));
  const work = running.count > 0 ? running : undefined;
  // What has to be accepted first is not served until then.
  const unbrokenSince = accepted ? Math.max(...parts.map((part) => part.unbrokenSince)) : number;
  const entry = family.newEntry?.(expandRecord(record));
  return new Hold(record, { number, unbrokenSince, work }, lease, entry).withState({
    kind: accepted && unserved !== undefined ? unserved.kind : "granted",
    accepted,
    // None of them may have a successor: whatever was asked before is over.
    handOversOver: Math.max(
      ...parts.map(({ state }) => state.handOver?.revision ?? state.handOversOver),
    ) as Revision,
    isGivenUp: parts.every((part) => part.isGivenUp),
    isKept: parts.every((part) => part.accepted || part.isKept),
  });
}

function earliest(times: readonly (MonotonicMs | undefined)[]): MonotonicMs | undefined {
  let first: MonotonicMs | undefined = times[0];
  for (const time of times) {
    if (time === undefined || first === undefined) return undefined;
    if (time < first) first = time;
  }
  return first;
}
