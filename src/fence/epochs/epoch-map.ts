/**
 * Epochs by key span, in memory: what an epoch memory keeps, and how a new epoch changes it. A span
 * that a later epoch covers wholly is forgotten; one that it covers in part stays, because the rest
 * of it is fenced by nothing else (law 17).
 */

import { type Bytes, bytesToHex, compareBytes } from "../../base/bytes.ts";
import type { Epoch } from "../../base/brands.ts";
import { largest, smallest } from "../../base/extremes.ts";
import { bytesMap, type OrderedMap } from "../../base/ordered-map.ts";
import { type Span, spanCovers, spansEqual } from "../../base/span.ts";
import type { RememberedEpoch } from "./epochs.ts";

/** The records to store and delete to bring the stored form up to date. */
export interface EpochMapChange {
  readonly put: readonly RememberedEpoch[];
  readonly drop: readonly RememberedEpoch[];
}

/** A unique string for a keyspace and span, to use as its key in a store. */
export function spanKey({ keyspace, span }: Pick<RememberedEpoch, "keyspace" | "span">): string {
  const end = span.endKey === undefined ? "inf" : bytesToHex(span.endKey);
  return `${keyspace}/${bytesToHex(span.startKey)}-${end}`;
}

interface KeyspaceEpochs {
  /** The high-water mark from each key up to the next one. It is 0 before the first. */
  readonly steps: OrderedMap<Bytes, number>;
  /** The stored records, by start key. */
  readonly marks: OrderedMap<Bytes, readonly RememberedEpoch[]>;
}

export class EpochMap {
  readonly #keyspaces = new Map<string, KeyspaceEpochs>();

  highWater(keyspace: string, span: Span): Epoch {
    return largest(this.#levels(keyspace, span)) as Epoch;
  }

  /** The lowest high-water mark of any key in the span. See {@link EpochMemory.lowWater}. */
  lowWater(keyspace: string, span: Span): Epoch {
    return smallest(this.#levels(keyspace, span)) as Epoch;
  }

  /** All that it holds. Spans may overlap. */
  *marks(): Generator<RememberedEpoch> {
    for (const { marks } of this.#keyspaces.values()) {
      for (const some of marks.values()) yield* some;
    }
  }

  /**
   * Computes what storing these epochs would change, without changing anything. Apply the deletions
   * first and then the puts in order; the last put for a span has the highest epoch.
   */
  changeFor(epochs: readonly RememberedEpoch[]): EpochMapChange {
    const put: RememberedEpoch[] = [];
    const drop: RememberedEpoch[] = [];
    for (const next of epochs.toSorted((a, b) => a.epoch - b.epoch)) {
      const { epoch, keyspace, span } = next;
      if (this.lowWater(keyspace, span) >= epoch) continue;
      put.push(next);
      for (const [, some] of inside(this.#keyspaces.get(keyspace)?.marks, span)) {
        for (const old of some) {
          const isCovered = old.epoch <= epoch && spanCovers(span, old.span);
          if (isCovered && !spansEqual(span, old.span)) drop.push(old);
        }
      }
    }
    return { put, drop };
  }

  /** A dropped record is covered by one that is put, so no key's mark goes down. */
  apply({ put, drop }: EpochMapChange): void {
    for (const old of drop) this.#replace(old, []);
    for (const next of put) {
      const { epoch, span } = next;
      const { marks, steps } = this.#ofKeyspace(next.keyspace);
      const [lastKey = span.startKey, lastLevel = 0] = steps.last() ?? [];
      // A store is loaded in key order, and then nothing has to be searched.
      if (
        lastLevel === 0 &&
        compareBytes(lastKey, span.startKey) <= 0 &&
        span.endKey !== undefined
      ) {
        marks.set(span.startKey, [next]);
        steps.set(span.startKey, epoch);
        steps.set(span.endKey, 0);
        continue;
      }
      this.#replace(next, [next]);
      for (const key of [span.startKey, span.endKey]) {
        if (key !== undefined) steps.set(key, steps.floorValue(key) ?? 0);
      }
      for (const [key, level] of inside(steps, span)) if (level < epoch) steps.set(key, epoch);
    }
  }

  /** Replaces the record of a span with none or one. */
  #replace({ keyspace, span }: RememberedEpoch, by: RememberedEpoch[]): void {
    const { marks } = this.#ofKeyspace(keyspace);
    const others = marks.get(span.startKey)?.filter((one) => !spansEqual(one.span, span));
    const all = others?.concat(by) ?? by;
    if (all.length > 0) marks.set(span.startKey, all);
    else marks.delete(span.startKey);
  }

  #ofKeyspace(keyspace: string): KeyspaceEpochs {
    const ofKeyspace = this.#keyspaces.get(keyspace) ?? { steps: bytesMap(), marks: bytesMap() };
    this.#keyspaces.set(keyspace, ofKeyspace);
    return ofKeyspace;
  }

  /** The marks of the keys in a span. */
  #levels(keyspace: string, span: Span): number[] {
    const steps = this.#keyspaces.get(keyspace)?.steps;
    const later = inside(steps, span).map(([, level]) => level);
    return [steps?.floorValue(span.startKey) ?? 0, ...later];
  }
}

/** The entries whose keys lie in a span. */
function inside<V>(map: OrderedMap<Bytes, V> | undefined, span: Span): [Bytes, V][] {
  const found: [Bytes, V][] = [];
  for (const entry of map?.entriesFrom(span.startKey) ?? []) {
    if (span.endKey !== undefined && compareBytes(entry[0], span.endKey) >= 0) break;
    found.push(entry);
  }
  return found;
}
