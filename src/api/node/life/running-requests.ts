/**
 * The requests that are running on one range, and how long recent ones took. A hand-over waits for
 * them, and uses their times to decide whether waiting is worth a pause (law 40).
 */

import { type Link, LinkedList } from "../../../base/linked-list.ts";

/** For so long the slowest request stands for those to come. */
const MEMORY_MS = 60_000;

export class RunningRequest {
  readonly startMs: number;
  /** The application has begun to release the range, so the result may miss its last flush. */
  isCutOff = false;
  /** The handler has read its signal, so it may have returned early because of it. */
  isWatching = false;
  /** A request with several keys, or one whose range was split, runs on several ranges. */
  readonly places: { readonly list: RunningRequests; readonly link: Link }[] = [];

  constructor(startMs: number) {
    this.startMs = startMs;
  }

  end(nowMs: number): void {
    for (const { link, list } of this.places) {
      link.remove();
      list.noteEnd(this, nowMs);
    }
  }
}

export class RunningRequests {
  /** Called whenever the last request ends. */
  readonly onIdle: Set<() => void> = new Set();
  /** Oldest first. */
  readonly #running = new LinkedList<RunningRequest>();
  #longestMs = 0;
  #longestAtMs = 0;

  /** Takes over the requests of the ranges that this one continues. */
  adopt(earlier: readonly RunningRequests[]): void {
    const running = earlier.flatMap((list) => list.#running.toArray());
    for (const request of running.toSorted((a, b) => a.startMs - b.startMs)) this.add(request);
  }

  get isIdle(): boolean {
    return this.#running.isEmpty;
  }

  /** The age of the oldest running request, or 0. */
  oldestMs(nowMs: number): number {
    return nowMs - (this.#running.first?.startMs ?? nowMs);
  }

  /** The time of the slowest request that has ended recently, or 0. */
  longestMs(nowMs: number): number {
    return nowMs - this.#longestAtMs < MEMORY_MS ? this.#longestMs : 0;
  }

  add(request: RunningRequest): void {
    if (request.places.some(({ list }) => list === this)) return;
    request.places.push({ list: this, link: this.#running.push(request) });
  }

  noteEnd(request: RunningRequest, nowMs: number): void {
    if (nowMs - request.startMs >= this.longestMs(nowMs)) {
      this.#longestMs = nowMs - request.startMs;
      this.#longestAtMs = nowMs;
    }
    if (this.onIdle.size > 0 && this.isIdle) for (const wake of this.onIdle) wake();
  }

  cutOff(): void {
    for (const request of this.#running.toArray()) request.isCutOff = true;
  }
}
