/** The public proto files as @grpc/proto-loader reads them, to check our codecs against. */

import type { MessageTypeDefinition, PackageDefinition } from "@grpc/proto-loader";
import { loadProto } from "../../src/common/wire/load.ts";
import type { Serializer } from "../../src/common/wire/plain.ts";
import { PUBLIC_PROTO_FILES } from "../../src/common/wire/public-protos.ts";
import { there } from "../there.ts";

export const PUBLIC_PROTOS: PackageDefinition = loadProto(...PUBLIC_PROTO_FILES);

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
