/**
 * What a seat tells its process of each range that it holds.
 */

import type { Epoch, GroupId, MonotonicMs } from "../../common/base/brands.ts";
import type { Span } from "../../common/base/span.ts";
import type { Hold, HoldKind } from "./leases/hold.ts";

/** This process's lease on one range. */
export interface SeatHold {
  readonly group: GroupId;
  readonly keyspace: string;
  readonly rangeId: string;
  readonly span: Span;
  readonly epoch: Epoch;
  readonly kind: HoldKind;
  /**
   * Time until this process stops serving the range, negative if it has; undefined: no lease yet.
   */
  readonly remainingMs: number | undefined;
}

export function toSeatHold(
  group: GroupId,
  { epoch, keyspace, lease: { deadlineMs }, rangeId, span }: Hold,
  kind: HoldKind,
  nowMs: MonotonicMs,
): SeatHold {
  const remainingMs = deadlineMs === undefined ? undefined : deadlineMs - nowMs;
  return { group, keyspace, rangeId, span, epoch, kind, remainingMs };
}
