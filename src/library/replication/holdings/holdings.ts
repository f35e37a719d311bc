/**
 * The record of what a node's store holds, span by span: data that it owns, a complete or partial
 * copy of another node's, or data that it has dropped. The records live in the store itself and are
 * written in the same batch as the data, so after a crash they are still true.
 */

import {
  type Bytes,
  bytesEqual,
  concatBytes,
  EMPTY_BYTES,
  utf8ToBytes,
} from "../../../common/base/bytes.ts";
import * as codec from "../../../common/base/codec.ts";
import { gapsIn, type Span, spansEqual, WHOLE_SPAN } from "../../../common/base/span.ts";
import { common, FORK, HOLDING, type Holding, hull, STORE_TIME_START_MS } from "./holding.ts";
import type { Change, DataRange, Entry, RangeMover } from "../range-mover.ts";
import { SpanIndex } from "./span-index.ts";
import { entryOf, pagesOf } from "../store/reading.ts";
import { StoreError } from "../store/watched-store.ts";

const NAMESPACE = "#holdings";
const PURGED: Change = {
  namespace: "#purged",
  entries: [{ key: EMPTY_BYTES, value: Uint8Array.of(1) }],
};
/** For so many purged namespaces, the ready store still refuses a late write of this process. */
const ERASED_KEPT = 1_000;
/**
 * Format 1 was keyed by keyspace, and had neither `wroteAt` nor forks. Format 2 had no horizon, so
 * any receipt from before the upgrade may be missing. `load` migrates both.
 */
const FORMAT = 3;
const ADDED = codec.struct<Pick<Holding, "wroteAt" | "forks">>({
  wroteAt: codec.optional(codec.uint),
  forks: codec.optional(codec.list(FORK)),
});
const STORED: codec.Codec<{ readonly format: number; readonly holding: Holding }> = {
  write(writer, { format, holding }) {
    writer.uint(format);
    HOLDING.write(writer, holding);
    ADDED.write(writer, holding);
    writer.uint(holding.horizonMs ?? 0);
  },
  read(reader) {
    const format = reader.uint();
    const shared = HOLDING.read(reader);
    const added = format === 1 ? { wroteAt: shared.since?.position } : ADDED.read(reader);
    const horizonMs = format < 3 ? STORE_TIME_START_MS : reader.uint() || undefined;
    return { format, holding: { horizonMs, ...shared, ...added } };
  },
};

export class Holdings {
  /** A purge has erased records, so a span without one may once have had data. */
  hasErased = false;
  /** How many holdings this process has stored, each with the data that it describes. */
  writeCount = 0;
  readonly #store: RangeMover | undefined;
  /**
   * By namespace, so that the data of a deleted keyspace stays on record beside its successor's.
   */
  readonly #index = new SpanIndex<Holding>();
  readonly #locks = new SpanIndex<{ readonly span: Span; readonly done: Promise<unknown> }>();
  /** The holdings of writes that failed. Such a write may have taken effect all the same. */
  readonly #inDoubt = new SpanIndex<Holding>();
  readonly #erased = new Set<string>();
  #gathered: Change[] = [];
  #gathering: Promise<void> = Promise.resolve();

  private constructor(store: RangeMover | undefined) {
    this.#store = store;
  }

  /** Without a store, the records last as long as the process. */
  static async load(store: RangeMover | undefined): Promise<Holdings> {
    const holdings = new Holdings(store);
    if (store === undefined) return holdings;
    const entries: Entry[] = [];
    for await (const page of pagesOf(store, { namespace: NAMESPACE, span: WHOLE_SPAN })) {
      for (const { key, value = EMPTY_BYTES } of page) {
        const read = codec.decode(STORED, new Uint8Array(value));
        if (!read.ok || read.value.format > FORMAT) {
          const remedy = "use the release that wrote it, or an empty store and a new node id";
          throw new Error(`the store's namespace ${NAMESPACE} cannot be read; ${remedy}`);
        }
        const { format, holding } = read.value;
        // Damage to the store can bring back a record that a wider one had replaced.
        if (format > 1 && holdings.overlapping(holding).length > 0) {
          entries.push({ key, value: undefined });
          continue;
        }
        holdings.#index.add(holding.namespace, holding);
        if (format === 1) entries.push({ key, value: undefined });
        if (format < FORMAT) entries.push(toEntry(holding));
      }
    }
    if (entries.length > 0) await store.apply([{ namespace: NAMESPACE, entries }]);
    holdings.hasErased = (await entryOf(store, PURGED.namespace, EMPTY_BYTES)).value !== undefined;
    return holdings;
  }

  all(): Holding[] {
    return this.#index.all();
  }

  namespaces(): string[] {
    return this.#index.names();
  }

  /** The epoch floors of the keyspaces of this name that are on record. */
  floorsOf(keyspace: string): number[] {
    return this.namespaces()
      .filter((one) => one === keyspace || one.startsWith(`${keyspace}@`))
      .map((one) => Number(one.slice(keyspace.length + 1)));
  }

  /** Whether this process has lately erased records of the namespace. */
  wasErased(namespace: string): boolean {
    return this.#erased.has(namespace);
  }

  at(namespace: string, key: Bytes): Holding | undefined {
    return this.#index.at(namespace, key);
  }

  /** The records themselves, which may reach beyond the range. */
  overlapping({ namespace, span }: DataRange): Holding[] {
    return this.#index.overlapping(namespace, span);
  }

  /** Copies of the holdings in a range, cut to its bounds, in key order. */
  within(range: DataRange): Holding[] {
    return this.overlapping(range).map((one) => ({ ...one, span: common(one.span, range.span) }));
  }

  /**
   * Runs `work` after all earlier work on the range. Writing a holding also rewrites the ones that
   * it cuts, so the lock extends over those, and over what earlier work may yet write.
   */
  locked<T>(range: DataRange, work: () => Promise<T>): Promise<T> {
    const { namespace } = range;
    const widen = (whole: Span, one: { readonly span: Span }): Span => hull(whole, one.span);
    const wide = this.overlapping(range).reduce(widen, range.span);
    const earlier = this.#locks.overlapping(namespace, wide);
    for (const one of earlier) this.#locks.delete(namespace, one);
    const result = Promise.all(earlier.map(({ done }) => done)).then(work);
    const release = (): void => this.#locks.delete(namespace, lock);
    const lock = { span: earlier.reduce(widen, wide), done: result.then(release, release) };
    this.#locks.add(namespace, lock);
    return result;
  }

  /** Resolves when the work that has been queued so far is done. */
  async whenIdle(): Promise<void> {
    await Promise.all(this.#locks.all().map(({ done }) => done));
  }

  /**
   * Stores a holding in one batch with the changes that make it true. Needs the lock. Concurrent
   * writes share one sync, except those of a bulk copy, which the others should not wait for.
   */
  async write(holding: Holding, changes: readonly Change[] = [], isBulk = false): Promise<void> {
    const old = this.overlapping(holding);
    this.#checkSettled([holding, ...old]);
    const entries = hasSameSpan(old, holding) ? [] : entriesAround(old, holding);
    entries.push(toEntry(holding));
    const all = [...changes, { namespace: NAMESPACE, entries }];
    try {
      await (isBulk ? this.#store?.apply(all) : this.#applyGathered(all));
    } catch (error) {
      this.#inDoubt.add(holding.namespace, holding);
      throw error;
    }
    this.writeCount++;
    this.#set(holding);
  }

  /** Deletes the records that say of a purged range that it was dropped. Needs the lock. */
  async erase(range: DataRange, changes: readonly Change[]): Promise<void> {
    const gone = this.overlapping(range).filter(({ role }) => role === "dropped");
    this.#checkSettled(gone);
    const entries = gone.map((one) => ({ key: keyOf(one), value: undefined }));
    this.hasErased = true;
    await this.#applyGathered([...changes, PURGED, { namespace: NAMESPACE, entries }]);
    for (const one of gone) this.#index.delete(range.namespace, one);
    const [oldest = ""] = this.#erased.add(range.namespace);
    if (this.#erased.size > ERASED_KEPT) this.#erased.delete(oldest);
  }

  /** Replaces a holding with the same bounds, in memory only. The stored one must stay true. */
  note(holding: Holding): void {
    this.#checkSettled([holding]);
    this.#set(holding);
  }

  /**
   * Finds out what became of the writes that have failed so far. `probe` must write to the store,
   * because a store may show such a write only once it has recovered.
   */
  async settle(probe: () => Promise<void>, onApplied: (holding: Holding) => void): Promise<void> {
    const doubtful = this.#inDoubt.all();
    await probe();
    for (const holding of doubtful) {
      const { key, value } = toEntry(holding);
      const stored = this.#store && (await entryOf(this.#store, NAMESPACE, key)).value;
      this.#inDoubt.delete(holding.namespace, holding);
      if (stored === undefined || !bytesEqual(stored, value)) continue;
      this.#set(holding);
      onApplied(holding);
    }
  }

  #checkSettled(holdings: readonly Holding[]): void {
    for (const { namespace, span } of holdings) {
      if (this.#inDoubt.overlapping(namespace, span).length > 0) {
        throw new StoreError("the node's store has not recovered from a failed write yet");
      }
    }
  }

  #applyGathered(changes: readonly Change[]): Promise<void> {
    if (this.#gathered.length === 0) {
      const apply = async (): Promise<void> => {
        const all = this.#gathered;
        this.#gathered = [];
        await this.#store?.apply(all);
      };
      this.#gathering = this.#gathering.then(apply, apply);
    }
    for (const change of changes) this.#gathered.push(change);
    return this.#gathering;
  }

  #set(holding: Holding): void {
    const { namespace, since } = holding;
    const old = this.overlapping(holding);
    for (const one of old) {
      // Across a split or a merge, handlers go on writing while the new holding is being stored.
      const wroteAt = one.wroteAt ?? 0;
      if (since && wroteAt > (holding.wroteAt ?? since.position)) holding.wroteAt = wroteAt;
    }
    if (!hasSameSpan(old, holding)) {
      for (const one of old) this.#index.delete(namespace, one);
      for (const one of restOf(old, holding)) this.#index.add(namespace, one);
    }
    this.#index.add(namespace, holding);
  }
}

/** Whether the new holding only takes another's place, as with every batch of live writes. */
function hasSameSpan(old: readonly Holding[], { span }: Holding): boolean {
  return old.length === 1 && spansEqual((old[0] as Holding).span, span);
}

/** Deletes or cuts the records that a new holding overlaps. */
function entriesAround(old: readonly Holding[], holding: Holding): Entry[] {
  const covered = old.filter(({ span }) => !bytesEqual(span.startKey, holding.span.startKey));
  const deleted = covered.map((one) => ({ key: keyOf(one), value: undefined }));
  return [...deleted, ...restOf(old, holding).map(toEntry)];
}

/** What a new holding leaves of the ones that it overlaps. */
function restOf(old: readonly Holding[], { span: taken }: Holding): Holding[] {
  return old
    .filter((one) => !spansEqual(one.span, taken))
    .flatMap((one) =>
      gapsIn(one.span, [common(one.span, taken)]).map((span) => ({ ...one, span, wasCut: true })),
    );
}

function toEntry(holding: Holding): { key: Bytes; value: Bytes } {
  return { key: keyOf(holding), value: codec.encode(STORED, { format: FORMAT, holding }) };
}

/** The last one that was used, because encoding a text is slow. */
let prefix = { namespace: "", bytes: utf8ToBytes("/") };

function keyOf({ namespace, span }: DataRange): Bytes {
  if (prefix.namespace !== namespace) prefix = { namespace, bytes: utf8ToBytes(`${namespace}/`) };
  return concatBytes(prefix.bytes, span.startKey);
}
