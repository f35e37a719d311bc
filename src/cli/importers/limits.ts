/**
 * The limits of an import (docs/reference/importing.md). Readers check them while the text streams
 * in and stop at the first one that is exceeded, so a map's size in memory is bounded whatever the
 * input.
 */

import {
  IMPORT_BYTES_MAX,
  IMPORTED_RANGE_BYTES,
  IMPORTED_REPLICA_BYTES,
  importedBytes,
} from "../../common/base/import-size.ts";
import type { Span } from "../../common/base/span.ts";
import { MapRejected } from "./findings.ts";

/** The servers' own limit for a key. */
export const BOUNDARY_BYTES_MAX = 4_096;
/** Start and end keys of all ranges together. Only overlapping ranges can reach it. */
export const BOUNDARIES_BYTES_MAX: number = 2 * IMPORT_BYTES_MAX;
/** An entry without a span becomes a range that starts at a hash position, at most. */
const POSITION = new Uint8Array(8);
/** One line, or one object where a list of JSON objects may share a line. */
export const LINE_CHARS_MAX: number = 1024 * 1024;
/** `pd-ctl` prints about a kilobyte for each region. */
export const TEXT_CHARS_MAX: number = 2 * 1024 * 1024 * 1024;

export function limitExceeded(line: number, what: string, limit: number, remedy: string): Error {
  const message = `line ${line}: ${what}; the limit is ${limit.toLocaleString("en-US")}: ${remedy}`;
  return new MapRejected("limitExceeded", line, message);
}

/** Counts what a reader keeps in memory. Throws MapRejected past a limit. */
export class MapSize {
  #bytes = 0;
  #keyBytes = 0;

  /** Counts a range, or another entry that the reader keeps, such as a node or a datacenter. */
  add(line: number, span?: Span, replicas?: readonly string[]): void {
    const remedy = "divide the map between several keyspaces";
    this.#bytes += importedBytes(span?.startKey ?? POSITION, replicas);
    if (this.#bytes > IMPORT_BYTES_MAX) {
      const what = `too many ranges, at ${IMPORTED_RANGE_BYTES} bytes plus the start key for each`;
      const more = replicas === undefined ? "" : `, and ${IMPORTED_REPLICA_BYTES} for each replica`;
      throw limitExceeded(line, what + more, IMPORT_BYTES_MAX, remedy);
    }
    const lengths = [span?.startKey.length ?? 0, span?.endKey?.length ?? 0] as const;
    const longest = Math.max(...lengths);
    if (longest > BOUNDARY_BYTES_MAX) {
      const what = `a key has ${longest.toLocaleString("en-US")} bytes`;
      throw limitExceeded(line, what, BOUNDARY_BYTES_MAX, "use a prefix of it as the boundary");
    }
    this.#keyBytes += lengths[0] + lengths[1];
    if (this.#keyBytes > BOUNDARIES_BYTES_MAX) {
      throw limitExceeded(line, "too many bytes of keys in all", BOUNDARIES_BYTES_MAX, remedy);
    }
  }
}
