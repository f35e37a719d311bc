/**
 * The queue of a sidecar's hooks. Jobs start in order, a few at a time, and never while an earlier
 * job for any of the same keys is running.
 */

import { type Span, spansOverlap } from "../base/span.ts";
import { HOOKS_AT_ONCE } from "./limits.ts";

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
    for (const job of this.#waiting) {
      if (this.#running.size === HOOKS_AT_ONCE) return;
      if ([...this.#running].some(({ span }) => spansOverlap(span, job.span))) return;
      this.#waiting.delete(job);
      this.#running.add(job);
      job.start();
    }
  }
}
