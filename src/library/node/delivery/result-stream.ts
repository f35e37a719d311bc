/**
 * A handler's result that is sent as it is produced. The stream continues the request that has run
 * the handler: it needs the same unbroken lease before every piece and before its end (law 15), a
 * hand-over waits for it, and it keeps the key of a serial handler. An event stream that answers a
 * read may never end, so nothing waits for that, as behind the proxy (law 40).
 */

import type { Host } from "../../host/host.ts";
import type { RunningRequest } from "../life/running-requests.ts";
import type { Moving } from "../moving/attach-mover.ts";
import type { NodeQueue } from "../node-queue.ts";

/** A stream that keeps a key is cut when its caller has taken nothing for so long. */
const STALL_MS_MAX = 10_000;

export interface StreamParts {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly queue: NodeQueue;
  readonly moving?: Moving | undefined;
  readonly warn: (error: unknown) => void;
}

/** What the transport tells of a stream. Its functions are called once, if the stream is cut. */
export interface StreamTransport {
  readonly isEventStream: boolean;
  /** Stops the source, and resolves when that has stopped. It never rejects. */
  readonly cancel: () => Promise<void>;
  /** Breaks the connection. It is called a turn later, so that the checked pieces leave first. */
  readonly disconnect: () => void;
}

export interface StreamTerms extends StreamTransport {
  readonly readOnly: boolean;
  readonly serial: boolean;
  /** Called when the stream is taken or cut, after which no other attempt can have it. */
  readonly onSpent: () => void;
}

export class ResultStream {
  readonly #parts: StreamParts;
  readonly #request: RunningRequest;
  readonly #terms: StreamTerms;
  readonly #leaveQueue: () => void;
  #isCut = false;

  constructor(parts: StreamParts, request: RunningRequest, terms: StreamTerms) {
    const isOpenEnded = terms.readOnly && terms.isEventStream;
    this.#parts = parts;
    this.#request = request;
    this.#terms = terms;
    this.#leaveQueue = parts.queue.countStream(isOpenEnded);
    request.isContinued = true;
    request.onCut = () => this.cut();
    if (isOpenEnded) request.yieldToHandOver();
  }

  /** A source that watches its signal may end early and without an error, so that counts too. */
  get isHeld(): boolean {
    return !this.#isCut && this.#request.mayStream && !this.#request.isInterrupted;
  }

  /** An attempt has the stream, and will end or cut it. */
  take(): void {
    this.#terms.onSpent();
  }

  /**
   * Whether the range's in-sync copies have what the stream has read so far. A range without
   * replicas has a second copy while it is moved. Check `isHeld` afterwards.
   */
  async isReplicated(): Promise<boolean> {
    const { fenceToken } = this.#request.contexts[0];
    return (await this.#parts.moving?.mover.replicate([fenceToken], false)) ?? true;
  }

  /** Waits until the caller has room, and lets other work run if it reads as fast as we write. */
  async waitForRoom(drained: Promise<void>): Promise<void> {
    const { timers } = this.#parts.host;
    const keepsKey = this.#terms.serial && this.#request.isAwaited;
    const cancelLimit = keepsKey ? timers.after(STALL_MS_MAX, () => this.#onStalled()) : undefined;
    await drained;
    cancelLimit?.();
    await new Promise<void>((resolve) => timers.afterReading(resolve));
  }

  /** Call it once, when the source has ended. */
  end(): void {
    this.#leaveQueue();
    this.#request.finish();
  }

  /** Further calls do nothing. */
  cut(): void {
    if (this.#isCut) return;
    const { cancel, disconnect, onSpent, readOnly } = this.#terms;
    this.#isCut = true;
    onSpent();
    const stopped = cancel();
    this.#parts.host.timers.afterReading(disconnect);
    // The source of a write may still be changing state, so it counts as running until it stops.
    if (readOnly) this.end();
    else void stopped.then(() => this.end());
  }

  #onStalled(): void {
    const message =
      `a serial handler's stream was cut, because its caller read nothing for ${STALL_MS_MAX} ms ` +
      "while it kept the key; read or cancel the body, or serve it without serial";
    this.#parts.warn(new Error(message));
    this.cut();
  }
}
