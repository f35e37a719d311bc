/**
 * Admission of new copies by disk space (law 52). A copy is accepted only if the store's reserve
 * stays free once this copy and the others under way are complete, and every page is checked
 * again. The node tells the shards its room and the copies that it has refused, so that their
 * planners do not offer those again until they fit.
 */

import {
  bytesText,
  type DiskSpace,
  diskSpaceText,
  isDiskLow,
  MIB,
  type NodeRoom,
  REFUSAL_MS,
  REFUSED_COPIES_MAX,
} from "../../../common/base/room.ts";
import { PHRASES } from "../../../common/base/text/faults.ts";
import { sleep } from "../../client/wait.ts";
import { type HeldRange, isWhole, overlap } from "../holdings/holding.ts";
import type { Batch, Open, Reset, SizeNotice } from "../messages.ts";
import { type MoverContext, NoRoom } from "../ports.ts";
import { bytesOf, isRangeMover } from "../range-mover.ts";
import { mayHaveOnlyWrites } from "../store/damage.ts";
import { StoreSpace } from "../store/space.ts";

const MEASURE_EVERY_MS = 2_000;
/** By this time the shard has aborted a move that sends nothing. */
const ABANDONED_MS = 30_000;
/** Two stores' estimates for the same data differ by up to this factor, and this many bytes. */
const ESTIMATE_FACTOR = 1.25;
const ESTIMATE_BYTES = MIB;

/** What admission needs to know of a session. */
export interface IncomingCopy extends HeldRange {
  readonly open: Open;
  /** The range is below `minInSync`. */
  readonly isUrgent: boolean;
  /** The copy is listed as in sync, or was found to have nearly all its data here already. */
  needsNoRoom: boolean;
}

interface Reservation {
  readonly copy: IncomingCopy;
  /** What the copy was expected to add, and what it has added. */
  readonly expectedBytes: number;
  receivedBytes: number;
  heardAtMs: number;
}

interface Refusal {
  readonly neededBytes: number;
  readonly untilMs: number;
}

interface Sessions {
  sessions(): readonly IncomingCopy[];
  end(copy: IncomingCopy): void;
}

type RoomParts = MoverContext & { readonly ownStore: MoverContext["store"] };

/** undefined: the store does not state its free space, so the node accepts every copy. */
export function roomOf(parts: RoomParts): Room | undefined {
  const { ownStore } = parts;
  if (!isRangeMover(ownStore) || typeof ownStore.freeBytes !== "function") return undefined;
  return new Room(new StoreSpace(ownStore, parts), parts);
}

export class Room {
  readonly #space: StoreSpace;
  readonly #with: MoverContext;
  /** The unfinished copies that this process has accepted, by range id. */
  readonly #reservations = new Map<string, Reservation>();
  /** By range id. */
  readonly #refusals = new Map<string, Refusal>();

  constructor(space: StoreSpace, context: MoverContext) {
    this.#space = space;
    this.#with = context;
  }

  /** What the node tells the shards. undefined: its free space is unknown. */
  report(): NodeRoom | undefined {
    const { disk } = this.#space;
    if (disk === undefined) return undefined;
    return {
      ...disk,
      dataBytes: this.#space.dataBytes,
      roomBytes: this.#roomBytes(false),
      urgentRoomBytes: this.#roomBytes(true),
      refused: [...this.#refusals].map(([rangeId, { neededBytes }]) => ({ rangeId, neededBytes })),
    };
  }

  /** Runs until the node stops. */
  async run(receiver: Sessions): Promise<void> {
    const { clock, stopped, timers, warn } = this.#with;
    let hasWarned = false;
    while (!stopped.aborted) {
      await this.#space.measureFree();
      void this.#space.measureData();
      await sleep(timers, MEASURE_EVERY_MS, stopped);
      const { disk } = this.#space;
      if (disk === undefined || stopped.aborted) continue;
      if (isDiskLow(disk) && !hasWarned) warn(new Error(lowDiskText(disk)));
      // A disk that hovers around its reserve causes only one warning.
      hasWarned = isDiskLow(disk) || (hasWarned && disk.freeBytes < 2 * disk.reserveBytes);
      for (const [rangeId, { untilMs }] of this.#refusals) {
        if (untilMs <= clock.nowMs()) this.#refusals.delete(rangeId);
      }
      this.#freeAbandoned(receiver);
    }
  }

  /** The copy's owner is still at work, even if it only compares data and sends none. */
  noteRequest(copy: IncomingCopy): void {
    const reservation = this.#reservations.get(copy.open.rangeId);
    if (reservation?.copy === copy) reservation.heardAtMs = this.#with.clock.nowMs();
  }

  /**
   * Needs the range's lock. If the request does not fit, this ends the session, deletes what has
   * arrived, and throws.
   */
  async require<Copy extends IncomingCopy>(
    receiver: Sessions & { isLive(copy: Copy): boolean },
    copy: Copy,
    request: SizeNotice | Reset | Batch,
  ): Promise<void> {
    const why = await this.#obstacleTo(copy, request);
    if (!receiver.isLive(copy)) throw new Error("the session has ended");
    if (why === undefined) return;
    receiver.end(copy);
    await this.#discard(copy);
    throw new NoRoom(why);
  }

  async #obstacleTo(
    copy: IncomingCopy,
    request: SizeNotice | Reset | Batch,
  ): Promise<string | undefined> {
    const { rangeId } = copy.open;
    if (request.kind === "batch" && request.isComplete) {
      copy.needsNoRoom = true;
      this.#reservations.delete(rangeId);
      this.#refusals.delete(rangeId);
      return undefined;
    }
    await this.#space.measureFree();
    if (this.#reservations.get(rangeId)?.copy !== copy) {
      const why = await this.#admit(copy, request.kind === "size" ? request.bytes : 0);
      if (why !== undefined) return why;
    }
    const reservation = this.#reservations.get(rangeId);
    if (reservation?.copy !== copy || request.kind !== "batch") return undefined;
    return this.#checkPage(reservation, bytesOf(request.changes));
  }

  /**
   * Needs the range's lock. Deletes what has arrived of an unfinished copy. The shard would order
   * that only once the range has all its copies, which may never be if no node has room.
   */
  async #discard({ keyspace, namespace, open, span }: IncomingCopy): Promise<void> {
    const { holdings, store } = this.#with;
    for (const holding of holdings.within({ namespace, span })) {
      const isOurs = holding.role === "partial" && (holding.copyId ?? Infinity) <= open.copyId;
      if (!isOurs || mayHaveOnlyWrites(holding)) continue;
      const range = { keyspace, namespace, span: holding.span };
      // The holding goes first, so that half-deleted data is never resumed.
      await holdings.write({ ...range, role: "dropping", epoch: holding.epoch });
      await store.drop(range);
      await holdings.write({ ...range, role: "dropped", epoch: holding.epoch });
    }
  }

  /** `sizeBytes` is the owner's estimate of the range, or 0 if it has none. */
  async #admit(copy: IncomingCopy, sizeBytes: number): Promise<string | undefined> {
    const { clock, holdings } = this.#with;
    const { rangeId } = copy.open;
    const known = holdings.within(copy);
    const heldBytes = known.length === 0 ? 0 : await this.#space.heldBytes(copy);
    this.#reservations.delete(rangeId);
    // A node that has left the in-sync set for a moment, as in a restart, must be able to return.
    const isNearlyLevel = sizeBytes <= ESTIMATE_FACTOR * (heldBytes ?? Infinity) + ESTIMATE_BYTES;
    copy.needsNoRoom = isNearlyLevel && isWhole(copy.span, known);
    if (copy.needsNoRoom) return undefined;
    const expectedBytes = Math.max(1, sizeBytes - (heldBytes ?? 0));
    const neededBytes = Math.max(expectedBytes, this.#refusals.get(rangeId)?.neededBytes ?? 0);
    if (neededBytes > this.#roomBytes(copy.isUrgent)) return this.#refuse(copy, neededBytes);
    const heardAtMs = clock.nowMs();
    this.#reservations.set(rangeId, { copy, expectedBytes, receivedBytes: 0, heardAtMs });
    return undefined;
  }

  #checkPage(reservation: Reservation, pageBytes: number): string | undefined {
    const { copy, expectedBytes, receivedBytes } = reservation;
    const { rangeId } = copy.open;
    this.#reservations.delete(rangeId);
    const leftBytes = Math.max(pageBytes, expectedBytes - receivedBytes);
    if (leftBytes > this.#roomBytes(copy.isUrgent)) {
      // The estimate was too low, or the disk has other users. Deleting the copy brings back the
      // room that let it begin, so without a higher demand it would begin again and again.
      const lastBytes = this.#refusals.get(rangeId)?.neededBytes ?? 0;
      return this.#refuse(copy, 2 * Math.max(receivedBytes + leftBytes, lastBytes));
    }
    reservation.receivedBytes += pageBytes;
    this.#reservations.set(rangeId, reservation);
    this.#space.noteReceived(pageBytes);
    return undefined;
  }

  #refuse({ isUrgent, open }: IncomingCopy, bytes: number): string {
    const neededBytes = Math.min(bytes, Number.MAX_SAFE_INTEGER);
    if (neededBytes !== this.#refusals.get(open.rangeId)?.neededBytes) {
      const untilMs = this.#with.clock.nowMs() + REFUSAL_MS;
      this.#refusals.set(open.rangeId, { neededBytes, untilMs });
    }
    if (this.#refusals.size > REFUSED_COPIES_MAX) {
      const [smallestId] = [...this.#refusals].reduce((a, b) =>
        b[1].neededBytes < a[1].neededBytes ? b : a,
      );
      this.#refusals.delete(smallestId);
    }
    const room = bytesText(this.#roomBytes(isUrgent));
    return `${PHRASES.noRoom}: it needs ${bytesText(neededBytes)}, and the node can take ${room}`;
  }

  /** The room that the copies under way leave. */
  #roomBytes(isUrgent: boolean): number {
    let roomBytes = this.#space.roomBytes(isUrgent);
    for (const reservation of this.#reservations.values()) {
      if (this.#isAbandoned(reservation)) continue;
      roomBytes -= Math.max(0, reservation.expectedBytes - reservation.receivedBytes);
    }
    return Math.max(0, roomBytes);
  }

  #isAbandoned({ heardAtMs }: Reservation): boolean {
    return this.#with.clock.nowMs() - heardAtMs >= ABANDONED_MS;
  }

  /** While there is room, an abandoned copy stays, because a later move can resume it. */
  #freeAbandoned(receiver: Sessions): void {
    const { holdings } = this.#with;
    const roomBytes = this.#roomBytes(false);
    const isShort =
      roomBytes === 0 || [...this.#refusals.values()].some((one) => one.neededBytes > roomBytes);
    for (const [rangeId, reservation] of this.#reservations) {
      const { copy } = reservation;
      if (!this.#isAbandoned(reservation)) continue;
      const hasData = holdings.overlapping(copy).some(({ role }) => role === "partial");
      if (hasData && !isShort) continue;
      this.#reservations.delete(rangeId);
      if (!hasData) continue;
      const free = async (): Promise<void> => {
        // Another session may be about to resume the data, and must not find it gone.
        const others = receiver.sessions().filter((one) => one !== copy && overlap(one, copy));
        if (others.length > 0) return;
        receiver.end(copy);
        await this.#discard(copy);
      };
      // The store's probe reports its faults, and the shard's order to delete comes later anyway.
      holdings.locked(copy, free).catch(() => {});
    }
  }
}

function lowDiskText(disk: DiskSpace): string {
  const state = `the store's disk is low, with ${diskSpaceText(disk)}`;
  return `${state}; the node takes no new copies, and writes will fail when the disk is full`;
}
