/**
 * How findings name a part of the key space: `[a, m)`, or the tokens or slots it holds, first and
 * last included.
 */

import { type Bytes, bytesEqual } from "../../common/base/bytes.ts";
import type { Span } from "../../common/base/span.ts";
import { cockroachKeyToText } from "../../common/keys/cockroach.ts";
import { SLOT_COUNT } from "../../common/keys/hash/redis-slot.ts";
import { spanToText } from "../../common/keys/span-text.ts";
import { keyToText } from "../../common/keys/text.ts";
import { tidbKeyToText } from "../../common/keys/tidb.ts";
import { keyToToken, TOKEN_MAX, TOKEN_MIN } from "../../common/keys/token.ts";
import type { ImportedMap } from "./imported-map.ts";

/** What the other system calls a position. */
export type Unit = "key" | "token" | "slot";

export function unitOf(map: Pick<ImportedMap, "kind" | "hashFunction">): Unit {
  if (map.kind === "range") return "key";
  return map.hashFunction === "crc16-redis" ? "slot" : "token";
}

export function spanName(span: Span, unit: Unit): string {
  return unit === "key" ? spanToText(span, keyName) : tokensName(span, unit);
}

/** A database's keys are shown as it shows them, so that they can be found in the listing. */
export function keyName(key: Bytes): string {
  return tidbKeyToText(key) ?? cockroachKeyToText(key) ?? keyToText(key);
}

/** What is wrong with a span that holds no key. */
export function invertedText(span: Span): string {
  const { startKey, endKey } = span;
  const order = endKey !== undefined && bytesEqual(startKey, endKey) ? "equals" : "is above";
  return `${spanName(span, "key")} holds no key: its start ${order} its end`;
}

function tokensName(span: Span, unit: Unit): string {
  const [min, max] = unit === "slot" ? [0n, BigInt(SLOT_COUNT - 1)] : [TOKEN_MIN, TOKEN_MAX];
  const first = span.startKey.length === 0 ? min : tokenOf(span.startKey);
  const end = span.endKey === undefined ? undefined : tokenOf(span.endKey);
  if (first === undefined || (end === undefined && span.endKey !== undefined)) {
    return spanToText(span);
  }
  const last = end === undefined ? max : end - 1n;
  return first === last ? `${unit} ${first}` : `${unit}s ${first} to ${last}`;
}

function tokenOf(key: Bytes): bigint | undefined {
  const token = keyToToken(key);
  return token.ok ? token.value : undefined;
}
