/**
 * TiDB's table keys. TiDB displays a key as `t_52_r_7` (row 7 of table 52) but stores and orders it
 * as bytes: "t", the table id, "_r" and the row id, each number as 8 bytes in numeric order.
 * The display form does not sort that way, so imported maps and lookups both use the bytes.
 */

import {
  type Bytes,
  bytesEqual,
  bytesToHex,
  concatBytes,
  EMPTY_BYTES,
  hexToBytes,
  utf8ToBytes,
} from "../base/bytes.ts";
import { keyToToken, textToToken, TOKEN_KEY_BYTES, tokenToKey } from "./token.ts";

const TABLE = utf8ToBytes("t");
const ROW = utf8ToBytes("_r");
const INDEX = utf8ToBytes("_i");
/** Table ids are small, so a table's key starts with these bytes. */
const TABLE_START = Uint8Array.of(0x74, 0x80, 0, 0);

/**
 * The bytes of a key that `SHOW TABLE ... REGIONS` displays as `t_52_`, `t_52_r`, `t_52_r_7`,
 * `t_52_r_<hex>` (a clustered primary key), `t_52_i_1_<hex>` or `t_52_<hex>`. Undefined for any
 * other text. Use it to look up a row in a keyspace that was imported from TiDB.
 */
export function tidbKey(text: string): Bytes | undefined {
  const [, tableId, rest] = /^t_(-?\d+)_(.*)$/.exec(text) ?? [];
  if (tableId === undefined || rest === undefined) return undefined;
  return join(TABLE, integer(tableId), withinTable(rest));
}

/** Whether these bytes start like a key of a TiDB table. Such bytes are never valid UTF-8. */
export function isTidbKey(key: Bytes): boolean {
  return key.length > TOKEN_KEY_BYTES && TABLE_START.every((byte, at) => key[at] === byte);
}

/** The display form that {@link tidbKey} reads back as this key. Undefined for other keys. */
export function tidbKeyToText(key: Bytes): string | undefined {
  if (!isTidbKey(key)) return undefined;
  const numberAt = (at: number): bigint | undefined => {
    const value = keyToToken(key.subarray(at, at + TOKEN_KEY_BYTES));
    return value.ok ? value.value : undefined;
  };
  const table = `t_${numberAt(TABLE.length)}_`;
  const rest = key.subarray(TABLE.length + TOKEN_KEY_BYTES);
  const id = numberAt(TABLE.length + TOKEN_KEY_BYTES + ROW.length);
  const forms = [
    "r",
    `r_${id}`,
    `r_${bytesToHex(rest.subarray(ROW.length))}`,
    `i_${id}_${bytesToHex(rest.subarray(INDEX.length + TOKEN_KEY_BYTES))}`,
  ];
  const form = forms.find((one) => {
    const bytes = withinTable(one);
    return bytes !== undefined && bytesEqual(bytes, rest);
  });
  return table + (form ?? bytesToHex(rest));
}

function withinTable(text: string): Bytes | undefined {
  if (text === "r") return ROW;
  if (text.startsWith("r_")) return join(ROW, rowId(text.slice(2)) ?? hexToBytes(text.slice(2)));
  const [, indexId, values] = /^i_(\d*)_(.*)$/.exec(text) ?? [];
  if (indexId === undefined || values === undefined) return hexToBytes(text);
  return join(INDEX, indexId === "" ? EMPTY_BYTES : integer(indexId), hexToBytes(values));
}

/**
 * A clustered key in hex starts with a type byte such as 01 or 03, so its leading zero tells it
 * from a decimal row id. An unsigned id of 2^63 or more is stored as the signed id with its bits.
 */
function rowId(text: string): Bytes | undefined {
  const isUnsigned = /^[1-9]\d{18,19}$/.test(text) && BigInt(text) < 2n ** 64n;
  return isUnsigned ? tokenToKey(BigInt.asIntN(64, BigInt(text))) : integer(text);
}

/** TiDB encodes a signed 64-bit number exactly as a token is encoded. */
function integer(text: string): Bytes | undefined {
  const value = textToToken(text);
  return value.ok ? tokenToKey(value.value) : undefined;
}

function join(...parts: readonly (Bytes | undefined)[]): Bytes | undefined {
  return parts.every((part) => part !== undefined) ? concatBytes(...parts) : undefined;
}
