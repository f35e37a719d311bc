/**
 * The heap that decoded requests hold while they are worked on (law 33). The buffer limits count
 * encoded bytes, which lie outside the heap, and a list of short keys decodes to a hundred times
 * its size.
 *
 * Small requests are always admitted, because the limits on calls and streams bound them. Large
 * ones may fill half of the budget, and the other half is kept for lease traffic (law 36).
 */

import { getHeapStatistics } from "node:v8";
import type { Refusal } from "../../../../common/wire/api.ts";
import { overloaded } from "./admission.ts";

const HEAP_SHARE = 1 / 4;
/** About 35 keys or tickets. */
export const SMALL_REQUEST_BYTES: number = 16 * 1024;
/** A handler builds about as much again from a request: tickets, a command or an answer. */
const WORKING_FACTOR = 2;

/** V8's sizes on a 64-bit machine, rounded up. */
const SLOT_BYTES = 8;
const STRING_BYTES = 24;
const OBJECT_BYTES = 56;
const TYPED_ARRAY_BYTES = 216;

export class DecodedRequests {
  /** For a request that {@link admit} has turned down. */
  readonly noRoom: Refusal;
  readonly #bytesMax: number;
  #bytes = 0;
  #refusedCount = 0;

  constructor(bytesMax: number = Math.floor(HEAP_SHARE * getHeapStatistics().heap_size_limit)) {
    this.#bytesMax = bytesMax;
    this.noRoom = overloaded("bytes of decoded requests", bytesMax);
  }

  /** Large requests that no lease depends on are rejected now. */
  get isFull(): boolean {
    return this.#bytes >= this.#bytesMax / 2;
  }

  get refusedCount(): number {
    return this.#refusedCount;
  }

  /**
   * Returns the request's charge, to be given to {@link release}, or undefined if there is no room.
   * Only what is held already counts, so the largest legal request fits into any budget.
   */
  admit(request: unknown, isLeaseTraffic: boolean): number | undefined {
    const bytes = chargeOf(request);
    const bytesMax = isLeaseTraffic ? this.#bytesMax : this.#bytesMax / 2;
    if (bytes > SMALL_REQUEST_BYTES && this.#bytes >= bytesMax) {
      this.#refusedCount++;
      return undefined;
    }
    this.#bytes += bytes;
    return bytes;
  }

  release(charge: number): void {
    this.#bytes -= charge;
  }
}

export function chargeOf(request: unknown): number {
  return WORKING_FACTOR * heapBytesOf(request);
}

/** Codecs make only plain objects, arrays, strings, bytes and numbers. */
export function heapBytesOf(value: unknown): number {
  if (typeof value === "string") return STRING_BYTES + 2 * value.length;
  if (typeof value !== "object" || value === null) return 0;
  if (value instanceof Uint8Array) return TYPED_ARRAY_BYTES + value.length;
  let bytes = OBJECT_BYTES;
  if (Array.isArray(value)) {
    for (const item of value) bytes += SLOT_BYTES + heapBytesOf(item);
  } else {
    const fields = value as Record<string, unknown>;
    for (const name in fields) bytes += SLOT_BYTES + heapBytesOf(fields[name]);
  }
  return bytes;
}
