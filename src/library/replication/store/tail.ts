/**
 * The tail: a node's one reader of its store's change log. It passes each write to the owned range
 * that it belongs to, so a range that nobody writes costs nothing and never falls behind the log.
 *
 * It also knows where each owned range was last written, which is the owner's data position. A
 * checkpoint stores those positions from time to time, and a restart reads the log from there.
 */

import { type Bytes, concatBytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { decode, encode, struct, text, uint } from "../../../common/base/codec.ts";
import { smallest } from "../../../common/base/collections/extremes.ts";
import { spanContains, spansOverlap, WHOLE_SPAN } from "../../../common/base/span.ts";
import { type Holding, SPAN } from "../holdings/holding.ts";
import type { Holdings } from "../holdings/holdings.ts";
import { MOVER_LIMITS, type MoverLimits } from "../limits.ts";
import {
  bytesOf,
  type Change,
  type DataRange,
  type Entry,
  type LoggedChange,
  type RangeMover,
} from "../range-mover.ts";
import type { Horizon } from "./horizon.ts";
import { entryOf, PAGE_BYTES, pagesOf } from "./reading.ts";
import { WrittenKeys } from "./written.ts";

const NAMESPACE = "#positions";
const RANGE = struct<DataRange>({ namespace: text, span: SPAN });
/** The record under this name says up to which position the others are complete. */
const CHECKPOINT: DataRange = { namespace: "", span: WHOLE_SPAN };
/** A small part of the default log, so that the log still reaches the checkpoint after a crash. */
const CHECKPOINT_BYTES = 4 * PAGE_BYTES;
const RECORD_BYTES = 512;

/** Called before `wroteAt` advances. undefined: the log has lost changes that nobody has read. */
export type Listener = (change: LoggedChange | undefined) => void;

export class Tail {
  readonly store: RangeMover;
  readonly horizon: Horizon;
  /** No mover had used this store when the process started. */
  wasBlank = false;
  /** How many writes to owned ranges it has read. */
  writeCount = 0;
  /** Sees every change first, and returns what is to be replicated of it. */
  screen: (change: LoggedChange) => LoggedChange = (change) => change;
  /** Is told of every write to an owned range. */
  onWrite: () => void = () => {};
  /** Whether changes that the log has lost unread may have touched the holding. */
  mayBeWritten: (holding: Holding) => boolean = () => true;
  readonly #holdings: Holdings;
  readonly #nodeId: string;
  readonly #onCheckpointDue: () => void;
  /** By namespace: how far the log has been read. */
  readonly #cursors = new Map<string, number>();
  readonly #listeners = new WeakMap<Holding, Listener>();
  readonly #written: WrittenKeys;
  #unsaved = new Set<Holding>();
  #unsavedBytes = 0;
  #lastPull: Promise<void> = Promise.resolve();
  #isQueued = false;

  constructor(
    store: RangeMover,
    holdings: Holdings,
    horizon: Horizon,
    nodeId: string,
    onCheckpointDue: () => void,
    limits: MoverLimits = MOVER_LIMITS,
  ) {
    this.#written = new WrittenKeys(limits.trailBytes);
    this.store = store;
    this.horizon = horizon;
    this.#holdings = holdings;
    this.#nodeId = nodeId;
    this.#onCheckpointDue = onCheckpointDue;
  }

  /**
   * Stores the final version of what the last process owned. This must come before any other write:
   * a store that was rolled back gives the same log positions to different changes.
   */
  async recover(): Promise<void> {
    const holdings = this.#holdings;
    const entries: Entry[] = [];
    let checkpoint = 0;
    for await (const page of pagesOf(this.store, { namespace: NAMESPACE, span: WHOLE_SPAN })) {
      for (const { key, value = EMPTY_BYTES } of page) {
        const [range, at] = [decode(RANGE, key), decode(uint, value)];
        if (!range.ok || !at.ok) {
          throw new Error(
            `the store's namespace ${NAMESPACE} cannot be read; keep the store, and use the ` +
              "release that wrote it; if it is damaged and has replicas, use an empty store",
          );
        }
        entries.push({ key, value: undefined });
        if (range.value.namespace === CHECKPOINT.namespace) checkpoint = at.value;
        for (const one of holdings.overlapping(range.value)) this.#wrote(one, at.value, undefined);
      }
    }
    this.wasBlank = entries.length + holdings.all().length === 0;
    const owned = holdings.all().filter(({ since }) => since !== undefined);
    for (const { namespace } of owned) this.#cursors.set(namespace, checkpoint);
    this.#unsaved.clear();
    await this.pull();
    await Promise.all(owned.map((one) => holdings.write(this.sealed(one))));
    this.#cursors.clear();
    this.#unsaved.clear();
    entries.push(toEntry(CHECKPOINT, checkpoint));
    await this.store.apply([{ namespace: NAMESPACE, entries }]);
  }

  position(namespace: string): number {
    return this.#cursors.get(namespace) ?? 0;
  }

  /** Includes the namespace from now on, and pulls. */
  async follow(namespace: string): Promise<void> {
    if (!this.#cursors.has(namespace)) {
      const end = await this.store.changes(
        { namespace, span: WHOLE_SPAN },
        Number.MAX_SAFE_INTEGER,
        1,
      );
      if (!this.#cursors.has(namespace)) this.#cursors.set(namespace, end.position);
    }
    await this.pull();
  }

  followed(): string[] {
    return [...this.#cursors.keys()];
  }

  /** Stores the final versions of a namespace in which nothing is owned, and stops reading it. */
  async unfollow(namespace: string, isUnused: () => boolean): Promise<void> {
    const [holdings, range] = [this.#holdings, { namespace, span: WHOLE_SPAN }];
    const owned = (within: DataRange): Holding[] =>
      holdings.overlapping(within).filter(({ since }) => since !== undefined);
    const seal = async (within: DataRange): Promise<void> => {
      for (const one of owned(within)) if (isUnused()) await holdings.write(this.sealed(one));
    };
    await this.pull();
    await Promise.all(owned(range).map((one) => holdings.locked(one, () => seal(one))));
    if (isUnused() && owned(range).length === 0) this.#cursors.delete(namespace);
  }

  /** The change that deletes the stored positions of a purged range. */
  async erasure({ namespace, span }: DataRange): Promise<Change> {
    const isGone = (one: DataRange): boolean =>
      one.namespace === namespace && spansOverlap(one.span, span);
    for (const one of this.#unsaved) if (isGone(one)) this.#unsaved.delete(one);
    // A key begins with its namespace. No span's encoding begins with four such bytes.
    const startKey = encode(text, namespace);
    const keys = { startKey, endKey: concatBytes(startKey, Uint8Array.of(255, 255, 255, 255)) };
    const entries: Entry[] = [];
    for await (const page of pagesOf(this.store, { namespace: NAMESPACE, span: keys })) {
      for (const { key } of page) {
        const range = decode(RANGE, key);
        if (range.ok && isGone(range.value)) entries.push({ key, value: undefined });
      }
    }
    return { namespace: NAMESPACE, entries };
  }

  listen(holding: Holding, listener: Listener): void {
    this.#listeners.set(holding, listener);
  }

  /** Resolves when every write so far has been passed on. Concurrent callers share one read. */
  pull(): Promise<void> {
    if (this.#isQueued) return this.#lastPull;
    this.#isQueued = true;
    const read = async (): Promise<void> => {
      this.#isQueued = false;
      this.horizon.sample();
      for (const namespace of this.#cursors.keys()) await this.#read(namespace);
    };
    this.#lastPull = this.#lastPull.then(read, read);
    return this.#lastPull;
  }

  /** The holding with the version that it had at the last pull, and without `since`. */
  sealed(holding: Holding): Holding {
    const { epoch, namespace, since, version: before, wroteAt: from } = holding;
    if (since === undefined) return holding;
    const rest = { ...holding, since: undefined, wroteAt: undefined, written: undefined };
    if (from === undefined) return rest;
    const after = {
      nodeId: this.#nodeId,
      epoch,
      from,
      to: Math.max(from, this.position(namespace)),
    };
    const trail = {
      before,
      after,
      touched: since.position,
      quiet: holding.quiet,
      written: holding.written,
      previous: holding.trail,
    };
    return { ...rest, version: after, trail };
  }

  /** Reads the log, writes and reads back, so it also serves as a probe of the store. */
  async checkpoint(): Promise<void> {
    await this.pull();
    const saved = [...this.#unsaved];
    this.#unsaved = new Set();
    this.#unsavedBytes = 0;
    const cursors = [...this.#cursors.values()];
    const mark = toEntry(CHECKPOINT, cursors.length === 0 ? 0 : smallest(cursors));
    const entries = [...saved.map((one) => toEntry(one, one.wroteAt ?? 0)), mark];
    try {
      await this.store.apply([{ namespace: NAMESPACE, entries }, this.horizon.toChange()]);
    } catch (error) {
      this.#unsaved = new Set([...saved, ...this.#unsaved]);
      throw error;
    }
    await entryOf(this.store, NAMESPACE, mark.key);
  }

  async #read(namespace: string): Promise<void> {
    const range = { namespace, span: WHOLE_SPAN };
    for (let isDone = false; !isDone;) {
      const after = this.position(namespace);
      const { backlogBytes, changes, isTruncated, position } = await this.store.changes(
        range,
        after,
        CHECKPOINT_BYTES,
      );
      if (this.#cursors.get(namespace) !== after) return;
      if (isTruncated) {
        const lostUpTo = (changes[0]?.position ?? position + 1) - 1;
        const touched = this.#holdings.overlapping(range).filter(this.mayBeWritten);
        for (const one of touched) this.#wrote(one, lostUpTo, undefined);
      }
      for (const change of changes) this.#route(this.screen(change));
      this.#cursors.set(namespace, position);
      this.#unsavedBytes +=
        bytesOf(changes) + (RECORD_BYTES * (position - after)) / this.#cursors.size;
      isDone = backlogBytes === 0;
    }
    if (this.#unsavedBytes > CHECKPOINT_BYTES) this.#onCheckpointDue();
  }

  #route(change: LoggedChange): void {
    const { entries, namespace, position, receipt } = change;
    const touched: (Holding | undefined)[] = [];
    for (const { key } of entries) this.#addHolding(touched, namespace, key);
    if (receipt !== undefined) this.#addHolding(touched, namespace, receipt.key);
    for (const holding of touched) {
      if (holding?.since === undefined) continue;
      if (entries.length > 0) this.onWrite();
      this.#wrote(holding, position, touched.length === 1 ? change : partIn(holding, change));
    }
  }

  #addHolding(touched: (Holding | undefined)[], namespace: string, key: Bytes): void {
    const [first] = touched;
    if (first !== undefined && spanContains(first.span, key)) return;
    const holding = this.#holdings.at(namespace, key);
    if (!touched.includes(holding)) touched.push(holding);
  }

  #wrote(holding: Holding, position: number, change: LoggedChange | undefined): void {
    const from = holding.since && (holding.wroteAt ?? holding.since.position);
    if (from === undefined || position <= from) return;
    if (change && !this.#unsaved.has(holding)) holding.quiet = { from, to: position - 1 };
    holding.written = this.#written.add(holding.written, { from, position }, change);
    this.#listeners.get(holding)?.(change);
    holding.wroteAt = position;
    this.writeCount++;
    this.#unsaved.add(holding);
  }
}

function partIn({ span }: DataRange, change: LoggedChange): LoggedChange {
  const entries = change.entries.filter(({ key }) => spanContains(span, key));
  const hasReceipt = change.receipt !== undefined && spanContains(span, change.receipt.key);
  return { ...change, entries, receipt: hasReceipt ? change.receipt : undefined };
}

function toEntry(range: DataRange, position: number): Entry {
  return { key: encode(RANGE, range), value: encode(uint, position) };
}
