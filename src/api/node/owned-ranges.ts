/**
 * The ranges that a storage node serves, as its application sees them. It turns the seat's events
 * into those of `NodeEvents`, and keeps requests out of a range until the listeners
 * for it have finished. Listeners for the same keys run in the order of their events.
 */

import { compareBytes } from "../../base/bytes.ts";
import { compareEndKeys, type Span, spansOverlap } from "../../base/span.ts";
import { sleep } from "../../client/wait.ts";
import { nextTurn } from "../../fence/group/group-context.ts";
import type { EventRange, SeatEvent } from "../../fence/seat-events.ts";
import type { KnownKeyspaces } from "./known-keyspaces.ts";
import { Departures, type DeparturesParts } from "./life/departures.ts";
import { HeldRange, type OwnedRange, type RangeFacts } from "./life/held-range.ts";
import { PendingLosses } from "./pending-losses.ts";

const LISTENER_RETRY_MS = 1_000;
/** The ranges that a stopping node reports as lost in one turn of the event loop. */
const LOSSES_PER_TURN = 2_000;

/** The events of a storage node, each with the arguments of its listeners. */
export interface NodeEvents {
  /**
   * This node owns the range now. Requests for it wait until the promises that the listeners
   * return have resolved. If a listener fails, all are called again a second later, and the range
   * goes to another node if that keeps happening.
   */
  acquired: [range: OwnedRange];
  /**
   * The range is about to be handed over, and its requests have finished. The next owner waits for
   * the promises that the listeners return, for a limited time: see `drainMs`. `lost` always
   * follows.
   */
  releasing: [range: OwnedRange];
  /** No more requests for the range are admitted. Another node may be serving it already. */
  lost: [range: OwnedRange];
  /** Owned ranges were split or merged. No key changed its owner. */
  reshaped: [change: { readonly before: OwnedRange[]; readonly after: OwnedRange[] }];
  /**
   * A handler or listener failed, or the node gave up a range because it does not trust its data.
   * The node keeps running. Without a listener or a logger, it goes to `process.emitWarning`.
   */
  warning: [error: Error];
  /** The last event. It has an error if the node did not stop by `leave` or `abandon`. */
  stopped: [error: Error | undefined];
}

export interface OwnedRangesParts extends Omit<DeparturesParts, "notify" | "restart"> {
  readonly client?: { readonly clusterId: string | undefined };
  readonly keyspaces: Pick<KnownKeyspaces, "refresh" | "whenFresh">;
  /** Calls the listeners and waits for them. Returns the error of one that failed. */
  readonly notify: <Name extends keyof NodeEvents>(
    name: Name,
    ...args: NodeEvents[Name]
  ) => Promise<Error | undefined>;
  /** Runs the application's health check. */
  readonly probe: (held: HeldRange) => void;
  /** A range has become ready, or unready. */
  readonly onReadiness: (rangeId: string) => void;
}

export class OwnedRanges {
  readonly departures: Departures;
  /** The ids of the granted ranges that are not ready or have failed, each with the time since. */
  readonly unsettled: Map<string, number> = new Map();
  /** The node is releasing its last ranges, and starts nothing new. */
  isClosing = false;
  /** Some range has become ready while it was still owned. */
  hasPrepared = false;
  readonly #parts: OwnedRangesParts;
  #entries = new Map<string, HeldRange>();
  readonly #losing = new PendingLosses();
  #stopping: Promise<void> | undefined;

  constructor(parts: OwnedRangesParts) {
    this.#parts = parts;
    this.departures = new Departures({
      ...parts,
      notify: (range) => parts.notify("releasing", range),
      restart: (entry) => this.#restart(entry),
    });
  }

  get(rangeId: string): HeldRange | undefined {
    return this.#entries.get(rangeId);
  }

  all(): Iterable<HeldRange> {
    return this.#entries.values();
  }

  /** To be called when the range's readiness, setback or sickness has changed. */
  review(entry: HeldRange): void {
    if (!this.#isCurrent(entry)) return;
    const { rangeId } = entry.range;
    if (entry.isReady && (entry.setback ?? entry.sickness) === undefined)
      this.unsettled.delete(rangeId);
    else if (!this.unsettled.has(rangeId)) this.#unsettle(rangeId);
    this.#parts.onReadiness(rangeId);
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
    if (event.kind === "granted") {
      this.#parts.keyspaces.refresh();
      this.#unsettle(event.rangeId);
    } else if (event.kind === "held") this.#onHeld(event);
    else if (event.kind === "handingOver") this.#onHandingOver(event.rangeId, event.remainingMs);
    else if (event.kind === "expired" || event.kind === "ended") this.#lose(event.rangeId);
    else if (event.kind === "reshaped") this.#reshape(event.before, event.after);
    else if (event.kind === "stopped") this.#stopping = this.#loseAll();
  }

  #unsettle(rangeId: string): void {
    this.unsettled.set(rangeId, this.#parts.clock.nowMs());
  }

  /** A hand-over that was withdrawn, or a merge, ends with "held" although nothing was lost. */
  #onHeld(range: EventRange): void {
    const known = this.#entries.get(range.rangeId);
    if (known === undefined) return this.#acquire(range);
    known.keep?.();
    [known.keep, known.isHandingOver] = [undefined, false];
    if (known.regainLease()) this.departures.callOff(this.departures.of(known), this);
    else this.#restart(known);
  }

  #onHandingOver(rangeId: string, leaseMs: number): void {
    const entry = this.#entries.get(rangeId);
    if (entry === undefined) return;
    entry.isHandingOver = true;
    this.loseWithin(rangeId, leaseMs);
    this.departures.begin(entry, this);
  }

  #restart(entry: HeldRange): void {
    if (!this.#isCurrent(entry)) return;
    this.#lose(entry.range.rangeId);
    // If the seat does not serve the range now, it sends "held" when it does.
    if (entry.keep !== undefined) return;
    this.#acquire(entry.range);
    this.get(entry.range.rangeId)?.requests.adopt([entry.requests], entry.range.span);
  }

  #acquire(range: RangeFacts): void {
    const { keyspaces, stopped } = this.#parts;
    const fresh = keyspaces.whenFresh();
    const earlier = this.#losing.overlapping(range);
    this.#add(new HeldRange(range, this.#parts.client?.clusterId), async (entry) => {
      await (earlier.length === 0 ? fresh : Promise.all([fresh, ...earlier]));
      if (stopped.aborted || this.isClosing) return false;
      await this.#prepare(entry);
      return true;
    });
  }

  /** Calls `acquired` until it succeeds. After a split or merge, the new ranges take that over. */
  async #prepare(entry: HeldRange): Promise<void> {
    const { notify, stopped, timers } = this.#parts;
    for (let hasFailed = false; ; hasFailed = true) {
      const error = await notify("acquired", entry.range);
      // A worker may have reported a setback of its own by now.
      if (hasFailed) entry.setback = undefined;
      if (error === undefined) return this.#open(entry);
      entry.setback = { why: `an acquired listener threw: ${error.message}` };
      this.review(entry);
      await sleep(timers, LISTENER_RETRY_MS, stopped);
      if (!this.#isCurrent(entry)) return;
    }
  }

  #open(entry: HeldRange): void {
    [entry.isReady, entry.isPrepared] = [true, true];
    if (!this.#isCurrent(entry)) return;
    this.hasPrepared = true;
    this.#parts.probe(entry);
    this.review(entry);
  }

  #isCurrent(entry: HeldRange): boolean {
    return this.#entries.get(entry.range.rangeId) === entry && !this.#parts.stopped.aborted;
  }

  #add(entry: HeldRange, announce: (entry: HeldRange) => Promise<boolean>): void {
    entry.announced = Promise.resolve().then(() => announce(entry));
    this.#entries.set(entry.range.rangeId, entry);
    this.#unsettle(entry.range.rangeId);
  }

  /** A drained or merged range never expires in the seat, so a cut-off node would hear no end. */
  loseWithin(rangeId: string, leaseMs: number): void {
    const entry = this.#entries.get(rangeId);
    if (entry === undefined) return;
    entry.keep ??= this.#parts.timers.after(Math.max(0, leaseMs), () => this.#lose(rangeId));
  }

  #lose(rangeId: string): void {
    this.unsettled.delete(rangeId);
    const entry = this.#entries.get(rangeId);
    if (entry === undefined) return;
    this.#entries.delete(rangeId);
    this.#end(entry);
  }

  async #loseAll(): Promise<void> {
    const entries = this.#entries;
    this.#entries = new Map();
    for (const entry of entries.values()) entry.loseLease();
    let count = 0;
    for (const entry of entries.values()) {
      this.#end(entry);
      if (++count % LOSSES_PER_TURN === 0) await nextTurn(this.#parts.timers);
    }
  }

  #end(entry: HeldRange): void {
    entry.keep?.();
    entry.loseLease();
    this.departures.end(entry);
    this.#announceLoss(entry, entry.range);
  }

  #announceLoss(entry: HeldRange, range: OwnedRange): void {
    for (const heir of entry.takeOrphans())
      void this.departures.reload(heir, () => this.#isCurrent(heir));
    const done = entry.announced.then(async (wasAnnounced) => {
      if (wasAnnounced) await this.#parts.notify("lost", range);
      // If the range comes back, it must not be loaded while this node's own flush is running.
      if (entry.released !== undefined) await entry.released();
    });
    this.#losing.add(range, done);
  }

  /**
   * A new range continues the old ones only if all its parts were being served. Any other new range
   * gets a "held" event later, so the served keys that went into it count as lost until then.
   */
  #reshape(before: readonly EventRange[], after: readonly EventRange[]): void {
    for (const { rangeId } of before) {
      if (this.#entries.get(rangeId)?.isHandingOver === true) this.#lose(rangeId);
      this.unsettled.delete(rangeId);
    }
    const parts = before.flatMap(({ rangeId }) => this.#entries.get(rangeId) ?? []);
    const unserved = before.filter(({ rangeId }) => !this.#entries.has(rangeId));
    const heirs = after
      .filter((heir) => !unserved.some((one) => overlap(one, heir)))
      .map(
        (heir) =>
          new HeldRange(
            heir,
            this.#parts.client?.clusterId,
            parts.filter(({ range }) => overlap(range, heir)),
          ),
      );
    for (const part of parts) {
      const { range } = part;
      this.#entries.delete(range.rangeId);
      part.keep?.();
      const spans = heirs
        .filter((heir) => overlap(heir.range, range))
        .map((heir) => heir.range.span);
      for (const span of subtract(range.span, spans)) {
        part.loseLease();
        this.#announceLoss(part, part.part(span));
      }
    }
    this.departures.onReshaped(parts, heirs);
    if (heirs.length === 0) return;
    const kept = parts.filter((part) => heirs.some((heir) => overlap(heir.range, part.range)));
    const change = {
      before: kept.map(({ range }) => range),
      after: heirs.map(({ range }) => range),
    };
    const announced = Promise.all(kept.map((part) => part.announced)).then(async (were) => {
      if (!were.every(Boolean)) return false;
      await this.#parts.notify("reshaped", change);
      return true;
    });
    for (const heir of heirs) {
      this.#add(heir, async (entry) => {
        if (!(await announced)) return false;
        if (kept.every(({ isReady }) => isReady)) this.#open(entry);
        else if (this.#isCurrent(entry)) await this.#prepare(entry);
        return true;
      });
    }
  }
}

function overlap(a: RangeFacts, b: RangeFacts): boolean {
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
