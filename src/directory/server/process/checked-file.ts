/**
 * The form of the small files that a server keeps beside its store: one value, and its CRC-32C.
 */

import { type Bytes, concatBytes } from "../../../common/base/bytes.ts";
import { type Codec, decode, encode } from "../../../common/base/codec.ts";
import { crc32c } from "../../../common/base/crc32c.ts";

const CHECKSUM_BYTES = 4;

export function encodeChecked<T>(codec: Codec<T>, value: T): Bytes {
  const body = encode(codec, value);
  const checksum = new Uint8Array(CHECKSUM_BYTES);
  new DataView(checksum.buffer).setUint32(0, crc32c(body));
  return concatBytes(body, checksum);
}

/** Total: any bytes give a value or nothing. */
export function decodeChecked<T>(codec: Codec<T>, content: Bytes): T | undefined {
  if (content.length < CHECKSUM_BYTES) return undefined;
  const body = content.subarray(0, content.length - CHECKSUM_BYTES);
  const view = new DataView(content.buffer, content.byteOffset + body.length, CHECKSUM_BYTES);
  if (view.getUint32(0) !== crc32c(body)) return undefined;
  const decoded = decode(codec, body);
  return decoded.ok ? decoded.value : undefined;
}
