/**
 * Definitions of services for grpc-js, from the proto files that the package holds.
 */

import { fromJSON, type Options, type PackageDefinition } from "@grpc/proto-loader";
import { LOADER_OPTIONS, parseProtos } from "./plain.ts";

/** The definitions of proto files, such as "cadastre/peer/v1/peer.proto". */
export function loadProto(...paths: readonly string[]): PackageDefinition {
  return loadProtoWith(LOADER_OPTIONS, paths);
}

export function loadProtoWith(options: Options, paths: readonly string[]): PackageDefinition {
  return fromJSON(parseProtos(paths).toJSON(), options);
}
