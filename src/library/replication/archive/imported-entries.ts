/**
 * How imported entries get into a store's log. Replication, versions and recovery all follow the
 * log, but of what `RangeMover.apply` is given, only receipts enter it. So each imported entry is
 * applied with a receipt that repeats it, and whoever reads the log sees an ordinary write there.
 */

import type { Change, ChangePage, Entry, LoggedChange, Receipt } from "../range-mover.ts";

/** Stored in logs. The receipt ids of operations never begin with "#". */
const ID_PREFIX = "#import/";

/** `id` must differ from every other in the store's log. */
export function importChange(namespace: string, entry: Entry, id: string): Change {
  const { key, value: result } = entry;
  if (result === undefined) throw new Error("an import cannot delete a key");
  return { namespace, entries: [entry], receipt: { id: ID_PREFIX + id, key, result } };
}

/** Such a receipt is of no use once it has left the log. */
export function isImportReceipt(receipt: Receipt | undefined): boolean {
  return receipt?.id.startsWith(ID_PREFIX) === true;
}

export function withImportedEntries(page: ChangePage): ChangePage {
  if (!page.changes.some(({ receipt }) => isImportReceipt(receipt))) return page;
  return { ...page, changes: page.changes.map(asWrite) };
}

function asWrite(change: LoggedChange): LoggedChange {
  const { namespace, position, receipt } = change;
  if (receipt === undefined || !isImportReceipt(receipt)) return change;
  return { namespace, position, entries: [{ key: receipt.key, value: receipt.result }] };
}
