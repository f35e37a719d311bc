/**
 * The queue of a sidecar's hooks. Jobs run a few at a time, and each starts only when the earlier
 * jobs for any of the same keys have ended.
 */

import { type Span, spansOverlap } from "../base/span.ts";
import { HOOKS_AT_ONCE } from "./limits.ts";

/** Bounds the search for a job that can start, because thousands may wait behind a `reset`. */
const OVERTAKEN_MAX = 64;

interface Job {
  readonly span: Span;
  readonly start: () => void;
}

export class SpanQueue {
  readonly #waiting = new Set<Job>();
  readonly #running = new Set<Job>();

  run(span: Span, work: () => Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        this.#running.delete(job);
        this.#advance();
      };
      const job = { span, start: () => resolve(work().finally(end)) };
      this.#waiting.add(job);
      this.#advance();
    });
  }

  #advance(): void {
    const blocked: Job[] = [];
    for (const job of this.#waiting) {
      if (this.#running.size === HOOKS_AT_ONCE || blocked.length > OVERTAKEN_MAX) return;
      const overlaps = ({ span }: Job): boolean => spansOverlap(span, job.span);
      if ([...this.#running].some(overlaps) || blocked.some(overlaps)) {
        blocked.push(job);
        continue;
      }
      this.#waiting.delete(job);
      this.#running.add(job);
      job.start();
    }
  }
}
