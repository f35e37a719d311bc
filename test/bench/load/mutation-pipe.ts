/**
 * Unary calls in batches on the Mutate stream, as the client library sends them. Of an outcome only
 * the response or the status code is read, so that the generator can outrun the server.
 */

import { Metadata } from "@grpc/grpc-js";
import protobuf from "protobufjs";
import { ITEMS_MAX } from "../../../src/common/wire/limits.ts";
import {
  MUTATION_STREAM,
  type StreamedCall,
} from "../../../src/common/wire/streams/mutation-stream.ts";
import { connect } from "./connections.ts";
import type { Done, Pipe } from "./pipe.ts";
import { STATUS_ERRORS } from "./raw-pipe.ts";

const NOTHING = Buffer.alloc(0);
const FIELD = { id: 1, response: 2, error: 3 };

export function openMutationPipe(address: string, method: string, timeoutMs: number): Pipe {
  const client = connect(address);
  const asIs = (bytes: Buffer): Buffer => bytes;
  const stream = client.makeBidiStreamRequest(MUTATION_STREAM.path, asIs, asIs, new Metadata());
  const open = new Map<number, Done>();
  const unsent: StreamedCall[] = [];
  let lastId = 0;
  stream.on("data", (bytes: Buffer) => {
    const reader = protobuf.Reader.create(bytes);
    while (reader.pos < reader.len) {
      reader.uint32();
      const { id, error, response } = readOutcome(reader);
      open.get(id)?.(error, response);
      open.delete(id);
    }
  });
  stream.on("error", (error: Error) => {
    for (const done of open.values()) done(error, NOTHING);
  });
  const flush = (): void => {
    while (unsent.length > 0) {
      stream.write(MUTATION_STREAM.encodeRequest({ calls: unsent.splice(0, ITEMS_MAX) }));
    }
  };
  return {
    call: (request, done) => {
      open.set(++lastId, done);
      if (unsent.push({ id: lastId, method, timeoutMs, request }) === 1) setImmediate(flush);
    },
    close: () => {
      unsent.length = 0;
      stream.cancel();
      client.close();
    },
  };
}

function readOutcome(reader: protobuf.Reader) {
  const outcome = { id: 0, error: undefined as Error | undefined, response: NOTHING as Buffer };
  for (const end = reader.uint32() + reader.pos; reader.pos < end;) {
    const tag = reader.uint32();
    const field = tag >> 3;
    if (field === FIELD.id) outcome.id = reader.uint32();
    else if (field === FIELD.response) outcome.response = reader.bytes() as Buffer;
    // A google.rpc.Status begins with the tag of its code, and the code.
    else if (field === FIELD.error) outcome.error = STATUS_ERRORS[reader.bytes()[1] ?? 0];
    else reader.skipType(tag & 7);
  }
  return outcome;
}
