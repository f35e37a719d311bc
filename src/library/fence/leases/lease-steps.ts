/**
 * What goes into a lease keeper and what comes out of it (lease.ts), as data.
 */

import type { MonotonicMs, Revision } from "../../../common/base/brands.ts";
import type {
  KeyspaceSpan,
  LeaseDuration,
  RangeEpoch,
  RangeRecord,
  RenewAnswer,
  WatchFrame,
} from "../../../common/wire/api.ts";
import type { AskedRange, EndCause, Hold, Reshaping } from "./hold.ts";
import type { SharedLease } from "./shared-lease.ts";

/** A renewal as it was sent: what its answer is to be understood by. */
export interface SentRenewal {
  /** Read before the first transmission; the same for every retransmission. */
  readonly firstSentMs: MonotonicMs;
  /** If another thread has sent it: when its view and its exceptions were chosen, before that. */
  readonly madeMs?: MonotonicMs;
  readonly asOf: Revision;
  readonly except: readonly KeyspaceSpan[];
  /** This incarnation's ranges by id, for a program's own sender. It may show later changes. */
  readonly view: ReadonlyMap<string, RangeRecord>;
}

/** `number`: of the hold whose epoch was made durable; undefined: whichever is there. */
export interface AcceptedHold extends RangeEpoch {
  readonly number?: number;
}

/** Everything that changes what is held. Each carries a reading of the process's clock. */
export type LeaseInput = { readonly nowMs: MonotonicMs } &
  /** Also continues work that was too large for one step. */
  (
    | { readonly kind: "clock" }
    /** A whole frame of the watch by node id, of this group. */
    | { readonly kind: "frame"; readonly frame: WatchFrame }
    | { readonly kind: "sessionOpened"; readonly durations: readonly LeaseDuration[] }
    /** The service says that the session is over: so is every lease under it. */
    | { readonly kind: "sessionEnded" }
    /** Accept of these epochs has committed. */
    | { readonly kind: "accepted"; readonly ranges: readonly AcceptedHold[] }
    /** This node does not remember what it must hold of them (law 17). */
    | { readonly kind: "distrusted"; readonly ranges: readonly RangeEpoch[] }
    /** It is not ours under this epoch. Without a revision, the view may bring it back. */
    | { readonly kind: "refused"; readonly range: RangeEpoch; readonly revision?: Revision }
    | { readonly kind: "renewed"; readonly sent: SentRenewal; readonly answer: RenewAnswer }
    /** A renewal has failed: nobody has answered it, or somebody has, with a refusal. */
    | { readonly kind: "notRenewed"; readonly isAway: boolean }
    /** To be given up: nothing new is admitted, what was admitted may end. */
    | { readonly kind: "givingUp"; readonly rangeIds: readonly string[] }
    /** Given up here, before the directory is told. */
    | { readonly kind: "released"; readonly rangeIds: readonly string[] }
    /** What was admitted has ended, or its time is up: these close for their hand-overs. */
    | { readonly kind: "drained"; readonly ranges: readonly AskedRange[] }
    /** The directory has given them to their successors. */
    | {
        readonly kind: "handedOver";
        readonly ranges: readonly AskedRange[];
        readonly revision: Revision;
      }
    /** The directory has not, and never will for these requests: served again. */
    | { readonly kind: "handOverRefused"; readonly ranges: readonly AskedRange[] }
  );

/** An input before its clock reading; of each member, so that the union stays one. */
export type TimelessLeaseInput = WithoutTime<LeaseInput>;
type WithoutTime<Input> = Input extends unknown ? Omit<Input, "nowMs"> : never;

/** What an input has changed. */
export type LeaseEvent =
  | { readonly kind: "granted"; readonly hold: Hold }
  | { readonly kind: "accepted"; readonly hold: Hold }
  /** Served from now on; `again`: after a lapse or a hand-over that only happened here. */
  | { readonly kind: "held"; readonly hold: Hold; readonly again: boolean }
  /** Asked to hand over: there may be nothing to drain, if it is not served. */
  | { readonly kind: "handOverAsked"; readonly hold: Hold }
  /** By a split or a merge: served on as before. */
  | ({ readonly kind: "reshaped" } & Reshaping)
  /** Other bounds are wished of us. */
  | { readonly kind: "boundsWished"; readonly hold: Hold }
  | { readonly kind: "draining"; readonly hold: Hold }
  | { readonly kind: "extended"; readonly leases: readonly SharedLease[] }
  /** The record was replaced under the same epoch, for example because its replicas changed. */
  | { readonly kind: "updated"; readonly hold: Hold }
  | { readonly kind: "suspect"; readonly hold: Hold }
  /** The lease is over here, and it is served on: the directory is away (law 14). */
  | { readonly kind: "affine"; readonly hold: Hold }
  | { readonly kind: "expired"; readonly hold: Hold }
  /** The deadline of a closed or merged hold has passed. It may be reported more than once. */
  | { readonly kind: "leaseOver"; readonly hold: Hold }
  | { readonly kind: "ended"; readonly hold: Hold; readonly why: EndCause };
