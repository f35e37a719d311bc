/**
 * One range held under one epoch by this incarnation: states and deadlines (laws 10 and 12).
 *   granted   seen as ours; not accepted, or without a deadline yet: not served
 *   held      accepted, deadline ahead: served
 *   suspect   as held, but two renewals are overdue: served, time to shed long requests
 *   draining  to be handed over or given up: nothing new is admitted, what was admitted may end
 *   closed    drained, or out of time: nothing is made of it any more, while it is given up
 *   affine    past its deadline, the directory being away, in an affinity keyspace: still served
 *   expired   the deadline has passed here; the service may still hold the lease for us: not served
 *   untrusted this node does not remember its data (law 17): never served, and given up
 *   ended     over at the service, or given up: never served again under this epoch
 */

import type { Epoch, MonotonicMs, Revision } from "../../../common/base/brands.ts";
import type { Span } from "../../../common/base/span.ts";
import type { Clock } from "../../client/ports.ts";
import type { Descriptor, RangeRecord } from "../../../common/wire/api.ts";
import { type CompactRecord, expandDescriptor, expandRecord } from "./compact-record.ts";
import { isRunning, phaseAt, type SharedLease } from "./shared-lease.ts";
import { HoldWork } from "./work.ts";

export type HoldKind =
  | ("granted" | "held" | "suspect" | "draining")
  | ("closed" | "affine" | "expired" | "untrusted" | "ended");

/** Why a lease ended. */
export type EndCause =
  | ("released" | "expired" | "successor" | "sessionEnded")
  | ("refused" | "handedOver" | "untrusted");

/** Holds that took the place of others. */
export interface Reshaping {
  readonly before: readonly Hold[];
  readonly after: readonly Hold[];
}

/** The owner was asked to give the range up to a successor (law 12). */
export interface AskedHandOver {
  /** Names the request. */
  readonly revision: Revision;
  readonly successorId: string;
  /** The guard is closed, and the directory may be told. */
  readonly isDrained: boolean;
}

/** A range that is to be handed over, as the request for it names it. */
export interface AskedRange {
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly revision: Revision;
}

/** Where a hold stands. Equal states are one object, unless a hand-over has been asked for. */
export interface HoldState {
  /** As of the last input; {@link holdKindAt} says what it is now. */
  readonly kind: HoldKind;
  /** Accept of this epoch has committed, its high-water being durable here. */
  readonly accepted: boolean;
  readonly handOver: AskedHandOver | undefined;
  /** Requests for a hand-over up to this one are over: taken back, or refused. */
  readonly handOversOver: Revision;
  /** By this process itself; never taken back. */
  readonly isGivenUp: boolean;
  /** Its data are not here, or of an earlier day; never taken back. */
  readonly isUntrusted: boolean;
  /** All of its keys were served here until a merge gave them a larger epoch: the data are here. */
  readonly isKept: boolean;
}

/** By kind, and then by the four flags as bits. */
const SHARED_STATES = new Map<HoldKind, HoldState[]>();
const GRANTED: HoldState = {
  kind: "granted",
  accepted: false,
  handOver: undefined,
  handOversOver: 0 as Revision,
  isGivenUp: false,
  isUntrusted: false,
  isKept: false,
};

/** A hold without a break has one number, and what was admitted to it is counted together. */
export type HoldRun = Pick<Hold, "number" | "unbrokenSince"> & {
  readonly work?: HoldWork | undefined;
};

/**
 * One version of a hold, which never changes: `with` makes the next one. Each field costs eight
 * bytes for every range of a node.
 */
export class Hold implements CompactRecord {
  readonly rangeId: string;
  readonly span: Span;
  readonly epoch: Epoch;
  readonly descriptorRevision: Revision;
  readonly acceptedEpoch: Epoch;
  readonly template: RangeRecord;
  /** The node's record of the range. It outlasts a lapse, and a split or merge makes a new one. */
  readonly entry: object | undefined;
  /** Counts this process's holds: a new one after each lapse, and with other bounds. */
  readonly number: number;
  /** The keys were all held without a break since the hold with this number was new. */
  readonly unbrokenSince: number;
  /** Changes in place, and only belongs to the newest version of this hold. */
  readonly lease: SharedLease;
  readonly state: HoldState;
  #work: HoldWork | undefined;

  /** Without a state, it is the hold of a range that has just been seen as ours. */
  constructor(
    record: CompactRecord,
    run: HoldRun,
    lease: SharedLease,
    entry: object | undefined,
    state: HoldState = GRANTED,
  ) {
    this.rangeId = record.rangeId;
    this.span = record.span;
    this.epoch = record.epoch;
    this.descriptorRevision = record.descriptorRevision;
    this.acceptedEpoch = record.acceptedEpoch;
    this.template = record.template;
    this.entry = entry;
    this.number = run.number;
    this.#work = run.work;
    this.unbrokenSince = run.unbrokenSince;
    this.lease = lease;
    this.state = state;
  }

  /** The newest record seen under this epoch. A read may make a new object. */
  get record(): RangeRecord {
    return expandRecord(this);
  }

  /**
   * What was admitted under this number. It is made when it is first read and passes to later
   * versions, so read it from the newest version only.
   */
  get work(): HoldWork {
    return (this.#work ??= new HoldWork());
  }

  get descriptor(): Descriptor {
    return expandDescriptor(this);
  }

  get keyspace(): string {
    return this.template.descriptor.keyspace;
  }

  get kind(): HoldKind {
    return this.state.kind;
  }

  get accepted(): boolean {
    return this.state.accepted;
  }

  get handOver(): AskedHandOver | undefined {
    return this.state.handOver;
  }

  get isGivenUp(): boolean {
    return this.state.isGivenUp;
  }

  get isUntrusted(): boolean {
    return this.state.isUntrusted;
  }

  get isKept(): boolean {
    return this.state.isKept;
  }

  /** Makes the next version, with another lease and perhaps another record. */
  with(lease: SharedLease, record: CompactRecord = this): Hold {
    return new Hold(record, this.#run(), lease, this.entry, this.state);
  }

  /** The same with another state. After a lapse, pass a new `run`, so that requests count anew. */
  withState(changes: Partial<HoldState>, run: HoldRun = this.#run()): Hold {
    return new Hold(this, run, this.lease, this.entry, shared({ ...this.state, ...changes }));
  }

  #run(): HoldRun {
    return { number: this.number, unbrokenSince: this.unbrokenSince, work: this.#work };
  }
}

function shared(state: HoldState): HoldState {
  if (state.handOver !== undefined || state.handOversOver > 0) return state;
  const { accepted, isGivenUp, isKept, isUntrusted, kind } = state;
  let states = SHARED_STATES.get(kind);
  if (states === undefined) SHARED_STATES.set(kind, (states = []));
  const flags = (accepted ? 1 : 0) + (isGivenUp ? 2 : 0) + (isUntrusted ? 4 : 0) + (isKept ? 8 : 0);
  return (states[flags] ??= state);
}

export type AskedHold = Hold & { readonly handOver: AskedHandOver };

export function isAsked(hold: Hold): hold is AskedHold {
  return hold.handOver !== undefined;
}

/** What a hold is at a moment. Time alone leads from held or draining over suspect to expired. */
export function holdKindAt(hold: Hold, nowMs: MonotonicMs): HoldKind {
  const phase = phaseAt(hold.lease, nowMs);
  if (hold.kind === "ended" || phase === "ended") return "ended";
  if (hold.isUntrusted) return "untrusted";
  if (hold.handOver?.isDrained === true) return "closed";
  if (!hold.accepted || phase === "granted") return "granted";
  if (hold.handOver === undefined && !hold.isGivenUp) return phase;
  return phase === "held" || phase === "suspect" ? "draining" : "expired";
}

/**
 * Whether a hold is still what it was at the last input, as most are that a guard asks about: time
 * alone changes one that is served or drains only by its end. The clock is read here, because a
 * number that is handed on may be allocated.
 */
export function isBeforeEnd(
  { lease: { deadlineMs } }: Hold,
  clock: Clock & { isBefore?(deadlineMs: MonotonicMs): boolean },
): boolean {
  if (deadlineMs === undefined) return false;
  return clock.isBefore?.(deadlineMs) ?? clock.nowMs() < deadlineMs;
}

/** A closed or merged hold never becomes "expired", but the application may still be using it. */
export function hasOutlivedLease(hold: Hold, kind: HoldKind, nowMs: MonotonicMs): boolean {
  const isInUse = kind === "closed" || (kind === "granted" && hold.isKept);
  return isInUse && hold.entry !== undefined && !isRunning(phaseAt(hold.lease, nowMs));
}

/** Whether a request may be admitted at this moment (law 6). */
export function isServable(hold: Hold, nowMs: MonotonicMs): boolean {
  return isRunning(holdKindAt(hold, nowMs));
}

/** Whether what was admitted may end at this moment, and its result leave. */
export function isHolding(hold: Hold, nowMs: MonotonicMs): boolean {
  return isServable(hold, nowMs) || holdKindAt(hold, nowMs) === "draining";
}

/**
 * The hold after a record of it, as of a revision: asked to hand over by a newer request, or, if
 * the guard has not closed for it yet, no longer asked.
 */
export function withAsked(hold: Hold, record: RangeRecord, asOf: Revision): Hold {
  const { handOver, handOversOver } = hold.state;
  const { handOverRevision: revision, successor } = record;
  if (revision > (handOver?.revision ?? handOversOver) && successor !== undefined) {
    const isDrained = handOver?.isDrained === true;
    return hold.withState({ handOver: { revision, successorId: successor.nodeId, isDrained } });
  }
  const isTakenBack =
    handOver !== undefined &&
    !handOver.isDrained &&
    asOf >= handOver.revision &&
    revision !== handOver.revision;
  return isTakenBack
    ? hold.withState({ handOver: undefined, handOversOver: handOver.revision })
    : hold;
}
