/**
 * Append messages that wait for one peer, by group: groups take turns, message by message, so that
 * one that brings a peer up to date does not keep the others' entries waiting behind its own.
 */

import { defined } from "../../../common/base/assert.ts";
import type { GroupId } from "../../../common/base/brands.ts";
import type { Envelope } from "../../raft/messages.ts";
import { Fifo, type Waiting } from "./fifo.ts";

export class BulkQueue {
  /** Groups with messages; the first is the next to have its turn. */
  readonly #groups = new Map<GroupId, Fifo>();
  #length = 0;
  #bytes = 0;

  get length(): number {
    return this.#length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  has(group: GroupId): boolean {
    return this.#groups.has(group);
  }

  push(item: Waiting): void {
    const { group } = item.envelope;
    const queue = this.#groups.get(group) ?? new Fifo();
    queue.push(item);
    this.#groups.set(group, queue);
    this.#length++;
    this.#bytes += item.bytes;
  }

  /** The newest message of the group that has most waiting: who floods the queue pays for it. */
  dropOne(): void {
    let most: [GroupId, Fifo] | undefined;
    for (const one of this.#groups) if (one[1].bytes > (most?.[1].bytes ?? -1)) most = one;
    if (most === undefined) return;
    const [group, queue] = most;
    this.#taken(queue.pop());
    if (queue.length === 0) this.#groups.delete(group);
  }

  /** Moves messages of up to bytesMax together; the first one regardless, if so wished. */
  moveTo(frame: Envelope[], bytesMax: number, evenOneTooLarge: boolean): number {
    let bytes = 0;
    let taken = 0;
    for (;;) {
      const [next] = this.#groups;
      if (next === undefined) return taken;
      const [group, queue] = next;
      bytes += defined(queue.first, "a group with a turn has a message").bytes;
      if (bytes > bytesMax && !(evenOneTooLarge && taken === 0)) return taken;
      frame.push(this.#take(group, queue).envelope);
      taken++;
    }
  }

  clear(): void {
    this.#groups.clear();
    this.#length = 0;
    this.#bytes = 0;
  }

  /** The group's oldest; its next turn comes after all others'. */
  #take(group: GroupId, queue: Fifo): Waiting {
    const item = this.#taken(queue.shift());
    this.#groups.delete(group);
    if (queue.length > 0) this.#groups.set(group, queue);
    return item;
  }

  #taken(removed: Waiting | undefined): Waiting {
    const item = defined(removed, "a group with a turn has a message");
    this.#length--;
    this.#bytes -= item.bytes;
    return item;
  }
}
