/**
 * The requests that are running on one range, and how long recent ones took. A hand-over waits for
 * them, and uses their times to decide whether waiting is worth a pause (law 40).
 *
 * A request whose response is streamed is in the same list. It is cut when its range leaves, and
 * once it has become an open-ended stream, a hand-over no longer waits for it.
 */

import type { Bytes } from "../../../base/bytes.ts";
import { type Link, LinkedList } from "../../../base/linked-list.ts";
import { type Span, spanContains } from "../../../base/span.ts";

/** For so long the slowest request stands for those to come. */
const MEMORY_MS = 60_000;

export interface Stream {
  readonly position: Bytes;
  /** The list of the range that contains `position` now. Only that range cuts the stream. */
  owner: RunningRequests | undefined;
  cut(): void;
}

export class RunningRequest {
  readonly startMs: number;
  /** A hand-over waits for this request. */
  isAwaited = true;
  /** The application has begun to release the range, so the result may miss its last flush. */
  isCutOff = false;
  /** The handler has read its signal, so it may have returned early because of it. */
  isWatching = false;
  stream: Stream | undefined;
  /** A request with several keys, or one whose range was split, runs on several ranges. */
  readonly places: { readonly list: RunningRequests; readonly link: Link }[] = [];

  constructor(startMs: number) {
    this.startMs = startMs;
  }

  stopAwaiting(nowMs: number): void {
    if (!this.isAwaited) return;
    this.isAwaited = false;
    for (const { list } of this.places) list.noteEnd(this, nowMs);
  }

  end(nowMs: number): void {
    for (const { link } of this.places) link.remove();
    this.stopAwaiting(nowMs);
  }
}

export class RunningRequests {
  /** Called whenever the last awaited request ends. */
  readonly onIdle: Set<() => void> = new Set();
  /** Oldest first. */
  readonly #running = new LinkedList<RunningRequest>();
  #awaitedCount = 0;
  #longestMs = 0;
  #longestAtMs = 0;

  /** Takes over the requests of the ranges that this one, which covers `span`, continues. */
  adopt(earlier: readonly RunningRequests[], span: Span): void {
    const running = earlier.flatMap((list) => list.#running.toArray());
    for (const request of running.toSorted((a, b) => a.startMs - b.startMs)) {
      const { stream } = request;
      if (stream?.owner !== undefined && spanContains(span, stream.position)) stream.owner = this;
      if (request.isAwaited || stream?.owner === this) this.add(request);
    }
  }

  /** No request is running that a hand-over would wait for. */
  get isIdle(): boolean {
    return this.#awaitedCount === 0;
  }

  get hasStreams(): boolean {
    return this.#running.toArray().some(({ stream }) => stream?.owner === this);
  }

  /** The age of the oldest awaited request, or 0. */
  oldestMs(nowMs: number): number {
    return nowMs - (this.#running.toArray().find(({ isAwaited }) => isAwaited)?.startMs ?? nowMs);
  }

  /** The time of the slowest request that has ended recently, or 0. */
  longestMs(nowMs: number): number {
    return nowMs - this.#longestAtMs < MEMORY_MS ? this.#longestMs : 0;
  }

  add(request: RunningRequest): void {
    if (request.places.some(({ list }) => list === this)) return;
    request.places.push({ list: this, link: this.#running.push(request) });
    if (request.isAwaited) this.#awaitedCount++;
  }

  noteEnd(request: RunningRequest, nowMs: number): void {
    this.#awaitedCount--;
    if (nowMs - request.startMs >= this.longestMs(nowMs)) {
      this.#longestMs = nowMs - request.startMs;
      this.#longestAtMs = nowMs;
    }
    if (this.onIdle.size > 0 && this.isIdle) for (const wake of this.onIdle) wake();
  }

  /** The results of the requests that are still running must not reach their callers. */
  cutOff(): void {
    for (const request of this.#running.toArray()) request.isCutOff = true;
  }

  cutStreams(): void {
    for (const { stream } of this.#running.toArray()) if (stream?.owner === this) stream.cut();
  }
}
