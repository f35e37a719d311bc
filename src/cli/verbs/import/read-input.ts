// Reads a file or the standard input in chunks, so that a reader can stop at a limit without the
// whole input in memory. The reads are synchronous: nothing else runs while a verb parses.
import { closeSync, openSync, readSync } from "node:fs";
import path from "node:path";
import { decodeText, NotTextError } from "../../../common/text/decode.ts";
import type { CliContext } from "../../context.ts";
import { usageError } from "../../messages/failure.ts";

const CHUNK_BYTES = 64 * 1024;
const STANDARD_INPUT = 0;
const RETRY_MS = 5;

/** "-" is the standard input. Throws a CliError if the input cannot be read. */
export function* readInput(file: string, context: Pick<CliContext, "cwd">): Generator<Uint8Array> {
  let descriptor = STANDARD_INPUT;
  try {
    if (file !== "-") descriptor = openSync(path.resolve(context.cwd, file), "r");
    for (let chunk = readChunk(descriptor); chunk.length > 0; chunk = readChunk(descriptor)) {
      yield chunk;
    }
  } catch (error) {
    throw usageError(`cannot read ${file} (${codeOf(error)})`);
  } finally {
    if (descriptor !== STANDARD_INPUT) closeSync(descriptor);
  }
}

/** Passes the decoded text to `parse`. Input that is not text is a usage error. */
export function readText<T>(
  file: string,
  bytes: Iterable<Uint8Array>,
  parse: (text: Iterable<string>) => T,
): T {
  const text = decodeText(bytes);
  try {
    return parse(text);
  } catch (error) {
    throw error instanceof NotTextError
      ? usageError(`${file} ${error.message}`, error.remedy)
      : error;
  } finally {
    // Closes the file if the parser stopped early.
    text.return(undefined);
  }
}

function readChunk(descriptor: number): Uint8Array {
  const chunk = new Uint8Array(CHUNK_BYTES);
  for (;;) {
    try {
      return chunk.subarray(0, readSync(descriptor, chunk));
    } catch (error) {
      // An inherited pipe or terminal may be non-blocking, and have no data yet.
      if (codeOf(error) !== "EAGAIN") throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
    }
  }
}

function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : String(error);
}
