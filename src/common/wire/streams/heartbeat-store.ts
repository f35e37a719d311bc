/**
 * The optional parts of Heartbeat, which concern a node's own store: its copies and drops (law 53),
 * its load, the ranges that it cannot serve, and the data that it has.
 */

import type { Epoch, Revision } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import type { Span } from "../../base/span.ts";
import { AMOUNT_MAX } from "../../base/usage.ts";
import {
  ITEMS_MAX,
  KEY_BYTES_MAX,
  NAME_CHARS_MAX,
  UNREADY_RANGES_MAX,
  WHY_CHARS_MAX,
} from "../limits.ts";
import { type Codec, optional, present, refined } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { bool, bytes, string, text, uint32, uint64 } from "../protobuf/scalars.ts";
import { name, span } from "../rpcs/common.ts";
import { uuid } from "../rpcs/nodes.ts";

export const ACTIVE_RANGES_MAX = 10_000;
export const STORED_SPANS_MAX = 20_000;
const TICKET_BYTES_MAX = 192;
const RANGE_ID_CHARS_MAX = 2 * NAME_CHARS_MAX;

export interface OutgoingCopy {
  readonly ticket: Bytes;
  readonly stamp: Revision;
  readonly nodeId: string;
  readonly address: string;
  readonly maxBytesPerSecond: number;
}

export interface CopyStatus {
  readonly ticket: Bytes;
  readonly copiedBytes?: number | undefined;
  readonly totalBytes: number;
  readonly backlogBytes?: number | undefined;
  readonly error?: string | undefined;
}

export interface SpanDrop {
  readonly ticket: Bytes;
  readonly keyspace: string;
  readonly span: Span;
  readonly stamp: Revision;
  readonly epochFloor: Epoch;
}

export interface RangeActivity {
  readonly id: string;
  readonly requests: number;
  readonly networkBytes: number;
  readonly storedBytes: number;
  readonly middleKey?: Bytes | undefined;
}

export interface NodeActivity {
  readonly elapsedMs: number;
  readonly ranges: readonly RangeActivity[];
  readonly maxRequestsPerSecond: number;
  readonly freeBytes?: number | undefined;
  readonly storedBytes: number;
}

export interface UnservedRange {
  readonly id: string;
  readonly epoch: Epoch;
  readonly why: string;
}

export interface StoredSpan {
  readonly keyspace: string;
  readonly span: Span;
  readonly epoch: Epoch;
  readonly epochFloor: Epoch;
  readonly isCopy: boolean;
}

export interface StoredData {
  readonly lineage?: string | undefined;
  readonly clusterId?: string | undefined;
  readonly spans: readonly StoredSpan[];
}

export interface StoredPage {
  readonly data: StoredData;
  readonly offset: number;
  readonly hasMore: boolean;
}

export const ticket: Codec<Bytes> = bytes(TICKET_BYTES_MAX);
const rangeId = text({ max: RANGE_ID_CHARS_MAX });
const amount = uint64({ max: AMOUNT_MAX });
/** A store's long error message must not end its node, so it is cut. */
const cause = refined(string, (given) =>
  given.slice(0, WHY_CHARS_MAX).replace(/\p{Surrogate}$/u, ""),
);

export const outgoingCopy: Codec<OutgoingCopy> = message({
  ticket,
  stamp: uint64(),
  nodeId: name,
  address: string,
  maxBytesPerSecond: uint64(),
});

export const copyStatuses: Codec<readonly CopyStatus[]> = list(
  message<CopyStatus>({
    ticket,
    copiedBytes: present(amount),
    totalBytes: amount,
    backlogBytes: present(amount),
    error: optional(cause),
  }),
  { max: ITEMS_MAX },
);

export const spanDrop: Codec<SpanDrop> = message({
  ticket,
  keyspace: name,
  span,
  stamp: uint64(),
  epochFloor: uint64(),
});

export const nodeActivity: Codec<NodeActivity> = message({
  elapsedMs: uint64(),
  ranges: list(
    message<RangeActivity>({
      id: rangeId,
      requests: amount,
      networkBytes: amount,
      storedBytes: amount,
      middleKey: optional(bytes(KEY_BYTES_MAX)),
    }),
    { max: ACTIVE_RANGES_MAX },
  ),
  maxRequestsPerSecond: amount,
  freeBytes: present(uint64()),
  storedBytes: amount,
});

export const unservedRanges: Codec<readonly UnservedRange[]> = list(
  message<UnservedRange>({ id: rangeId, epoch: uint64(), why: cause }),
  { max: UNREADY_RANGES_MAX },
);

export const storedData: Codec<StoredData> = message({
  lineage: optional(uuid),
  clusterId: optional(name),
  spans: list(
    message<StoredSpan>({
      keyspace: name,
      span,
      epoch: uint64({ min: 1 }),
      epochFloor: uint64(),
      isCopy: bool,
    }),
    { max: STORED_SPANS_MAX },
  ),
});

export const storedPage: Codec<StoredPage> = message({
  data: storedData,
  offset: uint32(),
  hasMore: bool,
});
