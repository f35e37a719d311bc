/**
 * What a shard's entry changed, as data: the input of the watch fan-out on every replica.
 *
 * One event per cause and keyspace; a session's mass expiry is one event however many ranges end
 * (law 9). Within an entry events are in the order in which they took effect, and a range may occur
 * twice (its lease ended, then it was granted to its successor).
 */

import type { Span } from "../../../common/base/span.ts";
import type { SplitId } from "./ranges/store/row-keys.ts";
import type { RangeRecord, RangeStatus } from "./types.ts";

export type EventCause =
  | "keyspaceCreated"
  | "rangesDefined"
  | "imported"
  | "granted"
  /** At once, to another than the owner, whose lease may still run (law 12). */
  | "grantedNow"
  | "released"
  | "expired"
  /** Its owner's process is proven dead, and the node's next process has come (law 13). */
  | "restarted"
  | "successorSet"
  | "successorLifted"
  | "accepted"
  /** Its new owner need not hold what owners before it have accepted: an operator has said so. */
  | "reOnboarded"
  | "split"
  | "merged"
  /** Other bounds are wished of the owner, or it has refused them. */
  | "boundsWished";

export interface ShardEvent<R = RangeRecord> {
  /** "unknown": a router has it from a server of a later release. */
  readonly cause: EventCause | "unknown";
  readonly keyspaceId: number;
  readonly changes: RecordChanges<R>;
}

/** A list, or what works its changes out anew at each walk (ranges/store/range-list.ts). */
export interface RecordChanges<R = RangeRecord> extends Iterable<RecordChange<R>> {
  readonly length: number;
  /** If given: its records name no other nodes; no earlier event of the entry has its ranges. */
  readonly nodeIds?: ReadonlySet<string> | undefined;
  /** If given: how the ranges were before, for readers that need no ids and keys. */
  readonly statusesBefore?: readonly RangeStatus[] | undefined;
  /**
   * If given: the changes in a span with a wanted record, found without making the others. With
   * `ownerId`, the caller wants only records that this node owns.
   */
  select?(span: Span, isWanted: IsWanted, ownerId?: string): Iterable<RecordChange<R>>;
  /** If given: the owners before and after, found without making records. */
  ownerIds?(): Iterable<string>;
  /** If given: visits the ranges as they were before, without making their records. */
  eachBefore?(visit: VisitBefore): void;
}

export type IsWanted = (parties: Parties) => boolean;

export type VisitBefore = (id: SplitId, before: Pick<RangeRecord, "owner" | "epoch">) => void;

/** The nodes that a record names. */
export type Parties = Pick<RangeRecord, "owner" | "successor" | "intendedNodeId">;

/** undefined before: the range is new; undefined after: it is retired. Never both. */
export interface RecordChange<R = RangeRecord> {
  readonly before: R | undefined;
  readonly after: R | undefined;
}
