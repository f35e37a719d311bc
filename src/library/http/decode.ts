/**
 * Content decoding for routed requests. As with the global `fetch`, a body with an unknown coding
 * is left alone.
 */

import { promisify } from "node:util";
import { brotliDecompress, gunzip, inflate, inflateRaw } from "node:zlib";

type Decoder = (body: Buffer, options: { maxOutputLength: number }) => Promise<Buffer>;

const CODINGS_MAX = 5;
const ZLIB_METHOD = 8;
const DECODERS = new Map<string, Decoder>([
  ["gzip", promisify(gunzip)],
  ["x-gzip", promisify(gunzip)],
  ["br", promisify(brotliDecompress)],
  // Some servers send "deflate" without the zlib wrapper.
  [
    "deflate",
    (body, options) =>
      promisify(((body[0] ?? 0) & 0x0f) === ZLIB_METHOD ? inflate : inflateRaw)(body, options),
  ],
]);

const decoded = new WeakSet<Response>();

/** Resolves undefined if the decoded body exceeds the limit. Rejects if the body is damaged. */
export async function decodeBody(
  body: Buffer,
  encoding: string,
  bytesMax: number,
): Promise<Buffer | undefined> {
  const decoders = decodersOf(encoding);
  if (decoders.length > CODINGS_MAX) throw new Error(`more than ${CODINGS_MAX} codings`);
  let plain = body;
  try {
    for (const decode of decoders) plain = await decode(plain, { maxOutputLength: bytesMax });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE") return undefined;
    throw error;
  }
  return plain;
}

/** As with the global `fetch`, its headers stay as they were sent. */
export function markDecoded(response: Response): void {
  decoded.add(response);
}

/** Whether either `fetch` has decoded the body, so that `content-encoding` no longer applies. */
export function isDecoded(response: Response): boolean {
  if (response.type === "default") return decoded.has(response);
  return decodersOf(response.headers.get("content-encoding") ?? undefined).length > 0;
}

function decodersOf(encoding: string | undefined): readonly Decoder[] {
  const names = encoding?.toLowerCase().split(",") ?? [];
  const decoders = names.flatMap((name) => DECODERS.get(name.trim()) ?? []);
  return decoders.length === names.length ? decoders.toReversed() : [];
}
