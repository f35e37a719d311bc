/**
 * A RangeMover in memory, for tests and simulations. Every write is durable at once, so giving the
 * same store to a new node is a restart, and giving it a new store is a lost disk.
 */

import type { Bytes } from "../../common/base/bytes.ts";
import { bytesMap, type OrderedMap } from "../../common/base/collections/ordered-map.ts";
import { type Span, WHOLE_SPAN } from "../../common/base/span.ts";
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
import { checkNoState } from "../../library/node/moving/write-fence.ts";
import { STATE_STORES } from "../../library/node/state/state-store.ts";
import { entriesIn, MemoryState, pageOf } from "./memory-state.ts";

const warnOfUnknown: OptionCheck = optionCheck<
  NonNullable<ConstructorParameters<typeof MemoryStore>[0]>
>("MemoryStore", { logBytes: true });

export class MemoryStore implements RangeMover {
  readonly #namespaces = new Map<string, OrderedMap<Bytes, Bytes>>();
  readonly #log: ChangeLog;
  readonly #state = new MemoryState({
    store: this,
    valuesOf: (namespace) => this.#namespaces.get(namespace),
    write: (change) => this.#write(change),
  });

  /** `logBytes` bounds the change log. Default: 32 MiB. */
  constructor(options: { readonly logBytes?: number | undefined } = {}) {
    warnOfUnknown(options);
    const { logBytes } = options;
    this.#log = new ChangeLog({ maxBytes: logBytes });
    STATE_STORES.set(this, this.#state);
  }

  get(namespace: string, key: Bytes): Bytes | undefined {
    return this.#namespaces.get(namespace)?.get(key);
  }

  /** The entries of a namespace, or of a span of it, in key order. */
  *entries(namespace: string, span: Span = WHOLE_SPAN): Generator<Entry> {
    yield* entriesIn(this.#namespaces.get(namespace), span);
  }

  /** The store's own write, for handlers. */
  write(change: Change): void {
    checkNoState(this, change.namespace);
    this.#write(change);
  }

  async snapshot({ namespace, span }: DataRange, maxBytes: number): Promise<SnapshotPage> {
    return pageOf(this.entries(namespace, span), maxBytes, Infinity);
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

  #write(change: Change): void {
    this.#set(change);
    this.#log.append([change]).commit();
  }

  #set({ entries, namespace }: Change): void {
    const values = this.#namespaces.get(namespace) ?? bytesMap<Bytes>();
    this.#namespaces.set(namespace, values);
    for (const entry of entries) {
      const { key, value } = entry;
      this.#state.onEntry(namespace, entry, values.get(key));
      if (value === undefined) values.delete(key);
      else values.set(key, value);
    }
    if (values.size === 0) this.#namespaces.delete(namespace);
  }
}
