/**
 * The messages of the public port as plain objects, for the JSON API and for reflection. Their
 * files are parsed when a message is first needed, which in most processes is never.
 */

import type protobuf from "protobufjs";
import { parseProtos, plainSerializer, type Serializer } from "./plain.ts";

/** What the public port serves or attaches to errors; what these import is loaded with them. */
export const PUBLIC_PROTO_FILES: readonly string[] = [
  "cadastre/v1/directory.proto",
  "cadastre/v1/ownership.proto",
  "cadastre/v1/keyspaces.proto",
  "cadastre/v1/moves.proto",
  "cadastre/v1/errors.proto",
  "cadastre/admin/v1/cluster.proto",
  "google/rpc/status.proto",
  "google/rpc/error_details.proto",
];

export const REFLECTION_PROTO_FILE = "grpc/reflection/v1/reflection.proto";

let parsed: protobuf.Root | undefined;

/** The caller names the message's plain forms. */
export function plainMessage<In extends object, Out extends object>(
  fullName: string,
): Serializer<In, Out> {
  parsed ??= parseProtos([...PUBLIC_PROTO_FILES, REFLECTION_PROTO_FILE]);
  return plainSerializer(parsed, fullName);
}
