/**
 * The record of what a node's store holds, span by span: data that it owns, a complete or partial
 * copy of another node's, or data that it has dropped. The records live in the store itself and are
 * written in the same batch as the data, so after a crash they are still true.
 */

import type { Epoch } from "../base/brands.ts";
import { type Bytes, concatBytes, EMPTY_BYTES, utf8ToBytes } from "../base/bytes.ts";
import * as codec from "../base/codec.ts";
import { bytesMap, type OrderedMap } from "../base/ordered-map.ts";
import { compareEndKeys, type Span, spansOverlap } from "../base/span.ts";
import type { EpochMemory, RememberedEpoch } from "../fence/epochs/epochs.ts";
import { common, gapsIn, HOLDING, type Holding, hull, overlap } from "./holding.ts";
import type { Change, Entry, KeyRange, RangeMover } from "./range-mover.ts";

const NAMESPACE = "#holdings";
const PAGE_BYTES = 1024 * 1024;
const FORMAT = 1;
const STORED = codec.struct<{ format: number; holding: Holding }>({
  format: codec.uint,
  holding: HOLDING,
});

export class Holdings {
  readonly #store: RangeMover | undefined;
  readonly #keyspaces = new Map<string, OrderedMap<Bytes, Holding>>();
  readonly #locks = new Set<{ readonly range: KeyRange; readonly done: Promise<unknown> }>();
  readonly #gathered: Change[] = [];
  #gathering: Promise<void> = Promise.resolve();

  private constructor(store: RangeMover | undefined) {
    this.#store = store;
  }

  /** Without a store, the records last as long as the process. */
  static async load(store: RangeMover | undefined): Promise<Holdings> {
    const holdings = new Holdings(store);
    let startKey: Bytes | undefined = EMPTY_BYTES;
    while (store !== undefined && startKey !== undefined) {
      const span: Span = { startKey, endKey: undefined };
      const page = await store.snapshot({ namespace: NAMESPACE, span }, PAGE_BYTES);
      for (const { value = EMPTY_BYTES } of page.entries) {
        const read = codec.decode(STORED, new Uint8Array(value));
        if (!read.ok || read.value.format !== FORMAT) {
          const remedy = "use the release that wrote it, or an empty store and a new node id";
          throw new Error(`the store's namespace ${NAMESPACE} cannot be read; ${remedy}`);
        }
        holdings.#set(read.value.holding);
      }
      startKey = page.nextKey;
    }
    return holdings;
  }

  all(): Holding[] {
    return [...this.#keyspaces.values()].flatMap((spans) => spans.toValues());
  }

  /** The holdings in a range, cut to its bounds, in key order. */
  within(range: KeyRange): Holding[] {
    return this.#overlapping(range).map((one) => ({ ...one, span: common(one.span, range.span) }));
  }

  /**
   * Runs `work` after all earlier work on the range. Writing a holding also rewrites the ones that
   * it cuts, so the lock extends over those, and over what earlier work may yet write.
   */
  locked<T>(range: KeyRange, work: () => Promise<T>): Promise<T> {
    const locksOn = (wanted: KeyRange) => [...this.#locks].filter((l) => overlap(l.range, wanted));
    const touched = [...this.#overlapping(range), ...locksOn(range).map((lock) => lock.range)];
    const span = touched.reduce((whole, one) => hull(whole, one.span), range.span);
    const wide = { keyspace: range.keyspace, span };
    const result = Promise.all(locksOn(wide).map(({ done }) => done)).then(work);
    const release = (): void => void this.#locks.delete(lock);
    const lock = { range: wide, done: result.then(release, release) };
    this.#locks.add(lock);
    return result;
  }

  /** Resolves when the work that has been queued so far is done. */
  async whenIdle(): Promise<void> {
    await Promise.all([...this.#locks].map(({ done }) => done));
  }

  /** Stores a holding in one batch with the changes that make it true. Needs the lock. */
  async write(holding: Holding, changes: readonly Change[] = []): Promise<void> {
    const old = this.#overlapping(holding);
    const kept = old.flatMap((one) =>
      gapsIn(one.span, [common(one.span, holding.span)]).map((span) => ({ ...one, span })),
    );
    const entries: Entry[] = [
      ...old.map((one) => ({ key: keyOf(one), value: undefined })),
      ...[...kept, holding].map((one) => ({
        key: keyOf(one),
        value: codec.encode(STORED, { format: FORMAT, holding: one }),
      })),
    ];
    const own = { namespace: NAMESPACE, entries };
    await (changes.length === 0 ? this.#applyGathered(own) : this.#store?.apply([...changes, own]));
    for (const one of old) this.#keyspaces.get(one.keyspace)?.delete(one.span.startKey);
    for (const one of [...kept, holding]) this.#set(one);
  }

  /** Replaces a holding with the same bounds, in memory only. The stored one must stay true. */
  note(holding: Holding): void {
    const [known] = this.#overlapping(holding);
    if (known && gapsIn(known.span, [holding.span]).length === 0) this.#set(holding);
  }

  /**
   * The node's epoch memory as the seat should see it. A complete copy proves the epoch that it
   * followed, and a partial or dropped one proves nothing, whatever the node owned before (law 17).
   */
  vouching(epochs: EpochMemory): EpochMemory {
    const lowWater = (keyspace: string, span: Span): Epoch => {
      const known = this.within({ keyspace, span });
      const spans = known.map((one) => one.span);
      const ofGaps = gapsIn(span, spans).map((gap) => epochs.lowWater(keyspace, gap));
      const ofKnown = known.map(({ epoch, role, span: part }) => {
        const isWhole = role === "owner" || role === "copy";
        return isWhole ? Math.max(epoch, epochs.lowWater(keyspace, part)) : 0;
      });
      return Math.min(...ofGaps, ...ofKnown) as Epoch;
    };
    return {
      remember: (used) => epochs.remember(used),
      highWater: (keyspace, span) => epochs.highWater(keyspace, span),
      lowWater,
      ...(epochs.marks && { marks: () => this.#toldApart(epochs.marks?.() ?? []) }),
    };
  }

  /**
   * Call it before the node takes part. The result tells whether a holding's keys were granted here
   * under an epoch that it does not record. A process without a mover may have written to them
   * then, and its writes need not be in the store's log. It may err towards yes.
   */
  bypassed(epochs: EpochMemory): (holding: Holding) => boolean {
    const nameOf = ({ epoch, keyspace }: Holding): string => `${keyspace}/${epoch}`;
    const behind = this.all().filter(({ epoch, keyspace, role, span }) => {
      return role !== "dropped" && epochs.highWater(keyspace, span) > epoch;
    });
    const names = new Set(behind.map(nameOf));
    return (holding) => names.has(nameOf(holding));
  }

  /** Cuts marks along the holdings, to say where this node was not the owner (law 31). */
  *#toldApart(marks: Iterable<RememberedEpoch>): Generator<RememberedEpoch & { isCopy?: boolean }> {
    for (const mark of marks) {
      // A mark above a complete copy's epoch is that of a grant which it has not begun to serve.
      const copies = this.within(mark)
        .filter(({ epoch, role }) => (role === "copy" ? epoch >= mark.epoch : role !== "owner"))
        .map(({ span }) => span);
      for (const span of copies) yield { ...mark, span, isCopy: true };
      for (const span of gapsIn(mark.span, copies)) yield { ...mark, span };
    }
  }

  /** A node that takes over thousands of ranges should not sync once for each. */
  #applyGathered(change: Change): Promise<void> {
    if (this.#gathered.length === 0) {
      const apply = async (): Promise<void> => {
        const changes = this.#gathered.splice(0);
        await this.#store?.apply(changes);
      };
      this.#gathering = this.#gathering.then(apply, apply);
    }
    this.#gathered.push(change);
    return this.#gathering;
  }

  #set(holding: Holding): void {
    const spans = this.#keyspaces.get(holding.keyspace) ?? bytesMap<Holding>();
    this.#keyspaces.set(holding.keyspace, spans);
    spans.set(holding.span.startKey, holding);
  }

  #overlapping({ keyspace, span }: KeyRange): Holding[] {
    const spans = this.#keyspaces.get(keyspace);
    const found: Holding[] = [];
    const from = spans?.floor(span.startKey)?.[0] ?? span.startKey;
    for (const [startKey, holding] of spans?.entriesFrom(from) ?? []) {
      if (compareEndKeys(startKey, span.endKey) >= 0) break;
      if (spansOverlap(holding.span, span)) found.push(holding);
    }
    return found;
  }
}

function keyOf({ keyspace, span }: KeyRange): Bytes {
  return concatBytes(utf8ToBytes(`${keyspace}/`), span.startKey);
}
