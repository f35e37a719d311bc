/**
 * One range, from the moment that a node holds it until it is lost, split or merged: what the
 * application is given of it, and what the node knows about the application's use of it.
 */

import { setMaxListeners } from "node:events";
import type { Epoch } from "../../../base/brands.ts";
import type { Span } from "../../../base/span.ts";
import type { FenceToken } from "../../../fence/guard/admission.ts";
import type { EventRange } from "../../../fence/seat-events.ts";
import { overwrite } from "../request.ts";
import { RunningRequests } from "./running-requests.ts";

/** A range that a storage node or a worker owns. */
export interface OwnedRange {
  readonly keyspace: string;
  readonly rangeId: string;
  /** In a hash keyspace the bounds are positions, not keys. */
  readonly span: Span;
  readonly epoch: Epoch;
  /**
   * Data written under an epoch up to this one belongs to a deleted keyspace of the same name, and
   * must be ignored or dropped. It is constant for the life of a keyspace, and usually 0.
   */
  readonly epochFloor: number;
  /** Aborts as soon as this node loses the lease on any key of `span`. */
  readonly signal: AbortSignal;
  /** Pass it to the store behind this node, which must reject an epoch older than it has seen. */
  readonly fenceToken: FenceToken;
}

export type RangeFacts = Omit<EventRange, "group">;

/** Why the application cannot use a range yet. `why` undefined: it has not failed for good. */
export interface Setback {
  readonly why: string | undefined;
}

/** An abort signal that costs nothing until it is read, because a node may hold 500,000 ranges. */
class LeaseSignal {
  isLost = false;
  /** A listener has read the signal, and may have tied work to it that only `acquired` restarts. */
  isWatched = false;
  /** The present ranges that were split or merged from this one. */
  heirs: Set<HeldRange> | undefined;
  #controller: AbortController | undefined;

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      // Every running request of the range may listen.
      setMaxListeners(Infinity, this.#controller.signal);
      if (this.isLost) this.#abort();
    }
    return this.#controller.signal;
  }

  lose(): void {
    this.isLost = true;
    // The application's abort listeners must not run inside a step of the seat.
    if (this.#controller !== undefined) queueMicrotask(() => this.#abort());
  }

  #abort(): void {
    this.#controller?.abort(new DOMException("the lease on the range was lost", "AbortError"));
  }
}

/** The two getters are not enumerable, so a range can be logged or sent to another thread. */
class Range implements OwnedRange {
  readonly keyspace: string;
  readonly rangeId: string;
  readonly span: Span;
  readonly epoch: Epoch;
  readonly epochFloor: Epoch;
  readonly #held: HeldRange;

  constructor(facts: RangeFacts, held: HeldRange) {
    this.keyspace = facts.keyspace;
    this.rangeId = facts.rangeId;
    this.span = facts.span;
    this.epoch = facts.epoch;
    this.epochFloor = facts.epochFloor ?? (0 as Epoch);
    this.#held = held;
  }

  get signal(): AbortSignal {
    return this.#held.watchLease();
  }

  set signal(own: AbortSignal) {
    overwrite(this, "signal", own);
  }

  set fenceToken(own: FenceToken) {
    overwrite(this, "fenceToken", own);
  }

  get fenceToken(): FenceToken {
    const { epoch, epochFloor, keyspace, span } = this;
    const { clusterId } = this.#held;
    return { keyspace, span, epoch, clusterId, ...(epochFloor > 0 && { epochFloor }) };
  }
}

export class HeldRange {
  readonly range: OwnedRange & RangeFacts;
  readonly clusterId: string | undefined;
  /** Resolves when its listeners are done, with whether they were called. */
  announced: Promise<boolean> = NOT_ANNOUNCED;
  isReady = false;
  /** `acquired` has succeeded for some of its keys, so the application may have state to flush. */
  isPrepared = false;
  /** The latest `acquired` has failed, or its worker has. */
  setback: Setback | undefined;
  /** Why `isHealthy` has failed at the last probe. */
  sickness: string | undefined;
  /** A request was turned away because the listeners had not finished. */
  isWanted = false;
  /** New operations are turned away while this is above 0. */
  pauseCount = 0;
  /** Cancels the timer that ends the range in states in which the seat reports no expiry. */
  keep: (() => void) | undefined;
  isHandingOver = false;
  /** Waits, for a limited time, for the `releasing` listeners that are still running. */
  released: (() => Promise<unknown>) | undefined;
  #lease = new LeaseSignal();
  /** Those of the ranges that this one was split or merged from. */
  #earlier: readonly LeaseSignal[] | undefined;
  #requests: RunningRequests | undefined;

  constructor(facts: RangeFacts, clusterId: string | undefined, parts?: readonly HeldRange[]) {
    this.clusterId = clusterId;
    this.range = new Range(facts, this);
    if (parts === undefined) return;
    const inUse = parts.flatMap((part) =>
      part
        .#leases()
        .filter(
          (one) =>
            one === part.#lease ||
            one.isWatched ||
            !part.isIdle ||
            part.requests.hasStreams ||
            !part.isReady,
        ),
    );
    this.#earlier = [...new Set(inUse)].filter(({ isLost }) => !isLost);
    for (const lease of this.#earlier) {
      (lease.heirs ??= new Set()).add(this);
      for (const part of parts) lease.heirs.delete(part);
    }
    this.requests.adopt(parts.map(({ requests }) => requests), facts.span);
    this.isPrepared = parts.some(({ isPrepared }) => isPrepared);
  }

  get requests(): RunningRequests {
    return (this.#requests ??= new RunningRequests());
  }

  get isIdle(): boolean {
    return this.#requests?.isIdle !== false;
  }

  /** For handlers, whose work a client starts again. */
  get signal(): AbortSignal {
    return this.#lease.signal;
  }

  watchLease(): AbortSignal {
    this.#lease.isWatched = true;
    return this.#lease.signal;
  }

  loseLease(): void {
    this.#requests?.cutStreams();
    for (const lease of this.#leases()) lease.lose();
  }

  /**
   * The seat serves the range again. False: the application has seen it end, and must start anew.
   */
  regainLease(): boolean {
    if (!this.#lease.isLost) return true;
    if (this.#leases().some(({ isWatched }) => isWatched)) return false;
    [this.#lease, this.#earlier] = [new LeaseSignal(), undefined];
    return true;
  }

  /** The ranges whose only signal, as far as the listeners know, has aborted with this one's. */
  takeOrphans(): HeldRange[] {
    return this.#leases().flatMap((lease) => {
      const heirs = lease.isWatched ? [...(lease.heirs ?? [])] : [];
      lease.heirs = undefined;
      return heirs.filter((heir) => heir !== this && !heir.#lease.isWatched);
    });
  }

  /** Some of its keys, for a `lost` event. */
  part(span: Span): OwnedRange {
    return new Range({ ...this.range, span }, this);
  }

  #leases(): readonly LeaseSignal[] {
    return [this.#lease, ...(this.#earlier ?? [])];
  }
}

const NOT_ANNOUNCED = Promise.resolve(false);
