/**
 * A MemoryStore's part in a key's state: reads, snapshots and the index of alarms.
 */

import { type Bytes, bytesToHex } from "../../common/base/bytes.ts";
import { bytesMap, type OrderedMap, stringMap } from "../../common/base/collections/ordered-map.ts";
import { type Span, spanContains } from "../../common/base/span.ts";
import { fenceWrite, WRITE_FENCES } from "../../library/node/moving/write-fence.ts";
import { ALARM_ENDING, indexed, type IndexedAlarm } from "../../library/node/state/entries.ts";
import type { AlarmListener, StateStore, StoreView } from "../../library/node/state/state-store.ts";
import type { Writer } from "../../library/node/writer.ts";
import {
  type Change,
  type Entry,
  entryBytes,
  type SnapshotPage,
} from "../../library/replication/range-mover.ts";

export type Values = OrderedMap<Bytes, Bytes>;

const ENDING = Buffer.from(ALARM_ENDING, "hex");

export interface MemoryStateParts {
  /** The store as a program passes it to `join`. */
  readonly store: object;
  valuesOf(namespace: string): Values | undefined;
  write(change: Change): void;
}

export class MemoryState implements StateStore {
  onAlarm: AlarmListener = () => {};
  readonly #parts: MemoryStateParts;
  /** By namespace and mark. */
  readonly #alarms = stringMap<IndexedAlarm>();

  constructor(parts: MemoryStateParts) {
    this.#parts = parts;
  }

  /** Called for every entry that the store sets, with the value that it had. */
  onEntry(namespace: string, { key, value }: Entry, old: Bytes | undefined): void {
    if (!ENDING.equals(key.subarray(-ENDING.length))) return;
    const before = indexed(bytesToHex(key), copyOf(old));
    const after = indexed(bytesToHex(key), copyOf(value));
    if (before !== undefined) this.#alarms.delete(`${namespace}/${before.mark}`);
    if (after !== undefined) this.#alarms.set(`${namespace}/${after.mark}`, after);
    this.onAlarm(namespace, before, after);
  }

  async view(namespace: string): Promise<StoreView> {
    return viewOf(() => this.#parts.valuesOf(namespace));
  }

  async snapshot(namespace: string, span: Span): Promise<StoreView> {
    const copy = bytesMap<Bytes>();
    for (const { key, value } of entriesIn(this.#parts.valuesOf(namespace), span))
      copy.set(key, value);
    return viewOf(() => copy);
  }

  async commit(change: Change, writer: Writer): Promise<void> {
    const keys = change.entries.map(({ key }) => key);
    const write = { namespace: change.namespace, keys, writers: [writer] };
    fenceWrite(write, WRITE_FENCES.get(this.#parts.store), Promise.resolve());
    this.#parts.write(change);
  }

  async alarms(namespace: string, from: string, limit: number): Promise<IndexedAlarm[]> {
    const found: IndexedAlarm[] = [];
    for (const [name, alarm] of this.#alarms.entriesFrom(`${namespace}/${from}`)) {
      if (found.length === limit || !name.startsWith(`${namespace}/`)) break;
      found.push(alarm);
    }
    return found;
  }
}

export function* entriesIn(
  values: Values | undefined,
  span: Span,
): Generator<{ readonly key: Bytes; readonly value: Bytes }> {
  for (const [key, value] of values?.entriesFrom(span.startKey) ?? []) {
    if (!spanContains(span, key)) return;
    yield { key, value };
  }
}

export function pageOf(all: Iterable<Entry>, maxBytes: number, limit: number): SnapshotPage {
  const entries: Entry[] = [];
  let bytes = 0;
  for (const entry of all) {
    if (bytes >= maxBytes || entries.length >= limit) return { entries, nextKey: entry.key };
    entries.push(entry);
    bytes += entryBytes(entry);
  }
  return { entries, nextKey: undefined };
}

function viewOf(values: () => Values | undefined): StoreView {
  return {
    get: async (keys) => keys.map((key) => copyOf(values()?.get(key))),
    page: async (span, maxBytes, limit) => {
      const { entries, nextKey } = pageOf(entriesIn(values(), span), maxBytes, limit);
      return { entries: entries.map(({ key, value }) => ({ key, value: copyOf(value) })), nextKey };
    },
    close: () => {},
  };
}

function copyOf(value: Bytes | undefined): Buffer | undefined {
  return value && Buffer.from(value);
}
