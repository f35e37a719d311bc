/**
 * The public entry point `cadastre`: connect, create a keyspace, run a storage node and route
 * requests to it. It is built on `cadastre/client` and `cadastre/fence`.
 */

export type { Cadastre } from "./library/connect/cadastre.ts";
export type { Claim } from "./library/request/claim.ts";
export { connect, type ConnectOptions } from "./library/connect/connect.ts";
export type { KeyspaceOptions } from "./library/connect/keyspace-terms.ts";
export type { HttpContext, HttpHandler, HttpOptions } from "./library/http/answer.ts";
export type { HttpAnswer, HttpResult } from "./library/http/response.ts";
export type { AttemptControl } from "./library/client/routing/types.ts";
export type { FetchOptions } from "./library/http/prepare.ts";
export type { RoutedResponse } from "./library/http/received.ts";
export { type RoutedPage, type ScanBounds, scanHeaders } from "./library/http/scan.ts";
export type { GrpcOptions } from "./library/join/grpc-handler.ts";
export type { JoinOptions } from "./library/node/join-options.ts";
export type { IncomingRange, OwnedRange } from "./library/fence/participant.ts";
export { receiptOf } from "./library/node/moving/receipts.ts";
export type { LeaveResult, UnflushedRange } from "./library/node/ranges/failed-flushes.ts";
export type { IncomingEvents, NodeEvents } from "./library/node/ranges/participants.ts";
export {
  type ForwardTarget,
  Rejection,
  type RequestContext,
  type RunOptions,
  type StateContext,
} from "./library/request/context.ts";
export type { KeyState, ListOptions, RowPage } from "./library/request/key-state.ts";
export type { AlarmHandler } from "./library/node/state/alarms.ts";
export type { StorageNode } from "./library/join/storage-node.ts";
export type { Logger } from "./library/observe/log.ts";
export type { KeySource } from "./library/request/key/reader.ts";
export type {
  Middleware,
  MiddlewareOptions,
  ProxyControls,
  ProxyListener,
  ProxyOptions,
  ProxyStats,
  ShardingOptions,
} from "./library/proxy/options.ts";
export type { GrpcTarget, Routes, Target } from "./library/routes/routes.ts";
export type {
  RoutedFetchOptions,
  RoutedScanOptions,
  RoutesOptions,
  SendOptions,
} from "./library/routes/options.ts";
export type { WorkContext, WorkFunction } from "./library/work/runs.ts";
export type { WorkOptions } from "./library/join/work-options.ts";
export type { Worker } from "./library/work/worker.ts";
export type { Key } from "./common/base/key.ts";
export { failed, ok, type Result } from "./common/base/result.ts";
export { CoordinationError } from "./library/client/errors.ts";
export { RouteError } from "./library/client/routing/route-error.ts";
export type { FenceToken } from "./library/fence/guard/admission.ts";
export { NodeDataError } from "./library/fence/epochs/node-data-error.ts";
export { ChangeLog, type LogEdit } from "./library/replication/change-log.ts";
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
} from "./library/replication/range-mover.ts";
export type { KeyspaceRecord, Refusal } from "./common/wire/api.ts";
export { TlsError } from "./common/tls/read-text.ts";
export type { TlsOptions } from "./common/tls/tls-files.ts";
