/**
 * The protocol of `routes.scan`. A request asks for the stored keys from some point on, and goes to
 * the owner of that point. The response says where the next page begins. Neither names a range, so
 * a split, a merge or a move between two pages changes nothing.
 */

import { type Bytes, compareBytes, EMPTY_BYTES, prefixEnd } from "../../common/base/bytes.ts";
import { type Key, keyToBytes } from "../../common/base/key.ts";
import { failed, ok, type Result } from "../../common/base/result.ts";
import { compareEndKeys, type Span } from "../../common/base/span.ts";
import { localError, localRefusal } from "../client/errors.ts";
import { TOKEN_KEY_BYTES } from "../../common/keys/token.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { Rejection, type RequestContext } from "../request/context.ts";
import type { RoutedResponse } from "./received.ts";

/** The span that is left, as `START.END` in base64url. An empty END is no bound. */
export const SCAN_HEADER = "cadastre-scan";
/** `next.KEY` in base64url, or `end`. */
const NEXT_HEADER = "cadastre-scan-next";
const SCAN = /^([\w-]*)\.([\w-]*)$/;
const NEXT = /^next\.([\w-]+)$/;
/** With a key of 4,096 bytes beside it, a bound still fits into Node's 16 KiB of headers. */
const BOUND_BYTES_MAX = 2_048;
const SHOWN_BODY_CHARS = 200;

/** What `routes.scan` lists. Only a keyspace whose keys are not hashed takes the three bounds. */
export interface ScanBounds {
  /** Each bound has at most 2,048 bytes. */
  readonly startKey?: Key | undefined;
  /** Exclusive. */
  readonly endKey?: Key | undefined;
  readonly prefix?: Key | undefined;
  /** The `cursor` of a page, to go on after that page. Pass the same bounds with it. */
  readonly cursor?: string | undefined;
}

/** The handler's response for one page of `routes.scan`. */
export interface RoutedPage extends RoutedResponse {
  /** Resumes the listing after this page, in any process. undefined: this is the last page. */
  readonly cursor: string | undefined;
}

/**
 * The headers for a handler's response to `routes.scan`. `nextKey` is the first stored key of
 * `context.scan` that the page leaves out, as in `RangeMover.snapshot`; undefined: there is none.
 *
 * @example
 * const range = { namespace: namespaceOf(context), span: context.scan };
 * const page = await store.snapshot(range, 65_536);
 * return { headers: scanHeaders(context, page.nextKey), body: encode(page.entries) };
 */
export function scanHeaders(
  context: Pick<RequestContext, "fenceToken">,
  nextKey: Bytes | undefined,
): Record<string, string> {
  return nextHeaders(nextKey ?? context.fenceToken.span.endKey);
}

/** undefined: the listing ends. */
export function nextHeaders(next: Bytes | undefined): Record<string, string> {
  return { [NEXT_HEADER]: next === undefined ? "end" : `next.${toText(next)}` };
}

/** The stored keys that a listing covers. */
export function spanOfScan(bounds: ScanBounds, isHashed: boolean): Span {
  const { cursor, endKey, prefix, startKey } = bounds;
  if (isHashed && (startKey ?? endKey ?? prefix) !== undefined) {
    const message = "hashed keys have no order; scan without bounds, or use a range keyspace";
    throw localError("INVALID", message);
  }
  if (cursor !== undefined && !(typeof cursor === "string" && NEXT.test(cursor))) {
    throw new TypeError("the cursor is not one of routes.scan; pass the cursor of a page");
  }
  const [from, to, common] = [startKey, endKey, prefix].map(toBound);
  let start = EMPTY_BYTES;
  for (const key of [from, common, cursor && nextOf(cursor)]) {
    if (key && compareBytes(key, start) > 0) start = key;
  }
  const afterPrefix = common && prefixEnd(new Uint8Array(common));
  return { startKey: start, endKey: compareEndKeys(to, afterPrefix) < 0 ? to : afterPrefix };
}

export function isExhausted({ endKey, startKey }: Span): boolean {
  return endKey !== undefined && compareBytes(startKey, endKey) >= 0;
}

/** Where the stored key lies in the keyspace. A hashed key is stored behind its position. */
export function positionOfStored(key: Bytes, isHashed: boolean): Bytes {
  if (!isHashed) return key;
  const position = new Uint8Array(TOKEN_KEY_BYTES);
  position.set(key.subarray(0, TOKEN_KEY_BYTES));
  return position;
}

/** Without hashing, the request's key is the start already. */
export function scanToHeader({ endKey = EMPTY_BYTES, startKey }: Span, isHashed: boolean): string {
  return `${isHashed ? toText(startKey) : ""}.${toText(endKey)}`;
}

/** The page, and what is left of the span after it. */
export function pageOf(response: RoutedResponse, span: Span): [RoutedPage, Span | undefined] {
  const { body, headers, status } = response;
  const said = String(headers[NEXT_HEADER]);
  if (status >= 300) {
    const text = JSON.stringify(body.toString("utf8", 0, SHOWN_BODY_CHARS));
    throw localError("INVALID", `a page of the scan got status ${status}: ${text}`);
  }
  const next = nextOf(said);
  if (said !== "end" && (next === undefined || compareBytes(next, span.startKey) <= 0)) {
    const message =
      "the response does not say where the scan goes on; " +
      "return the headers of store.scan or of scanHeaders";
    throw localError("INVALID", message);
  }
  const rest = next && { startKey: next, endKey: span.endKey };
  if (rest === undefined || isExhausted(rest))
    return [{ ...response, cursor: undefined }, undefined];
  return [{ ...response, cursor: said }, rest];
}

/** At the node: the span that a request asks for. undefined: it is not part of a listing. */
export function headerToScan(
  header: string | string[] | undefined,
  isRead: boolean,
): Result<Span | undefined, Refusal> {
  if (header === undefined) return ok(undefined);
  const [, start, end] = SCAN.exec(String(header)) ?? [];
  if (start === undefined || end === undefined || !isRead) {
    const message = `the header ${SCAN_HEADER} is invalid; send it only through routes.scan`;
    return failed(localRefusal("INVALID", message));
  }
  return ok({ startKey: toBytes(start), endKey: end === "" ? undefined : toBytes(end) });
}

/**
 * What a handler is told beside the rest. In a hash keyspace the request names a position and no
 * key. Its key is then empty, so that the header opens no other key to a handler that reads one.
 */
export function scanFacts(
  { fenceToken, position }: RequestContext,
  asked: Span,
  isHashed: boolean | undefined,
): Partial<RequestContext> {
  if (isHashed === undefined) {
    throw new Rejection("TRANSIENT", "this node does not know the keyspace yet; try it again");
  }
  if (isHashed && compareBytes(positionOfStored(asked.startKey, true), position) !== 0) {
    throw new Rejection("INVALID", "the scan does not begin at its position; use routes.scan");
  }
  const { endKey, startKey } = fenceToken.span;
  const start = isHashed ? asked.startKey : position;
  const scan = {
    startKey: compareBytes(start, startKey) > 0 ? start : startKey,
    endKey: compareEndKeys(asked.endKey, endKey) < 0 ? asked.endKey : endKey,
  };
  return isHashed ? { scan, key: "", keyBytes: EMPTY_BYTES } : { scan };
}

function toBound(given: Key | undefined): Bytes | undefined {
  if (given === undefined) return undefined;
  const bound = keyToBytes(given);
  if (!(bound instanceof Uint8Array)) throw new TypeError("a bound is a string or a Uint8Array");
  if (bound.length <= BOUND_BYTES_MAX) return new Uint8Array(bound);
  throw new RangeError(`a bound of the scan has ${bound.length} bytes; give at most 2,048`);
}

function nextOf(text: string): Bytes | undefined {
  const key = NEXT.exec(text)?.[1];
  return key === undefined ? undefined : toBytes(key);
}

function toText(key: Bytes): string {
  return Buffer.from(key).toString("base64url");
}

function toBytes(text: string): Bytes {
  return Buffer.from(text, "base64url");
}
