/**
 * Epochs by key span, in memory: what an epoch memory keeps, and how a new epoch changes it. A span
 * that a later epoch covers wholly is forgotten; one that it covers in part stays, because the rest
 * of it is fenced by nothing else (law 17).
 */

import { type Bytes, bytesEqual, bytesToHex, compareBytes } from "../../../common/base/bytes.ts";
import type { Epoch } from "../../../common/base/brands.ts";
import { largest, smallest } from "../../../common/base/collections/extremes.ts";
import { bytesMap, type OrderedMap } from "../../../common/base/collections/ordered-map.ts";
import { type Span, spanCovers, spansEqual, WHOLE_SPAN } from "../../../common/base/span.ts";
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
  /**
   * The stored records that start at a step, unless they are the ones that the step implies: one
   * for its own span and level, or none at level 0. Only splits and merges make such exceptions.
   */
  readonly exceptions: OrderedMap<Bytes, readonly RememberedEpoch[]>;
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
    for (const keyspace of this.#keyspaces.keys()) yield* this.#startingIn(keyspace, WHOLE_SPAN);
  }

  keyspaces(): string[] {
    return [...this.#keyspaces.keys()];
  }

  marksOf(keyspaces: readonly string[]): RememberedEpoch[] {
    return keyspaces.flatMap((keyspace) => [...this.#startingIn(keyspace, WHOLE_SPAN)]);
  }

  /** Drops the marks of these spans. Their keys fall back to the marks that remain. */
  remove(gone: readonly RememberedEpoch[]): void {
    const keys = new Set(gone.map(spanKey));
    const keyspaces = [...new Set(gone.map(({ keyspace }) => keyspace))];
    const put = this.marksOf(keyspaces).filter((mark) => !keys.has(spanKey(mark)));
    for (const keyspace of keyspaces) this.forget(keyspace);
    this.apply({ put, drop: [] });
  }

  /** Drops all marks of a keyspace. */
  forget(keyspace: string): void {
    this.#keyspaces.delete(keyspace);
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
      for (const old of this.#startingIn(keyspace, span)) {
        const isCovered = old.epoch <= epoch && spanCovers(span, old.span);
        if (isCovered && !spansEqual(span, old.span)) drop.push(old);
      }
    }
    return { put, drop };
  }

  /** A dropped record is covered by one that is put, so no key's mark goes down. */
  apply({ put, drop }: EpochMapChange): void {
    for (const old of drop) this.#replace(old, []);
    for (const next of put) {
      const { epoch, keyspace, span } = next;
      const { steps } = this.#ofKeyspace(keyspace);
      const [lastKey = span.startKey, lastLevel = 0] = steps.last() ?? [];
      // A store is loaded in key order, and then nothing has to be searched.
      if (lastLevel === 0 && compareBytes(lastKey, span.startKey) <= 0) {
        steps.set(span.startKey, epoch);
        if (span.endKey !== undefined) steps.set(span.endKey, 0);
        continue;
      }
      this.#addStep(keyspace, span.startKey);
      if (span.endKey !== undefined) this.#addStep(keyspace, span.endKey);
      for (const [key, level] of inside(steps, span)) {
        if (level >= epoch) continue;
        const records = this.#recordsAt(keyspace, key);
        steps.set(key, epoch);
        this.#setRecordsAt(keyspace, key, records);
      }
      this.#replace(next, [next]);
    }
    if (drop.length > 0) for (const next of put) this.#joinSteps(next);
  }

  /** Drops the steps in a span that a merge has made needless. No level and no record changes. */
  #joinSteps({ keyspace, span }: RememberedEpoch): void {
    const { exceptions, steps } = this.#ofKeyspace(keyspace);
    let before: readonly [Bytes, number] | undefined;
    for (const [key, level] of inside(steps, span)) {
      if (before?.[1] !== level || this.#recordsAt(keyspace, key).length > 0) {
        before = [key, level];
        continue;
      }
      const records = this.#recordsAt(keyspace, before[0]);
      steps.delete(key);
      exceptions.delete(key);
      this.#setRecordsAt(keyspace, before[0], records);
    }
  }

  /** Divides a step at the key. No level and no record changes. */
  #addStep(keyspace: string, key: Bytes): void {
    const { steps } = this.#ofKeyspace(keyspace);
    const [before = key, level = 0] = steps.floor(key) ?? [];
    const records = this.#recordsAt(keyspace, before);
    // An equal key is replaced too, because the caller's copy is in memory anyway.
    steps.set(key, level);
    if (bytesEqual(before, key)) return;
    this.#setRecordsAt(keyspace, before, records);
    this.#setRecordsAt(keyspace, key, []);
  }

  /** Replaces the record of a span with none or one. */
  #replace({ keyspace, span }: RememberedEpoch, by: readonly RememberedEpoch[]): void {
    const records = this.#recordsAt(keyspace, span.startKey);
    const others = records.filter((one) => !spansEqual(one.span, span));
    this.#setRecordsAt(keyspace, span.startKey, others.concat(by));
  }

  *#startingIn(keyspace: string, span: Span): Generator<RememberedEpoch> {
    for (const [key] of inside(this.#keyspaces.get(keyspace)?.steps, span))
      yield* this.#recordsAt(keyspace, key);
  }

  #recordsAt(keyspace: string, key: Bytes): readonly RememberedEpoch[] {
    const { exceptions, steps } = this.#ofKeyspace(keyspace);
    return exceptions.get(key) ?? impliedRecords(keyspace, steps, key);
  }

  #setRecordsAt(keyspace: string, key: Bytes, records: readonly RememberedEpoch[]): void {
    const { exceptions, steps } = this.#ofKeyspace(keyspace);
    const implied = impliedRecords(keyspace, steps, key);
    const isImplied = ({ epoch, span }: RememberedEpoch): boolean =>
      implied.some((one) => one.epoch === epoch && spansEqual(one.span, span));
    if (records.length === implied.length && records.every(isImplied)) exceptions.delete(key);
    else exceptions.set(key, records);
  }

  #ofKeyspace(keyspace: string): KeyspaceEpochs {
    const known = this.#keyspaces.get(keyspace);
    if (known !== undefined) return known;
    const fresh: KeyspaceEpochs = { steps: bytesMap(), exceptions: bytesMap() };
    this.#keyspaces.set(keyspace, fresh);
    return fresh;
  }

  /** The marks of the keys in a span. */
  #levels(keyspace: string, span: Span): number[] {
    const steps = this.#keyspaces.get(keyspace)?.steps;
    const later = inside(steps, span).map(([, level]) => level);
    return [steps?.floorValue(span.startKey) ?? 0, ...later];
  }
}

function impliedRecords(
  keyspace: string,
  steps: KeyspaceEpochs["steps"],
  startKey: Bytes,
): readonly RememberedEpoch[] {
  const epoch = (steps.get(startKey) ?? 0) as Epoch;
  if (epoch === 0) return [];
  const [next] = steps.entriesFrom(startKey, "exclusive");
  return [{ keyspace, span: { startKey, endKey: next?.[0] }, epoch }];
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
