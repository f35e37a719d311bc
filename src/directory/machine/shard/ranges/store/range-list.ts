/**
 * Frozen lists of ranges, for snapshots, watches and large events. A list takes 16 bytes for each
 * range, stays as it is whatever happens to the map, and builds a record only when it is read.
 */

import { EMPTY_BYTES } from "../../../../../common/base/bytes.ts";
import type { Span } from "../../../../../common/base/span.ts";
import type { IsWanted, RecordChange, RecordChanges, VisitBefore } from "../../events.ts";
import type { RangeRecord, RangeStatus } from "../../types.ts";
import type { RowKeys } from "./row-keys.ts";
import { type RangeIdentity, recordOf } from "./statuses.ts";

/** The `ends` of the last range. */
export const NO_ROW = -1;
const WALKS_MAX = 8;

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
  #walkCount = 0;
  #positions: ReadonlyMap<string, readonly number[]> | undefined;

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

  *select(span: Span, isWanted: IsWanted, ownerId?: string): Generator<RecordChange> {
    const own = ownerId === undefined ? undefined : this.#byOwner();
    const positions = own && (own.get(ownerId as string) ?? []);
    const count = positions?.length ?? this.length;
    for (
      let next = this.#next(0, span, isWanted, positions);
      next < count;
      next = this.#next(next + 1, span, isWanted, positions)
    ) {
      const at = positions?.[next] ?? next;
      const range = identityAt(this.#listed, at);
      const [before, after] = [this.statusesBefore?.[at], this.#after?.[at]];
      yield { before: before && recordOf(range, before), after: after && recordOf(range, after) };
    }
  }

  ownerIds(): Iterable<string> {
    const ids = new Set<string>();
    this.#eachOwner((nodeId) => ids.add(nodeId));
    return ids;
  }

  /** undefined for the first few owners that ask, for whom a walk is as quick and keeps nothing. */
  #byOwner(): ReadonlyMap<string, readonly number[]> | undefined {
    if (this.#positions !== undefined || ++this.#walkCount <= WALKS_MAX) return this.#positions;
    const byOwner = new Map<string, number[]>();
    this.#eachOwner((nodeId, at) => {
      if (byOwner.get(nodeId)?.push(at) === undefined) byOwner.set(nodeId, [at]);
    });
    return (this.#positions = byOwner);
  }

  #eachOwner(visit: (nodeId: string, at: number) => void): void {
    for (let at = 0; at < this.length; at++) {
      const before = this.statusesBefore?.[at]?.owner?.nodeId;
      const after = this.#after?.[at]?.owner?.nodeId;
      if (before !== undefined) visit(before, at);
      if (after !== undefined && after !== before) visit(after, at);
    }
  }

  eachBefore(visit: VisitBefore): void {
    const { keys, rows } = this.#listed;
    this.statusesBefore?.forEach((status, at) => visit(keys.splitId(rows[at] as number), status));
  }

  /** With `positions`, it looks only at those, and `from` and the result count among them. */
  #next(from: number, span: Span, isWanted: IsWanted, positions?: readonly number[]): number {
    const { keys, rows, ends } = this.#listed;
    const { length } = positions ?? rows;
    for (let next = from; next < length; next++) {
      const at = positions?.[next] ?? next;
      const before = this.statusesBefore?.[at];
      const after = this.#after?.[at];
      if (!(before && isWanted(before)) && !(after && isWanted(after))) continue;
      if (rowOverlaps(keys, rows[at] as number, ends[at] as number, span)) return next;
    }
    return length;
  }
}

/** The changes of several lists as those of one event. */
export function joinChanges(parts: readonly ListChanges[]): RecordChanges {
  return {
    length: parts.reduce((sum, { length }) => sum + length, 0),
    *[Symbol.iterator]() {
      for (const part of parts) yield* part;
    },
    *select(span, isWanted, ownerId) {
      for (const part of parts) yield* part.select(span, isWanted, ownerId);
    },
    ownerIds: () => parts.flatMap((part) => [...part.ownerIds()]),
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
