/**
 * The port through which a follower uses its replicated range.
 */

import type { Descriptor } from "../../../../common/wire/api.ts";
import type { HeldRange, SharedHolding } from "../../holdings/holding.ts";
import type { Claim } from "../claim.ts";
import type { Report } from "../context.ts";

export interface FollowedRange<Follower> {
  readonly descriptor: Descriptor;
  readonly range: HeldRange;
  readonly members: { readonly refusesWrites: boolean };
  /** What the owner took over. */
  readonly parts: readonly SharedHolding[];
  /** A copy that has the owner's log up to here has every write so far. */
  readonly wroteAt: number;
  /** As of the seat's last event. */
  readonly hasLease: boolean;
  isLeaseHeld(): boolean;
  skipQuiet(nodeId: string, position: number): number;
  /** Resolves when the owner may feed the copy, and throws if it may not. */
  onOpened(follower: Follower, holdings: readonly SharedHolding[]): Promise<Claim>;
  /** Called on every tick for as long as the copy is waited for in vain. */
  onOverdue(follower: Follower): void;
  report(follower: Follower, report: Report, isRepeated?: boolean): Promise<unknown>;
}
