/**
 * The client's forms of the API's requests: what the library can fill in may be left out. Each
 * method's meaning, bounds and refusals stand in proto/cadastre/v1.
 */

import type { Bytes } from "../base/bytes.ts";
import type { Key, WithKey } from "../base/key.ts";
import type { Span } from "../base/span.ts";
import type * as api from "../wire/api.ts";
import type { CallOptions } from "./call.ts";

/** The request with some fields optional. */
export type Loose<Request, Field extends keyof Request> = Omit<Request, Field> & {
  readonly [Name in Field]?: Request[Name] | undefined;
};

/** A call that resolves with the response or throws a CoordinationError. */
export type Call<Request, Answer> = (request: Request, options?: CallOptions) => Promise<Answer>;

/** Reads are linearizable unless `read` says otherwise, and are retried until the deadline. */
export interface ClientDirectory {
  readonly lookup: Call<WithKey<Loose<api.LookupRequest, "read">>, api.LookupAnswer>;
  readonly lookupBatch: Call<
    Omit<Loose<api.LookupBatchRequest, "read">, "keys"> & { readonly keys: readonly Key[] },
    api.LookupBatchAnswer
  >;
  readonly getRange: Call<Loose<api.GetRangeRequest, "read">, api.GetRangeAnswer>;
  /** One page. Defaults: the whole keyspace, any node, owned or not, from the first page. */
  readonly listRanges: Call<ListRangesInput, api.ListRangesAnswer>;
  readonly listNodes: Call<Partial<api.PageRequest>, api.ListNodesAnswer>;
}

export type ListRangesInput = Loose<
  api.ListRangesRequest,
  "span" | "nodeId" | "unownedOnly" | "pageSize" | "pageToken" | "read"
>;

/**
 * Mutations are retried with the identical request until the deadline. That is safe because of the
 * request id (register, grant, withdrawSuccessor, splitRange, mergeRanges), or because the call is
 * idempotent (the others).
 */
export interface ClientOwnership {
  readonly register: Call<Loose<api.RegisterRequest, "requestId" | "start">, api.RegisterAnswer>;
  readonly openSession: Call<api.OpenSessionRequest, api.OpenSessionAnswer>;
  /** Changes a live incarnation's addresses. A failed call may be partly applied: retry it. */
  readonly setAddresses: Call<api.SetAddressesRequest, { readonly header: api.Header }>;
  readonly accept: Call<api.AcceptRequest, api.RangeEpochsAnswer>;
  readonly renew: Call<api.RenewRequest, api.RenewAnswer>;
  /**
   * Grants ranges. An owned range gets a successor; with `handOver`, its owner is asked to drain
   * and release it. With `nowWhy`, an operator's reason, the owner changes at once, while the old
   * lease may still run.
   */
  readonly grant: Call<
    Loose<api.GrantRequest, "requestId" | "handOver" | "nowWhy" | "reOnboard">,
    api.GrantAnswer
  >;
  readonly withdrawSuccessor: Call<
    Loose<api.WithdrawSuccessorRequest, "requestId">,
    api.WithdrawSuccessorAnswer
  >;
  readonly release: Call<ReleaseInput, api.RangeEpochsAnswer>;
  /**
   * Splits a range in two. If the owner has to approve first, `isWished` is true: read the range
   * later to see the outcome. With `atOnce` the owner is not asked.
   */
  readonly splitRange: Call<Loose<api.SplitRangeRequest, "requestId" | "atOnce">, api.BoundsAnswer>;
  /** Merges two adjacent ranges. Asks the owner as `splitRange` does. */
  readonly mergeRanges: Call<
    Loose<api.MergeRangesRequest, "requestId" | "atOnce">,
    api.BoundsAnswer
  >;
  /** Called by an owner to reject a pending split or merge request. */
  readonly refuseBounds: Call<api.RefuseBoundsRequest, { readonly header: api.Header }>;
  /** Starts or ends a drain and returns at once. `describeNode` shows its progress. */
  readonly drainNode: Call<
    Loose<api.DrainNodeRequest, "requestId">,
    { readonly header: api.Header }
  >;
  /** Frees a node id. Name the `incarnation`, so that a retry after a lost answer succeeds. */
  readonly removeNode: Call<api.RemoveNodeRequest, { readonly header: api.Header }>;
  readonly describeNode: Call<api.DescribeNodeRequest, api.DescribeNodeAnswer>;
  readonly explainRange: Call<api.ExplainRangeRequest, api.ExplainRangeAnswer>;
}

/** An ordinary release needs only each range's id, epoch and `descriptorRevision`. */
export interface ReleaseInput extends Omit<api.ReleaseRequest, "ranges" | "untrusted"> {
  readonly untrusted?: boolean | undefined;
  readonly ranges: readonly Loose<api.ReleaseItem, "handOverRevision" | "descriptorRevision">[];
}

/**
 * Retried as in {@link ClientOwnership}: createKeyspace, updateKeyspace and defineRanges use a
 * request id, and the others are idempotent.
 */
export interface ClientKeyspaces {
  readonly createKeyspace: Call<
    Loose<api.CreateKeyspaceRequest, "requestId">,
    api.CreateKeyspaceAnswer
  >;
  /** Changes the lease terms or the placement; see the proto. */
  readonly updateKeyspace: Call<
    Loose<api.UpdateKeyspaceRequest, "requestId" | "leaseDurationMs" | "renewIntervalMs">,
    api.UpdateKeyspaceAnswer
  >;
  /** Starts a deletion. Call it again with the answer's `keyspaceId` until `deleted` is true. */
  readonly deleteKeyspace: Call<api.DeleteKeyspaceRequest, api.DeleteKeyspaceAnswer>;
  readonly listKeyspaces: Call<Partial<api.PageRequest>, api.ListKeyspacesAnswer>;
  readonly defineRanges: Call<Loose<api.DefineRangesRequest, "requestId">, api.DefineRangesAnswer>;
  readonly stageImport: Call<api.StageImportRequest, api.StageImportAnswer>;
  readonly commitImport: Call<api.CommitImportRequest, api.CommitImportAnswer>;
  readonly abortImport: Call<api.AbortImportRequest, { readonly header: api.Header }>;
}

export interface ClientCluster {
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
   * because a new stream may report older ones.
   */
  readonly withAddresses?: boolean | undefined;
  /**
   * Sends progress whenever the revision advances, not only every 2 s. Costly; meant for routers.
   */
  readonly promptProgress?: boolean | undefined;
}
