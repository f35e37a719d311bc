/**
 * The one place where proto files are parsed and where the options of the loader are spelt out. The
 * types in generated/ are made with the same options (test/wire/generated.test.ts compares them).
 */

import { fromJSON, type Options, type PackageDefinition } from "@grpc/proto-loader";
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

/** The definitions of proto files, such as "cadastre/peer/v1/peer.proto". */
export function loadProto(...paths: readonly string[]): PackageDefinition {
  return loadProtoWith(LOADER_OPTIONS, paths);
}

export function loadProtoWith(options: Options, paths: readonly string[]): PackageDefinition {
  return fromJSON(parseProtos(paths).toJSON(), options);
}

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
