/**
 * A range as the application is given it, from `acquired` until `lost`, and its abort signal. The
 * signal of a range that was split or merged still aborts when any of its keys is lost.
 *
 * Work that the application has tied to that signal then stops for the keys that stay, too. Their
 * ranges are called orphans here, and the node acquires them again. A signal is made at its first
 * read, so that read must make up for all that has happened since the range was replaced.
 */

import { type Issuer, tokenOf } from "../../fence/lineage/generation-ids.ts";
import { setMaxListeners } from "node:events";
import type { Epoch } from "../../../common/base/brands.ts";
import type { Span } from "../../../common/base/span.ts";
import type { RangeRecord } from "../../../common/wire/api.ts";
import type { FenceToken } from "../../fence/guard/admission.ts";
import type { OwnedRange } from "../../fence/participant.ts";
import { overwrite } from "../../request/context.ts";
import { preparedOf } from "./prepared.ts";

type RangeFacts = Omit<OwnedRange, "signal" | "fenceToken" | "prepared">;

interface Replacement {
  readonly heirs: readonly LeasedRange[];
  /** Has the application acquire an orphan again. */
  readonly reload: (orphan: LeasedRange) => void;
}

/**
 * What a split or merge has made of each range whose signal is unread. Only the application's own
 * reference to the old range keeps an entry alive, so a long series of changes leaves no garbage.
 */
const REPLACEMENTS = new WeakMap<LeasedRange, Replacement>();

class LeaseSignal {
  isLost = false;
  /** The application has stopped its work on the range, so the range must be acquired again. */
  isOrphan = false;
  /** A listener has read the signal, and may have tied work to it that only `acquired` restarts. */
  isWatched = false;
  /** The signals of the ranges that this one was split or merged from. */
  #earlier: Set<LeaseSignal> | undefined;
  /** The present ranges that were split or merged from this one. */
  #heirs: Set<LeasedRange> | undefined;
  #controller: AbortController | undefined;
  /** Its orphans have been taken, so no later range needs to follow it. */
  #hasEnded = false;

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
    const isSeen = ({ isOrphan, isWatched }: LeaseSignal): boolean => isOrphan || isWatched;
    return this.isLost && this.#withEarlier().some(isSeen);
  }

  /** Makes `heir` abort a part's signal too, and those of the part's own parts that are in use. */
  passOn(part: LeasedRange, heir: LeasedRange, isBusy: boolean): void {
    if (this.isOrphan) LeasedRange.leaseOf(heir).isOrphan = true;
    for (const lease of this.#withEarlier()) {
      lease.#heirs?.delete(part);
      const isInUse = lease === this || lease.isWatched || isBusy;
      if (isInUse && !lease.#hasEnded) lease.#follow(heir);
    }
  }

  /** The ranges whose only signal, as far as the listeners know, has aborted with this one. */
  takeOrphans(): LeasedRange[] {
    return this.#withEarlier().flatMap((lease) => lease.#takeOwnOrphans());
  }

  /** Gives the signal of a replaced range the state that it would have after an early read. */
  catchUp({ heirs, reload }: Replacement): void {
    const descendants = new Set(heirs);
    for (const range of descendants) {
      const lease = LeasedRange.leaseOf(range);
      const next = REPLACEMENTS.get(range)?.heirs ?? lease.#heirs;
      this.isLost ||= lease.isLost;
      if (next === undefined) this.#follow(range);
      for (const heir of next ?? []) descendants.add(heir);
    }
    if (!this.isLost) return;
    this.#abort();
    // A `reshaped` listener may read the new ranges' signals next, and then they are no orphans.
    queueMicrotask(() => this.#takeOwnOrphans().forEach(reload));
  }

  #follow(heir: LeasedRange): void {
    (this.#heirs ??= new Set()).add(heir);
    (LeasedRange.leaseOf(heir).#earlier ??= new Set()).add(this);
  }

  #takeOwnOrphans(): LeasedRange[] {
    const heirs = this.isWatched ? [...(this.#heirs ?? [])] : [];
    this.#heirs = undefined;
    this.#hasEnded = true;
    const orphans = heirs.filter((heir) => {
      const { isOrphan, isWatched } = LeasedRange.leaseOf(heir);
      return !isOrphan && !isWatched;
    });
    for (const orphan of orphans) LeasedRange.leaseOf(orphan).isOrphan = true;
    return orphans;
  }

  #withEarlier(): LeaseSignal[] {
    return [this, ...(this.#earlier ?? [])];
  }

  #abort(): void {
    this.#controller?.abort(new DOMException("the lease on the range was lost", "AbortError"));
  }
}

/**
 * The getters are not enumerable, so a range can be logged or sent to another thread. The
 * node's own functions are static, so that the application does not see them.
 */
export class LeasedRange implements OwnedRange {
  readonly keyspace: string;
  readonly rangeId: string;
  readonly span: Span;
  readonly epoch: Epoch;
  readonly epochFloor: number;
  readonly #issuer: Issuer;
  /** Made when it is first needed, because a node may hold 500,000 ranges. */
  #lease: LeaseSignal | undefined;

  constructor(facts: RangeFacts, issuer: Issuer) {
    this.keyspace = facts.keyspace;
    this.rangeId = facts.rangeId;
    this.span = facts.span;
    this.epoch = facts.epoch;
    this.epochFloor = facts.epochFloor;
    this.#issuer = issuer;
  }

  static of({ descriptor, epochFloor }: RangeRecord, issuer: Issuer): LeasedRange {
    const { epoch, keyspace, rangeId, span } = descriptor;
    const facts = { keyspace, rangeId, span, epoch, epochFloor: epochFloor ?? 0 };
    return new LeasedRange(facts, issuer);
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

  static isOrphan(range: LeasedRange): boolean {
    return range.#lease?.isOrphan === true;
  }

  /** Records the ranges that continue this one, in case its signal is first read later. */
  static noteReplacement(range: LeasedRange, replacement: Replacement): void {
    if (range.#lease?.isWatched !== true) REPLACEMENTS.set(range, replacement);
  }

  /** Some of the range's keys, for a `lost` event. */
  static part(range: LeasedRange, span: Span): LeasedRange {
    const { epoch, epochFloor, keyspace, rangeId } = range;
    const part = new LeasedRange({ keyspace, rangeId, span, epoch, epochFloor }, range.#issuer);
    LeasedRange.leaseOf(part).lose();
    return part;
  }

  get signal(): AbortSignal {
    const lease = LeasedRange.leaseOf(this);
    const replacement = lease.isWatched ? undefined : REPLACEMENTS.get(this);
    lease.isWatched = true;
    if (replacement !== undefined) {
      REPLACEMENTS.delete(this);
      lease.catchUp(replacement);
    }
    return lease.signal;
  }

  set signal(own: AbortSignal) {
    overwrite(this, "signal", own);
  }

  get fenceToken(): FenceToken {
    const { epoch, keyspace, span } = this;
    const token = tokenOf(this.#issuer, { keyspace, span, epoch });
    return this.epochFloor > 0 ? { ...token, epochFloor: this.epochFloor as Epoch } : token;
  }

  set fenceToken(own: FenceToken) {
    overwrite(this, "fenceToken", own);
  }

  get prepared(): unknown {
    return preparedOf(this);
  }

  set prepared(own: unknown) {
    overwrite(this, "prepared", own);
  }
}
