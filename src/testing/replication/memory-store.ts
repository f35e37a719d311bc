/**
 * A RangeMover in memory, for tests and simulations. Every write is durable at once, so giving the
 * same store to a new node is a restart, and giving it a new store is a lost disk.
 */

import type { Bytes } from "../../common/base/bytes.ts";
import { bytesMap, type OrderedMap } from "../../common/base/collections/ordered-map.ts";
import { type Span, spanContains, WHOLE_SPAN } from "../../common/base/span.ts";
import { type OptionCheck, optionCheck } from "../../common/base/text/unknown-options.ts";
import { ChangeLog } from "../../library/replication/change-log.ts";
import {
  type Change,
  type ChangePage,
  type DataRange,
  type Entry,
  entryBytes,
  type RangeMover,
  type Receipt,
  type SnapshotPage,
} from "../../library/replication/range-mover.ts";

const warnOfUnknown: OptionCheck = optionCheck<
  NonNullable<ConstructorParameters<typeof MemoryStore>[0]>
>("MemoryStore", { logBytes: true });

export class MemoryStore implements RangeMover {
  readonly #namespaces = new Map<string, OrderedMap<Bytes, Bytes>>();
  readonly #log: ChangeLog;

  /** `logBytes` bounds the change log. Default: 32 MiB. */
  constructor(options: { readonly logBytes?: number | undefined } = {}) {
    warnOfUnknown(options);
    const { logBytes } = options;
    this.#log = new ChangeLog({ maxBytes: logBytes });
  }

  get(namespace: string, key: Bytes): Bytes | undefined {
    return this.#namespaces.get(namespace)?.get(key);
  }

  /** The entries of a namespace, or of a span of it, in key order. */
  *entries(namespace: string, span: Span = WHOLE_SPAN): Generator<Entry> {
    for (const [key, value] of this.#namespaces.get(namespace)?.entriesFrom(span.startKey) ?? []) {
      if (!spanContains(span, key)) return;
      yield { key, value };
    }
  }

  /** The store's own write, for handlers. */
  write(change: Change): void {
    this.#set(change);
    this.#log.append([change]).commit();
  }

  async snapshot({ namespace, span }: DataRange, maxBytes: number): Promise<SnapshotPage> {
    const entries: Entry[] = [];
    let bytes = 0;
    for (const entry of this.entries(namespace, span)) {
      if (bytes >= maxBytes) return { entries, nextKey: entry.key };
      entries.push(entry);
      bytes += entryBytes(entry);
    }
    return { entries, nextKey: undefined };
  }

  async changes(range: DataRange, after: number, maxBytes: number): Promise<ChangePage> {
    return this.#log.changes(range, after, maxBytes);
  }

  async apply(changes: readonly Change[]): Promise<void> {
    for (const change of changes) this.#set(change);
    this.#log.appendReceipts(changes).commit();
  }

  async drop(range: DataRange): Promise<void> {
    const { namespace, span } = range;
    const entries = Array.from(this.entries(namespace, span), ({ key }) => ({
      key,
      value: undefined,
    }));
    this.#set({ namespace, entries });
    this.#log.drop(range).commit();
  }

  async receipt(id: string): Promise<Receipt | undefined> {
    return this.#log.receipt(id);
  }

  async sizeBytes({ namespace, span }: DataRange): Promise<number> {
    return [...this.entries(namespace, span)].reduce((sum, entry) => sum + entryBytes(entry), 0);
  }

  #set({ entries, namespace }: Change): void {
    const values = this.#namespaces.get(namespace) ?? bytesMap<Bytes>();
    this.#namespaces.set(namespace, values);
    for (const { key, value } of entries) {
      if (value === undefined) values.delete(key);
      else values.set(key, value);
    }
    if (values.size === 0) this.#namespaces.delete(namespace);
  }
}
