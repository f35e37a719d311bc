/**
 * Reads the key of a plain HTTP request. The service gets the request unchanged and parses it
 * again, so a request from which it could read another key is rejected (docs/reference/keys.md).
 */

import type { IncomingMessage } from "node:http";
import { type Bytes, compareBytes } from "../../../common/base/bytes.ts";
import type { Key } from "../../../common/base/key.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import { hostKey } from "./host.ts";
import { cookieReader, notOnce, queryReader } from "./pairs.ts";
import { pathRank, pathReader } from "./path.ts";
import { type KeyReading, NO_KEY, sizedKey, utf8Key } from "./text.ts";

/**
 * Where a request has its key. A string is a path pattern such as `/tenants/:key`, which matches
 * by prefix. `{ host: true }` is the Host header's name, in lower case and without its port. A
 * function must be synchronous, and returns null, undefined or "" for no key.
 */
export type KeySource =
  | string
  | { readonly path: string }
  | { readonly header: string }
  | { readonly query: string }
  | { readonly cookie: string }
  | { readonly host: true }
  | ((request: IncomingMessage) => Key | null | undefined);

/** undefined: the request has no key. The error is one line of cause and remedy, for a 400. */
export type KeyReader = (
  request: IncomingMessage,
  url: string,
) => Result<Bytes | undefined, string>;

const NAME = /^[\w$][\w$.~-]{0,255}$/;
const QUERY_NAME = /^[\w$][\w$.~:[\]-]{0,255}$/;
const HOP_HEADER = /^(?:connection|keep-alive|upgrade|http2-settings|te|trailer|proxy-.*)$/;
const REWRITTEN_HEADER =
  /^(?:cadastre-.*|x-forwarded-(?:for|proto)|content-length|transfer-encoding|expect)$/;
const NOT_A_PATH = failed("the request's target is not a path; send one that begins with /");
const FRAGMENT = failed("the request's target has a #; leave the fragment out, or write # as %23");
const TWO_KEYS = failed("the request has two different keys; send one, or the same in each place");
const DROPPED = failed(
  "the Connection header names a header that may hold the key; remove that name from it",
);

/** Throws a TypeError for a bad source. */
export function keyReader(given: KeySource | readonly KeySource[]): KeyReader {
  const sources = [given].flat().map((one) => (typeof one === "string" ? { path: one } : one));
  if (sources.length === 0) throw new TypeError("key is an empty list; give at least one source");
  const read = agreeingReader(sources);
  return (request, url) => {
    if (!url.startsWith("/")) return url === "*" ? NO_KEY : NOT_A_PATH;
    return url.includes("#") ? FRAGMENT : read(request, url);
  };
}

/** Every source that finds a key must find the same, except that a more specific path wins. */
function agreeingReader(sources: readonly Exclude<KeySource, string>[]): KeyReader {
  const hasHost = sources.some((source) => Reflect.get(Object(source), "host") === true);
  if (!hasHost && sources.some(isHostHeader)) {
    throw new TypeError(
      "the whole Host header would give a tenant a second owner for each port and spelling; use " +
        "--key-host, or { host: true } in the library, and keep both while older processes run",
    );
  }
  const readers = sources
    .map((source) => ({
      // Both are given while one replaces the other, and they would disagree about every port.
      read: hasHost && isHostHeader(source) ? () => NO_KEY : readerOf(source),
      rank: "path" in source && source.path !== undefined ? pathRank(source.path) : "",
    }))
    .toSorted((a, b) => Number(a.rank > b.rank) - Number(a.rank < b.rank));
  return (request, url) => {
    let key: Bytes | undefined;
    let matchedRank = "";
    for (const { rank, read } of readers) {
      if (matchedRank !== "" && rank !== matchedRank) break;
      const found = read(request, url);
      if (!found.ok) return found;
      if (found.value === undefined) continue;
      if (key !== undefined && compareBytes(key, found.value) !== 0) return TWO_KEYS;
      key = found.value;
      matchedRank = rank;
    }
    return ok(key);
  };
}

function isHostHeader(source: unknown): boolean {
  return String(Reflect.get(Object(source), "header")).toLowerCase() === "host";
}

function readerOf(source: Exclude<KeySource, string>): KeyReader {
  if (typeof source === "function") return functionReader(source);
  const given = Object.entries<unknown>(source ?? {}).filter(([, value]) => value !== undefined);
  const [kind = "", text] = given.length === 1 ? (given[0] ?? []) : [];
  if (kind === "host" && text === true) return (request) => hostKey(valuesOf(request, "host"));
  if (typeof text !== "string" || !["path", "header", "query", "cookie"].includes(kind)) {
    throw new TypeError(
      'key does not name one source; give "/tenants/:key", { header }, { query }, { cookie }, ' +
        "{ host: true } or a function, or a list of these",
    );
  }
  if (kind !== "path" && !(kind === "query" ? QUERY_NAME : NAME).test(text)) {
    throw new TypeError(
      `the key's ${kind} is ${JSON.stringify(text)}; give a name of 1 to 256 of A-Z a-z 0-9 _ . -`,
    );
  }
  if (kind === "header") return headerReader(text.toLowerCase());
  if (kind === "cookie") {
    const read = cookieReader(text);
    return (request) =>
      droppedBy(request).includes("cookie") ? DROPPED : read(valuesOf(request, "cookie").join(";"));
  }
  const read = kind === "path" ? pathReader(text) : queryReader(text);
  return (_request, url) => read(url);
}

function headerReader(name: string): KeyReader {
  const where = `the header ${name}`;
  const folded = foldHeader(name);
  if (HOP_HEADER.test(folded) || REWRITTEN_HEADER.test(folded)) {
    throw new TypeError(`${where} does not pass a proxy unchanged; put the key in another header`);
  }
  return (request) => {
    if (droppedBy(request).includes(name)) return DROPPED;
    const { rawHeaders } = request;
    let value: string | undefined;
    for (let i = 0; i < rawHeaders.length; i += 2) {
      const given = rawHeaders[i] ?? "";
      if (given.length !== name.length) continue;
      if (value === undefined && given.toLowerCase() === name) value = rawHeaders[i + 1];
      else if (foldHeader(given) === folded) return notOnce(where);
    }
    if (value === undefined) return NO_KEY;
    // A proxy in front of us may have joined two headers into one.
    if (value.includes(",")) return failed(`${where} is a list; send one key, without a comma`);
    return utf8Key(Buffer.from(value, "latin1"), where);
  };
}

function functionReader(keyOf: (request: IncomingMessage) => unknown): KeyReader {
  return (request) => {
    // We cannot know which headers the function reads.
    const isSent = (name: string): boolean => Object.hasOwn(request.headers, name);
    if (droppedBy(request).some(isSent)) return DROPPED;
    try {
      return returnedKey(keyOf(request));
    } catch {
      // The error's text is the application's own, and may not be meant for callers.
      return failed("the key function threw an error for this request; send a valid key");
    }
  };
}

function returnedKey(returned: unknown): KeyReading {
  if (returned === undefined || returned === null) return NO_KEY;
  const key = typeof returned === "string" ? Buffer.from(returned) : returned;
  if (key instanceof Uint8Array) return key.length === 0 ? NO_KEY : sizedKey(key, "the request");
  // An unhandled rejection would end the process.
  if (key instanceof Promise) key.catch(() => {});
  const what = key instanceof Promise ? "a promise" : `a value of type ${typeof key}`;
  return failed(`the key function returned ${what}; make it return a string or a Uint8Array`);
}

/** The ordinary headers that a proxy must drop, because Connection names them (RFC 9110 §7.6.1). */
function droppedBy({ headers: { connection } }: IncomingMessage): string[] {
  if (connection === undefined || connection === "keep-alive") return [];
  const names = connection.split(",").map((name) => name.trim().toLowerCase());
  return names.filter((name) => !HOP_HEADER.test(name));
}

function valuesOf({ rawHeaders }: IncomingMessage, name: string): string[] {
  return rawHeaders.filter((_, i) => i % 2 === 1 && rawHeaders[i - 1]?.toLowerCase() === name);
}

/** CGI, WSGI, Rack and PHP present `x-tenant` and `x_tenant` as one variable. */
function foldHeader(name: string): string {
  return name.toLowerCase().replace(/[^a-z\d]/g, "-");
}
