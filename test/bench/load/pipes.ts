/**
 * The kinds of pipes: grpc-js, as a Node client would be, and raw HTTP/2, which costs less than a
 * tenth of it, so that what is measured is the server and not the generator. On a stream, what is
 * asked for counts as answered in its order: nobody looks at which answer it is.
 */

import { Metadata } from "@grpc/grpc-js";
import { connect } from "./connections.ts";
import { openMutationPipe } from "./mutation-pipe.ts";
import type { Done, Pipe } from "./pipe.ts";
import { openRawPipe } from "./raw-pipe.ts";

export type PipeKind = "grpc-js" | "raw HTTP/2" | "stream" | "mutation stream";

const CALL_TIMEOUT_MS = 10_000;
const NOTHING = Buffer.alloc(0);

export function openPipe(
  kind: PipeKind,
  address: string,
  path: string,
  timeoutMs: number = CALL_TIMEOUT_MS,
): Promise<Pipe> {
  if (kind === "raw HTTP/2") return openRawPipe(address, path, timeoutMs);
  if (kind === "mutation stream")
    return Promise.resolve(openMutationPipe(address, path, timeoutMs));
  return Promise.resolve(
    kind === "stream" ? openStream(address, path) : openGrpcPipe(address, path, timeoutMs),
  );
}

function openGrpcPipe(address: string, path: string, timeoutMs: number): Pipe {
  const client = connect(address);
  return {
    call: (request, done) => {
      const options = { deadline: Date.now() + timeoutMs };
      const metadata = new Metadata();
      client.makeUnaryRequest<Buffer, Buffer>(
        path,
        asIs,
        asIs,
        request,
        metadata,
        options,
        (error, answer) => done(error ?? undefined, answer ?? NOTHING),
      );
    },
    close: () => client.close(),
  };
}

function openStream(address: string, path: string): Pipe {
  const client = connect(address);
  const stream = client.makeBidiStreamRequest<Buffer, Buffer>(path, asIs, asIs, new Metadata());
  const waiting: Done[] = [];
  stream.on("data", (answer: Buffer) => waiting.shift()?.(undefined, answer));
  stream.on("error", (error: Error) => {
    for (const done of waiting.splice(0)) done(error, NOTHING);
  });
  return {
    call: (request, done) => {
      waiting.push(done);
      stream.write(request);
    },
    close: () => {
      stream.cancel();
      client.close();
    },
  };
}

function asIs(bytes: Buffer): Buffer {
  return bytes;
}
