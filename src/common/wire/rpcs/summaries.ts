/**
 * A summary of a key span whose size does not depend on the number of ranges
 * (proto/cadastre/v1/directory.proto). The web console draws its map from it.
 */

import { WHOLE_SPAN } from "../../base/span.ts";
import { described } from "../described.ts";
import { LINEARIZABLE } from "../formats.ts";
import type { SummarizeRangesAnswer, SummarizeRangesRequest } from "../generated/messages.ts";
import { refined } from "../protobuf/codec.ts";
import { uint32 } from "../protobuf/scalars.ts";
import { inKeyspace, type Loose, type Rpc, unary } from "../rpc.ts";

const BUCKETS_DEFAULT = 64;
const BUCKETS_MAX = 128;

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
  request: described({
    buckets: refined(uint32({ max: BUCKETS_MAX }), (count) => count || BUCKETS_DEFAULT),
  }),
  complete: ({ span = WHOLE_SPAN, buckets = BUCKETS_DEFAULT, read = LINEARIZABLE, ...rest }) => ({
    ...rest,
    span,
    buckets,
    read,
  }),
});
