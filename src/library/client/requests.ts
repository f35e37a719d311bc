/**
 * The types of the client's services, derived from the RPC declarations. Each method's meaning,
 * bounds and errors are in proto/cadastre/v1.
 */

import type { GroupId } from "../../common/base/brands.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import type { Span } from "../../common/base/span.ts";
import type * as api from "../../common/wire/api.ts";
import type { MethodTable } from "../../common/wire/methods.ts";
import type { Rpc } from "../../common/wire/rpc.ts";
import type { CallOptions } from "./calls/call.ts";

export type { ListRangesInput } from "../../common/wire/api.ts";

/**
 * A call that resolves with the response or throws a CoordinationError. It is retried with the
 * identical request until its deadline. For a mutation that is safe because of its request id, or
 * because it is idempotent.
 */
export type Call<Request, Answer> = (request: Request, options?: CallOptions) => Promise<Answer>;

type StubOf<Row> =
  Row extends Rpc<infer _Service, infer _Request, infer Answer, infer Input>
    ? [Input] extends [never]
      ? never
      : Call<Input, Answer>
    : never;

type StubsOf<Rows> = {
  readonly [Name in keyof Rows as [StubOf<Rows[Name]>] extends [never] ? never : Name]: StubOf<
    Rows[Name]
  >;
};

export type Stubs = { readonly [Service in keyof MethodTable]: StubsOf<MethodTable[Service]> };

/** Reads are linearizable unless `read` says otherwise. */
export type ClientDirectory = Stubs["directory"];
export type ClientOwnership = Stubs["ownership"];
export type ClientKeyspaces = Stubs["keyspaces"];
export type ClientMoves = Stubs["moves"];

export interface ClientCluster extends StubsOf<MethodTable["cluster"]> {
  /** One server's view of the cluster. It does not wait for a quorum, so it may be stale. */
  readonly getStatus: (
    request?: Readonly<Record<string, never>>,
    options?: CallOptions,
  ) => Promise<api.ClusterStatus>;
}

/** What to watch. Default: all ranges of all keyspaces. */
export interface WatchInput {
  readonly keyspace?: string | undefined;
  /** Needs a keyspace. */
  readonly span?: Span | undefined;
  /** Only ranges whose owner or successor is this node, before or after a change. */
  readonly nodeId?: string | undefined;
  /**
   * The token of an earlier frame of a watch with the same filter. Default: start with a snapshot.
   */
  readonly resumeToken?: Bytes | undefined;
  /** Throw COMPACTED rather than start over with a marked snapshot. */
  readonly failIfCompacted?: boolean | undefined;
  /** Never coalesce revisions, however far behind the watch is. */
  readonly everyRevision?: boolean | undefined;
  /**
   * Adds `addresses` to frames: those of all storage nodes with a session whenever a stream starts,
   * and then those that changed. An owner's addresses arrive no later than the frame that first
   * names it, unless its session has ended by then. Keep the entry with the highest revision,
   * because a new stream may report older ones. Compare only the revisions of one shard.
   */
  readonly withAddresses?: boolean | undefined;
  /**
   * Sends progress whenever the revision advances, not only every 2 s. Costly; meant for routers.
   */
  readonly promptProgress?: boolean | undefined;
  /**
   * With `nodeId`: only the ranges that this incarnation owns. A grant then has no `before`, and an
   * Accept is not reported.
   */
  readonly ownerIncarnation?: number | undefined;
  /**
   * With `ownerIncarnation`: lets the server send progress only every 20 s. The caller must notice
   * a stuck watch by itself, from `changedRevision` in the answers to its renewals.
   */
  readonly sparseProgress?: boolean | undefined;
  /**
   * Only this metadata shard; `handedOn` then tells of spans that leave it. By default the watch
   * covers every shard that the filter touches, and revisions rise per `header.group`.
   */
  readonly group?: GroupId | undefined;
}
