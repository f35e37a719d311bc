/**
 * Watch frames that wait for room in the answer buffers, in order of arrival. Watches at the same
 * position share one frame, which then counts once; the distinct frames have a limit of their own.
 */

export interface WaitingFrame {
  readonly frame: Buffer;
  readonly hasRoom: () => boolean;
  /** Must charge the frame before it returns, so that the next one sees what room is left. */
  readonly send: () => void;
}

export class WaitingFrames {
  readonly #bytesMax: number;
  readonly #queue = new Set<WaitingFrame>();
  readonly #waitersOf = new Map<Buffer, number>();
  #bytes = 0;
  #isScheduled = false;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** False: too much waits already. */
  add(waiting: WaitingFrame): boolean {
    const waiters = this.#waitersOf.get(waiting.frame) ?? 0;
    if (waiters === 0) {
      if (this.#bytes >= this.#bytesMax) return false;
      this.#bytes += waiting.frame.length;
    }
    this.#waitersOf.set(waiting.frame, waiters + 1);
    this.#queue.add(waiting);
    return true;
  }

  /** Does nothing for a frame that was sent or removed. */
  remove(waiting: WaitingFrame): void {
    if (!this.#queue.delete(waiting)) return;
    const waiters = (this.#waitersOf.get(waiting.frame) ?? 1) - 1;
    if (waiters > 0) {
      this.#waitersOf.set(waiting.frame, waiters);
    } else {
      this.#waitersOf.delete(waiting.frame);
      this.#bytes -= waiting.frame.length;
    }
  }

  /** Some answer was taken. The queue is walked once for each turn of the event loop at most. */
  onRoom(): void {
    if (this.#queue.size === 0 || this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      for (const waiting of this.#queue) {
        if (!waiting.hasRoom()) continue;
        this.remove(waiting);
        waiting.send();
      }
    });
  }
}
