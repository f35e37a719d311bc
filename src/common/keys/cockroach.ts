/**
 * CockroachDB's printed keys, such as /Table/53/1/"oslo"/7, as bytes in the same order. These are
 * not CockroachDB's own bytes: the printed form does not tell an INT 25 from a DECIMAL 25.
 *
 * Each part is "/", a type character, a body and a zero byte, and /PrefixEnd is a final "~". Keys
 * are built as binary strings, with one character for each byte.
 */

import { type Bytes, utf8ToBytes } from "../base/bytes.ts";

/** Enough for a key of the largest size in which every byte is escaped. */
const TEXT_CHARS_MAX = 20_000;
const EXPONENT_BIAS = 500;

const PRINTED_PART = /\/(?:"((?:[^"\\]|\\.)*)"|([\w!.:+-]+))/gy;
const NUMBER = /^(-?)(\d+)(?:\.(\d+))?(?:e([-+]?\d+))?$/i;
const ESCAPE_OR_CHARACTER =
  /\\(?:x[\da-fA-F]{2}|u[\da-fA-F]{4}|U000[\da-fA-F]{5}|U0010[\da-fA-F]{4}|.)|[^]/gu;
// oxlint-disable-next-line no-control-regex -- a zero byte ends each part
const ENCODED_PART = /\/(?:!(!?)|"((?:[^\0]|\0\xff)*)|#(O|[NP]\d{4,}):?)\0|~$/gy;

/** Go's one-letter escapes, and what each stands for. */
const ESCAPE_LETTERS = 'abfnrtv\\"';
const ESCAPED = '\x07\b\f\n\r\t\v\\"';

/** System tables that are printed by name. */
const ALIASES: readonly (readonly [RegExp, string])[] = [
  [/^\/Table\/SystemConfigSpan\/Start$/, "/Table/0"],
  [/^\/NamespaceTable\/Max$/, "/Table/31"],
  [/^\/NamespaceTable\//, "/Table/"],
];

/**
 * The key to look up in a keyspace that was imported from CockroachDB, for a key as `SHOW RANGES`
 * prints it. Undefined if the text has another form, or more than 20,000 characters.
 */
export function cockroachKey(printed: string): Bytes | undefined {
  if (printed.length > TEXT_CHARS_MAX) return undefined;
  const text = ALIASES.reduce((result, [name, table]) => result.replace(name, table), printed);
  const prefix = text.replace(/\/PrefixEnd$/, "");
  const parts = wholeMatches(prefix, PRINTED_PART)?.map(([, quoted = "", word]) =>
    word === undefined ? encodeString(quoted) : encodeWord(word),
  );
  if (parts === undefined || parts.includes(undefined)) return undefined;
  const binary = parts.map((part) => `/${part}\0`).join("") + (prefix === text ? "" : "~");
  return Uint8Array.from(binary, (character) => character.charCodeAt(0));
}

/** A printed form that {@link cockroachKey} reads back as this key. Undefined for other keys. */
export function cockroachKeyToText(key: Bytes): string | undefined {
  if (key[0] !== "/".charCodeAt(0) || key.length > TEXT_CHARS_MAX) return undefined;
  const parts = wholeMatches(String.fromCharCode(...key), ENCODED_PART);
  const printed = parts?.map(([, not, string, number]) => {
    if (string !== undefined) return `/"${escapeString(string)}"`;
    if (number !== undefined) return `/${decodeNumber(number)}`;
    return not === undefined ? "/PrefixEnd" : `/${not}NULL`;
  });
  return printed?.join("").replace(/^\/"(System|Table|Tenant)"/, "/$1");
}

export function isCockroachKey(key: Bytes): boolean {
  return cockroachKeyToText(key) !== undefined;
}

function wholeMatches(text: string, sticky: RegExp): RegExpExecArray[] | undefined {
  const matches = [...text.matchAll(sticky)];
  const length = matches.reduce((sum, [match]) => sum + match.length, 0);
  return length > 0 && length === text.length ? matches : undefined;
}

/** Names, booleans and timestamps sort as text. */
function encodeWord(word: string): string | undefined {
  if (word === "NULL") return "!";
  if (word === "!NULL") return "!!";
  const number = NUMBER.exec(word);
  // With its "Z", a whole second would sort after its fractions.
  return number === null ? encodeString(word.replace(/(?<=\d)Z$/, "")) : encodeNumber(number);
}

function encodeString(quoted: string): string | undefined {
  const pieces = (quoted.match(ESCAPE_OR_CHARACTER) ?? []).map(unescapePiece);
  return pieces.includes(undefined) ? undefined : `"${pieces.join("").replaceAll("\0", "\0\xff")}`;
}

function unescapePiece(piece: string): string | undefined {
  const isEscape = piece.startsWith("\\");
  if (isEscape && piece.length < 4) return ESCAPED[ESCAPE_LETTERS.indexOf(piece.slice(1))];
  const character = isEscape ? String.fromCodePoint(Number.parseInt(piece.slice(2), 16)) : piece;
  if (piece.startsWith("\\x")) return character;
  return /\p{Cs}/u.test(character) ? undefined : String.fromCharCode(...utf8ToBytes(character));
}

function escapeString(body: string): string {
  return body
    .replaceAll("\0\xff", "\0")
    .replaceAll(/["\\]/g, "\\$&")
    .replaceAll(/[^ -~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/**
 * The sign as N, O or P, then the exponent and the digits of 0.DIGITS * 10^exponent. A negative
 * number has the complement of both, and ends in ":", which sorts after every digit.
 */
function encodeNumber(match: RegExpExecArray): string | undefined {
  const [, sign, whole = "", fraction = "", power = "0"] = match;
  const digits = (whole + fraction).replace(/^0+/, "");
  if (digits === "") return "#O";
  const exponent = digits.length - fraction.length + Number(power);
  if (Math.abs(exponent) >= EXPONENT_BIAS) return undefined;
  const body = `${EXPONENT_BIAS + exponent}`.padStart(3, "0") + digits.replace(/(?<!0)0+$/, "");
  return sign === "" ? `#P${body}` : `#N${complement(body)}:`;
}

function decodeNumber(encoded: string): string {
  if (encoded === "O") return "0";
  const sign = encoded.startsWith("N") ? "-" : "";
  const body = sign === "" ? encoded.slice(1) : complement(encoded.slice(1));
  const [exponent, digits] = [Number(body.slice(0, 3)) - EXPONENT_BIAS, body.slice(3)];
  if (exponent >= digits.length) return sign + digits.padEnd(exponent, "0");
  if (exponent <= 0) return `${sign}0.${"0".repeat(-exponent)}${digits}`;
  return `${sign}${digits.slice(0, exponent)}.${digits.slice(exponent)}`;
}

function complement(digits: string): string {
  return digits.replaceAll(/\d/g, (digit) => String(9 - Number(digit)));
}
