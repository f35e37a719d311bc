/**
 * An index of things that each cover a span of keys, in named key spaces. The caller keeps the
 * spans of one name disjoint. A node has thousands of ranges, so nothing may search them one by
 * one.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import { bytesMap, type OrderedMap } from "../../../common/base/collections/ordered-map.ts";
import {
  compareEndKeys,
  type Span,
  spanContains,
  spanCovers,
  spansOverlap,
} from "../../../common/base/span.ts";

export class SpanIndex<T extends { readonly span: Span }> {
  readonly #byName = new Map<string, OrderedMap<Bytes, T>>();

  names(): string[] {
    return [...this.#byName.keys()];
  }

  all(): T[] {
    return [...this.#byName.values()].flatMap((spans) => spans.toValues());
  }

  at(name: string, key: Bytes): T | undefined {
    const found = this.#byName.get(name)?.floorValue(key);
    return found !== undefined && spanContains(found.span, key) ? found : undefined;
  }

  /** In key order. */
  overlapping(name: string, span: Span): T[] {
    const spans = this.#byName.get(name);
    if (spans === undefined) return [];
    const first = spans.floorValue(span.startKey);
    if (first !== undefined && spanCovers(first.span, span)) return [first];
    const found: T[] = [];
    for (const [startKey, one] of spans.entriesFrom((first?.span ?? span).startKey)) {
      if (compareEndKeys(startKey, span.endKey) >= 0) break;
      if (spansOverlap(one.span, span)) found.push(one);
    }
    return found;
  }

  add(name: string, one: T): void {
    const spans = this.#byName.get(name) ?? bytesMap<T>();
    this.#byName.set(name, spans);
    spans.set(one.span.startKey, one);
  }

  /** Does nothing if something else has taken its place. */
  delete(name: string, one: T): void {
    const spans = this.#byName.get(name);
    if (spans?.get(one.span.startKey) === one) spans.delete(one.span.startKey);
    if (spans?.size === 0) this.#byName.delete(name);
  }
}
