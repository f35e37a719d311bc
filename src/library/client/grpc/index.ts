/**
 * The public entry point `cadastre/client/grpc`: reach the directory from an ordinary process, and
 * storage nodes by a gRPC service of their own.
 */

export { CHANNEL_OPTIONS } from "../../../common/channel/channel.ts";
export { TlsError } from "../../../common/tls/read-text.ts";
export type { TlsOptions } from "../../../common/tls/tls-files.ts";
export { resolveEndpoints } from "./bootstrap.ts";
export type { GrpcChannelOptions } from "./grpc-channel.ts";
export { mapFile } from "./map-file.ts";
export { callNode, type NodeCall } from "./node-call.ts";
export { connect, processClock, processTimers } from "./process-client.ts";
