/**
 * How the snapshots of cluster versions 1 to 4 store ranges and staged imports: in one record each,
 * where later ones have columns. A cluster writes them until it leaves those versions.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import {
  byteString,
  type Codec,
  optional,
  struct,
  text,
  uint,
} from "../../../common/base/codec.ts";
import { recordFieldsCodec } from "../shard/ranges/record-codec.ts";
import { opened } from "../shard/ranges/store/range-rows.ts";
import { splitId } from "../shard/ranges/store/row-keys.ts";
import type { RecordFields } from "../shard/ranges/store/statuses.ts";
import type { ShardState } from "../shard/state.ts";
import { type Holder, holderCodec, type RangeStatus } from "../shard/types.ts";
import type { HolderNumbers } from "../shard/keyspaces/holder-numbers.ts";
import { type Assignment, assignmentCodec } from "../shard/ranges/record-codec.ts";
import type { RangeList } from "../shard/ranges/store/range-list.ts";
import type { MapDraft } from "../shard/keyspaces/map-draft.ts";
import type { ColumnReaderOptions } from "../shard/keyspaces/range-columns.ts";
import type { RecordDeclaration } from "../common/snapshot/table.ts";
import { GROWTH_VERSION, PLACEMENT_VERSION } from "../common/versions.ts";

/** Without its holder, which has records of its own. */
interface StoredRange extends Pick<RangeStatus, "ownDeadlineMs" | "ownCapMs"> {
  readonly rangeId: string;
  readonly startKey: Bytes;
  readonly status: RecordFields;
  readonly detachedOrder: number;
}

const rangeCodec: Codec<StoredRange> = struct<StoredRange>({
  rangeId: text,
  startKey: byteString,
  status: recordFieldsCodec,
  ownDeadlineMs: uint,
  ownCapMs: uint,
  detachedOrder: uint,
});

/**
 * The holder of the ranges from here to the next such record. Holders are numbered from 1 and spelt
 * out at their first use; 0 is none.
 */
interface HolderRecord {
  readonly kind: "holder";
  readonly number: number;
  readonly first: Holder | undefined;
}

type OneRange = { readonly kind: "range" } & StoredRange;
export type RangeRecordOfPast = HolderRecord | OneRange;
type Follows = "keyspace" | "update" | "lifecycle" | "span" | "holder" | "range";

export const RANGE_RECORDS: {
  readonly holder: RecordDeclaration<HolderRecord, Follows>;
  readonly range: RecordDeclaration<OneRange, Follows>;
} = {
  holder: {
    tag: 43,
    version: PLACEMENT_VERSION,
    after: ["keyspace", "update", "lifecycle", "span", "range"],
    fields: struct({ number: uint, first: optional(holderCodec) }),
  },
  range: {
    tag: 7,
    after: ["keyspace", "update", "lifecycle", "span", "holder", "range"],
    fields: rangeCodec,
  },
};

type RangeWriter = (ranges: RangeList, orders: ArrayLike<number>) => Iterable<RangeRecordOfPast>;

/** Writes the ranges of one keyspace after the other. undefined: this shard has columns. */
export function pastRangeWriter(
  state: ShardState,
  holders: HolderNumbers,
): RangeWriter | undefined {
  if (state.version >= GROWTH_VERSION) return undefined;
  let holderNumber = 0;
  return function* ({ listed, statuses }, orders) {
    for (let at = 0; at < statuses.length; at++) {
      const row = listed.rows[at] as number;
      const status = statuses[at] as RangeStatus;
      const number = holders.of(status.holder);
      if (number !== holderNumber) yield { kind: "holder", number, first: holders.takeNew()[0] };
      holderNumber = number;
      yield {
        kind: "range",
        rangeId: listed.keys.id(row),
        startKey: listed.keys.key(row),
        status,
        ownDeadlineMs: status.ownDeadlineMs,
        ownCapMs: status.ownCapMs,
        detachedOrder: orders[row] as number,
      };
    }
  };
}

export class PastRangeReader {
  /** Of the ranges that come next. */
  #holder: Holder | undefined;

  /** Returns what is wrong with the record. */
  load(target: ColumnReaderOptions, stored: RangeRecordOfPast): string | undefined {
    const { holders, pool, ranges } = target;
    if (stored.kind === "holder") {
      if (stored.first !== undefined) holders.push(stored.first);
      this.#holder = holders[stored.number];
      return stored.number < holders.length ? undefined : "a holder is unknown";
    }
    if (!ranges.isNextKey(stored.startKey)) return "MS1: ranges are in order";
    const { ownDeadlineMs, ownCapMs } = stored;
    const status = pool.of(stored.status, { ownDeadlineMs, ownCapMs, holder: this.#holder });
    const wrong = target.judge(status);
    if (wrong !== undefined) return wrong;
    const id = splitId(stored.rangeId);
    const slot = id && ranges.push(id, stored.startKey, status, stored.detachedOrder);
    return slot === undefined ? "MS2: range ids are not repeated" : target.index(opened(slot).row);
  }
}

export interface StagedRow {
  readonly kind: "row";
  readonly rangeId: string;
  readonly startKey: Bytes;
  readonly assignment: Assignment;
}

export const STAGED_ROW: RecordDeclaration<StagedRow, "import" | "row"> = {
  tag: 9,
  after: ["import", "row"],
  fields: struct({ rangeId: text, startKey: byteString, assignment: assignmentCodec }),
};

/** undefined: a shard of this version has columns. */
export function pastStagedRows(rows: RangeList, version: number): Iterable<StagedRow> | undefined {
  return version < GROWTH_VERSION ? stagedRows(rows) : undefined;
}

function* stagedRows({ listed, statuses }: RangeList): Generator<StagedRow> {
  for (const [at, assignment] of statuses.entries()) {
    const row = listed.rows[at] as number;
    yield { kind: "row", rangeId: listed.keys.id(row), startKey: listed.keys.key(row), assignment };
  }
}

export function loadStagedRow(draft: MapDraft, stored: StagedRow): string | undefined {
  if (!draft.ranges.isNextKey(stored.startKey)) return "staged rows are in order";
  const id = splitId(stored.rangeId);
  const row = { startKey: stored.startKey, ...stored.assignment };
  return id && draft.append(id, row) ? undefined : "MS2: a staged row has an id of its own";
}
