/**
 * What the owner sends to one copy. A fresh copy gets the receipts, then the snapshot page by page,
 * and with each page the changes since the last one, so the store's log need not outlast the copy.
 * Entries hold whole values, so the copy is exact once the last page and the changes after it are
 * in. A copy that the owner's log can continue skips all that.
 */

import { type Bytes, compareBytes } from "../../base/bytes.ts";
import { compareEndKeys, type Span, spansOverlap } from "../../base/span.ts";
import type { CopyProgress } from "../../wire/api.ts";
import { common, gapsIn, type Holding } from "../holding.ts";
import {
  type Change,
  changeBytes,
  type DataRange,
  type KeyRange,
  type RangeMover,
  type SelfReplicatingStore,
} from "../range-mover.ts";
import type { Session } from "./session.ts";

/** The owner's log cannot continue the copy, and trying again would not help. */
export class Diverged extends Error {
  override readonly name = "Diverged";
}

export interface StepOptions {
  /** Send something even if nothing has changed. */
  readonly isForced: boolean;
  /** Writes wait for this copy, so it may become the owner at any time. */
  readonly isAwaited: boolean;
  readonly maxBytes: number;
  readonly isLeaseHeld: () => boolean;
}

export interface Step {
  /** The copy has everything that the store had when the step began. */
  readonly isLevel: boolean;
  /** undefined: nothing was sent. */
  readonly sentBytes: number | undefined;
}

export interface Feed {
  /** How far the copy has the owner's log. */
  readonly position: number;
  readonly isCopying: boolean;
  /** Throws if the session has failed. */
  step(options: StepOptions): Promise<Step>;
}

export type Progress = { -readonly [Name in keyof CopyProgress]: number };

export interface FeedParts {
  readonly session: Session;
  readonly range: DataRange & KeyRange;
  readonly progress: Progress;
}

interface Cursor {
  readonly span: Span;
  from: number;
  to: number;
}

export class LogFeed implements Feed {
  readonly #with: FeedParts;
  readonly #store: RangeMover;
  /** Empty: the copy must start afresh. After a merge, there is one for each former range. */
  #cursors: Cursor[];
  #nextKey: Bytes | undefined;
  #isComplete = false;
  /** No entry was sent yet. The snapshot will bring them all, so only receipts are needed. */
  #isEmpty = false;
  #wasReset = false;
  #hasSent = false;

  /** `mine`: the owner's own holdings for the range. */
  constructor(parts: FeedParts, store: RangeMover, nodeId: string, mine: readonly Holding[]) {
    this.#with = parts;
    this.#store = store;
    const { range, session } = parts;
    const theirs = session.holdings.filter(({ namespace }) => namespace === range.namespace);
    const cursors = theirs.flatMap((copy) => mine.flatMap((own) => cursorFor(copy, own, nodeId)));
    const spans = cursors.map(({ span }) => span);
    this.#isComplete = theirs.every(({ role }) => role === "copy");
    const isUsable =
      gapsIn(range.span, spans).length === 0 && (this.#isComplete || theirs.length === 1);
    this.#cursors = isUsable ? cursors : [];
    this.#nextKey = remainingKey(theirs[0]?.nextKey, range.span);
  }

  get position(): number {
    return Math.max(0, ...this.#cursors.map(({ to }) => to));
  }

  get isCopying(): boolean {
    return this.#cursors.length === 0 || this.#nextKey !== undefined;
  }

  async step(options: StepOptions): Promise<Step> {
    const { range } = this.#with;
    if (options.isAwaited && (this.isCopying || !this.#isComplete)) {
      throw new Diverged("its data differs from the owner's, so it has to be copied afresh");
    }
    if (this.#cursors.length === 0) return this.#reset();
    const to = this.position;
    const lagging = this.#cursors.find((cursor) => cursor.to < to);
    if (lagging !== undefined) return this.#advance(lagging, to, options);
    const from = Math.max(...this.#cursors.map((cursor) => cursor.from));
    const cursor = { span: range.span, from, to };
    this.#cursors = [cursor];
    return this.#advance(cursor, Infinity, options);
  }

  async #reset(): Promise<Step> {
    const { range, session } = this.#with;
    await session.send({ kind: "reset" });
    this.#cursors = [{ span: range.span, from: 0, to: 0 }];
    this.#nextKey = range.span.startKey;
    this.#isComplete = false;
    this.#isEmpty = true;
    this.#wasReset = true;
    return { isLevel: false, sentBytes: 0 };
  }

  /**
   * A lagging part stops at `limit`, where the others are. Replaying the log over all of them would
   * briefly take back acknowledged writes on a copy that may become the owner.
   */
  async #advance(cursor: Cursor, limit: number, options: StepOptions): Promise<Step> {
    const { progress, range, session } = this.#with;
    const { span } = cursor;
    const page = await this.#store.changes({ ...range, span }, cursor.to, options.maxBytes);
    if (page.isTruncated && !this.#isEmpty) {
      if (this.#wasReset && !this.#isComplete) {
        throw new Diverged("it cannot converge, because writes overrun the store's change log");
      }
      this.#cursors = [];
      return { isLevel: false, sentBytes: undefined };
    }
    const logged = page.changes.filter(({ position }) => position <= limit);
    const changes: Change[] = this.#isEmpty ? receiptsOf(logged) : logged;
    const changedBytes = bytesOf(changes);
    const isLevel = limit === Infinity && page.backlogBytes === 0 && this.#nextKey === undefined;
    const to = Math.min(page.position, limit);
    // While the copy is incomplete, its pages may be newer than its position.
    const from = this.#isComplete ? (logged.at(-1)?.position ?? cursor.from) : to;
    const isQuiet = isLevel && this.#isComplete && this.#hasSent && changes.length === 0;
    const isSent = options.isForced || !isQuiet;
    const hasReceipts = !this.#isEmpty || page.backlogBytes === 0;
    if (hasReceipts) changes.push(...(await this.#nextPage(options.maxBytes)));
    this.#isComplete ||= isLevel;
    if (isSent) {
      const state = { from, to, nextKey: this.#nextKey, isComplete: this.#isComplete };
      const isCurrent = isLevel && options.isLeaseHeld();
      await session.send({ kind: "batch", span, changes, ...state, isCurrent });
      this.#hasSent = limit === Infinity;
    }
    Object.assign(cursor, { from, to });
    progress.copiedBytes += bytesOf(changes) - changedBytes;
    progress.totalBytes = Math.max(progress.totalBytes, progress.copiedBytes);
    if (this.#nextKey === undefined) progress.totalBytes = progress.copiedBytes;
    progress.appliedBytes += changedBytes;
    progress.changedBytes = progress.appliedBytes + page.backlogBytes;
    return { isLevel, sentBytes: isSent ? bytesOf(changes) : undefined };
  }

  async #nextPage(maxBytes: number): Promise<Change[]> {
    if (this.#nextKey === undefined) return [];
    const { namespace, span } = this.#with.range;
    const rest = { startKey: this.#nextKey, endKey: span.endKey };
    const { entries, nextKey } = await this.#store.snapshot({ namespace, span: rest }, maxBytes);
    this.#nextKey = remainingKey(nextKey, span);
    this.#isEmpty = false;
    return [{ namespace, entries }];
  }
}

/** For a store that replicates by itself: only its position is sent. */
export class PositionFeed implements Feed {
  readonly isCopying = false;
  position = 0;
  readonly #with: FeedParts;
  readonly #store: SelfReplicatingStore;
  #isConfirmed = false;

  constructor(parts: FeedParts, store: SelfReplicatingStore) {
    this.#with = parts;
    this.#store = store;
  }

  async step({ isForced }: StepOptions): Promise<Step> {
    const { range, session } = this.#with;
    const position = await this.#store.position({ keyspace: range.keyspace, span: range.span });
    const isKnown = this.#isConfirmed && position === this.position;
    if (isKnown && !isForced) return { isLevel: true, sentBytes: undefined };
    this.position = position;
    this.#isConfirmed = await session.send({ kind: "confirm", position });
    return { isLevel: this.#isConfirmed, sentBytes: 0 };
  }
}

/**
 * Where the owner's log continues a copy, if it does: the copy was following this node, or it is
 * what this node had when it took over. Any other copy may hold writes that the owner lacks.
 */
function cursorFor(copy: Holding, own: Holding, nodeId: string): Cursor[] {
  const { version } = copy;
  const { since, version: base } = own;
  if (!version || !since || !spansOverlap(copy.span, own.span)) return [];
  const span = common(copy.span, own.span);
  if (version.nodeId === nodeId && version.epoch >= since.epoch) {
    // A copy that broke off while it was sent the receipts stands before this tenure. The log there
    // has values that other owners have overwritten since, so the copy must start afresh.
    if (version.to < since.position) return [];
    return [{ span, from: version.from, to: version.to }];
  }
  const isSameLog = base?.nodeId === version.nodeId && base.epoch === version.epoch;
  const isSame = isSameLog && version.from <= base.to && base.from <= version.to;
  return isSame && copy.role === "copy" ? [{ span, from: since.position, to: since.position }] : [];
}

function remainingKey(key: Bytes | undefined, span: Span): Bytes | undefined {
  if (key === undefined || compareEndKeys(key, span.endKey) >= 0) return undefined;
  return compareBytes(key, span.startKey) < 0 ? span.startKey : key;
}

function receiptsOf(changes: readonly Change[]): Change[] {
  return changes.flatMap((change) => (change.receipt ? [{ ...change, entries: [] }] : []));
}

function bytesOf(changes: readonly Change[]): number {
  return changes.reduce((sum, change) => sum + changeBytes(change), 0);
}
