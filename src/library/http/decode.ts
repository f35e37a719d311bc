/**
 * Content decoding for routed requests. As with the global `fetch`, a body with an unknown coding
 * is left alone.
 */

import type { Transform } from "node:stream";
import { promisify } from "node:util";
import zlib, { brotliDecompress, gunzip, inflate, inflateRaw } from "node:zlib";

type Decoder = (body: Buffer, options: { maxOutputLength: number }) => Promise<Buffer>;

export type Pieces = AsyncGenerator<Uint8Array, void>;

const CODINGS_MAX = 5;
const ZLIB_METHOD = 8;
const DECODERS = new Map<string, Decoder>([
  ["gzip", promisify(gunzip)],
  ["x-gzip", promisify(gunzip)],
  ["br", promisify(brotliDecompress)],
  [
    "deflate",
    (body, options) => promisify(hasZlibWrapper(body) ? inflate : inflateRaw)(body, options),
  ],
]);

/** How a frame of zstd begins, or a skippable one (RFC 8878). */
const ZSTD_MAGIC = /^(?:28b52ffd|5.2a4d18)/;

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

/** undefined: there is nothing to decode. The result throws if the body is damaged or cut short. */
export function decodePieces(pieces: Pieces, encoding: string): Pieces | undefined {
  const names = codingsOf(encoding);
  if (!names.every((name) => DECODERS.has(name))) return undefined;
  if (names.length > CODINGS_MAX) throw new Error(`more than ${CODINGS_MAX} codings`);
  return names.reduceRight(decodeOne, pieces);
}

async function* decodeOne(pieces: Pieces, name: string): Pieces {
  const first = await pieces.next();
  if (first.done === true) return;
  const decoder = newDecoder(name, first.value);
  // A decoder stops at the end of its data, but only the end of `pieces` shows a complete response.
  const feeding = feed(decoder, first.value, pieces);
  feeding.catch((error: Error) => decoder.destroy(error));
  yield* decoder;
  await feeding;
}

async function feed(decoder: Transform, first: Uint8Array, rest: Pieces): Promise<void> {
  const write = (piece: Uint8Array): Promise<unknown> =>
    new Promise((resolve) => (decoder.destroyed ? resolve(null) : decoder.write(piece, resolve)));
  await write(first);
  for await (const piece of rest) await write(piece);
  decoder.end();
}

function newDecoder(name: string, first: Uint8Array): Transform {
  if (name === "br") return zlib.createBrotliDecompress();
  if (name !== "deflate") return zlib.createGunzip();
  return hasZlibWrapper(first) ? zlib.createInflate() : zlib.createInflateRaw();
}

/** Some servers send "deflate" without the zlib wrapper. */
function hasZlibWrapper(start: Uint8Array): boolean {
  return ((start[0] ?? 0) & 0x0f) === ZLIB_METHOD;
}

/** As with the global `fetch`, its headers stay as they were sent. Its clones are marked too. */
export function markDecoded(response: Response): void {
  decoded.add(response);
  Object.defineProperty(response, "clone", { configurable: true, writable: true, value: clone });
}

function clone(this: Response): Response {
  const copy = Response.prototype.clone.call(this);
  markDecoded(copy);
  return copy;
}

/** Whether a `fetch` has decoded the body, so that `content-encoding` no longer applies. */
export function isDecoded(response: Response, body: Buffer | null): boolean {
  if (response.type === "default") return decoded.has(response);
  const names = codingsOf(response.headers.get("content-encoding") ?? "");
  if (!names.every((name) => DECODERS.has(name) || name === "zstd")) return false;
  if (!names.includes("zstd") || response instanceof Response) return true;
  // The package undici has a `fetch` too, whose version we cannot know.
  return names.at(-1) === "zstd" && body !== null && !ZSTD_MAGIC.test(body.toString("hex", 0, 4));
}

/** Whether `isDecoded` can tell without the body. */
export function isKnownByHeaders(response: Response): boolean {
  if (response.type === "default" || response instanceof Response) return true;
  return codingsOf((response as Response).headers.get("content-encoding") ?? "").at(-1) !== "zstd";
}

function codingsOf(encoding: string): readonly string[] {
  return encoding.split(",").map((name) => name.trim().toLowerCase());
}

function decodersOf(encoding: string): readonly Decoder[] {
  const names = codingsOf(encoding);
  const decoders = names.flatMap((name) => DECODERS.get(name) ?? []);
  return decoders.length === names.length ? decoders.toReversed() : [];
}
