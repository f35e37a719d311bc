/**
 * How a body that a handler has returned, and that is still being produced, gets to its caller. It
 * is streamed to one attempt if the caller has asked for that, and otherwise buffered for all of
 * them. In both cases it is cancelled when nobody can receive it any more (decision 0120).
 */

import type { Clock, Timers } from "../../client/ports.ts";
import type { RunningRequest } from "../life/running-requests.ts";
import { type Caller, isWaiting } from "../node-queue.ts";
import type { HandlerOperation } from "../operations.ts";
import { ResultStream, type StreamParts, type StreamTransport } from "./result-stream.ts";

const LOOK_MS = 250;
/** A client whose attempt has timed out sends the next one within a second. */
const READ_AWAITED_MS = 2_000;
/** A write cannot run again, so its caller gets time for a retry of its own. */
const WRITE_AWAITED_MS = 10_000;

interface Time {
  readonly clock: Clock;
  readonly timers: Timers;
}

export interface Streaming {
  /** The request goes on after its handler has returned, until the stream ends. */
  openStream(transport: StreamTransport): ResultStream;
}

export interface Delivery {
  /** undefined: the handler's result must hold the whole body. */
  readonly streaming: Streaming | undefined;
  /** Calls `cancel` when no caller wants the result. The returned function ends the watch. */
  whenUnwanted(cancel: () => void): () => void;
}

export interface DeliveryOptions {
  readonly readOnly?: boolean | undefined;
  readonly serial?: boolean | undefined;
  readonly wantsStream?: boolean | undefined;
}

/** For a request at the owner, whose result any attempt of its operation may collect. */
export class OwnerDelivery implements Delivery, Streaming {
  readonly #parts: StreamParts;
  readonly #request: RunningRequest;
  readonly #operation: HandlerOperation;
  readonly #options: DeliveryOptions;

  constructor(
    parts: StreamParts,
    request: RunningRequest,
    operation: HandlerOperation,
    options: DeliveryOptions,
  ) {
    this.#parts = parts;
    this.#request = request;
    this.#operation = operation;
    this.#options = options;
  }

  /** On a node with a mover, a write needs its receipt, which a stream could not be part of. */
  get streaming(): Streaming | undefined {
    const { readOnly, wantsStream } = this.#options;
    if (wantsStream !== true) return undefined;
    return this.#parts.moving === undefined || readOnly === true ? this : undefined;
  }

  whenUnwanted(cancel: () => void): () => void {
    const operation = this.#operation;
    const { host } = this.#parts;
    const awaitedMs = this.#options.readOnly === true ? READ_AWAITED_MS : WRITE_AWAITED_MS;
    operation.wantedAtMs = host.clock.nowMs();
    const isWanted = (nowMs: number): boolean => {
      if (operation.isAwaited(nowMs)) operation.wantedAtMs = nowMs;
      return nowMs - operation.wantedAtMs < awaitedMs;
    };
    return watch(host, isWanted, () => {
      operation.isSpent = true;
      cancel();
    });
  }

  openStream(transport: StreamTransport): ResultStream {
    const operation = this.#operation;
    const { readOnly = false, serial = false } = this.#options;
    const stopWatch = this.whenUnwanted(() => stream.cut());
    const onSpent = (): void => {
      stopWatch();
      operation.isSpent = true;
      operation.stream = undefined;
    };
    const terms = { ...transport, readOnly, serial, onSpent };
    const stream = new ResultStream(this.#parts, this.#request, terms);
    operation.stream = stream;
    if (!stream.isHeld) stream.cut();
    return stream;
  }
}

/** For a read at a replica, whose result goes only to the attempt that has started it. */
export function replicaDelivery(time: Time, isWanted: (nowMs: number) => boolean): Delivery {
  return { streaming: undefined, whenUnwanted: (cancel) => watch(time, isWanted, cancel) };
}

/** A stream goes to the first attempt whose caller still waits. False: this one gets no result. */
export function takeStream(
  { isSpent, stream }: HandlerOperation,
  caller: Caller,
  clock: Clock,
): boolean {
  if (stream === undefined) return !isSpent;
  if (!isWaiting(caller, clock.nowMs())) return false;
  stream.take();
  return true;
}

function watch(
  { clock, timers }: Time,
  isWanted: (nowMs: number) => boolean,
  onUnwanted: () => void,
): () => void {
  let isOver = false;
  const look = (): void => {
    if (isOver) return;
    if (isWanted(clock.nowMs())) cancelLook = lookLater();
    else onUnwanted();
  };
  // After a stall of this process, a repeat may be waiting in its socket.
  const lookLater = (): (() => void) => timers.after(LOOK_MS, () => timers.afterReading(look));
  let cancelLook = lookLater();
  return () => {
    isOver = true;
    cancelLook();
  };
}
