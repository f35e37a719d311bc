/**
 * One remembered epoch as a line of text, for stores that keep text. Reading is total: what is none
 * is undefined, and its reader must not go on as if nothing had been remembered.
 */

import type { Epoch } from "../../../common/base/brands.ts";
import { bytesToHex, hexToBytes } from "../../../common/base/bytes.ts";
import type { RememberedEpoch } from "./epochs.ts";

export function epochToText({ epoch, keyspace, span }: RememberedEpoch): string {
  const endKey = span.endKey === undefined ? null : bytesToHex(span.endKey);
  return JSON.stringify({ keyspace, startKey: bytesToHex(span.startKey), endKey, epoch });
}

export function textToEpoch(text: string): RememberedEpoch | undefined {
  let record: unknown;
  try {
    record = JSON.parse(text);
  } catch {
    return undefined;
  }
  if (typeof record !== "object" || record === null) return undefined;
  if (!("keyspace" in record && "startKey" in record)) return undefined;
  if (!("endKey" in record && "epoch" in record)) return undefined;
  const { keyspace, startKey, endKey, epoch } = record;
  if (typeof keyspace !== "string" || typeof startKey !== "string") return undefined;
  if (typeof epoch !== "number" || !Number.isSafeInteger(epoch) || epoch < 0) return undefined;
  const start = hexToBytes(startKey);
  const end = typeof endKey === "string" ? hexToBytes(endKey) : undefined;
  if (start === undefined || (endKey !== null && end === undefined)) return undefined;
  return { keyspace, span: { startKey: start, endKey: end }, epoch: epoch as Epoch };
}
