/**
 * The catch-up of one copy, until it is level with its owner. Each step sends the changes since the
 * last one, and then a piece of what else differs: receipts, single keys, or a page of the
 * snapshot. Entries hold whole values, so the copy is exact once the changes after the last piece
 * are in.
 *
 * In between the copy is no state that an owner ever had. So for a complete copy the steps are held
 * back and sent as one batch, and the copy can take over at any moment. If they outgrow a batch,
 * they are sent as they come, and a member stages them (store/staged-patch.ts).
 */

import { CANNOT_CONVERGE } from "../../../../common/base/text/convergence.ts";
import { type Bytes, bytesEqual } from "../../../../common/base/bytes.ts";
import { spansEqual } from "../../../../common/base/span.ts";
import type { CopyProgress } from "../../../../common/wire/api.ts";
import { type HeldRange, isComplete, isWhole } from "../../holdings/holding.ts";
import type { MoverLimits } from "../../limits.ts";
import {
  bytesOf,
  type Change,
  changeBytes,
  type ReceiptName,
  voidReceipt,
} from "../../range-mover.ts";
import { entryOf, findReceipt, remainingKey } from "../../store/reading.ts";
import { wholeBytes } from "../../store/space.ts";
import type { Tail } from "../../store/tail.ts";
import { isSameLog } from "../../holdings/version.ts";
import type { Claim } from "../claim.ts";
import { differenceByTrail, differingEntries } from "./differences.ts";
import { ReceiptCopy } from "./receipt-copy.ts";
import type { Session } from "../session.ts";

const RECEIPTS_AT_ONCE = 64;
/** How often a catch-up may skip a lost part of the log without getting a page further. */
const SKIPS_MAX = 8;

/** The copy cannot be brought level, and trying again would not help. */
export class Diverged extends Error {
  override readonly name = "Diverged";
}

export type Progress = { -readonly [Name in keyof CopyProgress]: number };

export interface FeedParts {
  readonly tail: Tail;
  readonly limits: MoverLimits;
  readonly nodeId: string;
  readonly range: HeldRange;
  readonly claim: Claim;
  readonly session: Session;
  readonly progress: Progress;
  /** The last position up to which the range is known to have had no write after this one. */
  readonly skipQuiet: (position: number) => number;
  /** Resolves when the whole range may be read. */
  readonly beforeScan: () => Promise<void>;
  /** Writes wait for this copy, so it may become the owner at any time. */
  readonly isAwaited: () => boolean;
  readonly isLeaseHeld: () => boolean;
}

export interface Step {
  /** The copy has everything that the store had when the step began. */
  readonly isLevel: boolean;
  readonly bytes: number;
}

export class Feed {
  /** How far the copy has the owner's log. */
  position = 0;
  /** Where the last write up to there may lie. undefined: this owner has written nothing. */
  wroteAt: number | undefined;
  readonly #with: FeedParts;
  #receipts: ReceiptName[] = [];
  #receiptCopy: ReceiptCopy | undefined;
  #keys: Bytes[] = [];
  #nextKey: Bytes | undefined;
  #mode: "log" | "keys" | "compare" | "fresh" = "log";
  #isComplete: boolean;
  #heldBack: Change[] = [];
  #heldBackBytes = 0;
  #hasStartedOver = false;
  #skips = 0;
  /** The copy was partial when the session began, and has not been level since. */
  #isPartial: boolean;

  constructor(parts: FeedParts) {
    this.#with = parts;
    this.#isComplete = isWhole(parts.range.span, parts.session.holdings);
    this.#isPartial = !this.#isComplete;
  }

  get isCopying(): boolean {
    return this.#nextKey !== undefined || this.#hasLists;
  }

  get #hasLists(): boolean {
    return this.#receipts.length + this.#keys.length > 0 || this.#receiptCopy?.isDone === false;
  }

  /** Finds the cheapest way to bring the copy level. */
  async start(): Promise<void> {
    const { claim, isAwaited, nodeId, progress, range, session, tail } = this.#with;
    if (session.wantsSize && !isAwaited()) {
      await session.send({ kind: "size", bytes: wholeBytes(progress.totalBytes) ?? 0 });
    }
    const [copy] = session.holdings;
    const version = copy && spansEqual(copy.span, range.span) ? copy.version : undefined;
    const isOurs = isSameLog(version, { nodeId, epoch: claim.holding.epoch });
    if (version !== undefined && isOurs && version.to >= claim.position) {
      await tail.pull();
      this.position = version.to;
      this.wroteAt = claim.holding.wroteAt === undefined ? undefined : version.from;
      if (this.#isComplete) return;
      this.#mode = "compare";
      this.#nextKey = remainingKey(copy?.nextKey, range.span);
      const hasBegun =
        this.#nextKey === undefined || !bytesEqual(this.#nextKey, range.span.startKey);
      return hasBegun ? undefined : this.#startOver();
    }
    const touched = this.#isComplete
      ? await differenceByTrail(tail.store, session, claim.bases)
      : undefined;
    if (touched === undefined) return this.#startOver();
    this.#readFrom(claim.position);
    if (touched === "nothing") return;
    this.#mode = "keys";
    this.#keys = [...touched.keys];
    this.#receipts = [...touched.receipts];
  }

  /** Throws if the session has failed. */
  async step(logBytes: number, pieceBytes: number): Promise<Step> {
    const { limits, progress, range, skipQuiet, tail } = this.#with;
    const after = skipQuiet(this.position);
    const page = await tail.store.changes(range, after, Math.min(logBytes, limits.pageBytes));
    if (page.isTruncated) {
      if (this.#hasStartedOver) {
        throw new Diverged(`${CANNOT_CONVERGE}, because writes overrun the store's change log`);
      }
      if (!(await this.#skipLog(after))) await this.#startOver();
      return { isLevel: false, bytes: 0 };
    }
    const isLevel = page.backlogBytes === 0 && !this.isCopying;
    const logged = page.changes.map(tail.screen);
    const changes = [...logged, ...(await this.#nextPiece(Math.min(pieceBytes, limits.pageBytes)))];
    const bytes = bytesOf(changes);
    this.position = page.position;
    this.wroteAt = page.changes.at(-1)?.position ?? this.wroteAt;
    // A frame repeats the namespace for each change.
    const frameBytes = bytes + changes.length * range.namespace.length;
    if (this.#heldBackBytes > 0 && this.#heldBackBytes + frameBytes > limits.patchBytes) {
      this.#isComplete = false;
      await this.#send(range.span.startKey, false);
    }
    for (const change of changes) this.#heldBack.push(change);
    this.#heldBackBytes += frameBytes;
    this.#isComplete ||= isLevel;
    if (isLevel || this.#mode === "log" || (!this.#isComplete && changes.length > 0)) {
      // A copy that breaks off before its first page starts over, because its lists are gone.
      await this.#send(this.#hasLists ? range.span.startKey : this.#nextKey, isLevel);
    }
    if (isLevel) {
      this.#mode = "log";
      this.#isPartial = false;
    }
    progress.totalBytes = Math.max(this.isCopying ? progress.totalBytes : 0, progress.copiedBytes);
    progress.appliedBytes += bytesOf(page.changes);
    progress.changedBytes = progress.appliedBytes + page.backlogBytes;
    return { isLevel, bytes };
  }

  /** Replaces the log after a position by the keys that it touched. False: they are not known. */
  async #skipLog(after: number): Promise<boolean> {
    const { claim, range, tail } = this.#with;
    if (++this.#skips > SKIPS_MAX) return false;
    await tail.pull();
    const touched = claim.holding.written?.after(after);
    if (touched === undefined) return false;
    this.#readFrom(tail.position(range.namespace));
    if (this.#mode === "log") this.#mode = "keys";
    this.#keys = [...this.#keys, ...touched.keys];
    this.#receipts = [...this.#receipts, ...touched.receipts];
    return true;
  }

  async #send(nextKey: Bytes | undefined, isLevel: boolean): Promise<void> {
    const { claim, isLeaseHeld, range, session, tail } = this.#with;
    const isLog = this.#mode === "log";
    const reachMs = isLog ? undefined : await tail.horizon.reachMs(range);
    const { forks = [], version } = claim.holding;
    const changes = this.#heldBack;
    [this.#heldBack, this.#heldBackBytes] = [[], 0];
    const base = this.#isComplete && this.wroteAt === undefined ? version : undefined;
    const batch = {
      kind: "batch",
      span: range.span,
      changes,
      from: this.wroteAt ?? claim.position,
      to: this.position,
      nextKey,
      isComplete: this.#isComplete,
      isCurrent: isLevel && isLeaseHeld(),
      catchUp: { base, forks, isLog, isLevel },
      reachMs,
    } as const;
    const mayBeStaged = !batch.isComplete && !this.#isPartial;
    await (mayBeStaged ? session.stage(batch) : session.send(batch));
  }

  /** Goes through the whole range. Data that the copy has already is compared, and never erased. */
  async #startOver(): Promise<void> {
    const { range, session, tail } = this.#with;
    await this.#with.beforeScan();
    const isFresh = !session.holdings.some((one) => isComplete(one) || one.role === "partial");
    if (isFresh) await session.send({ kind: "reset" });
    this.#mode = isFresh ? "fresh" : "compare";
    this.#isComplete &&= !isFresh;
    this.#hasStartedOver = true;
    [this.#heldBack, this.#heldBackBytes, this.#keys] = [[], 0, []];
    // The log from before this moment is never sent: it may hold values of an earlier epoch.
    await tail.pull();
    this.#readFrom(tail.position(range.namespace));
    this.#nextKey = range.span.startKey;
    this.#receipts = [];
    this.#receiptCopy = new ReceiptCopy(tail.store, range, session);
    await this.#receiptCopy.start(isFresh);
  }

  #readFrom(position: number): void {
    const { wroteAt } = this.#with.claim.holding;
    this.position = position;
    this.wroteAt = wroteAt === undefined ? undefined : Math.min(wroteAt, position);
  }

  /** Everything is read now, so that it is at least as new as the changes that were sent before. */
  async #nextPiece(maxBytes: number): Promise<Change[]> {
    const { progress, range, tail } = this.#with;
    const { namespace } = range;
    const piece = await this.#compareReceipts(maxBytes);
    if (piece.length === 0 && !this.#hasLists) return this.#nextPage(maxBytes);
    let bytes = bytesOf(piece);
    while (bytes < maxBytes && this.#receipts.length > 0) {
      const names = this.#receipts.slice(0, RECEIPTS_AT_ONCE);
      const read = names.map(
        async (name) =>
          (await findReceipt(tail.store, name.id, [{ namespace, key: name.key }])) ??
          voidReceipt(name),
      );
      const before = piece.length;
      for (const receipt of await Promise.all(read)) {
        if (bytes >= maxBytes) break;
        const change = { namespace, entries: [], receipt };
        piece.push(change);
        bytes += changeBytes(change);
      }
      this.#receipts.splice(0, piece.length - before);
    }
    for (let key; bytes < maxBytes && (key = this.#keys.pop()) !== undefined;) {
      const change = { namespace, entries: [await entryOf(tail.store, namespace, key)] };
      piece.push(change);
      bytes += changeBytes(change);
    }
    progress.copiedBytes += bytes;
    return piece;
  }

  async #compareReceipts(maxBytes: number): Promise<Change[]> {
    if (this.#receipts.length > 0 || this.#receiptCopy?.isDone !== false) return [];
    const { namespace } = this.#with.range;
    const { missing, names } = await this.#receiptCopy.next(maxBytes);
    this.#receipts = names;
    return missing.map((receipt) => ({ namespace, entries: [], receipt }));
  }

  async #nextPage(maxBytes: number): Promise<Change[]> {
    if (this.#nextKey === undefined) return [];
    const { progress, range, session, tail } = this.#with;
    const { namespace, span } = range;
    const rest = { namespace, span: { startKey: this.#nextKey, endKey: span.endKey } };
    const page = await tail.store.snapshot(rest, maxBytes);
    const { entries, nextKey } =
      this.#mode === "fresh" ? page : await differingEntries(session, rest, page);
    this.#nextKey = remainingKey(nextKey, span);
    this.#skips = 0;
    progress.copiedBytes += changeBytes({ namespace, entries: page.entries });
    return entries.length === 0 ? [] : [{ namespace, entries }];
  }
}
