/**
 * The link from this node to one other. It carries the live writes of all their common ranges, one
 * bundle at a time, and one heartbeat. A range that nobody writes costs it nothing.
 */

import type { GroupId, Incarnation } from "../../../common/base/brands.ts";
import { DELAYS } from "../../client/retry.ts";
import { Waker } from "../../client/wait.ts";
import type { CopyRef } from "../../../common/wire/api.ts";
import { exchange, expectReply } from "../exchange.ts";
import type { Batch, NodeAddress, Reply, Request } from "../messages.ts";
import { ignoreRefusal, messageOf, type MoverContext } from "../ports.ts";
import { bytesOf } from "../range-mover.ts";
import { RoundTrips } from "../slow/round-trips.ts";

export const TICK_MS = 100;
const HEARTBEAT_MS = 1_000;
/** A copy's staleness is up to two heartbeats. */
const READERS_HEARTBEAT_MS = 100;
const DOUBTFUL_HEARTBEAT_MS = 200;
/** A link without ranges stays for a while, because a hand-over or a repair may need it next. */
const LINGER_MS = 30_000;
const LATE_BUNDLE_MS = 4 * TICK_MS;
const BUNDLE_RANGES = 1_000;
/** Sessions that are being opened at once. Each costs the other node a read of the directory. */
const OPENING_MAX = 32;
/** Members that are compared or copied whole at once. The shard limits the moves. */
const SCANS_MAX = 4;
const SLOWNESS_MAX = 16;

/** A copy that is fed through a link. */
export interface LinkedCopy {
  readonly name: CopyRef;
  /** The shard that has its range now. */
  readonly group: GroupId;
  /** Its next live batch, with at least one change if it has any. undefined: it is not live. */
  take(maxBytes: number): Parcel | undefined;
  /** The other node now runs this process, so a session with another one is over. */
  onProcess(incarnation: number): void;
}

export interface Parcel {
  readonly batch: Batch;
  /** undefined: the batch is durable at the copy. */
  settle(refusal: string | undefined): void;
}

export class Link {
  readonly nodeId: string;
  address: string | undefined;
  isUp = false;
  /** The other node has said that it leaves, or has no session. */
  isGone = false;
  /** Why the node cannot take writes. */
  why = "it does not answer";
  /** The times here count ticks, so a pause of this process adds nothing. undefined: not down. */
  downMs: number | undefined;
  /** How long ago a live bundle was last answered. */
  quietMs: number = Infinity;
  unusedMs = 0;
  readonly trips: RoundTrips;
  /** The node with which the other one should compare this link. */
  witness: NodeAddress | undefined;
  readonly openings: Turns = new Turns(() => (this.isUp ? OPENING_MAX : 0));
  readonly scans: Turns = new Turns(() => SCANS_MAX);
  readonly #with: MoverContext;
  readonly #id: string;
  readonly #waker = new Waker();
  readonly #copies = new Set<LinkedCopy>();
  readonly #pending = new Set<LinkedCopy>();
  /** By session: what the next heartbeat must say about it. */
  readonly #vouched = new Map<string, boolean>();
  #incarnation = 0;
  #leftIncarnation = 0;
  #isStoreFailing = false;
  #hasReaders = false;
  #isSending = false;
  /** How long ago the last bundle was sent. */
  #sentMs = 0;
  #sequence = 0;
  #answered = 0;
  /** Multiplies the timeouts, so that a very slow store still gets its answers through. */
  #slowness = 1;

  constructor(context: MoverContext, nodeId: string, id: string) {
    this.#with = context;
    this.nodeId = nodeId;
    this.#id = id;
    this.trips = new RoundTrips(context.delays);
  }

  /** Why writes should not wait for the other node, although it answers. */
  get whySlow(): string | undefined {
    const isUnfit = this.#with.delays.peers.get(this.nodeId)?.times.isUnfit === true;
    return isUnfit && !this.#isStoreFailing
      ? "its node is much slower than its peers"
      : this.trips.suspicion.why;
  }

  get hasCopies(): boolean {
    return this.#copies.size > 0;
  }

  /** Waiting for the node is known to be in vain. */
  get isLost(): boolean {
    return this.isGone || this.#isStoreFailing || (this.downMs ?? 0) >= this.#with.copyTimeoutMs;
  }

  add(copy: LinkedCopy): void {
    this.#copies.add(copy);
    this.unusedMs = 0;
    if (this.downMs !== undefined) this.#waker.wake();
  }

  remove(copy: LinkedCopy): void {
    this.#copies.delete(copy);
    this.#pending.delete(copy);
    this.openings.leave(copy);
    this.scans.leave(copy);
  }

  /** A request waits for the copy. */
  hurry(copy: LinkedCopy): void {
    this.openings.hurry(copy);
    this.scans.hurry(copy);
  }

  /** The copy has something to send. */
  offer(copy: LinkedCopy): void {
    this.#pending.add(copy);
    if (this.#isSending) return;
    this.#isSending = true;
    // The tail hands out a whole page of the log in one go, which should become one bundle.
    Promise.resolve()
      .then(() => this.#pump())
      .catch(this.#with.warn);
  }

  vouch(session: string, isCurrent: boolean): void {
    this.#vouched.set(session, isCurrent);
  }

  onLeaving(incarnation: Incarnation): void {
    if (incarnation < this.#incarnation) return;
    this.#leftIncarnation = incarnation;
    this.isGone = true;
    this.#onDown("it has left");
  }

  tick(): void {
    if (this.downMs !== undefined) this.downMs += TICK_MS;
    if (this.#copies.size === 0) this.unusedMs += TICK_MS;
    this.quietMs += TICK_MS;
    this.#sentMs += TICK_MS;
    if (this.#isSending && this.#sentMs === LATE_BUNDLE_MS) this.#with.delays.onSlowCopy();
  }

  /** `patienceMs` is halved for the timeout, so that one lost frame does not cost the copy. */
  async call(request: Request, patienceMs: number, isBulk = false): Promise<Reply> {
    const { clock, copyTimeoutMs } = this.#with;
    const peer = { nodeId: this.nodeId, address: this.address ?? "", isBulk };
    const [startMs, slowness] = [clock.nowMs(), this.#slowness];
    const timeoutMs = Math.max(patienceMs, copyTimeoutMs * slowness) / 2;
    try {
      const reply = await exchange(this.#with, peer, request, timeoutMs);
      const hasWritten =
        request.kind === "bundle" || ("changes" in request && request.changes.length > 0);
      if (hasWritten && clock.nowMs() - startMs < copyTimeoutMs / 4) this.#slowness = 1;
      if (reply.kind === "done") this.#hasReaders = reply.hasReaders;
      if (this.downMs !== undefined) this.downMs = 0;
      return reply;
    } catch (error) {
      const isLate = clock.nowMs() - startMs > 0.9 * timeoutMs;
      if (isLate && this.isUp) this.#slowness = Math.min(2 * slowness, SLOWNESS_MAX);
      if (this.isUp) this.#waker.wake();
      throw error;
    }
  }

  /** Sends heartbeats until the link is no longer needed, and then calls `onEnd` at once. */
  async run(onEnd: () => void): Promise<void> {
    const { stopped, timers } = this.#with;
    // The caller adds a copy or an address first.
    await Promise.resolve();
    while (!stopped.aborted && this.unusedMs < LINGER_MS) {
      if (!this.isUp) await this.#locate();
      if (this.address !== undefined) await this.#beat(this.address);
      const retryMs = Math.min(DELAYS.urgent.firstMs + (this.downMs ?? 0) / 10, HEARTBEAT_MS);
      const usualMs = this.trips.isDoubtful ? DOUBTFUL_HEARTBEAT_MS : HEARTBEAT_MS;
      const beatMs = this.#hasReaders ? READERS_HEARTBEAT_MS : usualMs;
      await this.#waker.pause(timers, this.isUp ? beatMs : retryMs, stopped);
    }
    onEnd();
  }

  async #locate(): Promise<void> {
    const { client, copyTimeoutMs, stopped: signal } = this.#with;
    const [first] = this.#copies;
    if (first === undefined) return;
    const { group, name } = first;
    const options = {
      signal,
      deadlineMs: this.address === undefined ? undefined : copyTimeoutMs / 4,
    };
    const copy = await client.moves.getCopy({ ...name, group }, options).catch(ignoreRefusal);
    if (copy === undefined) {
      // The shard may be dead, so its copies go last and another shard is asked next (law 41).
      for (const one of [...this.#copies].filter((other) => other.group === group)) {
        this.#copies.delete(one);
        this.#copies.add(one);
      }
    } else if (copy.holder !== undefined) {
      this.address = copy.address;
      if (copy.holder.incarnation > this.#leftIncarnation) this.isGone = false;
    } else if (this.address === undefined) {
      this.isGone = true;
      this.#onDown("the node is down");
    }
  }

  async #beat(address: string): Promise<void> {
    const { copyTimeoutMs, delays, endpoint, owner } = this.#with;
    const changed = [...this.#vouched].map(([session, isCurrent]) => ({ session, isCurrent }));
    const ends = { ownerId: owner.nodeId, address: endpoint.address, toNodeId: this.nodeId };
    const order = { linkId: this.#id, sequence: ++this.#sequence, answered: this.#answered };
    const timed = { times: delays.own, witness: this.witness };
    const [peer, startMs] = [{ nodeId: this.nodeId, address }, delays.runningMs];
    try {
      const beat = { kind: "heartbeat", ...ends, ...order, changed, ...timed } as const;
      const reply = await exchange(this.#with, peer, beat, copyTimeoutMs / 2);
      const { hasReaders, incarnation, isStoreFailing, times } = expectReply("timed", reply);
      if (incarnation <= this.#leftIncarnation) return;
      this.trips.onAnswered(delays.runningMs - startMs, 2 * copyTimeoutMs);
      delays.hear(peer, times);
      this.#answered = order.sequence;
      for (const { isCurrent, session } of changed) {
        if (this.#vouched.get(session) === isCurrent) this.#vouched.delete(session);
      }
      if (incarnation !== this.#incarnation)
        for (const one of this.#copies) one.onProcess(incarnation);
      this.#incarnation = incarnation;
      this.#hasReaders = hasReaders;
      this.#isStoreFailing = isStoreFailing;
    } catch (error) {
      if (delays.runningMs - startMs > copyTimeoutMs / 4) this.trips.onLost();
      return this.#onDown(messageOf(error));
    }
    this.why = this.#isStoreFailing ? "its store fails" : "it does not answer in time";
    [this.isUp, this.isGone, this.downMs] = [true, false, undefined];
    this.openings.admit();
  }

  #onDown(why: string): void {
    this.why = why;
    this.isUp = false;
    this.downMs ??= 0;
    this.#slowness = 1;
  }

  async #pump(): Promise<void> {
    while (this.#pending.size > 0) {
      const parcels: Parcel[] = [];
      let room = this.#with.limits.bundleBytes;
      for (const copy of this.#pending) {
        if (room <= 0 || parcels.length === BUNDLE_RANGES) break;
        this.#pending.delete(copy);
        const parcel = copy.take(room);
        if (parcel === undefined) continue;
        parcels.push(parcel);
        room -= bytesOf(parcel.batch.changes);
      }
      await this.#send(parcels);
    }
    this.#isSending = false;
  }

  async #send(parcels: readonly Parcel[]): Promise<void> {
    const batches = parcels.map(({ batch }) => batch);
    const request = batches.length > 1 ? ({ kind: "bundle", batches } as const) : batches[0];
    if (request === undefined) return;
    let refusals: readonly (string | undefined)[] = [];
    this.#sentMs = 0;
    try {
      const reply = await this.call(request, this.#with.delays.patienceMs);
      if (request.kind === "batch") expectReply("done", reply);
      else refusals = expectReply("bundled", reply).refusals;
      this.quietMs = 0;
    } catch (error) {
      refusals = parcels.map(() => messageOf(error));
    }
    for (const [at, parcel] of parcels.entries()) parcel.settle(refusals[at]);
  }
}

// A limit on how many ranges do one kind of work at once. A range that a request waits for goes
// before the idle ones.

class Turns {
  readonly #max: () => number;
  readonly #waiting = new Map<object, () => void>();
  readonly #urgent = new Set<object>();
  readonly #working = new Set<object>();

  constructor(max: () => number) {
    this.#max = max;
  }

  /** Resolves when it is the caller's turn, or the caller has left. */
  enter(caller: object, isUrgent: boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.set(caller, resolve);
      if (isUrgent) this.hurry(caller);
      this.admit();
    });
  }

  hurry(caller: object): void {
    if (this.#waiting.has(caller)) this.#urgent.add(caller);
  }

  leave(caller: object): void {
    this.#endWait(caller);
    if (this.#working.delete(caller)) this.admit();
  }

  /** Call it when the limit has risen. */
  admit(): void {
    while (this.#working.size < this.#max()) {
      const [next] = this.#urgent.size > 0 ? this.#urgent : this.#waiting.keys();
      if (next === undefined) return;
      this.#working.add(next);
      this.#endWait(next);
    }
  }

  #endWait(caller: object): void {
    this.#waiting.get(caller)?.();
    this.#waiting.delete(caller);
    this.#urgent.delete(caller);
  }
}
