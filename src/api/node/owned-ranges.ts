/**
 * The ranges that a storage node serves, as its application sees them. It turns the seat's events
 * into `acquired`, `lost` and `reshaped`, and keeps requests out of a range until the listeners
 * for it have finished. Listeners for the same keys run in the order of their events.
 */

import type { Epoch } from "../../base/brands.ts";
import { compareBytes } from "../../base/bytes.ts";
import { compareEndKeys, type Span, spansOverlap } from "../../base/span.ts";
import type { Timers } from "../../client/ports.ts";
import { sleep } from "../../client/wait.ts";
import { nextTurn } from "../../fence/group/group-context.ts";
import type { EventRange, SeatEvent } from "../../fence/seat-events.ts";
import type { KnownKeyspaces } from "./known-keyspaces.ts";
import { PendingLosses } from "./pending-losses.ts";

const LISTENER_RETRY_MS = 1_000;
/** The ranges that a stopping node reports as lost in one turn of the event loop. */
const LOSSES_PER_TURN = 2_000;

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
}

export interface NodeEvents {
  /**
   * This node owns the range now. Requests for it wait until the promises that the listeners
   * return have resolved. If a listener fails, all are called again a second later.
   */
  acquired: [range: OwnedRange];
  /** No more requests for the range are admitted. Another node may be serving it already. */
  lost: [range: OwnedRange];
  /** Owned ranges were split or merged. No key changed its owner. */
  reshaped: [change: { readonly before: OwnedRange[]; readonly after: OwnedRange[] }];
  /**
   * A handler or listener failed, or the node gave up a range because it does not trust its data.
   * The node keeps running. Default: `process.emitWarning`.
   */
  warning: [error: Error];
  /** The last event. It has an error if the node did not stop by `leave` or `abandon`. */
  stopped: [error: Error | undefined];
}

export interface OwnedRangesParts {
  readonly keyspaces: Pick<KnownKeyspaces, "refresh" | "whenFresh">;
  readonly timers: Timers;
  readonly stopped: AbortSignal;
  /** Calls the listeners and waits for them. Returns false if one failed. */
  readonly notify: <Name extends keyof NodeEvents>(
    name: Name,
    ...args: NodeEvents[Name]
  ) => Promise<boolean>;
}

interface Entry {
  readonly range: OwnedRange;
  /** Resolves when its listeners are done, with whether they were called. */
  announced: Promise<boolean>;
  isReady: boolean;
  isLost: boolean;
  /** Set while it is being handed over. Cancels the timer that ends it if no answer comes. */
  keep?: (() => void) | undefined;
}

export class OwnedRanges {
  readonly #parts: OwnedRangesParts;
  #entries = new Map<string, Entry>();
  readonly #losing = new PendingLosses();
  #stopping: Promise<void> | undefined;

  constructor(parts: OwnedRangesParts) {
    this.#parts = parts;
  }

  isReady(rangeId: string): boolean {
    return this.#entries.get(rangeId)?.isReady === true;
  }

  list(): OwnedRange[] {
    return [...this.#entries.values()].flatMap(({ isReady, range }) => (isReady ? [range] : []));
  }

  /** Resolves when the `lost` listeners for all events so far have finished. */
  async whenIdle(): Promise<void> {
    await this.#stopping;
    await this.#losing.all();
  }

  /** Runs inside the seat's step, so the listeners are only ever called later. */
  onEvent(event: SeatEvent): void {
    if (event.kind === "granted") this.#parts.keyspaces.refresh();
    else if (event.kind === "held") this.#acquire(toRange(event));
    else if (event.kind === "handingOver") this.#loseWithin(event.rangeId, event.remainingMs);
    else if (event.kind === "expired" || event.kind === "ended") this.#lose(event.rangeId);
    else if (event.kind === "reshaped") this.#reshape(event.before, event.after);
    else if (event.kind === "stopped") this.#stopping = this.#loseAll();
  }

  #acquire(range: OwnedRange): void {
    // A hand-over that was withdrawn, or a merge, ends with "held" although nothing was lost.
    const known = this.#entries.get(range.rangeId);
    if (known !== undefined) {
      known.keep?.();
      known.keep = undefined;
      return;
    }
    const { keyspaces, stopped } = this.#parts;
    const fresh = keyspaces.whenFresh();
    const earlier = this.#losing.overlapping(range);
    this.#add(range, async (entry) => {
      await (earlier.length === 0 ? fresh : Promise.all([fresh, ...earlier]));
      if (stopped.aborted) return false;
      await this.#prepare(entry);
      return true;
    });
  }

  /** Calls `acquired` until it succeeds. After a split or merge, the new ranges take that over. */
  async #prepare(entry: Entry): Promise<void> {
    const { notify, stopped, timers } = this.#parts;
    while (!(await notify("acquired", entry.range))) {
      await sleep(timers, LISTENER_RETRY_MS, stopped);
      if (!this.#isCurrent(entry)) return;
    }
    entry.isReady = true;
  }

  #isCurrent(entry: Entry): boolean {
    return this.#entries.get(entry.range.rangeId) === entry && !this.#parts.stopped.aborted;
  }

  #add(range: OwnedRange, announce: (entry: Entry) => Promise<boolean>): void {
    const announced = Promise.resolve().then(() => announce(entry));
    const entry: Entry = { range, announced, isReady: false, isLost: false };
    this.#entries.set(range.rangeId, entry);
  }

  /** A drained range never expires in the seat, so a node that is cut off would hear no end. */
  #loseWithin(rangeId: string, leaseMs: number): void {
    const entry = this.#entries.get(rangeId);
    if (entry === undefined) return;
    entry.keep ??= this.#parts.timers.after(Math.max(0, leaseMs), () => this.#lose(rangeId));
  }

  #lose(rangeId: string): void {
    const entry = this.#entries.get(rangeId);
    if (entry === undefined) return;
    this.#entries.delete(rangeId);
    this.#end(entry);
  }

  async #loseAll(): Promise<void> {
    const entries = this.#entries;
    this.#entries = new Map();
    let count = 0;
    for (const entry of entries.values()) {
      this.#end(entry);
      if (++count % LOSSES_PER_TURN === 0) await nextTurn(this.#parts.timers);
    }
  }

  #end(entry: Entry): void {
    entry.keep?.();
    entry.isLost = true;
    this.#announceLoss(entry, entry.range);
  }

  #announceLoss({ announced }: Entry, range: OwnedRange): void {
    const done = announced.then(async (wasAnnounced) => {
      if (wasAnnounced) await this.#parts.notify("lost", range);
    });
    this.#losing.add(range, done);
  }

  /**
   * A new range continues the old ones only if all its parts were being served. Any other new range
   * gets a "held" event later, so the served keys that went into it count as lost until then.
   */
  #reshape(before: readonly EventRange[], after: readonly EventRange[]): void {
    for (const { rangeId } of before) if (this.#entries.get(rangeId)?.keep) this.#lose(rangeId);
    const parts = before.flatMap(({ rangeId }) => this.#entries.get(rangeId) ?? []);
    const unserved = before.filter(({ rangeId }) => !this.#entries.has(rangeId));
    const heirs = after.filter((heir) => !unserved.some((one) => overlap(one, heir))).map(toRange);
    for (const part of parts) {
      const { range } = part;
      this.#entries.delete(range.rangeId);
      const kept = heirs.filter((heir) => overlap(heir, range)).map(({ span }) => span);
      part.isLost = kept.length === 0;
      for (const span of subtract(range.span, kept)) this.#announceLoss(part, { ...range, span });
    }
    if (heirs.length === 0) return;
    const kept = parts.filter(({ isLost }) => !isLost);
    const change = { before: kept.map(({ range }) => range), after: heirs };
    const announced = Promise.all(kept.map((part) => part.announced)).then(async (were) => {
      if (!were.every(Boolean)) return false;
      await this.#parts.notify("reshaped", change);
      return true;
    });
    for (const heir of heirs) {
      this.#add(heir, async (entry) => {
        if (!(await announced)) return false;
        if (kept.every(({ isReady }) => isReady)) entry.isReady = true;
        else if (this.#isCurrent(entry)) await this.#prepare(entry);
        return true;
      });
    }
  }
}

function toRange({ epoch, epochFloor, keyspace, rangeId, span }: EventRange): OwnedRange {
  return { keyspace, rangeId, span, epoch, epochFloor: epochFloor ?? 0 };
}

function overlap(a: EventRange | OwnedRange, b: EventRange | OwnedRange): boolean {
  return a.keyspace === b.keyspace && spansOverlap(a.span, b.span);
}

/** What is left of a span without some disjoint spans, each of which overlaps it. */
function subtract(whole: Span, holes: readonly Span[]): Span[] {
  const rest: Span[] = [];
  let startKey = whole.startKey;
  for (const hole of holes.toSorted((a, b) => compareBytes(a.startKey, b.startKey))) {
    if (compareBytes(startKey, hole.startKey) < 0) rest.push({ startKey, endKey: hole.startKey });
    if (hole.endKey === undefined) return rest;
    startKey = hole.endKey;
  }
  if (compareEndKeys(startKey, whole.endKey) < 0) rest.push({ startKey, endKey: whole.endKey });
  return rest;
}
