/**
 * A summary of a key span whose size does not depend on the number of ranges
 * (proto/cadastre/v1/directory.proto). The web console draws its map from it.
 */

import { type Span, WHOLE_SPAN } from "../../base/span.ts";
import { optional, refined } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { uint32, uint64 } from "../protobuf/scalars.ts";
import { inKeyspace, type Loose, type Rpc, unary } from "../rpc.ts";
import { header, name, spanOrWhole } from "./common.ts";
import {
  LINEARIZABLE,
  type ReadAnswer,
  type ReadOptions,
  readOptions,
  staleness,
  type ShardChoice,
  group,
} from "./reads.ts";

const BUCKETS_DEFAULT = 64;
const BUCKETS_MAX = 128;

export interface SummarizeRangesRequest extends ShardChoice {
  readonly keyspace: string;
  readonly span: Span;
  readonly buckets: number;
  readonly read: ReadOptions;
}

export interface RangeBucket {
  readonly span: Span;
  readonly rangeCount: number;
  /** The unowned count and the owners' counts add up to this. */
  readonly sampledCount: number;
  readonly unownedCount: number;
  readonly owners: readonly {
    readonly nodeId: string;
    readonly rangeCount: number;
    /** Those of them that refuse writes. */
    readonly refusingCount?: number | undefined;
  }[];
  readonly firstRangeId: string;
}

export interface SummarizeRangesAnswer extends ReadAnswer {
  readonly buckets: readonly RangeBucket[];
}

export const summarizeRanges: Rpc<
  "directory",
  SummarizeRangesRequest,
  SummarizeRangesAnswer,
  Loose<SummarizeRangesRequest, "span" | "buckets" | "read">
> = unary("directory", "SummarizeRanges", {
  role: "reader",
  scope: inKeyspace,
  retry: "read",
  group: (request) => request.group ?? request.keyspace,
  onSplit: "byHandler",
  request: message({
    keyspace: name,
    span: spanOrWhole,
    buckets: refined(uint32({ max: BUCKETS_MAX }), (count) => count || BUCKETS_DEFAULT),
    read: readOptions,
    group,
  }),
  answer: message({
    header,
    buckets: list(
      message({
        span: spanOrWhole,
        rangeCount: uint64(),
        sampledCount: uint32(),
        unownedCount: uint32(),
        owners: list(
          message({ nodeId: name, rangeCount: uint32(), refusingCount: optional(uint32()) }),
        ),
        firstRangeId: name,
      }),
    ),
    staleness,
  }),
  complete: ({ span = WHOLE_SPAN, buckets = BUCKETS_DEFAULT, read = LINEARIZABLE, ...rest }) => ({
    ...rest,
    span,
    buckets,
    read,
  }),
});
