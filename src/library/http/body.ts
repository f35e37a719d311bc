/**
 * Reads the body of an HTTP request into memory, up to a limit.
 * Nothing beyond the limit is buffered.
 */

import { finished, type Readable } from "node:stream";

/**
 * Calls one of the two functions, once. `onBody` gets undefined as soon as the body exceeds the
 * limit, and the rest is discarded so that the peer can finish sending and read our answer.
 */
export function collectBody(
  stream: Readable,
  bytesMax: number,
  onBody: (body: Buffer | undefined) => void,
  onBroken: (error: Error) => void,
): void {
  let chunks: Buffer[] | undefined = [];
  let bytes = 0;
  const end = (error?: Error | null): void => {
    if (chunks === undefined) return;
    const all = chunks;
    chunks = undefined;
    if (error) onBroken(error);
    else onBody(bytes > bytesMax ? undefined : Buffer.concat(all));
  };
  stream.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes > bytesMax) end();
    else chunks?.push(chunk);
  });
  // `finished` is costly, so it only judges a stream that is over without our having seen its end.
  const onOver = (): void => {
    if (chunks !== undefined) finished(stream, end);
  };
  stream.on("end", end).on("error", end).on("close", onOver);
  if (!stream.readable) onOver();
}
