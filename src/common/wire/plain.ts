/**
 * Parses proto files, and converts their messages to and from plain objects as @grpc/proto-loader
 * does. The loader also builds a descriptor of every type, which would slow a server's start. The
 * types in generated/ are made with the same options (test/wire/generated.test.ts compares them).
 */

import type { Options } from "@grpc/proto-loader";
import protobuf from "protobufjs";
import { defined } from "../base/assert.ts";
import { PROTO_TEXTS } from "./precomputed/proto-texts.ts";

export const LOADER_OPTIONS: Readonly<Options> = {
  /** Fields are camelCase in the program, whatever the proto says. */
  keepCase: false,
  /** As strings 64-bit numbers arrive whole; as numbers they would be rounded before any check. */
  longs: String,
  enums: String,
  /** Bytes are views of the received frame, not copies and not base64. */
  bytes: Buffer,
  /** Absent scalars are zero, "" or empty, absent messages null, absent lists []. */
  defaults: true,
  /** Each oneof gets a property that names the member that is set. */
  oneofs: true,
};

/** These files, and all that they import. */
export function parseProtos(paths: readonly string[]): protobuf.Root {
  const root = new protobuf.Root();
  const files = new Set(paths);
  for (const file of files) {
    for (const imported of protobuf.parse(protoText(file), root).imports ?? []) files.add(imported);
  }
  return root;
}

export function protoText(path: string): string {
  return defined(PROTO_TEXTS[path], `${path} is one of the proto files`);
}

/** The two ways between a message's plain form and bytes. Deserializing throws on bad bytes. */
export interface Serializer<In, Out> {
  readonly serialize: (value: In) => Buffer;
  readonly deserialize: (bytes: Buffer) => Out;
}

export function plainSerializer<In extends object, Out extends object>(
  parsed: protobuf.Root,
  fullName: string,
): Serializer<In, Out> {
  const type = parsed.lookupType(`.${fullName}`);
  return {
    serialize: (value) => type.encode(type.fromObject(value)).finish() as Buffer,
    deserialize: (bytes) => type.toObject(type.decode(bytes), LOADER_OPTIONS) as Out,
  };
}
