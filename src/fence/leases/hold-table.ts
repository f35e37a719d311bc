/**
 * Holds by range id and by key. Ranges of one keyspace never overlap, so the hold of a key is the
 * one with the largest start key at or below it, if it reaches that far.
 */

import type { MonotonicMs } from "../../base/brands.ts";
import { type Bytes, bytesEqual, compareBytes } from "../../base/bytes.ts";
import { bytesMap, type OrderedMap } from "../../base/ordered-map.ts";
import { type Span, spansOverlap } from "../../base/span.ts";
import type { LeaseDuration } from "../../wire/api.ts";
import {
  type AskedHandOver,
  type AskedRange,
  changesAtMs,
  deadlineOf,
  type Hold,
  withDirectory,
} from "./hold.ts";

export class HoldTable {
  readonly #byId = new Map<string, Hold>();
  readonly #byKey = new Map<string, OrderedMap<Bytes, Hold>>();

  /** A copy, so that holds may be put and deleted while it is walked. */
  all(): readonly Hold[] {
    return [...this.#byId.values()];
  }

  get(rangeId: string): Hold | undefined {
    return this.#byId.get(rangeId);
  }

  find(keyspace: string, key: Bytes): Hold | undefined {
    const hold = this.#byKey.get(keyspace)?.floorValue(key);
    const endKey = hold?.record.descriptor.span.endKey;
    return endKey === undefined || compareBytes(key, endKey) < 0 ? hold : undefined;
  }

  /** Those that overlap a span, in key order. */
  within(keyspace: string, span: Span): readonly Hold[] {
    const ofKeyspace = this.#byKey.get(keyspace);
    if (ofKeyspace === undefined) return [];
    const before = ofKeyspace.floorValue(span.startKey);
    const found = before !== undefined && spansOverlap(spanOf(before), span) ? [before] : [];
    for (const [startKey, hold] of ofKeyspace.entriesFrom(span.startKey)) {
      if (span.endKey !== undefined && compareBytes(startKey, span.endKey) >= 0) break;
      if (hold !== before) found.push(hold);
    }
    return found;
  }

  /** Adds it, or replaces the hold of the same range. */
  put(hold: Hold): void {
    const { keyspace, rangeId, span } = hold.record.descriptor;
    const before = this.#byId.get(rangeId);
    if (before !== undefined) {
      const startsElsewhere = !bytesEqual(before.record.descriptor.span.startKey, span.startKey);
      if (startsElsewhere) this.delete(rangeId);
    }
    this.#byId.set(rangeId, hold);
    let ofKeyspace = this.#byKey.get(keyspace);
    if (ofKeyspace === undefined) {
      ofKeyspace = bytesMap();
      this.#byKey.set(keyspace, ofKeyspace);
    }
    ofKeyspace.set(span.startKey, hold);
  }

  /** When time alone will next change a hold; undefined: never. */
  nextChangeMs(): MonotonicMs | undefined {
    let next: MonotonicMs | undefined;
    for (const hold of this.#byId.values()) {
      const at = changesAtMs(hold);
      if (at !== undefined && (next === undefined || at < next)) next = at;
    }
    return next;
  }

  /** Those of the ranges whose hand-over is still the one that is meant. */
  asked(ranges: readonly AskedRange[]): (Hold & { readonly handOver: AskedHandOver })[] {
    return ranges.flatMap(({ rangeId, epoch, revision }) => {
      const hold = this.#byId.get(rangeId);
      const handOver = hold?.epoch === epoch ? hold.handOver : undefined;
      return hold !== undefined && handOver?.revision === revision ? [{ ...hold, handOver }] : [];
    });
  }

  /** Deadlines only rise: an older request's answer that comes late changes nothing. */
  extend(
    hold: Hold,
    by: { firstSentMs: MonotonicMs; durationMs: number; renewIntervalMs: number },
  ): void {
    const deadlineMs = deadlineOf(by.firstSentMs, by.durationMs);
    if (hold.deadlineMs !== undefined && hold.deadlineMs >= deadlineMs) return;
    const overdueMs = by.firstSentMs + 2 * by.renewIntervalMs;
    const suspectAtMs = Math.min(overdueMs, deadlineMs) as MonotonicMs;
    this.put({ ...hold, deadlineMs, suspectAtMs });
  }

  /** A renewal was answered, or not: by it each hold may be served beyond its deadline (law 14). */
  noteDirectory(
    terms: ReadonlyMap<string, LeaseDuration>,
    nowMs: MonotonicMs,
    isAway: boolean,
  ): void {
    for (const hold of this.all()) {
      const ofKeyspace = terms.get(hold.record.descriptor.keyspace);
      const noted = withDirectory(hold, nowMs, ofKeyspace, isAway);
      if (noted !== hold) this.put(noted);
    }
  }

  delete(rangeId: string): void {
    const hold = this.#byId.get(rangeId);
    if (hold === undefined) return;
    this.#byId.delete(rangeId);
    const { keyspace, span } = hold.record.descriptor;
    const ofKeyspace = this.#byKey.get(keyspace);
    const indexed = ofKeyspace?.get(span.startKey);
    if (indexed?.record.descriptor.rangeId === rangeId) ofKeyspace?.delete(span.startKey);
  }
}

function spanOf({ record }: Hold): Span {
  return record.descriptor.span;
}
