/**
 * Rewinds the ranges of a key span through ledger records, newest first. It holds their state
 * itself, so it can continue in the ledger of a parent shard that no longer has the span.
 */

import { type Span, spansOverlap } from "../../../../common/base/span.ts";
import type { Owner } from "../types.ts";
import { type Heading, idOf, type LedgerRecord, type PastRange, readRows } from "./records.ts";

export interface Change {
  /** Replaced once the request that caused the change is found. */
  at: Heading;
  /** As the change left it. */
  readonly range: PastRange;
  readonly previousOwner: Owner | undefined;
  /** Of a split or merge: the ranges before and after it, in key order. */
  readonly fromRangeIds: readonly string[];
  readonly toRangeIds: readonly string[];
}

export class Rewind {
  readonly #keyspaceId: number;
  readonly #span: Span;
  /** By the two parts of their ids, so that a scan builds no strings. */
  readonly #ranges = new Map<string, Map<number, PastRange>>();
  /** By the cause of the request that they wait for, and its range. */
  readonly #unexplained = new Map<string, Change>();

  constructor(keyspaceId: number, span: Span, range: PastRange) {
    this.#keyspaceId = keyspaceId;
    this.#span = span;
    this.#put(range);
  }

  /** As they were before the last record. Empty before their map was made. */
  get ranges(): readonly PastRange[] {
    return [...this.#ranges.values()].flatMap((run) => [...run.values()]);
  }

  get isAtStart(): boolean {
    return this.#ranges.size === 0;
  }

  /** Returns what the record changed in the span. */
  undo(record: Exclude<LedgerRecord, { kind: "gap" | "clock" }>): readonly Change[] {
    const { at } = record;
    if (record.kind === "bounds") return this.#undoBounds(record);
    const changes: Change[] = [];
    if (record.kind === "map") {
      if (at.keyspaceId !== this.#keyspaceId) return changes;
      for (const range of this.ranges) changes.push(changeOf(at, range, undefined));
      this.#ranges.clear();
      return changes;
    }
    if (at.cause === "ownerRequested" || at.cause === "boundsRequested") {
      if (this.#unexplained.size === 0) return changes;
      readRows(record.rows, (id) => this.#explain(`${at.cause} ${id.prefix}${id.ordinal}`, at));
      return changes;
    }
    readRows(record.rows, ({ prefix, ordinal }, owner, epoch) => {
      const range = this.#ranges.get(prefix)?.get(ordinal);
      if (range === undefined) return;
      const change = changeOf(at, range, owner);
      changes.push(change);
      if (at.wasRequested) this.#unexplained.set(`ownerRequested ${range.rangeId}`, change);
      this.#put({ ...range, owner, epoch: epoch ?? range.epoch });
    });
    return changes;
  }

  #undoBounds({ at, before, after }: Extract<LedgerRecord, { kind: "bounds" }>): readonly Change[] {
    const [range] = after.filter((one) => this.#remove(one));
    if (range === undefined) return [];
    for (const one of before) if (spansOverlap(one, this.#span)) this.#put(one);
    const [fromRangeIds = [], toRangeIds = []] = [before, after].map((side) =>
      side.map(({ rangeId }) => rangeId),
    );
    const change = { at, range, previousOwner: range.owner, fromRangeIds, toRangeIds };
    if (at.wasRequested) this.#unexplained.set(`boundsRequested ${fromRangeIds[0]}`, change);
    return [change];
  }

  #explain(request: string, { actor, reason }: Heading): void {
    const change = this.#unexplained.get(request);
    this.#unexplained.delete(request);
    if (change !== undefined) change.at = { ...change.at, actor, reason, wasRequested: false };
  }

  #put(range: PastRange): void {
    const { prefix, ordinal } = idOf(range.rangeId);
    const run = this.#ranges.get(prefix) ?? new Map<number, PastRange>();
    this.#ranges.set(prefix, run.set(ordinal, range));
  }

  #remove({ rangeId }: PastRange): boolean {
    const { prefix, ordinal } = idOf(rangeId);
    return this.#ranges.get(prefix)?.delete(ordinal) === true;
  }
}

function changeOf(at: Heading, range: PastRange, previousOwner: Owner | undefined): Change {
  return { at, range, previousOwner, fromRangeIds: [], toRangeIds: [] };
}
