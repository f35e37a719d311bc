/**
 * A range as the application is given it, from `acquired` until `lost`, and its abort signal. The
 * signal of a range that was split or merged still aborts when any of its keys is lost.
 */

import { setMaxListeners } from "node:events";
import type { Epoch } from "../../../common/base/brands.ts";
import type { Span } from "../../../common/base/span.ts";
import type { FenceToken } from "../../fence/guard/admission.ts";
import type { OwnedRange } from "../../fence/participant.ts";
import { overwrite } from "../request.ts";

type RangeFacts = Omit<OwnedRange, "signal" | "fenceToken">;

class LeaseSignal {
  isLost = false;
  /** A listener has read the signal, and may have tied work to it that only `acquired` restarts. */
  isWatched = false;
  /** The signals of the ranges that this one was split or merged from. */
  #earlier: Set<LeaseSignal> | undefined;
  /** The present ranges that were split or merged from this one. */
  #heirs: Set<LeasedRange> | undefined;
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
    for (const lease of this.#withEarlier()) {
      lease.isLost = true;
      // The application's abort listeners must not run inside a step of the seat.
      if (lease.#controller !== undefined) queueMicrotask(() => lease.#abort());
    }
  }

  /** Whether a listener may have seen the signal abort. */
  get wasSeenLost(): boolean {
    return this.isLost && this.#withEarlier().some(({ isWatched }) => isWatched);
  }

  /** Makes `heir` abort a part's signal too, and those of the part's own parts that are in use. */
  passOn(part: LeasedRange, heir: LeasedRange, isBusy: boolean): void {
    const next = LeasedRange.leaseOf(heir);
    for (const lease of this.#withEarlier()) {
      lease.#heirs?.delete(part);
      const isInUse = lease === this || lease.isWatched || isBusy;
      if (!isInUse || lease.isLost) continue;
      (lease.#heirs ??= new Set()).add(heir);
      (next.#earlier ??= new Set()).add(lease);
    }
  }

  /** The ranges whose only signal, as far as the listeners know, has aborted with this one. */
  takeOrphans(): LeasedRange[] {
    return this.#withEarlier().flatMap((lease) => {
      const heirs = lease.isWatched ? [...(lease.#heirs ?? [])] : [];
      lease.#heirs = undefined;
      return heirs.filter((heir) => !LeasedRange.leaseOf(heir).isWatched);
    });
  }

  #withEarlier(): LeaseSignal[] {
    return [this, ...(this.#earlier ?? [])];
  }

  #abort(): void {
    this.#controller?.abort(new DOMException("the lease on the range was lost", "AbortError"));
  }
}

/**
 * The two getters are not enumerable, so a range can be logged or sent to another thread. The
 * node's own functions are static, so that the application does not see them.
 */
export class LeasedRange implements OwnedRange {
  readonly keyspace: string;
  readonly rangeId: string;
  readonly span: Span;
  readonly epoch: Epoch;
  readonly epochFloor: number;
  readonly #clusterId: string | undefined;
  /** Made when it is first needed, because a node may hold 500,000 ranges. */
  #lease: LeaseSignal | undefined;

  constructor(facts: RangeFacts, clusterId: string | undefined) {
    this.keyspace = facts.keyspace;
    this.rangeId = facts.rangeId;
    this.span = facts.span;
    this.epoch = facts.epoch;
    this.epochFloor = facts.epochFloor;
    this.#clusterId = clusterId;
  }

  static leaseOf(range: LeasedRange): LeaseSignal {
    return (range.#lease ??= new LeaseSignal());
  }

  /** Replaces an aborted signal that no listener has seen. Returns false if one may have. */
  static regain(range: LeasedRange): boolean {
    if (range.#lease?.wasSeenLost === true) return false;
    if (range.#lease?.isLost === true) range.#lease = undefined;
    return true;
  }

  /** Some of the range's keys, for a `lost` event. */
  static part(range: LeasedRange, span: Span): LeasedRange {
    const { epoch, epochFloor, keyspace, rangeId } = range;
    const part = new LeasedRange({ keyspace, rangeId, span, epoch, epochFloor }, range.#clusterId);
    part.#lease = LeasedRange.leaseOf(range);
    return part;
  }

  get signal(): AbortSignal {
    const lease = LeasedRange.leaseOf(this);
    lease.isWatched = true;
    return lease.signal;
  }

  set signal(own: AbortSignal) {
    overwrite(this, "signal", own);
  }

  get fenceToken(): FenceToken {
    const { epoch, keyspace, span } = this;
    const [clusterId, epochFloor] = [this.#clusterId, this.epochFloor as Epoch];
    return { keyspace, span, epoch, clusterId, ...(epochFloor > 0 && { epochFloor }) };
  }

  set fenceToken(own: FenceToken) {
    overwrite(this, "fenceToken", own);
  }
}
