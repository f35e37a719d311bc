/**
 * The public entry point `cadastre/fence/grpc`: answer the clients of your own gRPC service with
 * the contract's signals, and renew from a thread of its own.
 */

export { type RenewalThread, startRenewalThread } from "./renewal-thread.ts";
export { unary } from "./unary.ts";
