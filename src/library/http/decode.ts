/**
 * Content decoding for routed requests. As with the global `fetch`, a body with an unknown coding
 * is left alone.
 */

import { promisify } from "node:util";
import zlib, { brotliDecompress, gunzip, inflate, inflateRaw } from "node:zlib";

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
  if (!names.includes("zstd")) return true;
  if (response instanceof Response) return hasFetchZstd();
  // The package undici has a `fetch` too, whose version we cannot know.
  return names.at(-1) === "zstd" && body !== null && !ZSTD_MAGIC.test(body.toString("hex", 0, 4));
}

/** The global `fetch` decodes zstd from undici 7.11 on. Node 22 has it only in zlib. */
function hasFetchZstd(): boolean {
  const [major = 0, minor = 0] = (process.versions["undici"] ?? "").split(".").map(Number);
  return (major > 7 || (major === 7 && minor >= 11)) && "createZstdDecompress" in zlib;
}

function codingsOf(encoding: string): readonly string[] {
  return encoding.split(",").map((name) => name.trim().toLowerCase());
}

function decodersOf(encoding: string): readonly Decoder[] {
  const names = codingsOf(encoding);
  const decoders = names.flatMap((name) => DECODERS.get(name) ?? []);
  return decoders.length === names.length ? decoders.toReversed() : [];
}
