/**
 * Messages that wait for one peer, in two classes. Urgent: everything small (heartbeats, votes,
 * replies, reads). Bulk: appends with entries, and those that follow them. Both are bounded, and
 * what is dropped is counted; raft sends it again. Of urgent ones the oldest goes, since newer ones
 * say more. Of bulk the newest, since an append is of use only after all that came before it.
 *
 * Urgent overtakes bulk, and in bulk groups take turns. Raft is safe in any order, but a group's
 * appends must keep theirs, also those without entries, or a slow follower never catches up:
 *   1. a heartbeat passes without an answer, and an empty append asks whether all has arrived;
 *   2. it overtakes what waits here, and is refused;
 *   3. the leader sends its whole window again, behind the first, until the queue overflows.
 */

import type { Envelope } from "../../raft/messages.ts";
import { envelopeBytes } from "../wire/peer.ts";
import { BulkQueue } from "./bulk-queue.ts";
import { Fifo } from "./fifo.ts";
import type { PeerTuning } from "../tuning.ts";

export class SendQueue {
  readonly #tuning: PeerTuning;
  readonly #urgent = new Fifo();
  readonly #bulk = new BulkQueue();
  /** Bulk was passed over for urgent messages: the next frame is bulk, so that it never starves. */
  #bulkIsOwed = false;
  #droppedUrgent = 0;
  #droppedBulk = 0;

  constructor(tuning: PeerTuning) {
    this.#tuning = tuning;
  }

  get isEmpty(): boolean {
    return this.#urgent.length === 0 && this.#bulk.length === 0;
  }

  get messages(): number {
    return this.#urgent.length + this.#bulk.length;
  }

  get bytes(): number {
    return this.#urgent.bytes + this.#bulk.bytes;
  }

  get droppedUrgent(): number {
    return this.#droppedUrgent;
  }

  get droppedBulk(): number {
    return this.#droppedBulk;
  }

  push(envelope: Envelope): void {
    const bytes = envelopeBytes(envelope);
    if (!this.#isBulk(envelope)) {
      this.#urgent.push({ envelope, bytes });
      if (this.#urgent.length > this.#tuning.urgentMessagesMax) {
        this.#urgent.shift();
        this.#droppedUrgent++;
      }
      return;
    }
    this.#bulk.push({ envelope, bytes });
    const { bulkMessagesMax, bulkBytesMax } = this.#tuning;
    while (this.#bulk.length > bulkMessagesMax || this.#bulk.bytes > bulkBytesMax) {
      this.#bulk.dropOne();
      this.#droppedBulk++;
    }
  }

  /**
   * The messages of the next frame, removed from the queue; empty when nothing waits. At most one
   * bulk frame is taken between an urgent message's push and the frame that carries it.
   */
  takeFrame(): Envelope[] {
    const { frameBytesMax, mixedBulkBytesMax } = this.#tuning;
    const frame: Envelope[] = [];
    const bulkFirst = this.#urgent.length === 0 || (this.#bulkIsOwed && this.#bulk.length > 0);
    if (bulkFirst) {
      this.#bulk.moveTo(frame, frameBytesMax, true);
      this.#bulkIsOwed = false;
      return frame;
    }
    this.#urgent.moveTo(frame, frameBytesMax, true);
    this.#bulk.moveTo(frame, mixedBulkBytesMax, false);
    this.#bulkIsOwed = this.#bulk.length > 0;
    return frame;
  }

  /** Drops everything, counted. */
  clear(): void {
    this.#droppedUrgent += this.#urgent.length;
    this.#droppedBulk += this.#bulk.length;
    this.#urgent.clear();
    this.#bulk.clear();
    this.#bulkIsOwed = false;
  }

  #isBulk({ group, message }: Envelope): boolean {
    if (message.kind !== "appendEntries") return false;
    return message.entries.length > 0 || this.#bulk.has(group);
  }
}
