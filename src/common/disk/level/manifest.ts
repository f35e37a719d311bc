/**
 * Which files a LevelDB consists of, by its manifest; others in its folder are remains of a crash.
 *
 * Format (LevelDB 1.20, version_edit.cc): that of a write-ahead file, each write a list of tagged
 * fields that change what held before, removals of tables in front of additions.
 */

import type { Bytes } from "../../base/bytes.ts";
import { LevelReader, userKeyOf } from "./level-format.ts";
import { writesOf } from "./wal-check.ts";

export interface LiveTable {
  readonly sizeBytes: number;
  readonly firstKey: Bytes;
  readonly lastKey: Bytes;
}

export interface LiveFiles {
  /** Number of the oldest write-ahead file that is not in the tables yet. */
  readonly firstWal: number;
  /** By their numbers. */
  readonly tables: ReadonlyMap<number, LiveTable>;
}

const [FIRST_WAL, TABLE_REMOVED, TABLE_ADDED] = [2, 6, 7];

/** What follows each tag: so many numbers, then so many strings. A table is level, then number. */
const FIELDS: Readonly<Record<number, { readonly numbers: number; readonly strings: number }>> = {
  1: { numbers: 0, strings: 1 },
  [FIRST_WAL]: { numbers: 1, strings: 0 },
  3: { numbers: 1, strings: 0 },
  4: { numbers: 1, strings: 0 },
  5: { numbers: 1, strings: 1 },
  [TABLE_REMOVED]: { numbers: 2, strings: 0 },
  [TABLE_ADDED]: { numbers: 3, strings: 2 },
  9: { numbers: 1, strings: 0 },
};

/** Undefined when these bytes are no manifest. A last write that was cut off does not count. */
export function liveFilesOf(manifest: Bytes): LiveFiles | undefined {
  let firstWal: number | undefined;
  const tables = new Map<number, LiveTable>();
  for (const write of writesOf(manifest)) {
    if (write.kind !== "write") break;
    const reader = new LevelReader(write.bytes);
    while (reader.remaining > 0) {
      const tag = reader.varint();
      const field = FIELDS[tag];
      if (field === undefined) return undefined;
      const numbers = Array.from({ length: field.numbers }, () => reader.varint());
      const [first, second = 0, sizeBytes = 0] = numbers;
      const [firstKey, lastKey] = Array.from({ length: field.strings }, () =>
        userKeyOf(reader.take(reader.varint())),
      );
      if (tag === FIRST_WAL) firstWal = first;
      else if (tag === TABLE_REMOVED) tables.delete(second);
      else if (firstKey && lastKey) tables.set(second, { sizeBytes, firstKey, lastKey });
    }
    if (reader.isOverrun) return undefined;
  }
  return firstWal === undefined ? undefined : { firstWal, tables };
}
