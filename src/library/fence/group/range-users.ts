/**
 * What a seat needs of the node that `cadastre.join` builds on it (laws 39 and 40). A seat knows
 * only the requests that it has admitted, and the node tells it of listeners and workers too.
 */

import type { RangeRecord, WatchFrame } from "../../../common/wire/api.ts";
import type { Hold } from "../leases/hold.ts";
import type { LeaseKeeper } from "../leases/lease.ts";
import type { LeaseEvent } from "../leases/lease-steps.ts";
import type { GroupContext } from "./group-context.ts";
import type { Summons } from "./summons.ts";

/** How far the application has got with a range that is being handed over. */
export interface HandOverProgress {
  readonly isDone: boolean;
  /** The planner asked first, and would only ask again if the hand-over were withdrawn. */
  readonly wasAsked: boolean;
  /** After this time the hand-over no longer waits for admitted requests. */
  readonly requestsUntilMs: number;
  /** Calls the function once when `isDone` becomes true, however often it was passed. */
  whenDone(wake: () => void): void;
}

/** The node's view of the seat's table of ranges. Its records are the holds' `entry`. */
export interface RangeEntries {
  /** The seat's list of shards, which changes in place. */
  shards: readonly { readonly keeper: LeaseKeeper; readonly session: { wake(): void } }[];
  readonly newEntry: (record: RangeRecord) => object;
  onLeaseEvent(event: LeaseEvent): void;
  /** undefined: the application does not use the range. */
  handOverOf(hold: Hold): HandOverProgress | undefined;
  /** The guard has closed, and the range is about to be released. */
  onClosed(hold: Hold): void;
}

export interface RangeUsers {
  readonly ranges: RangeEntries;
  /** Ranges that other nodes would take are waiting for their turn to be flushed. */
  readonly isFlushing: boolean;
  /** Work on the ranges may be going on out of reach, so none is released before its lease ends. */
  readonly mustKeepRanges?: boolean;
  /** Reports the node's readiness to one group until `context.stopped`. */
  report(context: GroupContext, keeper: LeaseKeeper, summons: Summons): Promise<void>;
  /** The seat is about to read this frame of its watch. */
  onFrame?(frame: WatchFrame): void;
  /** The application has released the range, or the range fails its health check. */
  isUnusable(rangeId: string): boolean;
  /** The seat begins to leave. `isStated`: the application has chosen `timeoutMs`. */
  onLeaving?(timeoutMs: number, isStated: boolean): void;
  /** Is awaited before a leaving seat releases the ranges that no other node has taken. */
  finishAll(): Promise<void>;
}
