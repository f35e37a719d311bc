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

/** A call that answers or throws a CoordinationError. */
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
 * Mutations are repeated with the identical request until the deadline, which is safe: by request
 * id (register, grant, withdrawSuccessor, splitRange, mergeRanges) or because a repeat has no
 * further effect (the others).
 */
export interface ClientOwnership {
  readonly register: Call<Loose<api.RegisterRequest, "requestId" | "start">, api.RegisterAnswer>;
  readonly openSession: Call<api.OpenSessionRequest, api.OpenSessionAnswer>;
  /** Other addresses for a live incarnation. After a failure it may be half done: repeat it. */
  readonly setAddresses: Call<api.SetAddressesRequest, { readonly header: api.Header }>;
  readonly accept: Call<api.AcceptRequest, api.RangeEpochsAnswer>;
  readonly renew: Call<api.RenewRequest, api.RenewAnswer>;
  /**
   * An owned range gets a successor; with `handOver` its owner is asked to stop for it. With
   * `nowWhy`, an operator's reason, it changes hands at once, while the old lease may still run.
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
   * Makes two ranges of one. The owner is asked first, and `isWished` says so: its answer is to be
   * read from the range then. With `atOnce` nobody is asked.
   */
  readonly splitRange: Call<Loose<api.SplitRangeRequest, "requestId" | "atOnce">, api.BoundsAnswer>;
  /** Makes one range of two neighbours; asks as `splitRange` does. */
  readonly mergeRanges: Call<
    Loose<api.MergeRangesRequest, "requestId" | "atOnce">,
    api.BoundsAnswer
  >;
  /** An owner's answer to a wish for other bounds that it does not follow. */
  readonly refuseBounds: Call<api.RefuseBoundsRequest, { readonly header: api.Header }>;
  /** Starts or ends a drain and returns at once; `describeNode` tells how far it is. */
  readonly drainNode: Call<
    Loose<api.DrainNodeRequest, "requestId">,
    { readonly header: api.Header }
  >;
  /** Frees a node id. Name the `incarnation`, so that a retry after a lost answer succeeds. */
  readonly removeNode: Call<api.RemoveNodeRequest, { readonly header: api.Header }>;
  readonly describeNode: Call<api.DescribeNodeRequest, api.DescribeNodeAnswer>;
  readonly explainRange: Call<api.ExplainRangeRequest, api.ExplainRangeAnswer>;
}

/** Plain releases leave all but the id, the epoch and the `descriptorRevision` out. */
export interface ReleaseInput extends Omit<api.ReleaseRequest, "ranges" | "untrusted"> {
  readonly untrusted?: boolean | undefined;
  readonly ranges: readonly Loose<api.ReleaseItem, "handOverRevision" | "descriptorRevision">[];
}

/**
 * As {@link ClientOwnership}: createKeyspace, updateKeyspace and defineRanges by request id, the
 * rest as it is.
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
  /** What one server knows; it never waits for a quorum, and its revision may be old. */
  readonly getStatus: (
    request?: Readonly<Record<string, never>>,
    options?: CallOptions,
  ) => Promise<api.ClusterStatus>;
}

/** What to watch; without anything, all ranges of all keyspaces. */
export interface WatchInput {
  readonly keyspace?: string | undefined;
  /** Needs a keyspace. */
  readonly span?: Span | undefined;
  /** Only ranges whose owner or successor is this node, before or after a change. */
  readonly nodeId?: string | undefined;
  /** Of an earlier frame of a watch with the same filter; absent: start with a snapshot. */
  readonly resumeToken?: Bytes | undefined;
  /** Throw COMPACTED rather than start over with a marked snapshot. */
  readonly failIfCompacted?: boolean | undefined;
  /** However far behind the watch is, no revision stands for others, too. */
  readonly everyRevision?: boolean | undefined;
  /**
   * Frames have `addresses`: of all storage nodes with a session whenever a stream begins, then of
   * those that changed, no later than the frame that first names the owner, unless its session is
   * over by then. Keep what has the highest revision: a new stream may tell older ones.
   */
  readonly withAddresses?: boolean | undefined;
  /** Progress comes whenever the revision moves, not only every 2 s. For routers: it is costly. */
  readonly promptProgress?: boolean | undefined;
}
