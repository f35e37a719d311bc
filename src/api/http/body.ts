/**
 * Reads the body of an HTTP request or response into memory, up to a limit.
 * Nothing beyond the limit is buffered.
 */

import { finished, type Readable } from "node:stream";

/**
 * Resolves undefined as soon as the body exceeds the limit, and discards the rest so that the peer
 * can finish sending and read our answer. Rejects if the connection breaks first.
 */
export function readBody(stream: Readable, bytesMax: number): Promise<Buffer | undefined> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    stream.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes <= bytesMax) return void chunks.push(chunk);
      chunks.length = 0;
      resolve(undefined);
    });
    finished(stream, (error) => (error ? reject(error) : resolve(Buffer.concat(chunks))));
  });
}
