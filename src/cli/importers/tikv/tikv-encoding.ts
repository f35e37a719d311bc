/**
 * TiKV's memcomparable encoding, in which PD prints the region boundaries of a TiDB cluster. A key
 * is cut into groups of 8 bytes, the last one padded with zeros. A marker follows each group:
 * 0xff minus the number of padding bytes. Clients look up raw keys, so an import decodes it.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import { isTidbKey } from "../../../common/keys/tidb.ts";

const GROUP_BYTES = 8;
const FULL_GROUP = 0xff;
const EMPTY_GROUP = FULL_GROUP - GROUP_BYTES;

/**
 * Whether a listing's boundaries are encoded. Those of a RawKV cluster are not. One encoded table
 * key settles it, because an operator can also split a TiDB cluster at arbitrary bytes.
 */
export function areEncoded(boundaries: readonly Bytes[]): boolean {
  return (
    (boundaries.length > 0 && boundaries.every((key) => isEncoded(key))) ||
    boundaries.some((key) => isTidbKey(key) && isEncoded(key))
  );
}

/**
 * The smallest raw key whose encoding is not below the boundary. For a well-formed boundary that is
 * the decoded key. Any other boundary still divides the raw keys exactly as it does in TiKV.
 */
export function decodeBoundary(boundary: Bytes): Bytes {
  const key: number[] = [];
  let at = 0;
  for (; boundary[at + GROUP_BYTES] === FULL_GROUP; at += GROUP_BYTES + 1) {
    key.push(...boundary.subarray(at, at + GROUP_BYTES));
  }
  const group = boundary.subarray(at, at + GROUP_BYTES);
  const hasSuffix = boundary.length > at + GROUP_BYTES + 1;
  const markedLength = (boundary[at + GROUP_BYTES] ?? 0) - EMPTY_GROUP + (hasSuffix ? 1 : 0);
  const unpaddedLength = group.findLastIndex((byte) => byte !== 0) + 1;
  return Uint8Array.from([...key, ...group.subarray(0, Math.max(markedLength, unpaddedLength))]);
}

function isEncoded(key: Bytes): boolean {
  if (key.length % (GROUP_BYTES + 1) !== 0) return false;
  for (let at = GROUP_BYTES; at < key.length - 1; at += GROUP_BYTES + 1) {
    if (key[at] !== FULL_GROUP) return false;
  }
  const padding = FULL_GROUP - (key.at(-1) ?? 0);
  if (padding < 1 || padding > GROUP_BYTES) return false;
  return key.subarray(-1 - padding, -1).every((byte) => byte === 0);
}
