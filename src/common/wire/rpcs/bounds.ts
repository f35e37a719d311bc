/**
 * Splits and merges of ranges (proto/cadastre/v1/ownership.proto).
 */

import { described } from "../described.ts";
import { key } from "../formats.ts";
import type {
  BoundsAnswer,
  HeaderAnswer,
  MergeRangesRequest,
  RefuseBoundsRequest,
  SplitRangeRequest,
} from "../generated/messages.ts";
import { Flaw, refined } from "../protobuf/codec.ts";
import { type Loose, type Rpc, unary } from "../rpc.ts";

/**
 * Splits a range in two. If the owner has to approve first, `isWished` is true: read the range
 * later to see the outcome. With `atOnce` the owner is not asked.
 */
export const splitRange: Rpc<
  "ownership",
  SplitRangeRequest,
  BoundsAnswer,
  Loose<SplitRangeRequest, "requestId" | "atOnce">
> = unary("ownership", "SplitRange", {
  role: "operator",
  scope: ({ range }) => ({ ranges: [range] }),
  ownerMay: true,
  retry: "requestId",
  group: (request) => request.group,
  onSplit: "parentFirst",
  request: described({
    splitKey: refined(key, (value) =>
      value.length === 0 ? new Flaw("is empty; no range can end there") : value,
    ),
  }),
  complete: (input) => ({ ...input, atOnce: input.atOnce ?? false }),
});

/** Merges two adjacent ranges. Asks the owner as `splitRange` does. */
export const mergeRanges: Rpc<
  "ownership",
  MergeRangesRequest,
  BoundsAnswer,
  Loose<MergeRangesRequest, "requestId" | "atOnce">
> = unary("ownership", "MergeRanges", {
  role: "operator",
  scope: ({ left, right }) => ({ ranges: [left, right] }),
  ownerMay: true,
  retry: "requestId",
  group: (request) => request.group,
  onSplit: "parentFirst",
  complete: (input) => ({ ...input, atOnce: input.atOnce ?? false }),
});

/** Called by an owner to reject a pending split or merge request. */
export const refuseBounds: Rpc<"ownership", RefuseBoundsRequest, HeaderAnswer> = unary(
  "ownership",
  "RefuseBounds",
  {
    role: "node",
    retry: "idempotent",
    group: (request) => request.group,
    onSplit: "byCaller",
  },
);
