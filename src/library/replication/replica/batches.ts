/**
 * What a replica checks and adjusts in a batch from the range's owner, before it stores it.
 */

import { spanContains, spanCovers } from "../../../common/base/span.ts";
import type { Batch } from "../messages.ts";
import { type Change, type DataRange, isVoid } from "../range-mover.ts";

export function checkInside(session: DataRange, { changes, span }: Batch): void {
  const isInside = changes.every(({ entries, namespace, receipt }) => {
    const keyed = receipt === undefined ? entries : [...entries, receipt];
    return namespace === session.namespace && keyed.every(({ key }) => spanContains(span, key));
  });
  if (!isInside || !spanCovers(session.span, span)) {
    throw new Error("the owner's store sent a key from outside the range");
  }
}

/** A patch may void much of a receipt table. With an age, those voids do not flood the log. */
export function withAgedVoid(change: Change): Change {
  const { receipt } = change;
  return receipt && isVoid(receipt) ? { ...change, receipt: { ...receipt, ageMs: 0 } } : change;
}
