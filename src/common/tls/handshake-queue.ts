/**
 * The TLS handshakes that wait for their turn on one port (law 51). A handshake costs as much as
 * dozens of calls, so each turn of the event loop starts only a few. The newest goes first, because
 * its caller is the least likely to give up before the handshake is done.
 */

/**
 * Of wall time, so a process that is throttled starts fewer. A handshake's second half takes about
 * twice as long again, in a later turn.
 */
export const HANDSHAKE_SLICE_MS = 4;

export class HandshakeQueue {
  /** Oldest first. */
  readonly #waiting: (() => void)[] = [];
  #isPlanned = false;

  /**
   * Calls `start` in a later turn. The sockets are read at least once before that, so that the end
   * of a connection which arrived behind its first bytes is seen. Returns a function that withdraws
   * the handshake.
   */
  add(start: () => void): () => void {
    let isWithdrawn = false;
    const enqueue = (): void => {
      if (isWithdrawn) return;
      this.#waiting.push(start);
      this.#plan();
    };
    setImmediate(() => setImmediate(enqueue));
    return () => {
      isWithdrawn = true;
      const at = this.#waiting.indexOf(start);
      if (at >= 0) this.#waiting.splice(at, 1);
    };
  }

  #plan(): void {
    if (this.#isPlanned || this.#waiting.length === 0) return;
    this.#isPlanned = true;
    setImmediate(() => this.#startUntil(performance.now() + HANDSHAKE_SLICE_MS));
  }

  #startUntil(endMs: number): void {
    this.#waiting.pop()?.();
    // Node reads the client's hello in the next tick, and that is the work to be measured.
    process.nextTick(() => {
      if (this.#waiting.length > 0 && performance.now() < endMs) return this.#startUntil(endMs);
      this.#isPlanned = false;
      this.#plan();
    });
  }
}
