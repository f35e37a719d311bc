/**
 * Splits and merges of ranges (proto/cadastre/v1/ownership.proto).
 */

import type { Epoch, GroupId, Revision } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import { REFUSAL_CHARS_MAX } from "../limits.ts";
import { type Codec, Flaw, refined } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { bool, prose, uint32, uint64 } from "../protobuf/scalars.ts";
import { type Loose, type Rpc, unary } from "../rpc.ts";
import {
  type Header,
  header,
  type HeaderAnswer,
  headerAnswer,
  key,
  name,
  type Owner,
  owner,
  reason,
  type RequestId,
  requestId,
} from "./common.ts";
import { type RangeRecord, rangeRecord } from "./records.ts";

/** A range as its caller knows it; another one is refused (law 5). */
export interface ExpectedRange {
  readonly rangeId: string;
  /** 0: it was never granted. */
  readonly expectedEpoch: Epoch;
  readonly expectedDescriptorRevision: Revision;
}

export interface BoundsAnswer {
  readonly header: Header;
  /** The owner was asked first: nothing has changed yet. */
  readonly isWished: boolean;
  /** The ranges in the place of those that were named, in key order. */
  readonly ranges: readonly RangeRecord[];
  readonly replayed: boolean;
}

export const expectedRange: Codec<ExpectedRange> = message({
  rangeId: name,
  expectedEpoch: uint64(),
  expectedDescriptorRevision: uint64({ min: 1 }),
});

const boundsAnswer: Codec<BoundsAnswer> = message({
  header,
  isWished: bool,
  ranges: list(rangeRecord, { min: 1, max: 2 }),
  replayed: bool,
});

export interface SplitRangeRequest {
  readonly requestId: RequestId;
  readonly group: GroupId;
  readonly range: ExpectedRange;
  /** Inside the range, and not its start. */
  readonly splitKey: Bytes;
  /** Don't ask the owner first. */
  readonly atOnce: boolean;
  /** Kept in the ownership history. */
  readonly reason?: string | undefined;
}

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
  request: message({
    requestId,
    group: uint32(),
    range: expectedRange,
    splitKey: refined(key, (value) =>
      value.length === 0 ? new Flaw("is empty; no range can end there") : value,
    ),
    atOnce: bool,
    reason,
  }),
  answer: boundsAnswer,
  complete: (input) => ({ ...input, atOnce: input.atOnce ?? false }),
});

export interface MergeRangesRequest {
  readonly requestId: RequestId;
  readonly group: GroupId;
  readonly left: ExpectedRange;
  readonly right: ExpectedRange;
  /** Don't ask the owner first. */
  readonly atOnce: boolean;
  /** Kept in the ownership history. */
  readonly reason?: string | undefined;
}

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
  request: message({
    requestId,
    group: uint32(),
    left: expectedRange,
    right: expectedRange,
    atOnce: bool,
    reason,
  }),
  answer: boundsAnswer,
  complete: (input) => ({ ...input, atOnce: input.atOnce ?? false }),
});

export interface RefuseBoundsRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly wishRevision: Revision;
  /** For the operator who wished it. */
  readonly why: string;
}

/** Called by an owner to reject a pending split or merge request. */
export const refuseBounds: Rpc<"ownership", RefuseBoundsRequest, HeaderAnswer> = unary(
  "ownership",
  "RefuseBounds",
  {
    role: "node",
    retry: "idempotent",
    group: (request) => request.group,
    onSplit: "byCaller",
    request: message({
      owner,
      group: uint32(),
      rangeId: name,
      epoch: uint64({ min: 1 }),
      wishRevision: uint64({ min: 1 }),
      why: prose({ min: 1, max: REFUSAL_CHARS_MAX }),
    }),
    answer: headerAnswer,
  },
);
