/**
 * Keys in paths. Services disagree about dot segments, doubled slashes, backslashes, `%2F` and
 * `;parameters`, so we do not imitate any one of them. We find the leading segments on which all
 * agree, and take a key only from those. Of the rest, we assume that a service may split it at any
 * kind of slash and drop any of the pieces.
 */

import { failed } from "../../../common/base/result.ts";
import { decodeKey, decodeLoosely, foldCase, type KeyReading, NO_KEY } from "./text.ts";

/** Literal segments, decoded and with their case folded. undefined stands for a `:name`. */
type Pattern = readonly (string | undefined)[];

const PATTERN = /^(?:\/(?::\w+|(?!\.\.?(?:\/|$))[^\s/\\:;?#%*{}]+))+\/?$/;
const SEPARATOR = /[\\;#]|%2f|%5c/i;
const MAY_CLIMB = /\.\.|%2e/i;
const SIMPLE_SEGMENT = "[\\w~@-][\\w.~@+:=-]*";
const SIMPLE_START = /^\/([\w-]+)(?:[/?]|$)/;
/** PHP frameworks serve `/index.php/x` as `/x`. */
const FRONT_CONTROLLER = /\.php$/i;
/** Bounds the work for a path that is not simple. */
const SEGMENTS_MAX = 256;
const TOO_DEEP = failed(`the path has over ${SEGMENTS_MAX} segments; shorten it`);
const AMBIGUOUS = failed(
  "services could read different keys from this path; spell it plainly up to the key's end, " +
    "without dot segments, doubled or encoded slashes, backslashes or semicolons",
);

/** Throws a TypeError for a bad pattern. The function takes URLs that begin with a slash. */
export function pathReader(text: string): (url: string) => KeyReading {
  const names = text.split("/").filter((name) => name !== "");
  const keyIndex = names.indexOf(":key");
  if (!PATTERN.test(text) || keyIndex < 0 || keyIndex !== names.lastIndexOf(":key")) {
    throw new TypeError(
      `the key's path is ${JSON.stringify(text)}; give plain segments and one :key, ` +
        "as in /tenants/:key",
    );
  }
  const pattern = names.map((name) => (name.startsWith(":") ? undefined : foldCase(name)));
  const simple = new RegExp(`^/${names.map(simpleSource).join("/")}(?:[/?]|$)`);
  return (url) => {
    const key = simple.exec(url)?.[1];
    if (key !== undefined && !MAY_CLIMB.test(url)) return decodeKey(key, "the path");
    const segments = segmentsOf(url);
    if (segments.length > SEGMENTS_MAX) return TOO_DEEP;
    const agreed = agreedCount(segments);
    const isMatch = (literal: string | undefined, index: number): boolean =>
      literal === undefined || literal === foldCase(decodeLoosely(segments[index] ?? ""));
    if (agreed >= pattern.length && pattern.every(isMatch)) {
      return decodeKey(segments[keyIndex] ?? "", "the path");
    }
    return mayMatch(pattern, segments, agreed) ? AMBIGUOUS : NO_KEY;
  };
}

/** Sorts specific patterns first: a literal before a `:name`, and either before a pattern's end. */
export function pathRank(text: string): string {
  const names = text.split("/").filter((name) => name !== "");
  return `${names.map((name) => (name.startsWith(":") ? "1" : "0")).join("")}2`;
}

/** The function says whether any service could read a URL as at or under the path `prefix`. */
export function mayBeUnder(prefix: string): (url: string) => boolean {
  const pattern = piecesOf(Buffer.from(prefix).toString("latin1")).filter(isSolid);
  return (url) => {
    const first = SIMPLE_START.exec(url)?.[1]?.toLowerCase();
    const isElsewhere = first !== undefined && first !== (pattern[0] ?? first);
    if (isElsewhere && !MAY_CLIMB.test(url)) return false;
    const segments = segmentsOf(url);
    if (segments.length > SEGMENTS_MAX) return true;
    return mayMatch(pattern, segments, url.startsWith("/") ? agreedCount(segments) : 0);
  };
}

function simpleSource(name: string): string {
  if (name === ":key") return `(${SIMPLE_SEGMENT})`;
  return name.startsWith(":") ? SIMPLE_SEGMENT : name.replace(/\W/g, "\\$&");
}

/** One trailing slash adds no segment. */
function segmentsOf(url: string): string[] {
  const [path = ""] = url.split("?", 1);
  return path.split("/").slice(path.startsWith("/") ? 1 : 0, path.endsWith("/") ? -1 : undefined);
}

/** How many leading segments no service splits, drops, or removes for a later `..`. */
function agreedCount(segments: readonly string[]): number {
  let agreed = segments.length;
  /** The fewest segments that any service has at this point. */
  let depth = 0;
  for (const segment of segments) {
    const pieces = decodeLoosely(segment.replace(/^[;#]/, "/")).split(/[/\\]/);
    const climbs = pieces.filter((piece) => trimPiece(piece) === "..").length;
    const [first = ""] = pieces;
    const isKept = climbs === 0 && first !== "" && trimPiece(first) !== ".";
    depth -= climbs;
    if (!isKept || SEPARATOR.test(segment)) agreed = Math.min(agreed, depth);
    if (isKept) depth++;
  }
  return Math.max(agreed, 0);
}

function mayMatch(pattern: Pattern, segments: readonly string[], agreed: number): boolean {
  const isScript = FRONT_CONTROLLER.test(decodeLoosely(segments[0] ?? ""));
  let matched = 0;
  for (const [index, piece] of segments.flatMap(piecesOf).entries()) {
    if (matched === pattern.length) break;
    const literal = pattern[matched];
    // Rails reads a last segment `items.json` as `items`.
    const hasFormat = matched === pattern.length - 1 && piece.startsWith(`${literal}.`);
    if (literal === undefined || piece === literal || hasFormat) matched++;
    else if (index < agreed && !isScript) return false;
  }
  return matched === pattern.length;
}

function piecesOf(text: string): string[] {
  return foldCase(decodeLoosely(text)).split(/[/\\]/).map(trimPiece);
}

/** Removes what some service ignores: parameters, a fragment, spaces, and all after a bad byte. */
function trimPiece(piece: string): string {
  return piece.replace(/[;#?\p{Cc}\uFFFD].*/su, "").trim();
}

function isSolid(piece: string): boolean {
  return piece !== "" && piece !== ".";
}
