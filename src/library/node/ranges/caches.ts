/**
 * The caches of an application that drops them in its `lost` listeners (decision 0153). Two things
 * can leave a stale entry behind that event: a listener fails, or a handler that cannot be stopped
 * fills the cache afterwards. Such keys are suspect, and get `lost` again before they are served.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import {
  gapsIn,
  joinSpans,
  type Span,
  spanIntersection,
  spansOverlap,
} from "../../../common/base/span.ts";
import type { KeyspaceSpan } from "../../../common/wire/api.ts";
import type { LeasedRange } from "./leased-range.ts";

export interface CachesParts {
  /** The range that has the key, if the application has that range or is being given it. */
  readonly rangeInUse: (keyspace: string, position: Bytes) => LeasedRange | undefined;
  /** Has the application lose the range, and acquire it again. */
  readonly reload: (range: LeasedRange) => void;
}

/** The handlers that were started under one range, and have not ended. */
interface Handlers {
  count: number;
  /** Some of the range's keys were lost while they ran. */
  isLate: boolean;
}

interface Cache {
  /** Disjoint, and in key order. */
  suspect: readonly Span[];
  readonly running: Map<LeasedRange, Handlers>;
}

export class Caches {
  readonly #parts: CachesParts;
  readonly #byKeyspace = new Map<string, Cache>();

  constructor(parts: CachesParts) {
    this.#parts = parts;
  }

  declare(keyspace: string): void {
    if (this.has(keyspace)) return;
    this.#byKeyspace.set(keyspace, { suspect: [], running: new Map() });
  }

  has(keyspace: string): boolean {
    return this.#byKeyspace.has(keyspace);
  }

  /** Call it when a handler starts, and call the result once when the handler has ended. */
  watchHandler(keyspace: string, position: Bytes): (() => void) | undefined {
    const cache = this.#byKeyspace.get(keyspace);
    const range = cache && this.#parts.rangeInUse(keyspace, position);
    if (cache === undefined || range === undefined) return undefined;
    const handlers = cache.running.get(range) ?? { count: 0, isLate: false };
    cache.running.set(range, handlers);
    handlers.count++;
    return () => {
      handlers.count--;
      if (handlers.isLate) this.#onLateEnd(range, position);
      else if (handlers.count === 0) cache.running.delete(range);
    };
  }

  onLoss({ keyspace, span }: KeyspaceSpan): void {
    const running = this.#byKeyspace.get(keyspace)?.running;
    for (const [range, handlers] of running ?? []) {
      if (!spansOverlap(range.span, span)) continue;
      handlers.isLate = true;
      running?.delete(range);
      this.suspect(range);
    }
  }

  suspect({ keyspace, span }: KeyspaceSpan): void {
    const cache = this.#byKeyspace.get(keyspace);
    if (cache !== undefined) cache.suspect = joinSpans([...cache.suspect, span]);
  }

  /** Returns whether any of the keys were suspect. None of them is afterwards. */
  takeSuspicion({ keyspace, span }: KeyspaceSpan): boolean {
    const cache = this.#byKeyspace.get(keyspace);
    if (cache?.suspect.some((one) => spansOverlap(one, span)) !== true) return false;
    cache.suspect = cache.suspect.flatMap((one) => {
      const common = spanIntersection(one, span);
      return common === undefined ? one : gapsIn(one, [common]);
    });
    return true;
  }

  #onLateEnd(earlier: LeasedRange, position: Bytes): void {
    const present = this.#parts.rangeInUse(earlier.keyspace, position);
    if (present === undefined) this.suspect(earlier);
    else this.#parts.reload(present);
  }
}
