/**
 * A wrapper that marks the errors of the node's own store, so that no replica is blamed for them.
 */

import { withImportedEntries } from "../archive/imported-entries.ts";
import { bytesOf, type RangeMover } from "../range-mover.ts";
import type { Traffic } from "../slow/delays.ts";

export class StoreError extends Error {
  override readonly name = "StoreError";
}

export function watchedStore(store: RangeMover, onError: () => void, traffic: Traffic): RangeMover {
  const watched = async <T>(work: () => Promise<T>): Promise<T> => {
    try {
      return await work();
    } catch (cause) {
      onError();
      throw new StoreError(`the node's store failed: ${String(cause)}`, { cause });
    }
  };
  // A store that was written for an earlier release may have fields of these names for itself.
  const table = typeof store.receiptTable?.reachMs === "function" ? store.receiptTable : undefined;
  const damage = typeof store.damage?.forget === "function" ? store.damage : undefined;
  return {
    damage: damage && {
      in: (range) => damage.in(range),
      forget: (range, isEmptyOnly) => watched(() => damage.forget(range, isEmptyOnly)),
    },
    receiptTable: table && {
      get: (namespace, name) => watched(() => table.get(namespace, name)),
      page: (range, after, maxBytes) => watched(() => table.page(range, after, maxBytes)),
      reachMs: () => table.reachMs(),
    },
    snapshot: (range, maxBytes) => watched(() => store.snapshot(range, maxBytes)),
    changes: (range, after, maxBytes) =>
      watched(() => store.changes(range, after, maxBytes)).then(withImportedEntries),
    apply: (changes) => {
      const bytes = bytesOf(changes);
      traffic.begunBytes += bytes;
      return watched(async () => {
        try {
          await store.apply(changes);
        } finally {
          traffic.endedBytes += bytes;
        }
      });
    },
    drop: (range) => watched(() => store.drop(range)),
    receipt: (id) => watched(() => store.receipt(id)),
    sizeBytes: (range) => watched(async () => (await store.sizeBytes?.(range)) ?? 0),
  };
}
