/**
 * The mover: a storage node's part in moves and replication. It follows the seat's events, keeps a
 * tenure for each owned range and a session for each received one, and tells the request path when
 * a handler may run and when its result may leave.
 */

import type { GroupId, Revision } from "../base/brands.ts";
import type { Bytes } from "../base/bytes.ts";
import { spanContains, spansEqual } from "../base/span.ts";
import type { FenceToken } from "../fence/guard/admission.ts";
import type { RangeCopies } from "../fence/group/hand-over.ts";
import type { Seat } from "../fence/seat.ts";
import type { EventRange, SeatEvent } from "../fence/seat-events.ts";
import type { RangeRecord } from "../wire/api.ts";
import { checkInRegularly } from "./check-in.ts";
import { overlap } from "./holding.ts";
import { type Frame, fromFrame, REPLY, REQUEST, toFrame } from "./messages.ts";
import { type HandOverAsk, type HandOverEnd, Tenure } from "./owner/tenure.ts";
import { messageOf, type MoverContext } from "./ports.ts";
import { isRangeMover, type KeyRange, type Receipt } from "./range-mover.ts";
import { Receiver } from "./receiver.ts";

export interface MoverParts extends Omit<MoverContext, "owner" | "isBusy"> {
  readonly seat: Seat;
  /** Whether the keyspace's data lives on its owners' disks. */
  readonly isLocal: (keyspace: string) => Promise<boolean>;
  /** A range has become ready for requests. */
  readonly onReady: () => void;
  /** A session for a copy is starting, possibly of a keyspace that is new to the node. */
  readonly onReceiving: () => void;
}

/** A key that a request uses, as spans see it. */
export interface UsedKey {
  readonly keyspace: string;
  readonly position: Bytes;
}

interface AdmittedKey extends UsedKey {
  readonly rangeId: string;
}

/** A read that may be served from this node's copy of a range. */
export interface ReplicaRead {
  readonly rangeId: string;
  readonly fenceToken: FenceToken;
  /** Ask again after the read: the copy may have been dropped meanwhile. */
  isValid(): boolean;
}

export class Mover implements RangeCopies {
  readonly #parts: MoverParts;
  readonly #context: MoverContext;
  readonly #receiver: Receiver;
  readonly #tenures = new Map<string, Tenure>();
  /** The keys of each running handler. */
  readonly #running = new Set<readonly UsedKey[]>();
  /** The groups that know that this process has a mover. */
  readonly #announced = new Set<GroupId>();
  /** The groups that it checks in with. A shard split adds one. */
  readonly #started = new Set<GroupId>();

  constructor(parts: MoverParts) {
    const { incarnation, nodeId } = parts.seat;
    const isBusy = ({ keyspace, span }: KeyRange): boolean =>
      [...this.#running]
        .flat()
        .some((key) => key.keyspace === keyspace && spanContains(span, key.position));
    this.#parts = parts;
    this.#context = { ...parts, owner: { nodeId, incarnation }, isBusy };
    this.#receiver = new Receiver(this.#context, (range, epoch) => {
      this.#endBefore(range, epoch);
      parts.onReceiving();
    });
  }

  /** Runs until the node stops. */
  start(groups: readonly GroupId[]): void {
    const { seat, warn } = this.#parts;
    const parts = {
      ...this.#context,
      isGrantedAfter: (range: KeyRange, revision: number) =>
        seat.holds().some((hold) => hold.epoch > revision && overlap(hold, range)),
      retire: (range: KeyRange, revision: number) => {
        this.#receiver.end(range);
        this.#endBefore(range, revision + 1);
      },
      onAnswered: (group: GroupId) => void this.#announced.add(group),
    };
    for (const group of groups) {
      this.#started.add(group);
      checkInRegularly(parts, group).catch(warn);
    }
  }

  async announce(group: GroupId): Promise<void> {
    if (this.#announced.has(group)) return;
    const { client, endpoint, owner, stopped: signal } = this.#context;
    await client.moves.checkIn(
      { owner, group, address: endpoint.address, deleted: [] },
      { signal },
    );
    this.#announced.add(group);
  }

  /** Serves another node's frame. */
  async serve(frame: Frame, callerId: string | undefined): Promise<Frame> {
    try {
      this.#context.stopped.throwIfAborted();
      return toFrame(REPLY, await this.#receiver.serve(fromFrame(REQUEST, frame), callerId));
    } catch (error) {
      return toFrame(REPLY, { kind: "refused", why: messageOf(error) });
    }
  }

  onEvent(event: SeatEvent): void {
    if (event.kind === "accepted" || event.kind === "held") this.#begin(event);
    else if (event.kind === "renewed" && !this.#started.has(event.group)) this.start([event.group]);
    else if (event.kind === "ended") this.#end(event.rangeId);
    else if (event.kind === "stopped") for (const id of this.#tenures.keys()) this.#end(id);
    else if (event.kind === "reshaped") {
      const unserved = event.before.filter(
        (old) => this.#tenures.get(old.rangeId)?.hasEnded ?? true,
      );
      for (const { rangeId } of event.before) this.#end(rangeId);
      // A range with keys that were not being served begins when it has been accepted.
      const heirs = event.after.filter((heir) => !unserved.some((old) => overlap(old, heir)));
      for (const heir of heirs) this.#begin(heir);
    }
  }

  onRecord({ descriptor }: RangeRecord): void {
    const tenure = this.#tenures.get(descriptor.rangeId);
    if (tenure === undefined || !isOf(tenure, descriptor)) return;
    tenure.group = descriptor.group;
    tenure.update(descriptor.replicas);
  }

  async handOver(record: RangeRecord, ask: HandOverAsk): Promise<HandOverEnd> {
    this.onRecord(record);
    const ended = await this.#tenures.get(record.descriptor.rangeId)?.handOver(ask);
    return ended ?? { became: "kept", revision: 0 as Revision };
  }

  isReady(rangeId: string): boolean {
    return this.#tenures.get(rangeId)?.isReady === true;
  }

  /** Runs a handler. Until it ends, its keys are not handed over, overwritten or dropped. */
  async whileUsing<T>(keys: readonly UsedKey[], handler: () => T | Promise<T>): Promise<T> {
    const own = [...keys];
    this.#running.add(own);
    try {
      return await handler();
    } finally {
      this.#running.delete(own);
    }
  }

  async receipt(id: string): Promise<Receipt | undefined> {
    const { store } = this.#context;
    return isRangeMover(store) ? store.receipt(id) : undefined;
  }

  /**
   * Resolves when every in-sync copy has all that the store has for the keys' ranges. Reads need
   * this too: they may have seen a write that a failover would lose. False: a range was lost.
   */
  async replicate(keys: readonly AdmittedKey[]): Promise<boolean> {
    return (await Promise.all(keys.map((key) => this.#replicate(key)))).every(Boolean);
  }

  /** undefined: there is no complete copy here that is known to be so recent. */
  readReplica({ keyspace, position }: UsedKey, maxStalenessMs: number): ReplicaRead | undefined {
    const session = this.#receiver.find(keyspace, position);
    if (session === undefined) return undefined;
    session.readAtMs = this.#context.clock.nowMs();
    const oldestMs = session.readAtMs - maxStalenessMs;
    const isValid = (): boolean =>
      this.#receiver.isLive(session) && session.currentAtMs >= oldestMs;
    const { descriptor, epochFloor, span } = session;
    const fenceToken = { keyspace, span, epoch: descriptor.epoch, epochFloor };
    return isValid() ? { rangeId: descriptor.rangeId, fenceToken, isValid } : undefined;
  }

  /** A split or merge ends a tenure, and the key's next one takes over the wait. */
  async #replicate({ keyspace, position, rangeId }: AdmittedKey): Promise<boolean> {
    const hasKey = (tenure: Tenure | undefined): boolean =>
      tenure?.hasEnded === false &&
      tenure.range.keyspace === keyspace &&
      spanContains(tenure.range.span, position);
    for (;;) {
      const named = this.#tenures.get(rangeId);
      const tenure = hasKey(named) ? named : [...this.#tenures.values()].find(hasKey);
      if (tenure === undefined) return false;
      if (await tenure.replicate()) return true;
    }
  }

  #begin(range: EventRange): void {
    const { isLocal, onReady, seat } = this.#parts;
    const { keyspace, rangeId, span } = range;
    const known = this.#tenures.get(rangeId);
    const record = seat.recordOf(rangeId);
    if (record === undefined || (known !== undefined && isOf(known, range))) return;
    this.#end(rangeId);
    this.#receiver.end(range);
    const tenure = new Tenure(this.#context, record, () => seat.isHeld(keyspace, span.startKey));
    this.#tenures.set(rangeId, tenure);
    void tenure.start(isLocal(keyspace)).then(onReady);
  }

  #end(rangeId: string): void {
    this.#tenures.get(rangeId)?.end();
    this.#tenures.delete(rangeId);
  }

  /** The seat may not know yet. The tenure stays listed, so that it is not begun again. */
  #endBefore(range: KeyRange, epoch: number): void {
    for (const tenure of this.#tenures.values()) {
      if (tenure.descriptor.epoch < epoch && overlap(tenure.range, range)) tenure.end();
    }
  }
}

function isOf({ descriptor }: Tenure, range: Pick<EventRange, "epoch" | "span">): boolean {
  return descriptor.epoch === range.epoch && spansEqual(descriptor.span, range.span);
}
