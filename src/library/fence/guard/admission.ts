/**
 * What the guard has admitted (law 15): asked again before its result leaves, and counted until it
 * is finished, because a range that is handed over waits for it.
 *
 * An admission is of a key, not of a range id: whatever the range becomes meanwhile, it holds as
 * long as this process has held the key without a break.
 */

import { tokenOf } from "../lineage/generation-ids.ts";
import type { Epoch } from "../../../common/base/brands.ts";
import { type Bytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import type { Span } from "../../../common/base/span.ts";
import { localRefusal } from "../../client/errors.ts";
import type { Clock } from "../../client/ports.ts";
import type { Descriptor, Refusal } from "../../../common/wire/api.ts";
import { type Hold, isBeforeEnd, isHolding } from "../leases/hold.ts";
import type { LeaseKeeper } from "../leases/lease.ts";
import type { HoldWork } from "../leases/work.ts";

/** One admitted request. */
export interface Admission {
  readonly descriptor: Descriptor;
  readonly epoch: Epoch;
  /** The token to pass to a store behind this process, which rejects writes under stale epochs. */
  fenceToken(): FenceToken;
  /**
   * Call this before the result leaves the process. It fails with UNCERTAIN if the node has not
   * held the lease continuously since the admission: the request may have been applied, and its
   * result must not be reported as a success.
   */
  assertStillHeld(): Result<undefined, Refusal>;
  /**
   * Call this when the request is over: its result was sent or discarded. A hand-over of the range
   * waits for it, for a limited time. Further calls do nothing.
   */
  finish(): void;
}

/** A fencing token: the span and epoch of the range under which a write is made. */
export interface FenceToken {
  readonly keyspace: string;
  readonly span: Span;
  readonly epoch: Epoch;
  /** Data written under an epoch up to this one belongs to a deleted keyspace of the same name. */
  readonly epochFloor?: Epoch | undefined;
  /** The cluster that issued the epoch. The epochs of different clusters are unrelated. */
  readonly clusterId?: string | undefined;
  /** After a restore, its random id. Two restores into one generation issue the same epochs. */
  readonly generationId?: string | undefined;
}

/**
 * One request for several keys, admitted as a whole. It is valid while all its parts are: if one of
 * the ranges is handed over or lost, the whole admission ends. A split does not end it.
 */
export interface JointAdmission extends Pick<Admission, "assertStillHeld" | "finish"> {
  /** In the order of the requests. */
  readonly parts: readonly Admission[];
  /** One for each range. */
  fenceTokens(): readonly FenceToken[];
}

/** One group, as far as the guard looks at it. */
export interface GuardedGroup {
  readonly keeper: LeaseKeeper;
}

/** By what it is judged whether something is still held. */
export interface HeldWorld {
  readonly clock: Clock;
  readonly client: Pick<FenceToken, "clusterId">;
  /** False once the seat has stopped: nothing is served any more. */
  isOpen(): boolean;
  /**
   * To be called before a hold is taken for lost: this thread may have been too busy to be told
   * that it was renewed. Whether anything was told now.
   */
  catchUp(): boolean;
}

const STILL_HELD: Result<undefined, never> = ok(undefined);

/** May be begun again once it is finished, so that admitting allocates nothing. */
export class GuardAdmission implements Admission {
  /** Itself, as the guard answers it. */
  readonly accepted: Result<GuardAdmission, never> = ok(this);
  readonly #world: HeldWorld;
  #group: GuardedGroup;
  #hold: Hold;
  #key: Bytes = EMPTY_BYTES;
  /** The keeper's last number then. */
  #begunAt = 0;
  /** undefined: finished. */
  #work: HoldWork | undefined;

  constructor(world: HeldWorld, group: GuardedGroup, hold: Hold) {
    this.#world = world;
    this.#group = group;
    this.#hold = hold;
  }

  get isFinished(): boolean {
    return this.#work === undefined;
  }

  get descriptor(): Descriptor {
    return this.#hold.descriptor;
  }

  get epoch(): Epoch {
    return this.#hold.epoch;
  }

  begin(group: GuardedGroup, hold: Hold, key: Bytes): this {
    this.#group = group;
    this.#hold = hold;
    this.#key = key;
    this.#begunAt = group.keeper.lastNumber;
    this.#work = hold.work.begin();
    return this;
  }

  fenceToken(): FenceToken {
    const { keyspace, span, template } = this.#hold;
    const { epochFloor } = template;
    const token = tokenOf(this.#world.client, { keyspace, span, epoch: this.epoch });
    return epochFloor === undefined ? token : { ...token, epochFloor };
  }

  assertStillHeld(): Result<undefined, Refusal> {
    if (this.#isHeld() || (this.#world.catchUp() && this.#isHeld())) return STILL_HELD;
    const { epoch } = this.#hold;
    const { rangeId } = this.descriptor;
    const message =
      `the lease on range ${rangeId} ended during the request, which may have been applied; ` +
      "retry it with the same operation id";
    const metadata = { rangeId, epoch: String(epoch), currentEpoch: String(epoch) };
    return failed(localRefusal("UNCERTAIN", message, { metadata }));
  }

  #isHeld(): boolean {
    const present = this.#group.keeper.findAgain(this.#hold, this.#key);
    if (present === undefined || present.unbrokenSince > this.#begunAt) return false;
    if (!this.#world.isOpen()) return false;
    const { clock } = this.#world;
    const isEnding = present.kind === "draining";
    const isServed = present.kind === "held" || present.kind === "suspect";
    if ((isServed || isEnding) && isBeforeEnd(present, clock)) return true;
    return isHolding(present, clock.nowMs());
  }

  finish(): void {
    const work = this.#work;
    this.#work = undefined;
    work?.end();
  }
}

export class JoinedAdmissions implements JointAdmission {
  readonly parts: readonly Admission[];

  constructor(parts: readonly Admission[]) {
    this.parts = parts;
  }

  fenceTokens(): readonly FenceToken[] {
    const byRange = new Map(this.parts.map((part) => [part.descriptor.rangeId, part]));
    return [...byRange.values()].map((part) => part.fenceToken());
  }

  assertStillHeld(): Result<undefined, Refusal> {
    for (const part of this.parts) {
      const held = part.assertStillHeld();
      if (!held.ok) return held;
    }
    return STILL_HELD;
  }

  finish(): void {
    for (const part of this.parts) part.finish();
  }
}
