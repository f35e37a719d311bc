/**
 * Finds the key that divides a range's data most evenly, from the store's estimates of sizes.
 * It reads only a few entries, however large the range is.
 */

import { type Bytes, compareBytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import type { DataRange, RangeMover } from "../range-mover.ts";

export type SizedStore = Pick<RangeMover, "snapshot"> & Required<Pick<RangeMover, "sizeBytes">>;

/** The search ends once this share of the data lies below its key. */
const ENOUGH_SHARE = 0.47;

/**
 * Returns the first `lengthMax` bytes of a stored key, with data on both sides of them.
 * undefined: there is no such key.
 */
export async function middleKey(
  store: SizedStore,
  { namespace, span }: DataRange,
  lengthMax: number,
): Promise<Bytes | undefined> {
  const { endKey, startKey } = span;
  const isBeforeEnd = (key: Bytes): boolean => !endKey || compareBytes(key, endKey) < 0;
  const keyFrom = async (from: Bytes | undefined): Promise<Bytes | undefined> => {
    if (from === undefined || !isBeforeEnd(from)) return undefined;
    const { entries } = await store.snapshot({ namespace, span: { startKey: from, endKey } }, 1);
    return entries[0] && new Uint8Array(entries[0].key.subarray(0, lengthMax));
  };
  const keyAfter = (key: Bytes): Promise<Bytes | undefined> =>
    keyFrom(key.length < lengthMax ? Uint8Array.of(...key, 0) : afterPrefix(key));
  const first = await keyFrom(startKey);
  const second = first && (await keyAfter(first));
  if (first === undefined || second === undefined) return undefined;
  const total = await store.sizeBytes({ namespace, span });
  const shareBelow = async (key: Bytes): Promise<number> => {
    if (compareBytes(key, second) < 0) return 0;
    if (!isBeforeEnd(key)) return 1;
    return (await store.sizeBytes({ namespace, span: { startKey, endKey: key } })) / (total || 1);
  };
  // Each round adds the highest byte that leaves at most half of the data below the prefix.
  let [prefix, share, found] = [EMPTY_BYTES, 0, second];
  while (prefix.length < lengthMax && share < ENOUGH_SHARE) {
    let byte = 0;
    for (let bit = 128; bit > 0; bit >>= 1) {
      const tried = await shareBelow(Uint8Array.of(...prefix, byte + bit));
      if (tried <= 0.5) [byte, share] = [byte + bit, tried];
    }
    prefix = Uint8Array.of(...prefix, byte);
    const key = compareBytes(prefix, second) > 0 ? await keyFrom(prefix) : second;
    if (key === undefined) break;
    found = key;
    const next = await keyAfter(key);
    const isAlone = compareBytes(next?.subarray(0, prefix.length) ?? EMPTY_BYTES, prefix) !== 0;
    if (isAlone) break;
  }
  return found;
}

/**
 * The shortest prefix of a stored key that divides the data as that key does. Every client sees a
 * split key, and the whole key may be a secret.
 */
export async function shortestBound(
  store: SizedStore,
  { namespace, span }: DataRange,
  key: Bytes,
): Promise<Bytes> {
  let [tooShort, enough] = [0, key.length];
  while (enough - tooShort > 1) {
    const length = (tooShort + enough) >> 1;
    const between = { startKey: key.subarray(0, length), endKey: key };
    const isInside = compareBytes(between.startKey, span.startKey) > 0;
    if (isInside && (await store.snapshot({ namespace, span: between }, 1)).entries.length === 0)
      enough = length;
    else tooShort = length;
  }
  return key.slice(0, enough);
}

/** The lowest key of this length above all that begin with the prefix. */
function afterPrefix(prefix: Bytes): Bytes | undefined {
  const at = prefix.findLastIndex((byte) => byte < 0xff);
  return at < 0
    ? undefined
    : prefix.map((byte, one) => (one < at ? byte : one > at ? 0 : byte + 1));
}
