/**
 * The receiving end of transfers: this node as a replica, or as the destination of a move. It
 * believes the directory and not the sender about who owns a range (law 16), and it acknowledges
 * only what is durable.
 */

import type { Epoch, Revision } from "../base/brands.ts";
import { type Span, spanContains, spanCovers, spansEqual, spansOverlap } from "../base/span.ts";
import type { Descriptor } from "../wire/api.ts";
import { common, type Holding, overlap } from "./holding.ts";
import type { Batch, Confirm, Open, Reply, Request } from "./messages.ts";
import type { MoverContext } from "./ports.ts";
import { isRangeMover, type KeyRange, namespaceOf } from "./range-mover.ts";

/** An idle copy stores its position this often, so that a restart finds it in the owner's log. */
const CHECKPOINT_MS = 60_000;
const READERS_MS = 10_000;

/** A session with the owner of a range. */
export interface Inbound extends KeyRange {
  readonly id: string;
  readonly namespace: string;
  readonly epochFloor: Epoch | undefined;
  readonly descriptor: Descriptor;
  readonly open: Open;
  sequence: number;
  repliedAtMs: number;
  storedAtMs: number;
  readAtMs: number;
  /** The copy has every write that was acknowledged before this time. */
  currentAtMs: number;
}

export class Receiver {
  readonly #with: MoverContext;
  readonly #onSuperseded: (range: KeyRange, epoch: number) => void;
  readonly #sessions = new Map<string, Inbound>();
  #sessionCount = 0;

  /** `onSuperseded`: the directory says that another node owns the range under this epoch. */
  constructor(context: MoverContext, onSuperseded: (range: KeyRange, epoch: number) => void) {
    this.#with = context;
    this.#onSuperseded = onSuperseded;
  }

  /** Throws to refuse the request. */
  async serve(request: Request, callerId: string | undefined): Promise<Reply> {
    const checkCaller = ({ ownerId }: Open): void => {
      if ((callerId ?? ownerId) !== ownerId) throw new Error(`the caller is not node ${ownerId}`);
    };
    if (request.kind === "open") {
      checkCaller(request);
      return this.#open(request);
    }
    const session = this.#sessions.get(request.session);
    if (session === undefined) throw new Error("the session has ended");
    checkCaller(session.open);
    return this.#with.holdings.locked(session, async () => {
      if (!this.isLive(session) || request.sequence !== session.sequence + 1) {
        throw new Error("the session has ended, or the request is out of order");
      }
      session.sequence++;
      if (request.kind === "reset") await this.#reset(session);
      else if (request.kind === "batch") await this.#apply(session, request);
      else if (!(await this.#confirm(session, request))) return { kind: "notYet" };
      session.repliedAtMs = this.#with.clock.nowMs();
      return { kind: "done", hasReaders: session.repliedAtMs - session.readAtMs < READERS_MS };
    });
  }

  /** The session that feeds a key, for a read from this copy. */
  find(keyspace: string, key: Uint8Array): Inbound | undefined {
    for (const session of this.#sessions.values()) {
      if (session.keyspace === keyspace && spanContains(session.span, key)) return session;
    }
    return undefined;
  }

  /** After a split, a session for the whole range ends with the first session for a half. */
  end(range: KeyRange): void {
    for (const [id, session] of this.#sessions) {
      if (overlap(session, range)) this.#sessions.delete(id);
    }
  }

  /** A session also ends when this node stores a later epoch, as it does before it takes over. */
  isLive({ id, keyspace, open, span }: Inbound): boolean {
    const { epochs, stopped } = this.#with;
    const isCurrent = epochs.highWater(keyspace, span) <= open.epoch;
    return this.#sessions.has(id) && isCurrent && !stopped.aborted;
  }

  async #open(open: Open): Promise<Reply> {
    const { client, clock, copyTimeoutMs, epochs, holdings, isBusy, owner, stopped } = this.#with;
    const { range: record } = await client.moves.getCopy(
      { rangeId: open.rangeId, nodeId: owner.nodeId, copyId: open.copyId as Revision },
      { deadlineMs: copyTimeoutMs, signal: stopped },
    );
    const { descriptor, epochFloor } = record;
    const { epoch, keyspace, span } = descriptor;
    const isOwner = descriptor.owner?.nodeId === open.ownerId && open.ownerId !== owner.nodeId;
    if (!isOwner || epoch !== open.epoch || !spansEqual(span, open.span)) {
      throw new Error(`the directory has another owner, epoch or span for range ${open.rangeId}`);
    }
    const range = { keyspace, span, namespace: namespaceOf({ keyspace, epochFloor }) };
    this.#onSuperseded(range, epoch);
    return holdings.locked(range, async () => {
      const known = holdings.within(range);
      if (epochs.highWater(keyspace, span) > epoch || known.some((one) => one.epoch > epoch)) {
        throw new Error(`epoch ${epoch} of range ${open.rangeId} is stale`);
      }
      if (isBusy(range)) throw new Error("a request from this node's time as owner still runs");
      this.end(range);
      const copies = await Promise.all(known.map((one) => this.#asCopies(one, open)));
      const id = `${owner.incarnation}.${++this.#sessionCount}`;
      const never = { storedAtMs: -Infinity, readAtMs: -Infinity, currentAtMs: -Infinity };
      const state = { sequence: 0, repliedAtMs: clock.nowMs(), ...never };
      this.#sessions.set(id, { id, ...range, epochFloor, descriptor, open, ...state });
      const { incarnation } = owner;
      return { kind: "opened", session: id, incarnation, holdings: copies.flat() };
    });
  }

  /** A former owner has the same data as its successor if it wrote nothing that the other lacks. */
  async #asCopies(holding: Holding, open: Open): Promise<Holding[]> {
    const { owner, store, wasBypassed } = this.#with;
    const { namespace, since } = holding;
    if (since !== undefined && wasBypassed(holding)) return [];
    if (since === undefined || !isRangeMover(store)) return [holding];
    const copies: Holding[] = [];
    for (const { span: theirs, version } of open.holdings) {
      const isFromHere = version?.nodeId === owner.nodeId && version.epoch >= since.epoch;
      if (!isFromHere || !spansOverlap(theirs, holding.span)) continue;
      const span = common(theirs, holding.span);
      const later = await store.changes({ namespace, span }, version.to, 1);
      if (later.isTruncated || later.changes.length > 0) continue;
      copies.push({ ...holding, span, role: "copy", version, since: undefined });
    }
    return copies;
  }

  async #reset(session: Inbound): Promise<void> {
    const { holdings, store } = this.#with;
    if (!isRangeMover(store)) throw new Error("this node's store replicates by itself");
    session.currentAtMs = -Infinity;
    const namespaces = new Set([session, ...holdings.within(session)].map((one) => one.namespace));
    await holdings.write(holdingOf(session, session.span, "dropping"));
    for (const namespace of namespaces) await store.drop({ namespace, span: session.span });
  }

  async #apply(session: Inbound, batch: Batch): Promise<void> {
    const { clock, holdings, store } = this.#with;
    if (!isRangeMover(store)) throw new Error("this node's store replicates by itself");
    const { changes, from, isComplete, nextKey, span, to } = batch;
    const isInside = changes.every(({ entries, namespace, receipt }) => {
      const keyed = receipt === undefined ? entries : [...entries, receipt];
      return namespace === session.namespace && keyed.every(({ key }) => spanContains(span, key));
    });
    if (!isInside || !spanCovers(session.span, span)) {
      throw new Error("the owner's store sent a key from outside the range");
    }
    const { epoch, ownerId: nodeId } = session.open;
    const version = { nodeId, epoch, from, to };
    const role = isComplete ? "copy" : "partial";
    const holding = { ...holdingOf(session, span, role), version, nextKey };
    const [known] = holdings.within({ keyspace: session.keyspace, span });
    const isWhole = spansEqual(span, session.span);
    const isHeartbeat = changes.length === 0 && isComplete && isWhole && known?.role === "copy";
    const isFresh = clock.nowMs() - session.storedAtMs < CHECKPOINT_MS;
    if (isHeartbeat && isFresh) holdings.note(holding);
    else {
      await holdings.write(holding, changes);
      session.storedAtMs = isWhole ? clock.nowMs() : -Infinity;
    }
    if (batch.isCurrent && isComplete) session.currentAtMs = session.repliedAtMs;
  }

  async #confirm(session: Inbound, { position }: Confirm): Promise<boolean> {
    const { epochs, holdings, store } = this.#with;
    if (isRangeMover(store)) throw new Error("this node's store does not replicate by itself");
    const { descriptor, keyspace, open, span } = session;
    const hasReached = await store.hasReached({ keyspace, span }, position, open.ownerId);
    const isFirst = session.storedAtMs === -Infinity;
    if (!isFirst) return hasReached;
    if (hasReached) {
      await epochs.remember([{ keyspace, span, epoch: descriptor.epoch }]);
      session.storedAtMs = this.#with.clock.nowMs();
    }
    await holdings.write(holdingOf(session, span, hasReached ? "copy" : "partial"));
    return hasReached;
  }
}

function holdingOf(session: Inbound, span: Span, role: Holding["role"]): Holding {
  const { keyspace, namespace, open } = session;
  return { keyspace, namespace, span, role, epoch: open.epoch, copyId: open.copyId };
}
