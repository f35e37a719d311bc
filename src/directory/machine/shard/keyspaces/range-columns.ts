/**
 * The ranges of a map in a snapshot, from cluster version 5: blocks of neighbouring ranges, with
 * one column for each of key, id, status and detached order (decision 0010).
 *
 * Replicas compare digests of these bytes. They therefore depend on the ranges' values alone, and
 * neither on their row numbers nor on which of them share a status object.
 */

import { type Bytes, bytesToHex } from "../../../../common/base/bytes.ts";
import {
  byteString,
  ByteWriter,
  type Codec,
  decode,
  encode,
  list,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { compareEndKeys } from "../../../../common/base/span.ts";
import { recordFieldsCodec } from "../ranges/record-codec.ts";
import type { RangeList } from "../ranges/store/range-list.ts";
import type { RangeMap } from "../ranges/store/range-map.ts";
import type { RangeBlock } from "../ranges/store/range-rows.ts";
import { type IdRun, type KeyBlock, splitId } from "../ranges/store/row-keys.ts";
import { arrayOf, type RecordFields, type StatusPool } from "../ranges/store/statuses.ts";
import { type Holder, holderCodec, type RangeStatus } from "../types.ts";
import type { HolderNumbers } from "./holder-numbers.ts";

const packedNumbersCodec: Codec<PackedNumbers> = struct<PackedNumbers>({
  base: uint,
  planes: byteString,
});

/** Seven bytes hold any safe integer. */
const WIDTH_MAX = 7;

/*
 * These three are part of the form. A block ends with the range that reaches one of the first two
 * limits, and takes a few milliseconds at most, even if each range has a status of its own.
 */
const BLOCK_RANGES = 1_024;
const BLOCK_KEY_BYTES: number = 64 * 1024;
/** With so many statuses, the numbering starts afresh at the next block. */
const STATUSES_MAX = 16_384;

export interface RangeColumns {
  /** Those that the snapshot names here for the first time. */
  readonly newHolders: readonly Holder[];
  /** Encoded, and numbered from 0 in the order of their first use in the map. */
  readonly newStatuses: readonly Bytes[];
  readonly ids: readonly IdRun[];
  /** How much of the previous start key each one repeats. The first of a block repeats nothing. */
  readonly sharedLengths: PackedNumbers;
  readonly suffixLengths: PackedNumbers;
  readonly suffixes: Bytes;
  readonly statusNumbers: PackedNumbers;
  readonly orders: PackedNumbers;
}

export const rangeColumnsCodec: Codec<RangeColumns> = struct<RangeColumns>({
  newHolders: list(holderCodec),
  newStatuses: list(byteString),
  ids: list(struct<IdRun>({ prefix: text, ordinal: uint, count: uint })),
  sharedLengths: packedNumbersCodec,
  suffixLengths: packedNumbersCodec,
  suffixes: byteString,
  statusNumbers: packedNumbersCodec,
  orders: packedNumbersCodec,
});

interface StoredStatus extends Pick<RangeStatus, "ownDeadlineMs" | "ownCapMs"> {
  readonly fields: RecordFields;
  readonly holderNumber: number;
}

const statusCodec: Codec<StoredStatus> = struct<StoredStatus>({
  fields: recordFieldsCodec,
  ownDeadlineMs: uint,
  ownCapMs: uint,
  holderNumber: uint,
});

export class ColumnWriter {
  readonly #ranges: RangeList;
  /** By row. */
  readonly #orders: Float64Array;
  readonly #holders: HolderNumbers;
  readonly #storedOf: (status: RangeStatus) => RecordFields;
  /** The numbers of statuses, by their bytes. */
  readonly #numbers = new Map<string, number>();
  /** The same by object, which saves encoding them. */
  readonly #seen = new Map<RangeStatus, number>();
  #position = 0;

  /** `storedOf` gives the fields that are written for a status. */
  constructor(
    ranges: RangeList,
    orders: Float64Array,
    holders: HolderNumbers,
    storedOf: (status: RangeStatus) => RecordFields = (status) => status,
  ) {
    this.#storedOf = storedOf;
    this.#ranges = ranges;
    this.#orders = orders;
    this.#holders = holders;
  }

  get isDone(): boolean {
    return this.#position === this.#ranges.length;
  }

  nextBlock(): RangeColumns {
    const from = this.#position;
    const keys = this.#nextKeys();
    const { listed, statuses } = this.#ranges;
    if (this.#numbers.size >= STATUSES_MAX) {
      this.#numbers.clear();
      this.#seen.clear();
    }
    const newStatuses: Bytes[] = [];
    const statusNumbers = new Float64Array(this.#position - from);
    const orders = new Float64Array(statusNumbers.length);
    const ids: { prefix: string; ordinal: number; count: number }[] = [];
    let run: (typeof ids)[number] | undefined;
    for (let at = from; at < this.#position; at++) {
      const row = listed.rows[at] as number;
      const status = statuses[at] as RangeStatus;
      statusNumbers[at - from] = this.#seen.get(status) ?? this.#numberOf(status, newStatuses);
      orders[at - from] = this.#orders[row] as number;
      const { prefix, ordinal } = listed.keys.splitId(row);
      if (run?.prefix === prefix && run.ordinal + run.count === ordinal) run.count++;
      else ids.push((run = { prefix, ordinal, count: 1 }));
    }
    const newHolders = this.#holders.takeNew();
    const numbers = { statusNumbers: pack(statusNumbers), orders: pack(orders) };
    return { newHolders, newStatuses, ids, ...keys, ...numbers };
  }

  /** Moves the position to the end of the block. */
  #nextKeys(): Pick<RangeColumns, "sharedLengths" | "suffixLengths" | "suffixes"> {
    const { keys, rows } = this.#ranges.listed;
    const from = this.#position;
    const end = Math.min(rows.length, from + BLOCK_RANGES);
    const sharedLengths = new Float64Array(end - from);
    const suffixLengths = new Float64Array(end - from);
    const suffixes = new ByteWriter();
    let at = from;
    for (let keyBytes = 0; at < end && keyBytes < BLOCK_KEY_BYTES; at++) {
      const row = rows[at] as number;
      const shared = at === from ? 0 : keys.sharedLength(rows[at - 1] as number, row);
      const length = keys.keyLength(row);
      sharedLengths[at - from] = shared;
      suffixLengths[at - from] = length - shared;
      keys.writeSuffix(row, shared, suffixes);
      keyBytes += length;
    }
    this.#position = at;
    return {
      sharedLengths: pack(sharedLengths.subarray(0, at - from)),
      suffixLengths: pack(suffixLengths.subarray(0, at - from)),
      suffixes: suffixes.view(),
    };
  }

  #numberOf(status: RangeStatus, newStatuses: Bytes[]): number {
    const { holder, ownCapMs, ownDeadlineMs } = status;
    const holderNumber = this.#holders.of(holder);
    const fields = this.#storedOf(status);
    const bytes = encode(statusCodec, { fields, ownDeadlineMs, ownCapMs, holderNumber });
    const name = nameOf(bytes);
    let number = this.#numbers.get(name);
    if (number === undefined) {
      this.#numbers.set(name, (number = this.#numbers.size));
      newStatuses.push(bytes);
    }
    if (this.#seen.size < STATUSES_MAX) this.#seen.set(status, number);
    return number;
  }
}

/** A call takes only so many arguments. The hex of more bytes is longer than all other names. */
function nameOf(bytes: Bytes): string {
  if (bytes.length > 4_096) return bytesToHex(bytes);
  return Reflect.apply(String.fromCharCode, undefined, bytes) as string;
}

export interface ColumnReaderOptions {
  /** Not published yet, and of no more use after a failure. */
  readonly ranges: RangeMap;
  readonly pool: StatusPool;
  /** By their numbers. New ones are added. */
  readonly holders: (Holder | undefined)[];
  /** Returns the invariant that a range with this status breaks, if any. */
  readonly judge: (status: RangeStatus) => string | undefined;
  /** Told of each range's row, in key order. Returns the same. */
  readonly index: (row: number) => string | undefined;
}

/** Loads the blocks of one map. */
export class ColumnReader {
  readonly #options: ColumnReaderOptions;
  #statuses: RangeStatus[] = [];

  constructor(options: ColumnReaderOptions) {
    this.#options = options;
  }

  /** Returns what is wrong with the block, if anything. */
  load(columns: RangeColumns): string | undefined {
    const { index, ranges } = this.#options;
    const block = this.#read(columns);
    if (!block.ok) return block.error;
    const { bytes, ends } = block.value.keys;
    const lastKey = bytes.subarray(ends.at(-2) ?? 0);
    const isInOrder =
      ranges.isNextKey(bytes.subarray(0, ends[0])) &&
      compareEndKeys(lastKey, ranges.span.endKey) < 0;
    if (!isInOrder) return "MS1: ranges are in order";
    const first = ranges.pushBlock(block.value);
    if (first === undefined) return "MS2: range ids are not repeated";
    for (let row = first; row < first + ends.length; row++) {
      const wrong = index(row);
      if (wrong !== undefined) return wrong;
    }
    return undefined;
  }

  #read(columns: RangeColumns): Result<RangeBlock, string> {
    const { ids } = columns;
    const count = ids.reduce((sum, run) => sum + run.count, 0);
    if (count === 0 || count > BLOCK_RANGES) return failed("a block has 1 to 1,024 ranges");
    const sharedLengths = unpack(columns.sharedLengths, count);
    const suffixLengths = unpack(columns.suffixLengths, count);
    const statusNumbers = unpack(columns.statusNumbers, count);
    const orders = unpack(columns.orders, count);
    if (!sharedLengths || !suffixLengths || !statusNumbers || !orders)
      return failed("a column has one number for each range");
    if (!ids.every(isWellFormed)) return failed("MS2: range ids are well formed");
    const keys = keysOf(columns, sharedLengths, suffixLengths);
    if (!keys.ok) return keys;
    const wrong = this.#addStatuses(columns);
    if (wrong !== undefined) return failed(wrong);
    const statuses = arrayOf<RangeStatus>(count);
    let usedCount = this.#statuses.length - columns.newStatuses.length;
    for (let at = 0; at < count; at++) {
      const number = statusNumbers[at] as number;
      const status = this.#statuses[number];
      if (status === undefined) return failed("a status is unknown");
      if (number > usedCount) return failed("statuses are in the order of their first use");
      if (number === usedCount) usedCount++;
      statuses[at] = status;
    }
    if (usedCount < this.#statuses.length) return failed("a new status is used");
    return ok({ keys: keys.value, statuses, orders });
  }

  #addStatuses({ newHolders, newStatuses }: RangeColumns): string | undefined {
    const { holders, judge, pool } = this.#options;
    for (const holder of newHolders) holders.push(holder);
    if (this.#statuses.length >= STATUSES_MAX) this.#statuses = [];
    for (const bytes of newStatuses) {
      const stored = decode(statusCodec, bytes);
      if (!stored.ok) return stored.error;
      const { fields, holderNumber, ownCapMs, ownDeadlineMs } = stored.value;
      if (holderNumber >= holders.length) return "a holder is unknown";
      const status = pool.of(fields, { ownDeadlineMs, ownCapMs, holder: holders[holderNumber] });
      const wrong = judge(status);
      if (wrong !== undefined) return wrong;
      this.#statuses.push(status);
    }
    return undefined;
  }
}

function isWellFormed({ prefix, ordinal, count }: IdRun): boolean {
  return count > 0 && splitId(prefix + (ordinal + count - 1))?.prefix === prefix;
}

/** The lengths are checked before any memory is taken for them. */
function keysOf(
  { ids, suffixes }: RangeColumns,
  sharedLengths: Float64Array,
  suffixLengths: Float64Array,
): Result<KeyBlock, string> {
  const ends = new Int32Array(sharedLengths.length);
  let keyBytes = 0;
  let suffixBytes = 0;
  for (let at = 0, lastLength = 0; at < ends.length; at++) {
    const shared = sharedLengths[at] as number;
    if (shared > lastLength) return failed("a key repeats more than the one before it has");
    if (keyBytes >= BLOCK_KEY_BYTES) return failed("a block's keys are too long");
    suffixBytes += suffixLengths[at] as number;
    lastLength = shared + (suffixLengths[at] as number);
    ends[at] = keyBytes += lastLength;
  }
  if (suffixBytes !== suffixes.length) return failed("a block's keys have their stated lengths");
  const bytes = expand(suffixes, new Int32Array(sharedLengths), ends);
  return bytes === undefined ? failed("MS1: ranges are in order") : ok({ bytes, ends, ids });
}

/** undefined: the keys do not ascend. */
function expand(suffixes: Bytes, sharedLengths: Int32Array, ends: Int32Array): Bytes | undefined {
  // Shared parts are copied four bytes at a time, so the last step may write three too many.
  const length = ends[ends.length - 1] as number;
  const words = new DataView(new ArrayBuffer(length + 3));
  const bytes = new Uint8Array(words.buffer, 0, length);
  for (let at = 0, last = 0, start = 0, from = 0; at < ends.length; at++) {
    const shared = sharedLengths[at] as number;
    const end = ends[at] as number;
    // The first byte that is not shared decides the order.
    const isAbove =
      start + shared < end &&
      (last + shared === start || (suffixes[from] as number) > (bytes[last + shared] as number));
    if (at > 0 && !isAbove) return undefined;
    for (let done = 0; done < shared; done += 4)
      words.setInt32(start + done, words.getInt32(last + done, true), true);
    for (let to = start + shared; to < end; to++) bytes[to] = suffixes[from++] as number;
    last = start;
    start = end;
  }
  return bytes;
}

// A column of whole numbers in a snapshot: the smallest of them, and each one's distance from it in
// as few bytes as the largest distance needs. The least significant bytes of all numbers come
// first, then the next ones, so the form is the same on machines of either byte order.

interface PackedNumbers {
  readonly base: number;
  /** Empty if all numbers are the same. */
  readonly planes: Bytes;
}

/** At least one number. */
export function pack(values: Float64Array): PackedNumbers {
  const count = values.length;
  let base = values[0] as number;
  let top = base;
  for (let at = 1; at < count; at++) {
    const value = values[at] as number;
    if (value < base) base = value;
    if (value > top) top = value;
  }
  let width = 0;
  while (top - base >= 256 ** width) width++;
  const planes = new Uint8Array(width * count);
  for (let start = 0, scale = 1; start < planes.length; start += count, scale /= 256) {
    // Storing drops the fraction, and keeps the lowest byte of the rest.
    for (let at = 0; at < count; at++) planes[start + at] = ((values[at] as number) - base) * scale;
  }
  return { base, planes };
}

/** undefined: {@link pack} makes this of no such list of safe integers. `count` is at least 1. */
export function unpack({ base, planes }: PackedNumbers, count: number): Float64Array | undefined {
  const width = planes.length / count;
  if (!Number.isInteger(width) || width > WIDTH_MAX) return undefined;
  const values = new Float64Array(count).fill(base);
  for (let start = 0, scale = 1; start < planes.length; start += count, scale *= 256) {
    for (let at = 0; at < count; at++)
      values[at] = (values[at] as number) + (planes[start + at] as number) * scale;
  }
  const isShortest = width === 0 || planes.subarray(-count).some((byte) => byte > 0);
  if (!isShortest || !values.includes(base)) return undefined;
  const mayOverflow = base + 256 ** width > Number.MAX_SAFE_INTEGER;
  return mayOverflow && !values.every(Number.isSafeInteger) ? undefined : values;
}
