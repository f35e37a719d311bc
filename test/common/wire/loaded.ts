/** The proto files as @grpc/proto-loader reads them, to check our codecs against. */

import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { loadSync, type MessageTypeDefinition, type PackageDefinition } from "@grpc/proto-loader";
import type { PlainSerializer as Serializer } from "../../../src/common/wire/protobuf/plain.ts";
import { there } from "../../kit/there.ts";

export const PROTO_FOLDER = fileURLToPath(new URL("../../../proto/", import.meta.url));
export const PROTO_FILES = readdirSync(PROTO_FOLDER, { recursive: true, encoding: "utf8" }).filter(
  (name) => name.endsWith(".proto"),
);

/** With these, the loader's plain objects are like ours. */
export const LOADER_OPTIONS = { longs: String, enums: String, defaults: true, oneofs: true };

export const PUBLIC_PROTOS: PackageDefinition = loadSync(PROTO_FILES, {
  ...LOADER_OPTIONS,
  includeDirs: [PROTO_FOLDER],
});

/** The loader's serializer of a message; the caller names its plain forms. */
export function messageIn<In extends object, Out extends object>(
  loaded: PackageDefinition,
  fullName: string,
): Serializer<In, Out> {
  return there(loaded[fullName]) as unknown as MessageTypeDefinition<In, Out>;
}

type LoadedMessage = Serializer<object, object> & { readonly type: { readonly name: string } };

export interface LoadedMethod {
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly requestType: LoadedMessage;
  readonly responseType: LoadedMessage;
}

/** The methods of a service by name. */
export function serviceOf(fullName: string): Readonly<Record<string, LoadedMethod>> {
  return there(PUBLIC_PROTOS[fullName]) as unknown as Record<string, LoadedMethod>;
}
