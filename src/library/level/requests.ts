/**
 * From a handler's context and arguments to stored keys, spans and changes, with their limits.
 */

import { serialize } from "node:v8";
import { receiptWith } from "../node/moving/receipts.ts";
import { Rejection, type RequestContext } from "../request/context.ts";
import { type Writer, WRITERS } from "../node/writer.ts";
import {
  type Bytes,
  bytesEqual,
  compareBytes,
  concatBytes,
  prefixEnd,
} from "../../common/base/bytes.ts";
import type { Key } from "../../common/base/key.ts";
import { compareEndKeys, type Span, spanContains } from "../../common/base/span.ts";
import { type Change, changeBytes, namespaceOf } from "../replication/range-mover.ts";
import { KEY_BYTES_MAX } from "../../common/wire/limits.ts";

const WRITE_BYTES_MAX = 8 * 1024 * 1024;
/** A change goes to another node in one frame, so a larger one could never be copied. */
const CHANGE_BYTES_MAX = 60 * 1024 * 1024;
const SCAN_LIMIT_MAX = 100_000;
/**
 * A scan begins at the start of its range, whatever the request's key. A key with this ending says
 * that it is to begin at the rest of that key. The zeros keep both in the same range.
 */
const RESUME_MARK = Buffer.from("\0\0\0\0cadastre-resume");

/** Status 200 to `node.http`, and an empty message to `node.grpc`, which cannot send undefined. */
export const DEFAULT_RESULT: object = Object.freeze({});
const DEFAULT_RESULT_BYTES = serialize(DEFAULT_RESULT);

/** `startKey`, `endKey` and `prefix` need ordered keys, so hash keyspaces refuse them. */
export interface ScanOptions {
  readonly startKey?: Key | undefined;
  /** Exclusive. */
  readonly endKey?: Key | undefined;
  readonly prefix?: Key | undefined;
  /** The most entries, up to 100,000. A page also ends after about 4 MiB. Default: 1,000. */
  readonly limit?: number | undefined;
  /** The `cursor` of the previous page. */
  readonly cursor?: Bytes | undefined;
}

export interface ScanPage {
  /** In key order, or in a hash keyspace in hash order. Keys have the form of `keyBytes`. */
  readonly entries: readonly { readonly key: Buffer; readonly value: Buffer }[];
  /** Continues the scan in this range. undefined: the range has no more. */
  readonly cursor: Buffer | undefined;
  /**
   * The position at which the next range begins, if the scan's bounds reach into it. If a split has
   * taken the cursor's keys away, it is a key whose scan goes on at the cursor.
   */
  readonly nextRangeKey: Buffer | undefined;
  /** For a page of `routes.scan`: the headers that the handler's response must have. */
  readonly headers?: Record<string, string>;
}

/** In a range keyspace, and with `isPosition`, the key is its own position and needs no prefix. */
export function prefixLength(context: RequestContext): number {
  if (!(context?.keyBytes instanceof Uint8Array)) {
    throw new TypeError("the store was not given a request context; pass the one of your handler");
  }
  const { keyBytes, position } = context;
  return position === keyBytes || bytesEqual(position, keyBytes) ? 0 : position.length;
}

export function storedKey(context: RequestContext): Bytes {
  if (prefixLength(context) === 0) return context.keyBytes;
  return concatBytes(context.position, context.keyBytes);
}

export function toBytes(what: string, given: Key): Bytes {
  if (typeof given === "string") return Buffer.from(given);
  if (given instanceof Uint8Array) return given;
  throw new TypeError(`the ${what} is not a string or a Uint8Array; serialize it first`);
}

export function changeOf(
  writes: readonly (readonly [RequestContext, Key | undefined])[],
  result: unknown,
): Change {
  const first = writes[0]?.[0];
  if (first === undefined) throw new RangeError("the write has no context; pass at least one");
  const entries = writes.map(([context, value]) => {
    const key = storedKey(context);
    if (context.readOnly === true) {
      throw new Error("a read-only request cannot write; do not use GET, HEAD or readOnly for it");
    }
    if (context.keyspace !== first.keyspace || context.receiptId !== first.receiptId) {
      throw new Error("the write spans several operations or keyspaces; write each separately");
    }
    return { key, value: value === undefined ? undefined : toBytes("value", value) };
  });
  const encoded = result === DEFAULT_RESULT ? DEFAULT_RESULT_BYTES : serialize(result);
  const receipt = receiptWith(first, encoded);
  const change = { namespace: namespaceOf(first), entries, receipt };
  if (changeBytes(change) > WRITE_BYTES_MAX) {
    throw tooLarge(WRITE_BYTES_MAX, writersOf([first.fenceToken]));
  }
  return change;
}

/** For a change that the caller has built. undefined: it is within the limit. */
export function sizeError(change: Change, writers: readonly Writer[]): Error | undefined {
  return changeBytes(change) > CHANGE_BYTES_MAX ? tooLarge(CHANGE_BYTES_MAX, writers) : undefined;
}

/** INVALID tells the client that nothing was applied, which is untrue after an earlier write. */
function tooLarge(bytesMax: number, writers: readonly Writer[]): Error {
  const limit = `${bytesMax / 2 ** 20} MiB`;
  const message = `the write exceeds ${limit} with its keys and result; write less`;
  const hasWritten = writers.some((writer) => writer.hasWritten);
  return hasWritten ? new RangeError(message) : new Rejection("INVALID", message);
}

/** The requests that the fence tokens or the receipt come from. */
export function writersOf(marks: readonly (object | undefined)[]): Writer[] {
  const writers: Writer[] = [];
  for (const mark of marks) {
    const writer = mark && WRITERS.get(mark);
    if (writer !== undefined && !writers.includes(writer)) writers.push(writer);
  }
  return writers;
}

/** What a scan reads of the admitted range. Its options often come from a client, hence INVALID. */
export function planScan(
  context: RequestContext,
  { cursor, endKey, limit = 1_000, prefix, startKey }: ScanOptions,
): Pick<ScanPage, "nextRangeKey"> & { readonly span: Span; readonly limit: number } {
  if (prefixLength(context) > 0 && (startKey ?? endKey ?? prefix) !== undefined) {
    const message = "hashed keys have no order; scan without bounds, or use a range keyspace";
    throw new Rejection("INVALID", message);
  }
  if (!Number.isInteger(limit) || limit < 1 || limit > SCAN_LIMIT_MAX) {
    throw new Rejection("INVALID", `limit is ${limit}; give a whole number from 1 to 100,000`);
  }
  const admitted = context.fenceToken.span;
  // Copied, because `prefixEnd` would modify a Buffer in place.
  const given = [startKey, endKey, prefix, resumeKeyOf(context, cursor)];
  const [from, to, common, resume] = given.map((key) =>
    key === undefined ? undefined : new Uint8Array(toBytes("bound of the scan", key)),
  );
  if (resume !== undefined && !spanContains(admitted, resume)) {
    const isSplitOff = prefixLength(context) === 0 && compareBytes(resume, admitted.startKey) > 0;
    const nextRangeKey = Buffer.concat([resume, RESUME_MARK]);
    if (isSplitOff && nextRangeKey.length <= KEY_BYTES_MAX) {
      return { span: { startKey: resume, endKey: resume }, limit, nextRangeKey };
    }
    const message = "the cursor lies outside the range, which may have been split; scan again";
    throw new Rejection("INVALID", message);
  }
  let start = admitted.startKey;
  for (const key of [from, common, resume, context.scan?.startKey]) {
    if (key && compareBytes(key, start) > 0) start = key;
  }
  const afterPrefix = common && prefixEnd(common);
  const end = compareEndKeys(to, afterPrefix) < 0 ? to : afterPrefix;
  const cut = compareEndKeys(admitted.endKey, end) < 0 ? admitted.endKey : undefined;
  const stop = cut ?? end;
  const asked = context.scan?.endKey;
  const span = { startKey: start, endKey: compareEndKeys(asked, stop) < 0 ? asked : stop };
  return { span, limit, nextRangeKey: cut && Buffer.from(cut) };
}

/** A client may send `nextRangeKey` as the key alone, or as the cursor too. */
function resumeKeyOf(context: RequestContext, cursor: Bytes | undefined): Bytes | undefined {
  const { keyBytes, scan } = context;
  const isMarked = RESUME_MARK.equals(keyBytes.subarray(-RESUME_MARK.length));
  if (!isMarked || scan !== undefined || prefixLength(context) > 0) return cursor;
  const isAtMark = cursor === undefined || bytesEqual(toBytes("cursor", cursor), keyBytes);
  return isAtMark ? keyBytes.subarray(0, -RESUME_MARK.length) : cursor;
}
