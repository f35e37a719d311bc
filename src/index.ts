/**
 * The public entry point `cadastre`: connect, create a keyspace, run a storage node and route
 * requests to it. It is built on `cadastre/client` and `cadastre/fence`.
 */

export type { Cadastre } from "./api/cadastre.ts";
export type { Claim } from "./api/claim.ts";
export { connect, type ConnectOptions } from "./api/connect.ts";
export type { KeyspaceOptions } from "./api/keyspace-terms.ts";
export type { HttpContext, HttpHandler, HttpOptions } from "./api/http/answer.ts";
export type { HttpAnswer, HttpResult } from "./api/http/response.ts";
export type { AttemptControl } from "./client/routing/types.ts";
export type { FetchOptions } from "./api/http/prepare.ts";
export type { RoutedResponse } from "./api/http/received.ts";
export { type RoutedPage, type ScanBounds, scanHeaders } from "./api/http/scan.ts";
export type { GrpcOptions } from "./api/node/grpc-handler.ts";
export type { JoinOptions } from "./api/node/join-options.ts";
export type { OwnedRange } from "./fence/participant.ts";
export { receiptOf } from "./api/node/moving/receipts.ts";
export type { NodeEvents } from "./api/node/ranges/participants.ts";
export {
  type ForwardTarget,
  Rejection,
  type RequestContext,
  type RunOptions,
} from "./api/node/request.ts";
export type { StorageNode } from "./api/node/storage-node.ts";
export type { Logger } from "./api/observe/log.ts";
export type { KeySource } from "./api/proxy/key/reader.ts";
export type {
  Middleware,
  ProxyControls,
  ProxyListener,
  ProxyOptions,
  ProxyStats,
  ShardingOptions,
} from "./api/proxy/options.ts";
export type {
  GrpcTarget,
  RoutedScanOptions,
  Routes,
  RoutesOptions,
  SendOptions,
  Target,
} from "./api/routes.ts";
export type { WorkContext, WorkFunction } from "./api/work/runs.ts";
export type { WorkOptions } from "./api/work/work-options.ts";
export type { Worker } from "./api/work/worker.ts";
export type { Key } from "./base/key.ts";
export { failed, ok, type Result } from "./base/result.ts";
export { CoordinationError } from "./client/errors.ts";
export { RouteError } from "./client/routing/route-error.ts";
export type { FenceToken } from "./fence/guard/admission.ts";
export { NodeDataError } from "./fence/epochs/node-data-error.ts";
export { ChangeLog, type LogEdit } from "./mover/change-log.ts";
export {
  type Change,
  type ChangePage,
  type DataRange,
  type Entry,
  type KeyRange,
  type LoggedChange,
  namespaceOf,
  type RangeMover,
  type Receipt,
  type ReceiptTable,
  type SelfReplicatingStore,
  type SnapshotPage,
  type StoreDamage,
} from "./mover/range-mover.ts";
export type { KeyspaceRecord, Refusal } from "./wire/api.ts";
export { TlsError } from "./tls/read-text.ts";
export type { TlsOptions } from "./tls/tls-files.ts";
