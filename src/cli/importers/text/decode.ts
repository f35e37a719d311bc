/**
 * Decodes a file's bytes to text, chunk by chunk. Reads UTF-8 and UTF-16 (which `>` writes in
 * Windows PowerShell), with or without a byte order mark.
 *
 * A byte that is not valid UTF-8 becomes the lone surrogate U+DC00 + byte. Valid text never holds
 * one, so each reader can decide whether the byte matters. It does in a key, but not in a prompt.
 */

import {
  type Bytes,
  bytesToHex,
  bytesToUtf8,
  concatBytes,
  EMPTY_BYTES,
} from "../../../common/base/bytes.ts";

/** The input is not text. The message continues a sentence that starts with the file's name. */
export class NotTextError extends Error {
  override readonly name = "NotTextError";
  readonly remedy: string;

  constructor(message: string, remedy: string) {
    super(message);
    this.remedy = remedy;
  }
}

export const INVALID_BYTE: RegExp = /[\udc80-\udcff]/u;
export const INVALID_KEY_REMEDY: string =
  "save the file as UTF-8, and write a binary key as hex:ff00 or " + String.raw`\xff\x00`;

const SNIFFED_BYTES = 4;
/** The first bytes of gzip, zip (and so of spreadsheets), zstd and xz files. */
const COMPRESSED = /^(?:1f8b|504b0304|28b52ffd|fd377a58)/;
const UTF_32 = /^(?:fffe0000|0000feff)/;
const UTF_16LE = /^(?:fffe|(?:(?!00)..00){2})/;
const UTF_16BE = /^(?:feff|(?:00(?!00)..){2})/;

/** Converts one chunk; undefined marks the end of the input. */
type Decoder = (chunk: Bytes | undefined) => string;

/** Chunks may be cut anywhere. Throws NotTextError. */
export function* decodeText(chunks: Iterable<Bytes>): Generator<string> {
  let head = EMPTY_BYTES;
  let decode: Decoder | undefined;
  for (const chunk of chunks) {
    if (decode !== undefined) {
      yield decode(chunk);
      continue;
    }
    head = concatBytes(head, chunk);
    if (head.length < SNIFFED_BYTES) continue;
    decode = decoderFor(head);
    yield decode(head);
  }
  if (decode === undefined) {
    decode = decoderFor(head);
    yield decode(head);
  }
  yield decode(undefined);
}

function decoderFor(head: Bytes): Decoder {
  const start = bytesToHex(head.subarray(0, SNIFFED_BYTES));
  if (COMPRESSED.test(start)) throw new NotTextError("is not UTF-8 text", "decompress it first");
  if (UTF_32.test(start)) throw new NotTextError("is UTF-32 text", "save it as UTF-8");
  if (UTF_16LE.test(start)) return utf16Decoder("utf-16le");
  return UTF_16BE.test(start) ? utf16Decoder("utf-16be") : utf8Decoder();
}

function utf16Decoder(encoding: string): Decoder {
  const decoder = new TextDecoder(encoding, { fatal: true });
  return (chunk) => {
    try {
      return decoder.decode(chunk, { stream: chunk !== undefined });
    } catch {
      throw new NotTextError("is not UTF-8 text, and not valid UTF-16", "save it again as UTF-8");
    }
  };
}

function utf8Decoder(): Decoder {
  let held = EMPTY_BYTES;
  return (chunk) => {
    const bytes = concatBytes(held, chunk ?? EMPTY_BYTES);
    const end = chunk === undefined ? bytes.length : lastCharacterStart(bytes);
    held = bytes.slice(end);
    const complete = bytes.subarray(0, end);
    return bytesToUtf8(complete) ?? markInvalidBytes(complete);
  };
}

/** Where a trailing multi-byte character starts, since the next chunk may hold the rest of it. */
function lastCharacterStart(bytes: Bytes): number {
  const tail = bytes.subarray(-3);
  const lead = tail.findLastIndex((byte) => byte >= 0xc0);
  return lead === -1 ? bytes.length : bytes.length - tail.length + lead;
}

function markInvalidBytes(bytes: Bytes): string {
  if (bytes.includes(0))
    throw new NotTextError("is not UTF-8 text", "check that it is the right file");
  let text = "";
  for (let from = 0, end = 0; from < bytes.length; from = end) {
    const isAscii = (bytes[from] as number) < 0x80;
    while (end < bytes.length && (bytes[end] as number) < 0x80 === isAscii) end++;
    const run = bytes.subarray(from, end);
    text +=
      bytesToUtf8(run) ?? Array.from(run, (byte) => String.fromCharCode(0xdc00 + byte)).join("");
  }
  return text;
}
