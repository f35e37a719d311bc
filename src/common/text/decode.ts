/**
 * The text of a file that a person has saved: UTF-8, or UTF-16 after a byte order mark. A byte that
 * does not decode becomes U+FFFD, so each reader can decide whether it matters. It does in a key,
 * but not in a comment.
 *
 * The bundler reduces this module to what it uses of its library, so it imports no other source.
 */

import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

/** The input is not text. The message continues a sentence that starts with the file's name. */
export class NotTextError extends Error {
  override readonly name = "NotTextError";
  readonly remedy: string;

  constructor(message: string, remedy: string) {
    super(message);
    this.remedy = remedy;
  }
}

export const INVALID_BYTE = "\ufffd";
/** Only these are checked in a stream, because a terminal may leave a zero byte in a capture. */
const HEAD_BYTES = 16;

/** Chunks may be cut anywhere. Throws NotTextError. */
export function* decodeText(chunks: Iterable<Uint8Array>): Generator<string> {
  let head: Uint8Array = new Uint8Array();
  let decoder: TextDecoder | undefined;
  for (const chunk of chunks) {
    if (decoder === undefined) head = Buffer.concat([head, chunk]);
    if (head.length < HEAD_BYTES) continue;
    const bytes = decoder === undefined ? head : chunk;
    if (decoder === undefined) decodeWhole(head.subarray(0, HEAD_BYTES));
    decoder ??= decoderFor(head);
    yield decoder.decode(bytes, { stream: true });
  }
  yield decoder?.decode() ?? decodeWhole(head);
}

/** Throws NotTextError for a zero character, which binary files and unmarked UTF-16 have. */
export function decodeWhole(bytes: Uint8Array): string {
  const text = decoderFor(bytes).decode(bytes);
  if (!text.includes("\0")) return text;
  throw new NotTextError(
    "is not UTF-8 text, nor UTF-16 with a byte order mark",
    "save it as UTF-8, or decompress it first",
  );
}

function decoderFor(head: Uint8Array): TextDecoder {
  return new TextDecoder(getBOMEncoding(head) ?? "utf-8");
}
