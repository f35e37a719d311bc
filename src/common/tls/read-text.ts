/**
 * Bounded reads of credential files, and the error that reports a problem with one.
 */

import { readFileSync, type Stats, statSync } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { decodeWhole, NotTextError } from "../text/decode.ts";

/** Room for an operating system's whole bundle of authorities. */
export const CREDENTIAL_FILE_BYTES_MAX: number = 1024 * 1024;

/** A credential file cannot be used. The message names the file and never quotes from it. */
export class TlsError extends Error {
  override readonly name = "TlsError";
}

export function readTextSync(path: string): string {
  try {
    checkFile(statSync(path), path);
    return decodeWhole(readFileSync(path));
  } catch (error) {
    throw readError(error, path);
  }
}

export async function readText(path: string): Promise<string> {
  try {
    checkFile(await stat(path), path);
    return decodeWhole(await readFile(path));
  } catch (error) {
    throw readError(error, path);
  }
}

/** Throws a TlsError unless the text is one JWT. */
export function tokenIn(text: string, path: string): string {
  const token = text.trim();
  if (/^[\w-]+\.[\w-]+\.[\w-]+$/.test(token)) return token;
  throw new TlsError(`${path} holds no token; give a file with one JWT and nothing else`);
}

function checkFile(stats: Stats, path: string): void {
  if (!stats.isFile()) throw new TlsError(`${path} is not a regular file; check the path`);
  if (stats.size <= CREDENTIAL_FILE_BYTES_MAX) return;
  throw new TlsError(`${path} is larger than ${CREDENTIAL_FILE_BYTES_MAX} bytes; check the path`);
}

function readError(error: unknown, path: string): TlsError {
  if (error instanceof TlsError) return error;
  if (error instanceof NotTextError)
    return new TlsError(`${path} ${error.message}; save it as UTF-8, with certificates in PEM`);
  // A caller who passes a key instead of its path must not find it in a log.
  if (path.includes("-----BEGIN") || /(?:^|\/)eyJ[\w-]+\./.test(path)) {
    return new TlsError("a credential was given instead of a path; give the path of its file");
  }
  const { code } = error as NodeJS.ErrnoException;
  return new TlsError(`cannot read ${path} (${code}); check the path and its permissions`);
}
