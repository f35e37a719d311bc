/**
 * The receiving end of transfers: this node as a replica, or as the destination of a move. It
 * believes the directory and not the sender about who owns a range (law 16), and it acknowledges
 * only what is durable.
 */

import type { Epoch, GroupId, Revision } from "../../../common/base/brands.ts";
import {
  type Span,
  spanContains,
  spanCovers,
  spansEqual,
  spansOverlap,
} from "../../../common/base/span.ts";
import type { Descriptor } from "../../../common/wire/api.ts";
import {
  asBypassed,
  type HeldRange,
  type Holding,
  horizonOf,
  isComplete,
  isWhole,
} from "../holdings/holding.ts";
import {
  type Batch,
  type Bundle,
  type Confirm,
  HORIZON_SUFFIX,
  type Open,
  type Question,
  type Reply,
  type Reset,
  ROOM_MARK,
  type SizeNotice,
  TABLE_CURSORS,
} from "../messages.ts";
import { messageOf, type MoverContext } from "../ports.ts";
import {
  type Change,
  type DataRange,
  isRangeMover,
  isVoid,
  type KeyRange,
  namespaceOf,
  type RangeMover,
  type ReceiptName,
} from "../range-mover.ts";
import { SpanIndex } from "../holdings/span-index.ts";
import type { StoreAcceptance } from "../store/acceptance.ts";
import { giveUpIfUntrusted } from "../store/damage.ts";
import { keepIfPassedOver } from "../store/kept-copies.ts";
import {
  digestOf,
  isEmpty,
  PAGE_BYTES,
  type ReceiptPage,
  receiptsAfter,
  remainingKey,
  shortResult,
} from "../store/reading.ts";
import { ignoresVoids, StagedPatch } from "../store/staged-patch.ts";
import { touchedBy, touchedSince } from "../store/trail.ts";
import { type Fork, isSameState, UNWRITTEN } from "../holdings/version.ts";
import type { Freshness } from "./owners.ts";
import type { IncomingCopy, Room } from "./room.ts";
import { bytesEqual } from "../../../common/base/bytes.ts";
import { DELAYS, Retry } from "../../client/retry.ts";
import { StoreError } from "../store/watched-store.ts";

const TRIES_MAX = 20;

const READERS_MS = 10_000;

/** A session with the owner of a range. */
export interface Inbound extends IncomingCopy, Freshness, QuestionedCopy {
  readonly id: string;
  readonly epochFloor: Epoch | undefined;
  readonly descriptor: Descriptor;
  sequence: number;
  repliedAtMs: number;
  /** The copy has been level with the owner in this session. */
  wasLevel: boolean;
  forks: readonly Fork[] | undefined;
  /** The patch that is being staged, until its commit begins. */
  patch?: StagedPatch | undefined;
  /** The sequence of the last batch that was staged. Its owner may repeat it. */
  stagedSequence?: number;
}

interface ReceiverParts extends MoverContext {
  readonly acceptance: StoreAcceptance;
  readonly room: Room | undefined;
}

export class Receiver {
  readonly #with: ReceiverParts;
  readonly #onSuperseded: (range: HeldRange, epoch: number) => void;
  readonly #sessions = new Map<string, Inbound>();
  readonly #byKey = new SpanIndex<Inbound>();
  /** Those that are being checked with the directory, and that no deletion has overtaken. */
  readonly #opening = new Set<Open>();
  #sessionCount = 0;
  #readAtMs = -Infinity;

  /** `onSuperseded`: the directory says that another node owns the range under this epoch. */
  constructor(context: ReceiverParts, onSuperseded: (range: HeldRange, epoch: number) => void) {
    this.#with = context;
    this.#onSuperseded = onSuperseded;
  }

  get hasReaders(): boolean {
    return this.#with.clock.nowMs() - this.#readAtMs < READERS_MS;
  }

  /** Throws to refuse the request. */
  async serve(
    request: Reset | SizeNotice | Batch | Confirm | Question,
    callerId: string | undefined,
  ): Promise<Reply> {
    const session = this.session(request.session, callerId);
    if (session === undefined) throw new Error("the session has ended");
    if (!session.needsNoRoom) this.#with.room?.noteRequest(session);
    const startsOver = request.kind === "receipts" ? request.after === 0 : request.kind === "reset";
    // The owner would compare its data with the copy, and overlook what is staged.
    if (startsOver && session.patch !== undefined) {
      this.end(session);
      throw new Error("a staged patch cannot start over in the same session");
    }
    if (!("sequence" in request)) return answer(this.#with, session, request);
    return this.#with.holdings.locked(session, async () => {
      if (this.isLive(session) && request.sequence === session.stagedSequence) {
        return { kind: "done", hasReaders: this.hasReaders };
      }
      if (!this.isLive(session) || request.sequence !== session.sequence + 1) {
        throw new Error("the session has ended, or the request is out of order");
      }
      session.sequence++;
      if (request.kind === "confirm") {
        if (!(await this.#confirm(session, request))) return { kind: "notYet" };
      } else if (!session.needsNoRoom) await this.#with.room?.require(this, session, request);
      if (request.kind === "reset") await this.#reset(session);
      else if (request.kind === "batch") await this.#apply(session, request);
      session.repliedAtMs = this.#with.clock.nowMs();
      return { kind: "done", hasReaders: this.hasReaders };
    });
  }

  async serveAll({ batches }: Bundle, callerId: string | undefined): Promise<Reply> {
    const served = batches.map((batch) =>
      this.serve({ kind: "batch", ...batch }, callerId).then(() => undefined, messageOf),
    );
    return { kind: "bundled", refusals: await Promise.all(served) };
  }

  /** undefined: the session has ended, or belongs to another caller. */
  session(id: string, callerId: string | undefined): Inbound | undefined {
    const session = this.#sessions.get(id);
    return callerId === undefined || session?.open.ownerId === callerId ? session : undefined;
  }

  sessions(): Inbound[] {
    return [...this.#sessions.values()];
  }

  /** The session that feeds a key, for a read from this copy. */
  forRead(keyspace: string, key: Uint8Array): Inbound | undefined {
    this.#readAtMs = this.#with.clock.nowMs();
    return this.#byKey.at(keyspace, key);
  }

  /** After a split, a session for the whole range ends with the first session for a half. */
  end({ keyspace, span }: KeyRange, namespace?: string): void {
    for (const session of this.#byKey.overlapping(keyspace, span)) {
      if (namespace !== undefined && session.namespace !== namespace) continue;
      this.#sessions.delete(session.id);
      this.#byKey.delete(keyspace, session);
      if (session.patch !== undefined) dropPatch(this.#with, session.patch);
      session.patch = undefined;
    }
  }

  /** The owner may not know yet that the cluster has given these copies up. */
  endBefore({ keyspace, namespace, span }: HeldRange, revision: number): void {
    const isOver = (open: Open): boolean => open.copyId < revision && spansOverlap(open.span, span);
    for (const open of this.#opening) if (isOver(open)) this.#opening.delete(open);
    for (const session of this.#byKey.overlapping(keyspace, span))
      if (isOver(session.open)) this.end(session, namespace);
  }

  /** A session also ends when this node stores a later epoch, as it does before it takes over. */
  isLive({ id, keyspace, open, span }: Inbound): boolean {
    const { epochs, stopped } = this.#with;
    const isCurrent = epochs.highWater(keyspace, span) <= open.epoch;
    return this.#sessions.has(id) && isCurrent && !stopped.aborted;
  }

  /** A node with a full disk still tells its data position, which a restarted owner may need. */
  open(open: Open): Promise<Reply> {
    this.#opening.add(open);
    return this.#open(open).finally(() => this.#opening.delete(open));
  }

  async #open(open: Open): Promise<Reply> {
    const { client, clock, copyTimeoutMs, epochs, holdings, isBusy, owner, stopped } = this.#with;
    const group = open.group as GroupId;
    const { isBelowMinInSync: isUrgent = false, range: record } = await client.moves.getCopy(
      { group, rangeId: open.rangeId, nodeId: owner.nodeId, copyId: open.copyId as Revision },
      { deadlineMs: copyTimeoutMs, signal: stopped },
    );
    const { descriptor, epochFloor } = record;
    const { acceptance, room } = this.#with;
    if (!acceptance.isOwn) await acceptance.checkCopy(record, this.#isMember(descriptor));
    const { epoch, keyspace } = descriptor;
    if (this.#with.lineage?.mayNeedRecord) await this.#with.lineage.beforeLocalData(keyspace);
    await this.#with.lineage?.history.notePartners(partnersIn(descriptor, owner.nodeId));
    const namespace = namespaceOf({ keyspace, epochFloor });
    // After a split, an owner may finish its writes under the bounds that this copy has from it.
    const held = holdings.at(namespace, descriptor.span.startKey);
    const isUnsplit =
      held?.epoch === epoch &&
      spansEqual(held.span, open.span) &&
      spanCovers(held.span, descriptor.span);
    const { span } = isUnsplit ? open : descriptor;
    const isOwner = descriptor.owner?.nodeId === open.ownerId && open.ownerId !== owner.nodeId;
    if (!isOwner || epoch !== open.epoch || !spansEqual(span, open.span)) {
      throw new Error(`the directory has another owner, epoch or span for range ${open.rangeId}`);
    }
    this.#with.lineage?.onCopying({ keyspace, epoch, epochFloor });
    const range = { keyspace, span, namespace };
    this.#onSuperseded(range, epoch);
    return holdings.locked(range, async () => {
      if (!this.#opening.has(open)) throw new Error("the copy was deleted meanwhile");
      if (isBusy(range)) throw new Error("a request from this node's time as owner still runs");
      const isFinal = await this.#finishOwnWrites(range);
      if (epochs.highWater(keyspace, span) <= epoch) await giveUpIfUntrusted(this.#with, range);
      const known = holdings.within(range);
      if (epochs.highWater(keyspace, span) > epoch || known.some((one) => one.epoch > epoch)) {
        throw new Error(`epoch ${epoch} of range ${open.rangeId} is stale`);
      }
      const last = this.#byKey.at(keyspace, span.startKey)?.open;
      if (last?.epoch === epoch && last.serial >= open.serial) {
        throw new Error("a later session has been opened");
      }
      this.end(range);
      const { incarnation } = owner;
      const id = `${incarnation}.${++this.#sessionCount}${room ? ROOM_MARK : ""}${HORIZON_SUFFIX}`;
      const times = { repliedAtMs: clock.nowMs(), currentAtMs: -Infinity };
      const state = { sequence: 0, wasLevel: false, forks: undefined, ...times };
      const needsNoRoom = room === undefined || this.#isCountedOn(descriptor, open, known);
      const session = {
        id,
        ...range,
        epochFloor,
        descriptor,
        open,
        isUrgent,
        needsNoRoom,
        ...state,
      };
      if (isFinal) {
        this.#sessions.set(id, session);
        this.#byKey.add(keyspace, session);
      }
      const copies = known.map((one) => this.#asCopy(one, descriptor));
      return { kind: "opened", session: id, incarnation, holdings: copies };
    });
  }

  /**
   * Whether the tail has seen all that this node wrote as the range's owner. A handler's failed
   * write may show only when the store has recovered, and a successful write proves that it has.
   */
  async #finishOwnWrites(range: HeldRange): Promise<boolean> {
    const { holdings, tail } = this.#with;
    const owned = holdings.overlapping(range).find(({ since }) => since !== undefined);
    if (owned === undefined) return true;
    const [written] = await Promise.allSettled([holdings.write(owned)]);
    await tail?.pull();
    return written.status === "fulfilled";
  }

  #asCopy(holding: Holding, descriptor: Descriptor): Holding {
    const { tail } = this.#with;
    if (!isComplete(holding)) return holding;
    const copy = { ...(tail?.sealed(holding) ?? holding), role: "copy" } as const;
    // No other copy would have stayed in sync if a process without a mover had served the range.
    return holding.mayBeBypassed === true && !this.#isMember(descriptor) ? asBypassed(copy) : copy;
  }

  #isMember({ replicas }: Descriptor): boolean {
    return replicas.some(({ inSync, nodeId }) => inSync && nodeId === this.#with.owner.nodeId);
  }

  /** A copy that was complete under its present id may have become a member meanwhile. */
  #isCountedOn(descriptor: Descriptor, { copyId }: Open, known: readonly Holding[]): boolean {
    return (
      this.#isMember(descriptor) || known.some((one) => one.copyId === copyId && isComplete(one))
    );
  }

  get #store(): RangeMover {
    const { store } = this.#with;
    if (!isRangeMover(store)) throw new Error("this node's store replicates by itself");
    return store;
  }

  async #reset(session: Inbound): Promise<void> {
    const [store, { namespace, span }] = [this.#store, session];
    session.currentAtMs = -Infinity;
    session.wasLevel = false;
    const { holdings } = this.#with;
    if (holdings.overlapping(session).length === 0 && (await isEmpty(store, session))) return;
    await holdings.write(holdingOf(session, span, "dropping"));
    await store.drop({ namespace, span });
  }

  async #apply(session: Inbound, batch: Batch): Promise<void> {
    const { holdings, trails } = this.#with;
    const store = this.#store;
    const { catchUp, from, nextKey, span, to } = batch;
    const changes = catchUp?.isLog === false ? batch.changes.map(withAgedVoid) : batch.changes;
    checkInside(session, batch);
    if (catchUp !== undefined && session.forks === undefined) {
      await keepIfPassedOver(this.#with, session, catchUp.forks);
      if (!this.isLive(session)) throw new Error("the session has ended");
      session.forks = catchUp.forks;
    }
    if (!batch.isComplete && catchUp !== undefined) session.patch ??= this.#newPatch(session);
    const { patch } = session;
    if (patch !== undefined) {
      await patch.add(changes);
      if (!this.isLive(session)) throw new Error("the session has ended");
      if (!batch.isComplete) {
        session.stagedSequence = batch.sequence;
        return;
      }
      session.patch = undefined;
      session.currentAtMs = -Infinity;
    }
    session.wasLevel ||= catchUp?.isLevel === true;
    const { copyId, epoch, ownerId: nodeId } = session.open;
    const known =
      batch.isComplete && catchUp?.isLog !== false ? this.#copyOf(session, span) : undefined;
    // A live batch without changes, as at a hand-over, leaves an unwritten copy unwritten.
    const isUnwritten = !catchUp && changes.length === 0 && isSameState(known?.version, UNWRITTEN);
    const version = isUnwritten ? UNWRITTEN : (catchUp?.base ?? { nodeId, epoch, from, to });
    const isSame = changes.length === 0 && isSameState(known?.version, version);
    let trail = known?.trail;
    if (known !== undefined && !isSame) {
      const touched = touchedBy(changes);
      trail = trails.keep({ before: known.version, after: version, touched, previous: trail });
    }
    // Every live batch comes here, so this avoids the cost of spreading an object.
    const holding: Holding = {
      keyspace: session.keyspace,
      namespace: session.namespace,
      span,
      role: batch.isComplete ? "copy" : "partial",
      epoch,
      copyId,
      version,
      nextKey,
      forks: session.forks,
      horizonMs: known === undefined ? this.#horizonAfter(session, batch) : known.horizonMs,
      trail,
      verifiedAt: session.wasLevel ? session.descriptor.descriptorRevision : known?.verifiedAt,
    };
    const isStored = isSame && known?.copyId === copyId && known.epoch === epoch;
    if (patch !== undefined) await finishPatch(this.#with, patch, holding);
    else if (isStored && spansEqual(known.span, span)) holdings.note(holding);
    else await holdings.write(holding, changes, !batch.isComplete);
    if (catchUp?.isLog === false && (await ignoresVoids(store, changes))) {
      await this.#reset(session);
      throw new Error("its store cannot replace a receipt, so it has to be copied afresh");
    }
    if (batch.isCurrent && batch.isComplete) session.currentAtMs = session.repliedAtMs;
  }

  /** undefined: the copy may become partial, which needs no room and can be resumed. */
  #newPatch(session: Inbound): StagedPatch | undefined {
    const { holdings, limits } = this.#with;
    const { descriptor, id, open, sequence, span } = session;
    const known = holdings.within(session);
    if (!this.#isCountedOn(descriptor, open, known) || !isWhole(span, known)) return undefined;
    const parts = { store: this.#store, holdings, pageBytes: limits.pageBytes };
    return new StagedPatch(parts, `${id}.${sequence}`);
  }

  /**
   * The owner's log brings every receipt with it. In any other catch-up the copy lacks what its
   * owner has forgotten.
   */
  #horizonAfter({ namespace }: Inbound, { catchUp, reachMs = 0, span }: Batch): number {
    const { holdings, tail } = this.#with;
    const inheritedMs = catchUp?.isLog === true ? 0 : (tail?.horizon.nowMs() ?? 0) - reachMs;
    return Math.max(inheritedMs, horizonOf(holdings.overlapping({ namespace, span })));
  }

  /** The one complete holding that covers the span, if there is one. */
  #copyOf({ namespace }: Inbound, span: Span): Holding | undefined {
    const known = this.#with.holdings.at(namespace, span.startKey);
    const isUsable = known !== undefined && isComplete(known) && spanCovers(known.span, span);
    return isUsable ? this.#with.tail?.sealed(known) : undefined;
  }

  async #confirm(session: Inbound, { position }: Confirm): Promise<boolean> {
    const { epochs, holdings, store } = this.#with;
    if (isRangeMover(store)) throw new Error("this node's store does not replicate by itself");
    const { descriptor, keyspace, open, span } = session;
    const hasReached = await store.hasReached({ keyspace, span }, position, open.ownerId);
    // A member that lags by an unacknowledged write is still a complete copy.
    if (session.wasLevel || (!hasReached && this.#isMember(descriptor))) return hasReached;
    if (hasReached) {
      await epochs.remember([{ keyspace, span, epoch: descriptor.epoch }]);
      session.wasLevel = true;
    }
    await holdings.write(holdingOf(session, span, hasReached ? "copy" : "partial"));
    return hasReached;
  }
}

/** The other replicas count too, because the owner may be lost when a restore needs them. */
function partnersIn({ owner, replicas }: Descriptor, ownId: string): string[] {
  const holders = owner === undefined ? replicas : [owner, ...replicas];
  return holders.map(({ nodeId }) => nodeId).filter((nodeId) => nodeId !== ownId);
}

function holdingOf(session: Inbound, span: Span, role: Holding["role"]): Holding {
  const { keyspace, namespace, open } = session;
  return { keyspace, namespace, span, role, epoch: open.epoch, copyId: open.copyId };
}

// What a replica checks and adjusts in a batch from the range's owner, before it stores it.

function checkInside(session: DataRange, { changes, span }: Batch): void {
  const isInside = changes.every(({ entries, namespace, receipt }) => {
    const keyed = receipt === undefined ? entries : [...entries, receipt];
    return namespace === session.namespace && keyed.every(({ key }) => spanContains(span, key));
  });
  if (!isInside || !spanCovers(session.span, span)) {
    throw new Error("the owner's store sent a key from outside the range");
  }
}

/** A patch may void much of a receipt table. With an age, those voids do not flood the log. */
function withAgedVoid(change: Change): Change {
  const { receipt } = change;
  return receipt && isVoid(receipt) ? { ...change, receipt: { ...receipt, ageMs: 0 } } : change;
}

// A copy's answers to the questions by which its owner finds the keys that differ.

interface QuestionedCopy extends DataRange {
  /** The last receipt of each page of the table that the session has listed. */
  pageEnds?: ReceiptName[];
}

export async function answer(
  { holdings, tail }: MoverContext,
  copy: QuestionedCopy,
  question: Question,
): Promise<Reply> {
  if (tail === undefined) throw new Error("this node's store replicates by itself");
  const { store } = tail;
  if (question.kind === "receipts") {
    return { kind: "receipts", ...(await listReceipts(store, copy, question.after)) };
  }
  const range = { namespace: copy.namespace, span: question.span };
  if (!spanCovers(copy.span, range.span)) throw new Error("the span lies outside the range");
  if (question.kind === "touched") {
    const [holding, ...others] = holdings.within(range);
    const trail = holding && others.length === 0 ? tail.sealed(holding).trail : undefined;
    return { kind: "touched", touched: await touchedSince(store, range, trail, question.since) };
  }
  // Twice the owner's page, so that an equal span is read whole.
  const page = await store.snapshot(range, 2 * PAGE_BYTES);
  const nextKey = remainingKey(page.nextKey, range.span);
  const isEqual = nextKey === undefined && bytesEqual(digestOf(page.entries), question.digest);
  const keys = isEqual
    ? undefined
    : page.entries.map((one) => ({ key: one.key, digest: digestOf([one]) }));
  return { kind: "compared", keys, nextKey };
}

/** Lists the log and then the table. */
async function listReceipts(
  store: RangeMover,
  copy: QuestionedCopy,
  cursor: number,
): Promise<ReceiptPage> {
  const table = store.receiptTable;
  if (cursor < TABLE_CURSORS || table === undefined) {
    const { next = table && TABLE_CURSORS, receipts } = await receiptsAfter(store, copy, cursor);
    return { receipts, next };
  }
  const ends = (copy.pageEnds ??= []);
  const range = { namespace: copy.namespace, span: copy.span };
  const page = await table.page(range, ends[cursor - TABLE_CURSORS - 1], PAGE_BYTES);
  const receipts = page.map((one) => ({ id: one.id, key: one.key, result: shortResult(one) }));
  const last = receipts.at(-1);
  return { receipts, next: last && TABLE_CURSORS + ends.push({ id: last.id, key: last.key }) };
}

// What a running node does when its store fails under a staged patch.

/**
 * Needs the range's lock. If it throws, the copy is as before or partial. It does not give up on a
 * range that the node has been granted meanwhile, because the takeover waits for the lock.
 */
async function finishPatch(
  context: MoverContext,
  patch: StagedPatch,
  holding: Holding,
): Promise<void> {
  const { epochs, stopped, tail } = context;
  const afterPiece = async (): Promise<void> => {
    stopped.throwIfAborted();
    // The piece's receipts have entered the log, and the tail must not fall behind it.
    await tail?.pull();
  };
  const retry = new Retry(DELAYS.urgent, context, stopped);
  for (let tries = 1; ; tries++) {
    try {
      return await patch.finish(holding, afterPiece);
    } catch (error) {
      const isGranted = epochs.highWater(holding.keyspace, holding.span) > holding.epoch;
      const isWorthIt = isGranted || (error instanceof StoreError && tries < TRIES_MAX);
      if (stopped.aborted || !isWorthIt) {
        dropPatch(context, patch);
        throw error;
      }
    }
    await retry.wait();
  }
}

/** Runs in the background. What a stopping node leaves behind is settled at its next start. */
function dropPatch(context: MoverContext, patch: StagedPatch): void {
  const unlessOfStore = (error: unknown): undefined => {
    if (!(error instanceof StoreError)) throw error;
  };
  new Retry(DELAYS.patient, context, context.stopped)
    .until(() => patch.drop().then(() => true, unlessOfStore))
    .catch(context.warn);
}
