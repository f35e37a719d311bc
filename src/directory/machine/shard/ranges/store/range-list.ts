/**
 * Frozen lists of ranges, for snapshots, watches and large events. A list takes 16 bytes for each
 * range, stays as it is whatever happens to the map, and builds a record only when it is read.
 */

import { EMPTY_BYTES } from "../../../../../common/base/bytes.ts";
import type { Span } from "../../../../../common/base/span.ts";
import type { Parties, RecordChange, RecordChanges, VisitBefore } from "../../events.ts";
import type { RangeRecord, RangeStatus } from "../../types.ts";
import type { RowKeys } from "./row-keys.ts";
import { type RangeIdentity, recordOf } from "./statuses.ts";

/** The `ends` of the last range. */
export const NO_ROW = -1;

export interface ListedRows {
  readonly keyspaceId: number;
  readonly keys: RowKeys;
  readonly rows: Int32Array;
  /** For each range, the row whose start key is its end key. */
  readonly ends: Int32Array;
}

export class RangeList {
  readonly listed: ListedRows;
  readonly statuses: readonly RangeStatus[];

  constructor(listed: ListedRows, statuses: readonly RangeStatus[]) {
    this.listed = listed;
    this.statuses = statuses;
  }

  get length(): number {
    return this.statuses.length;
  }

  at(position: number): RangeRecord | undefined {
    const status = this.statuses[position];
    return status && recordOf(identityAt(this.listed, position), status);
  }
}

/**
 * One change for each range of a list. Ranges without `before` are new, without `after` retired.
 */
export class ListChanges implements RecordChanges {
  readonly nodeIds: ReadonlySet<string> | undefined;
  readonly #listed: ListedRows;
  readonly statusesBefore: readonly RangeStatus[] | undefined;
  readonly #after: readonly RangeStatus[] | undefined;

  constructor(
    listed: ListedRows,
    statuses: { readonly before?: readonly RangeStatus[]; readonly after?: readonly RangeStatus[] },
    nodeIds?: ReadonlySet<string>,
  ) {
    this.#listed = listed;
    this.statusesBefore = statuses.before;
    this.#after = statuses.after;
    this.nodeIds = nodeIds;
  }

  get length(): number {
    return this.#listed.rows.length;
  }

  [Symbol.iterator](): Iterator<RecordChange> {
    return this.select({ startKey: EMPTY_BYTES, endKey: undefined }, () => true);
  }

  *select(span: Span, isWanted: (parties: Parties) => boolean): Generator<RecordChange> {
    for (
      let at = this.#next(0, span, isWanted);
      at < this.length;
      at = this.#next(at + 1, span, isWanted)
    ) {
      const range = identityAt(this.#listed, at);
      const [before, after] = [this.statusesBefore?.[at], this.#after?.[at]];
      yield { before: before && recordOf(range, before), after: after && recordOf(range, after) };
    }
  }

  eachBefore(visit: VisitBefore): void {
    const { keys, rows } = this.#listed;
    this.statusesBefore?.forEach((status, at) => visit(keys.splitId(rows[at] as number), status));
  }

  #next(from: number, span: Span, isWanted: (parties: Parties) => boolean): number {
    const { keys, rows, ends } = this.#listed;
    for (let at = from; at < rows.length; at++) {
      const before = this.statusesBefore?.[at];
      const after = this.#after?.[at];
      if (!(before && isWanted(before)) && !(after && isWanted(after))) continue;
      if (rowOverlaps(keys, rows[at] as number, ends[at] as number, span)) return at;
    }
    return rows.length;
  }
}

/** The changes of several lists as those of one event. */
export function joinChanges(parts: readonly ListChanges[]): RecordChanges {
  return {
    length: parts.reduce((sum, { length }) => sum + length, 0),
    *[Symbol.iterator]() {
      for (const part of parts) yield* part;
    },
    *select(span, isWanted) {
      for (const part of parts) yield* part.select(span, isWanted);
    },
  };
}

function identityAt({ keyspaceId, keys, rows, ends }: ListedRows, at: number): RangeIdentity {
  return identityOf(keys, keyspaceId, rows[at] as number, ends[at] as number);
}

export function identityOf(
  keys: RowKeys,
  keyspaceId: number,
  row: number,
  end: number,
): RangeIdentity {
  const endKey = end === NO_ROW ? undefined : keys.key(end);
  return { rangeId: keys.id(row), keyspaceId, startKey: keys.key(row), endKey };
}

/** The length of a range's two keys together. */
export function keyBytesOf(keys: RowKeys, row: number, end: number): number {
  return keys.keyLength(row) + (end === NO_ROW ? 0 : keys.keyLength(end));
}

export function rowOverlaps(keys: RowKeys, row: number, end: number, span: Span): boolean {
  if (span.endKey !== undefined && keys.compare(row, span.endKey) >= 0) return false;
  return end === NO_ROW || keys.compare(end, span.startKey) > 0;
}
