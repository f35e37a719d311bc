/**
 * What a renewal extends (law 8): every range that the view had at `asOf` with no successor, less
 * the exceptions, as changed by the answer. The view is never copied. Each shared lease knows since
 * which revision the view has shown its ranges unchanged, so only the ranges that the answer or an
 * exception names are looked at. A later view may take away from the result, never add to it.
 */

import type { Revision } from "../../../common/base/brands.ts";
import { spanCovers, spansOverlap } from "../../../common/base/span.ts";
import type { HoldChange, RangeRecord, RenewAnswer } from "../../../common/wire/api.ts";
import type { Hold } from "./hold.ts";
import type { HoldTable } from "./hold-table.ts";
import type { SentRenewal } from "./lease-steps.ts";
import type { SharedLease } from "./shared-lease.ts";

/** Whether the changes are in order and within (asOf, revision]. If not, nothing is extended. */
export function fitsRenewal({ asOf }: SentRenewal, { changes, header }: RenewAnswer): boolean {
  let previous: number = asOf + 1;
  for (const { revision } of changes) {
    if (revision < previous || revision > header.revision) return false;
    previous = revision;
  }
  return header.revision >= asOf;
}

/** What splits and merges have made, by revision, and the last word on each successor. */
export function sortChanges(changes: readonly HoldChange[]): {
  readonly reshaped: Iterable<readonly RangeRecord[]>;
  readonly successors: Iterable<HoldChange>;
} {
  const reshaped = new Map<Revision, RangeRecord[]>();
  const successors = new Map<string, HoldChange>();
  for (const change of changes) {
    const { kind, range, revision } = change;
    if (kind === "reshaped") reshaped.set(revision, [...(reshaped.get(revision) ?? []), range]);
    if (kind === "successorSet" || kind === "successorLifted") {
      successors.set(range.descriptor.rangeId, change);
    }
  }
  return { reshaped: reshaped.values(), successors: successors.values() };
}

/** The leases to extend. Holds that differ from the rest of their lease are moved out of it. */
export function renewedLeases(
  holds: HoldTable,
  sent: SentRenewal,
  changes: readonly HoldChange[],
): Set<SharedLease> {
  holds.pack(sent.asOf);
  // An exception may touch the other half of a split range, and then leaves out the whole.
  const from = sent.except.length === 0 ? "inheritedFrom" : "renewableFrom";
  const renewed = new Set(
    [...holds.leases].filter(
      (lease) => lease[from] <= sent.asOf && sent.asOf < lease.renewableUntil,
    ),
  );
  const odd = new Map<SharedLease, string[]>();
  for (const [{ lease, rangeId }, isExtended] of verdicts(holds, sent, changes)) {
    if (isExtended === renewed.has(lease)) continue;
    const rangeIds = odd.get(lease) ?? [];
    odd.set(lease, rangeIds);
    rangeIds.push(rangeId);
  }
  for (const [lease, rangeIds] of odd) {
    const isExtended = !renewed.has(lease);
    const separated = holds.separate(lease, rangeIds);
    if (isExtended) renewed.add(separated);
    else renewed.delete(separated);
  }
  return renewed;
}

/** For each hold that a change or an exception touches, whether the service extended it. */
function verdicts(
  holds: HoldTable,
  { asOf, except }: SentRenewal,
  changes: readonly HoldChange[],
): ReadonlyMap<Hold, boolean> {
  const found = new Map<Hold, boolean>();
  for (const { kind, range } of lastChanges(changes)) {
    const { epoch, keyspace, span } = range.descriptor;
    const isFree =
      kind === "successorLifted" || (kind === "reshaped" && range.successor === undefined);
    const isExtended =
      isFree &&
      epoch <= asOf &&
      !except.some((one) => one.keyspace === keyspace && spansOverlap(one.span, span));
    for (const hold of holds.within(keyspace, span)) {
      if (hold.epoch > epoch) continue;
      // A range that was split since is extended on both sides: at the renewal it was one.
      const isPart = hold.epoch === epoch && spanCovers(span, hold.span);
      found.set(hold, isExtended && isPart && found.get(hold) !== false);
    }
  }
  for (const { keyspace, span } of except) {
    for (const hold of holds.within(keyspace, span)) found.set(hold, false);
  }
  return found;
}

/** The state of each changed range at the renewal's revision. */
function lastChanges(changes: readonly HoldChange[]): Iterable<HoldChange> {
  const last = new Map<string, HoldChange>();
  for (const change of changes) {
    const { rangeId } = change.range.descriptor;
    if (change.kind === "retired") last.delete(rangeId);
    else last.set(rangeId, change);
  }
  return last.values();
}
