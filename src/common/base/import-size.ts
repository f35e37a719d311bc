/**
 * The size of an import, as servers and `cadastre import` both count it: about what its ranges take
 * in a server's memory.
 */

import type { Bytes } from "./bytes.ts";

/** Of all imports that a shard stages at one time: 2.3 million ranges with keys of 16 bytes. */
export const IMPORT_BYTES_MAX: number = 256 * 1024 * 1024;
export const IMPORTED_RANGE_BYTES = 100;
/** Equal lists are shared and cost far less. This is for a map in which hardly two are equal. */
export const IMPORTED_REPLICA_BYTES = 100;

export function importedBytes(startKey: Bytes, replicas?: readonly string[]): number {
  return IMPORTED_RANGE_BYTES + startKey.length + IMPORTED_REPLICA_BYTES * (replicas?.length ?? 0);
}
