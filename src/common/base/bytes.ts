/**
 * Byte strings: order, equality, concatenation, and the text forms that people read.
 *
 * Keys are byte strings and are ordered as unsigned bytes, a prefix first. Nothing here decodes
 * keys for a decision: text forms are for output only.
 */

export type Bytes = Uint8Array;

export const EMPTY_BYTES: Bytes = new Uint8Array(0);

/** Unsigned lexicographic order: negative, zero or positive. */
export function compareBytes(a: Bytes, b: Bytes): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const difference = (a[i] as number) - (b[i] as number);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/**
 * The last position whose key is <= key, in ascending keys; -1: none. What a key has in common with
 * the neighbours found so far, all between them have, too: it is not compared again.
 */
export function floorOfBytes(keys: readonly Bytes[], key: Bytes): number {
  let low = 0;
  let high = keys.length;
  let commonBelow = 0;
  let commonAbove = 0;
  while (low < high) {
    const middle = (low + high) >> 1;
    const other = keys[middle] as Bytes;
    const length = Math.min(other.length, key.length);
    let at = Math.min(commonBelow, commonAbove);
    while (at < length && other[at] === key[at]) at++;
    const isAbove =
      at < length ? (other[at] as number) > (key[at] as number) : other.length > key.length;
    if (isAbove) {
      high = middle;
      commonAbove = at;
    } else {
      low = middle + 1;
      commonBelow = at;
    }
  }
  return low - 1;
}

export function bytesEqual(a: Bytes, b: Bytes): boolean {
  return a.length === b.length && compareBytes(a, b) === 0;
}

export function concatBytes(...parts: readonly Bytes[]): Bytes {
  let length = 0;
  for (const part of parts) length += part.length;
  const joined = new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    joined.set(part, offset);
    offset += part.length;
  }
  return joined;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function utf8ToBytes(text: string): Bytes {
  return encoder.encode(text);
}

/** The text, or undefined when the bytes are not valid UTF-8. */
export function bytesToUtf8(bytes: Bytes): string | undefined {
  try {
    return decoder.decode(bytes);
  } catch {
    return undefined;
  }
}

const HEX_PAIRS = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

const HEX_UNITS = Array.from("0123456789abcdef", (digit) => digit.charCodeAt(0));

export function bytesToHex(bytes: Bytes): string {
  if (bytes.length <= 64) {
    // A string that is made in one step need not be flattened when it is read.
    const units = unitListOf(2 * bytes.length);
    for (let at = 0; at < bytes.length; at++) {
      units[2 * at] = HEX_UNITS[(bytes[at] as number) >> 4] as number;
      units[2 * at + 1] = HEX_UNITS[(bytes[at] as number) & 15] as number;
    }
    return String.fromCharCode(...units);
  }
  let hex = "";
  for (const byte of bytes) hex += HEX_PAIRS[byte] as string;
  return hex;
}

/** The bytes, or undefined when the text is not an even number of hex digits. */
export function hexToBytes(hex: string): Bytes | undefined {
  if (hex.length % 2 !== 0 || !/^[0-9a-fA-F]*$/.test(hex)) return undefined;
  const bytes = new Uint8Array(hex.length / 2);
  for (let i = 0; i < bytes.length; i++) {
    bytes[i] = (digitAt(hex, 2 * i) << 4) | digitAt(hex, 2 * i + 1);
  }
  return bytes;
}

function digitAt(hex: string, at: number): number {
  const code = hex.charCodeAt(at);
  return (code & 15) + (code > 57 ? 9 : 0);
}

/** The smallest byte string that is greater than every one with this prefix; undefined: none. */
export function prefixEnd(prefix: Bytes): Bytes | undefined {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  if (length === 0) return undefined;
  const end = prefix.slice(0, length);
  end[length - 1] = (end[length - 1] as number) + 1;
  return end;
}

/** For keys, a loop is faster than `slice`, and the copy never shares memory with a Buffer. */
export function copyOfBytes(bytes: Bytes, start: number, end: number): Bytes {
  const copy = new Uint8Array(end - start);
  if (copy.length > 64) copy.set(bytes.subarray(start, end));
  else for (let at = 0; at < copy.length; at++) copy[at] = bytes[start + at] as number;
  return copy;
}

/** Names repeat in entries and snapshots. Finding one here saves building and hashing a string. */
const recentTexts: string[] = Array.from({ length: 4_096 }, () => "");
/** By length: a list to spread, which makes a string in one step. */
const unitLists: number[][] = [];

function unitListOf(length: number): number[] {
  return (unitLists[length] ??= Array.from({ length }, () => 0));
}

/** A short part of the bytes as text; undefined: it is not all ASCII. */
export function shortAscii(bytes: Bytes, start: number, end: number): string | undefined {
  const units = unitListOf(end - start);
  let hash = 0;
  for (let at = 0; at < units.length; at++) {
    const unit = bytes[start + at] as number;
    if (unit >= 0x80) return undefined;
    units[at] = unit;
    hash = Math.imul(hash ^ unit, 0x9e3779b1);
  }
  const known = recentTexts[hash >>> 20] as string;
  let isSame = known.length === units.length;
  for (let at = 0; isSame && at < units.length; at++) isSame = known.charCodeAt(at) === units[at];
  return isSame ? known : (recentTexts[hash >>> 20] = String.fromCharCode(...units));
}
