/**
 * Decodes short ASCII text, such as names and ids, which is most of the text that is read. The same
 * few names recur in nearly every message, so recent ones are kept. A hit allocates nothing, and
 * returns a string whose hash is known, which makes the map lookups that follow cheap.
 */

const CHARS_MAX = 64;
/** A power of two. */
const SLOTS = 1_024;

const recent: string[] = Array.from({ length: SLOTS }, () => "");
/** One array of each length, to pass to `fromCharCode`. */
const unitsOf: number[][] = Array.from({ length: CHARS_MAX + 1 }, (_, length) =>
  Array.from({ length }, () => 0),
);

/** undefined: the bytes are too many, or not all ASCII. */
export function shortAscii(bytes: Uint8Array, start: number, end: number): string | undefined {
  const units = unitsOf[end - start];
  if (units === undefined) return undefined;
  let hash = 0;
  for (let at = 0; at < units.length; at++) {
    const unit = bytes[start + at] ?? 0x80;
    if (unit >= 0x80) return undefined;
    units[at] = unit;
    hash = (Math.imul(hash, 31) + unit) | 0;
  }
  const slot = hash & (SLOTS - 1);
  const known = recent[slot] ?? "";
  let isSame = known.length === units.length;
  for (let at = 0; isSame && at < units.length; at++) isSame = known.charCodeAt(at) === units[at];
  return isSame ? known : (recent[slot] = String.fromCharCode.apply(undefined, units));
}
