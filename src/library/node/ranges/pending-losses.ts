/**
 * The key spans whose `lost` listeners have not finished, indexed by key. After a mass expiry there
 * can be very many, and each range that is acquired has to wait for those that it overlaps.
 */

import { type Bytes, compareBytes } from "../../../common/base/bytes.ts";
import { bytesMap, type OrderedMap } from "../../../common/base/collections/ordered-map.ts";
import { joinSpans, type Span, spanContains, spansOverlap } from "../../../common/base/span.ts";
import type { KeyspaceSpan } from "../../../common/wire/api.ts";

/** A range fails at once if it comes back while an earlier listener has hung for so long. */
const HUNG_MS = 300_000;

interface Loss {
  readonly span: Span;
  readonly done: Promise<unknown>;
  /** When the oldest of its listeners was due. */
  readonly sinceMs: number;
}

export class PendingLosses {
  /** Disjoint, by start key: losses that overlap are joined into one. */
  readonly #byKeyspace = new Map<string, OrderedMap<Bytes, Loss>>();
  readonly #added = new WeakSet<KeyspaceSpan>();

  /** `listeners` must not reject. */
  add(range: KeyspaceSpan, listeners: Promise<unknown>, nowMs: number = Infinity): void {
    const losses = this.#byKeyspace.get(range.keyspace) ?? bytesMap();
    this.#byKeyspace.set(range.keyspace, losses);
    this.#added.add(range);
    const earlier = this.#find(range);
    for (const { span } of earlier) losses.delete(span.startKey);
    const [span = range.span] = joinSpans([range.span, ...earlier.map((loss) => loss.span)]);
    const done = Promise.all([listeners, ...earlier.map((loss) => loss.done)]).then(() => {
      if (losses.get(span.startKey)?.done !== done) return;
      losses.delete(span.startKey);
      if (losses.size === 0) this.#byKeyspace.delete(range.keyspace);
    });
    losses.set(span.startKey, { span, done, sinceMs: Math.min(nowMs, oldestMs(earlier)) });
  }

  /** Whether this very object was ever added. A later lease on its keys is another one. */
  has(range: KeyspaceSpan): boolean {
    return this.#added.has(range);
  }

  covers(keyspace: string, position: Bytes): boolean {
    const loss = this.#byKeyspace.get(keyspace)?.floor(position)?.[1];
    return loss !== undefined && spanContains(loss.span, position);
  }

  /** Whether listeners for any of these keys have been pending for too long. */
  isHung(range: KeyspaceSpan, nowMs: number): boolean {
    return nowMs - oldestMs(this.#find(range)) >= HUNG_MS;
  }

  overlapping(range: KeyspaceSpan): Promise<unknown>[] {
    return this.#find(range).map(({ done }) => done);
  }

  async all(): Promise<void> {
    const losses = [...this.#byKeyspace.values()].flatMap((some) => some.toValues());
    for (const { done } of losses) await done;
  }

  #find({ keyspace, span }: KeyspaceSpan): Loss[] {
    const losses = this.#byKeyspace.get(keyspace);
    const found: Loss[] = [];
    const from = losses?.floor(span.startKey)?.[0] ?? span.startKey;
    for (const [startKey, loss] of losses?.entriesFrom(from) ?? []) {
      if (span.endKey !== undefined && compareBytes(startKey, span.endKey) >= 0) break;
      if (spansOverlap(loss.span, span)) found.push(loss);
    }
    return found;
  }
}

function oldestMs(losses: readonly Loss[]): number {
  return losses.reduce((ms, { sinceMs }) => Math.min(ms, sinceMs), Infinity);
}
