/**
 * What a watch stream that waits is woken by: changes, the end of the caller, and of the server.
 * Listeners are put up once and not for every wait: thousands of watches wait for the same entries,
 * and share one drain signal.
 */

import type { Watched } from "../../../fanout/filter.ts";
import type { Timers } from "../../../replica/ports.ts";
import type { Feed } from "./feed.ts";

/** The server's end, told to any number of streams; an AbortSignal searches all at each change. */
export class Drain {
  readonly #signal: AbortSignal;
  readonly #listeners = new Set<() => void>();

  constructor(signal: AbortSignal) {
    this.#signal = signal;
    signal.addEventListener("abort", () => {
      for (const run of this.#listeners) run();
    });
  }

  get hasBegun(): boolean {
    return this.#signal.aborted;
  }

  /** Calls back when it begins; the answer stops it. */
  onBegin(run: () => void): () => void {
    this.#listeners.add(run);
    return () => this.#listeners.delete(run);
  }
}

export class News {
  readonly #timers: Timers;
  readonly #drain: Drain;
  readonly #signal: AbortSignal | undefined;
  readonly #wake = (): void => this.#onNews();
  #stops: readonly (() => void)[] = [];
  #onNews: () => void = () => {};
  #isClosed = false;

  constructor(timers: Timers, drain: Drain, signal: AbortSignal | undefined) {
    this.#timers = timers;
    this.#drain = drain;
    this.#signal = signal;
  }

  /** Whether nobody takes frames any more. */
  get isClosed(): boolean {
    return this.#isClosed || this.#signal?.aborted === true;
  }

  listen(feed?: Pick<Feed<Watched>, "onNews">): void {
    this.#stops = [...(feed ? [feed.onNews(this.#wake)] : []), this.#drain.onBegin(this.#wake)];
    this.#signal?.addEventListener("abort", this.#wake);
  }

  /** Resolves at the next news, or after a while. The caller has looked just before. */
  wait(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        this.#onNews = () => {};
        cancelTimer();
        resolve();
      };
      const cancelTimer = this.#timers.after(timeoutMs, end);
      this.#onNews = end;
    });
  }

  /** Resolves with the work's result, or with undefined if news comes first. */
  race<T>(work: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      this.#onNews = () => resolve(undefined);
      work.then(resolve, reject);
    });
  }

  close(): void {
    this.#isClosed = true;
    for (const stop of this.#stops) stop();
    this.#signal?.removeEventListener("abort", this.#wake);
    this.#onNews();
  }
}

/** Closes the news with the stream: a generator that waits would not hear of it otherwise. */
export function closingNews<Frame>(
  news: News,
  stream: AsyncGenerator<Frame, undefined, undefined>,
): AsyncGenerator<Frame, undefined, undefined> {
  return {
    next: () => stream.next(),
    return: () => {
      news.close();
      return stream.return(undefined);
    },
    throw: (error) => {
      news.close();
      return stream.throw(error);
    },
    [Symbol.asyncIterator]() {
      return this;
    },
    async [Symbol.asyncDispose]() {
      await this.return(undefined);
    },
  };
}
