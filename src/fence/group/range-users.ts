/**
 * The hooks through which `cadastre.join` takes part in a range's life (laws 39 and 40). A seat
 * knows only the requests that it has admitted, and these tell it of listeners and workers too.
 */

import type { LeaseKeeper } from "../leases/lease.ts";
import type { GroupContext } from "./group-context.ts";

/** How far the application has got with a range that is being handed over. */
export interface Winding {
  readonly isDone: boolean;
  /** The planner asked first, and would only ask again if the hand-over were withdrawn. */
  readonly wasAsked: boolean;
  /** After this time the hand-over no longer waits for admitted requests. */
  readonly requestsUntilMs: number;
  /** Calls the function once when `isDone` becomes true, however often it was passed. */
  whenDone(wake: () => void): void;
}

export interface RangeUsers {
  /** Reports the node's readiness to one group until `context.stopped`. */
  report(context: GroupContext, keeper: LeaseKeeper): Promise<void>;
  /** undefined: the application does not use the range. */
  windingOf(rangeId: string): Winding | undefined;
  /** The application has released the range, or the range fails its health check. */
  isUnusable(rangeId: string): boolean;
  /** The guard has closed, and the range is about to be released. */
  onClosed(rangeId: string): void;
  /** A merged range has yet to be accepted. Until then, no event tells that its lease has ended. */
  onUnaccepted(rangeId: string, remainingMs: number): void;
  /** Is awaited before a leaving seat releases the ranges that no other node has taken. */
  finishAll(): Promise<void>;
}
